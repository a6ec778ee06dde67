//! Writes the new inventory, with comments that name the origin of each value.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::balancer::Balancing;
use super::forward::Forwarding;
use super::login::{LoginSetting, Logins, logins};
use super::machine::{Installation, ListedMachine, MachineAddress, is_dns_name};
use super::mistake;
use super::setting::CHANGE;
use crate::inventory::problem::Problem;
use crate::inventory::scalar;
use crate::inventory::text::{numbered, quoted, row};
use crate::language::{choose, tr};

/// The name of the cluster if the file has none.
const CLUSTER: &str = "kubernetes";
/// The most groups that a comment names.
const MOST_GROUPS: usize = 8;

/// A balancer host in the new inventory.
struct BalancerHost {
    name: String,
    address: MachineAddress,
}

pub(super) fn inventory(
    file: &str,
    installation: &Installation,
    balancing: &Balancing<'_>,
) -> Result<String, Problem> {
    let logins = logins(installation, &balancing.hosts)?;
    let hosts = balancer_hosts(balancing)?;
    let used = balancing.forwards.iter().filter(|forward| !forward.is_optional);
    let title = used.map(|forward| forward.title).collect::<Vec<_>>().join(" and ");

    let cluster = installation.cluster.as_deref().filter(|name| scalar::cluster(name).is_ok());
    let mut text = format!("cluster: {}\n\n", quoted(cluster.unwrap_or(CLUSTER)));
    text.push_str(&ssh(file, &logins, hosts.len()));
    text.push_str(&left_out(&balancing.left_out));
    text.push_str("hosts:\n");
    for (machine, host) in balancing.hosts.iter().zip(&hosts) {
        text.push_str(&host_lines(machine, host, &logins)?);
    }

    text.push_str("\nload_balancer:\n");
    // CHANGE is not a valid address, so `check` refuses the inventory until the user replaces it.
    let address = balancing.endpoint.address.map_or_else(|| CHANGE.to_owned(), |ip| ip.to_string());
    text.push_str(&row(&format!("  address: {address}"), &balancing.endpoint.comment));
    let names: Vec<&str> = hosts.iter().map(|host| host.name.as_str()).collect();
    text.push_str(&row(
        &format!("  hosts: [{}]", names.iter().copied().map(quoted).collect::<Vec<_>>().join(", ")),
        &(balancing.reason.clone() + &guess(installation)),
    ));

    text.push_str(&match installation.unread_from {
        Some(line) => {
            row("  forward:", &format!("CHANGE if a port is missing: {file} cannot be read from line {line}"))
        }
        None => "  forward:\n".to_owned(),
    });
    let names = balancing.hosts.iter().map(|machine| machine.identity()).zip(names).collect();
    for forward in &balancing.forwards {
        text.push_str(&forward_line(forward, &names)?);
    }

    Ok(format!("# A floating address for {title}, made from {file}.\n#\n{}\n{text}", steps(&text)))
}

fn guess(installation: &Installation) -> String {
    let groups: Vec<&str> = installation.guessed_groups.iter().map(|group| &**group).collect();
    if groups.is_empty() {
        String::new()
    } else {
        format!(". CHANGE if these groups are not the control plane: {}", groups.join(", "))
    }
}

/// Says what the user does next, as a comment.
fn steps(inventory: &str) -> String {
    let change = inventory.contains(CHANGE).then_some("Change every line marked CHANGE.");
    let others = [
        "Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.",
        "Run `kuboard-ha up` before you install the cluster, and give this address to the installer.",
    ];
    numbered(change.into_iter().chain(others))
}

fn rows(margin: &str, settings: &[LoginSetting]) -> String {
    let row = |LoginSetting { key, value, comment }: &LoginSetting| {
        row(&format!("{margin}{key}: {value}"), comment)
    };
    settings.iter().map(row).collect()
}

fn ssh(file: &str, logins: &Logins, hosts: usize) -> String {
    let has_user = |settings: &[LoginSetting]| settings.iter().any(|setting| setting.key == "user");
    let user = match logins.single.values().filter(|settings| has_user(settings)).count() {
        own if own == hosts || has_user(&logins.shared) => String::new(),
        0 => row("  # user: root", &format!("{file} sets no user, so ssh decides")),
        _ => row("  # user: root", &format!("{file} sets no user for some hosts, so ssh decides")),
    };
    // The section needs a setting: `ssh:` alone is invalid, and no line can be added below `ssh: {}`.
    let settings = if logins.shared.is_empty() {
        row("  host_keys: strict", "the default; accept-new accepts hosts that ssh does not know yet")
    } else {
        rows("  ", &logins.shared)
    };
    format!("ssh:\n{user}{settings}\n")
}

