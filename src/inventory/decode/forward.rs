//! `load_balancer.forward`: ports and the machines behind them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::hosts;
use crate::inventory::model::{Host, Machine};
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader, key_of, scalar_at};
use crate::inventory::scalar;
use crate::inventory::tree::{Node, Shape};
use crate::language::{choose, tr};
use crate::resource::HostName;

/// The most machines behind all ports together. A machine counts once for each of its ports.
const MOST_TARGETS: usize = 5000;

/// Reads the mapping. A key can name several ports: `80,443`.
pub(super) fn forward(
    reading: Reading<'_>,
    section: &SectionReader<'_>,
    all: &BTreeMap<HostName, Host>,
) -> BTreeMap<u16, Vec<Machine>> {
    let mut forward = BTreeMap::new();
    let mut targets = 0;
    for (entry, path) in section.all() {
        targets += entry.key.split(',').count() * entry.value.items().len().max(1);
        if targets > MOST_TARGETS {
            let message = tr!(
                "the forwarded ports list more than {MOST_TARGETS} machines in total",
                "转发端口后面的机器总数超过 {MOST_TARGETS} 台"
            );
            reading.report.problem(
                &section.path,
                message,
                choose(
                    "forward fewer ports, or list fewer machines for each",
                    "请减少转发的端口，或减少每个端口后面的机器",
                ),
            );
            break;
        }

        for text in entry.key.split(',').map(str::trim) {
            let port = match scalar::port(text) {
                Ok(port) => port,
                Err(error) => {
                    reading.report.refuse(key_of(&path), error);
                    continue;
                }
            };
            let machines = machines(reading, &entry.value, &path, port, all);
            if forward.insert(port, machines).is_some() {
                let message = tr!("port {port} is forwarded twice", "端口 {port} 被转发了两次");
                reading.report.problem(
                    key_of(&path),
                    message,
                    choose(
                        "list all the machines for a port on one line",
                        "请把同一个端口的所有机器写在一行",
                    ),
                );
            }
        }
    }
    forward
}

fn machines(
    reading: Reading<'_>,
    node: &Node,
    path: &str,
    port: u16,
    all: &BTreeMap<HostName, Host>,
) -> Vec<Machine> {
    let items = match &node.shape {
        Shape::List(items) if !items.is_empty() => items,
        _ => {
            let hint = tr!(
                "list the machines behind this port, as in `{port}: [192.168.0.1, 192.168.0.2]`",
                "请列出这个端口后面的机器，例如 `{port}: [192.168.0.1, 192.168.0.2]`"
            );
            reading.report.problem(
                path,
                tr!("port {port} needs a list of machines", "端口 {port} 缺少机器列表"),
                hint,
            );
            return Vec::new();
        }
    };

    let mut machines: Vec<Machine> = Vec::new();
    for (index, item) in items.iter().enumerate() {
        let here = format!("{path}/{index}");
        reading.report.mark(&here, item.place);
        let Some(machine) = scalar_at(reading, item, &here, |text| machine(text, port, all)) else {
            continue;
        };

        if machines.contains(&machine) {
            let message =
                tr!("port {port} lists `{}` twice", "端口 {port} 的列表中 `{}` 出现了两次", machine.name);
            reading.report.problem(here, message, choose("remove one of them", "请删除其中一个"));
        } else {
            machines.push(machine);
        }
    }
    machines
}

/// `master-1`, `192.168.0.1`, or either of them with `:PORT`.
fn machine(text: &str, port: u16, all: &BTreeMap<HostName, Host>) -> Result<Machine, ValueError> {
    let (name, port) = match text.rsplit_once(':') {
        // An IPv6 address contains colons; with a port it has brackets.
        Some((name, port)) if text.parse::<IpAddr>().is_err() => (name, scalar::port(port)?),
        _ => (text, port),
    };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    let looks_like_address =
        name.contains(':') || name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let address = if looks_like_address && !all.contains_key(&HostName::new(name)) {
        scalar::address(name)?
    } else {
        let host = hosts::known(name, all).map_err(|error| {
            let hint = error.hint.unwrap_or_default();
            let end = if hint.ends_with(['?', '？']) { "" } else { choose(".", "。") };
            let hint = tr!(
                "{hint}{end} For a machine that is not in `hosts`, use its IP address",
                "{hint}{end}不在 `hosts` 中的机器请写 IP 地址"
            );
            ValueError::new(error.message, hint)
        })?;
        all.get(&host).map_or(IpAddr::from([0, 0, 0, 0]), |host| host.address)
    };
    Ok(Machine { name: name.to_owned(), address, port })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::sample::host;

    #[test]
    fn machines_are_hosts_or_addresses() {
        let all = BTreeMap::from([(HostName::new("master-1"), host("10.0.0.1"))]);
        let cases = [
            ("master-1", Some("10.0.0.1:6443")),
            ("master-1:30880", Some("10.0.0.1:30880")),
            ("192.168.0.1", Some("192.168.0.1:6443")),
            ("192.168.0.1:80", Some("192.168.0.1:80")),
            ("fd00::1", Some("[fd00::1]:6443")),
            ("[fd00::1]:80", Some("[fd00::1]:80")),
            ("master-2", None),
            ("master-1:0", None),
            ("127.0.0.1", None),
            ("192.168.0.300", None),
        ];
        for (text, expected) in cases {
            let found = machine(text, 6443, &all).ok();
            let found = found.map(|found| std::net::SocketAddr::new(found.address, found.port).to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        }
    }
}
