//! `load_balancer`.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use super::{PACKAGES, forward, hosts, tls};
use crate::inventory::model::{Host, LoadBalancer, Packages};
use crate::inventory::private_settings::Failover;
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader};
use crate::inventory::scalar;
use crate::language::choose;
use crate::resource::HostName;

/// Reads the section.
pub(super) fn balancer(
    reading: Reading<'_>,
    section: SectionReader<'_>,
    all: &BTreeMap<HostName, Host>,
) -> LoadBalancer {
    let hint = choose(
        "specify the floating address of `load_balancer.hosts`, or the address of your own balancer",
        "请填写 `load_balancer.hosts` 的浮动地址，或自备负载均衡的地址",
    );
    let address = section.required_value("address", parse_address, hint);
    let address = address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));

    let balancer = LoadBalancer {
        address,
        port: section.value_or("port", scalar::port, 80),
        hosts: hosts::names(reading, &section, "hosts", all),
        forward: section
            .section("forward")
            .map(|below| forward::forward(reading, &below, all))
            .unwrap_or_default(),
        tls: section.section("tls").and_then(|below| {
            let tls = tls::tls(reading, &below);
            below.report_unknown_keys();
            tls
        }),
        virtual_router_id: section.value_or("virtual_router_id", scalar::router_id, router_id_of(address)),
        packages: section.choice("packages", &PACKAGES, Packages::Install),
    };

    section.report_unknown_keys();
    balancer
}

fn parse_address(text: &str) -> Result<IpAddr, ValueError> {
    match text.parse::<IpAddr>() {
        // The validation decides whether a loopback address is useful.
        Ok(address) if address.is_loopback() => Ok(address),
        Ok(_) => scalar::address(text).map_err(|error| {
            ValueError::new(
                error.message,
                choose("use an address in the balancer's network", "请填写负载均衡所在网段的地址"),
            )
        }),
        Err(_) => scalar::address(text),
    }
}

pub(super) fn failover(section: &SectionReader<'_>) -> Failover {
    section.choice("failover", &[("probes", Failover::Probes), ("vrrp", Failover::Vrrp)], Failover::Probes)
}

/// The last byte of the address, never 0: it is more often unique in the network than any constant.
fn router_id_of(address: IpAddr) -> u8 {
    let last = match address {
        IpAddr::V4(v4) => v4.octets()[3],
        IpAddr::V6(v6) => v6.octets()[15],
    };
    last.max(1)
}