fn left_out(groups: &BTreeSet<&str>) -> String {
    if groups.is_empty() {
        return String::new();
    }
    let names: Vec<&str> = groups.iter().copied().take(MOST_GROUPS).collect();
    let more = if groups.len() > MOST_GROUPS { " and others" } else { "" };
    let names = names.join(", ").replace(char::is_control, " ");
    format!("# The hosts outside of Kubernetes in these groups are left out: {names}{more}.\n")
}

fn balancer_hosts(balancing: &Balancing<'_>) -> Result<Vec<BalancerHost>, Problem> {
    let mut lines: BTreeMap<String, usize> = BTreeMap::new();
    let host = |machine: &&ListedMachine| {
        let name = machine.host_name()?;
        if let Some(first) = lines.insert(name.clone(), machine.line) {
            let message = tr!(
                "`{}` and the host on line {first} would both be named `{name}`",
                "`{}` 和第 {first} 行的主机都会被命名为 `{name}`",
                machine.name
            );
            return Err(mistake(machine.line, message, choose("rename one of them", "请给其中一台改名")));
        }
        Ok(BalancerHost { name, address: machine.own_address()? })
    };
    balancing.hosts.iter().map(host).collect()
}

/// `NAME: ADDRESS`, or a section if this host has SSH settings of its own.
fn host_lines(machine: &ListedMachine, host: &BalancerHost, logins: &Logins) -> Result<String, Problem> {
    let BalancerHost { name, address: MachineAddress { ip, origin } } = host;
    let comment = match ip {
        None => format!("CHANGE to the IP address of this host: {origin}"),
        Some(_) if machine.is_local() => {
            format!(
                "{origin}. CHANGE if this host needs a different login: the installer runs there without SSH"
            )
        }
        Some(_) => origin.clone(),
    };
    let address = host.address.text();
    let own = logins.single.get(name).map_or(&[][..], Vec::as_slice);
    let name = quoted(name);
    let ssh = rows("      ", ssh_host(machine, *ip)?.as_slice()) + &rows("      ", own);
    if ssh.is_empty() {
        return Ok(row(&format!("  {name}: {address}"), &comment));
    }
    Ok(format!("  {name}:\n{}    ssh:\n{ssh}", row(&format!("    address: {address}"), &comment)))
}

/// Returns where SSH connects, if that is not the address of the host.
fn ssh_host(machine: &ListedMachine, own: Option<IpAddr>) -> Result<Option<LoginSetting>, Problem> {
    let keys = machine.keys;
    let Some(setting) = machine.setting(keys.ssh_host).or_else(|| machine.name_as_address()) else {
        return Ok(None);
    };
    let is_own = machine.setting(keys.own_address).is_some_and(|own| own.text == setting.text)
        || own.is_some_and(|own| setting.text.parse() == Ok(own));
    let is_loopback = ["localhost", "127.0.0.1", "::1"].contains(&&*setting.text);
    if (is_own && !is_dns_name(&setting.text)) || (is_loopback && machine.is_local()) {
        return Ok(None);
    }
    let (value, comment) = match setting.parse(scalar::endpoint)? {
        Some(host) => (host, setting.key.to_owned()),
        None => (CHANGE.to_owned(), format!("CHANGE to the address for SSH: {}", setting.why_unknown())),
    };
    Ok(Some(LoginSetting { key: "host", value, comment }))
}

/// The machines behind a port: names of balancer hosts, and addresses of all others. `names` has the names by identity.
fn forward_line(forward: &Forwarding<'_>, names: &BTreeMap<String, &str>) -> Result<String, Problem> {
    let mut comment = vec![forward.title.to_owned()];
    comment.extend(forward.doubts.iter().map(|why| format!("CHANGE if the port is wrong: {why}")));
    let mut unknown = Vec::new();
    let mut targets = Vec::new();
    for (machine, port) in &forward.machines {
        let address = machine.reachable_address()?;
        let name = names.get(&machine.identity()).map(|name| (*name).to_owned());
        if name.is_none() && address.ip.is_none() {
            unknown.push(format!("{} ({})", machine.name, address.origin));
        }
        targets.push(match (name, port, address.ip) {
            (None, Some(port), Some(IpAddr::V6(ip))) => format!("\"[{ip}]:{port}\""),
            (name, Some(port), _) => format!("{}:{port}", name.unwrap_or_else(|| address.text())),
            (name, None, _) => name.map_or_else(|| address.text(), |name| quoted(&name)),
        });
    }
    if !unknown.is_empty() {
        comment.push(format!("CHANGE to the IP address of {}", unknown.join(", ")));
    }
    let sign = if forward.is_optional { "# " } else { "" };
    let ports: Vec<String> = forward.ports.iter().map(u16::to_string).collect();
    Ok(row(&format!("    {sign}{}: [{}]", ports.join(","), targets.join(", ")), &comment.join(". ")))
}
