//! Finds the floating address in an installer's file, and what else claims it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::machine::{Installation, ListedMachine};
use super::setting::Setting;
use crate::inventory::scalar;

const UNKNOWN: &str = "CHANGE to a free IP address in the network of these hosts";

/// Where clients connect.
pub(super) struct ClusterEndpoint {
    pub address: Option<IpAddr>,
    /// Where the address comes from, or what the user must do.
    pub comment: String,
    pub port: Option<Setting>,
}

/// `machines` are those whose settings count, the balancer hosts first.
pub(super) fn endpoint(installation: &Installation, machines: &[&ListedMachine]) -> ClusterEndpoint {
    let first = |names| machines.iter().find_map(|machine| machine.setting(names));
    let Some(keys) = machines.first().map(|machine| machine.keys) else {
        return ClusterEndpoint { address: None, comment: UNKNOWN.to_owned(), port: None };
    };

    let named = keys.endpoints.iter().find(|names| first(names.address).or(first(names.port)).is_some());
    let internal = first(keys.internal_balancer);
    let has_kube_vip = internal.as_ref().is_some_and(|kind| kind.is_true() || &*kind.text == "kube-vip");
    let of_kube_vip = if has_kube_vip { first(keys.kube_vip_address) } else { None };
    let given = named.and_then(|names| first(names.address));

    let (address, mut comment) = match given.as_ref().or(of_kube_vip.as_ref()) {
        Some(setting) => match free_address(installation, setting) {
            Err(why) => (None, format!("{UNKNOWN}. {why}")),
            Ok(address)
                if has_kube_vip && of_kube_vip.as_ref().is_none_or(|own| own.text == setting.text) =>
            {
                let advice =
                    "CHANGE, or first remove kube-vip from the cluster and from the installer's file";
                (Some(address), format!("{advice}: kube-vip holds this address"))
            }
            Ok(address) if differs(machines, setting) => (
                Some(address),
                format!(
                    "CHANGE if this is the wrong address: the hosts have different values for {}",
                    setting.key
                ),
            ),
            Ok(address) => {
                (Some(address), format!("{}{}", setting.key, named.map_or("", |names| names.remark)))
            }
        },
        None => in_certificate(installation, machines[0]).unwrap_or_else(|| (None, UNKNOWN.to_owned())),
    };

    if let Some(internal) = internal.filter(|kind| &*kind.text == "haproxy") {
        comment = format!("{comment}. To give this address to the installer, remove {}", internal.key);
    }
    ClusterEndpoint { address, comment, port: named.and_then(|names| first(names.port)) }
}

/// The error says why this setting cannot be the floating address.
fn free_address(installation: &Installation, setting: &Setting) -> Result<IpAddr, String> {
    let text = setting.known().ok_or_else(|| setting.why_unknown())?;
    let address = scalar::address(text).map_err(|error| format!("{}: {}", setting.key, error.message))?;
    match installation.machines.iter().find(|machine| addresses(machine).any(|own| own == address)) {
        Some(owner) => Err(format!("{address} belongs to {}", owner.name)),
        None => Ok(address),
    }
}

fn differs(machines: &[&ListedMachine], setting: &Setting) -> bool {
    machines.iter().filter_map(|machine| machine.setting(&[setting.key])).any(|own| own.text != setting.text)
}

/// An address in the certificate of the API that belongs to no machine is probably that of a balancer.
fn in_certificate(installation: &Installation, machine: &ListedMachine) -> Option<(Option<IpAddr>, String)> {
    let key = machine.keys.certificate_names.first()?;
    let listed = machine.value(key)?.items().iter().filter_map(|name| scalar::address(name.text()?).ok());
    let taken: BTreeSet<IpAddr> = installation.machines.iter().flat_map(addresses).collect();
    let address = listed.into_iter().find(|address| !taken.contains(address))?;
    Some((
        Some(address),
        format!("CHANGE unless this address is free and in the network of these hosts: it is in {key}"),
    ))
}

/// All addresses that the file gives to a machine.
fn addresses(machine: &ListedMachine) -> impl Iterator<Item = IpAddr> {
    let of_ssh = machine.setting(machine.keys.ssh_host).and_then(|host| host.text.parse().ok());
    let own = [machine.own_address(), machine.reachable_address()].map(|address| address.ok()?.ip);
    own.into_iter().chain([of_ssh]).flatten()
}
