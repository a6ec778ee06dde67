//! The commands that open a firewall: at once, and after a reload or a boot. kuboard-ha prints them, and never runs them.

use std::collections::BTreeSet;

use super::opening::{Filter, Opening, Openings, Traffic, listed};
use super::path::{FIREWALLD, docker_writes_rules, misses_firewalld};
use crate::facts::HostFacts;
use crate::facts::rules::{Hook, Ruleset};
use crate::language::choose;
use crate::resource::Network;
use crate::shell::quote;

const RESTART_DOCKER: &str = "systemctl --no-block try-restart docker";

/// Commands for one host, and what the user must know about them.
#[derive(Default)]
pub(super) struct Commands {
    pub lines: Vec<String>,
    pub remarks: Vec<&'static str>,
    /// The commands that follow all rules.
    last: Vec<String>,
}

/// `has_replica`: whether Docker's rules must survive a reload.
pub(super) fn commands(openings: &Openings, observed: &HostFacts, has_replica: bool) -> Commands {
    let unknown = Ruleset::default();
    let rules = observed.capabilities.network.rules.as_ref().unwrap_or(&unknown);
    let needs_docker = has_replica && docker_writes_rules(observed);

    let mut commands = Commands::default();
    for (filter, openings) in openings.0.iter().filter_map(|(filter, all)| Some((filter.as_ref()?, all))) {
        for opening in openings {
            match filter {
                Filter::Ufw { must_prepend } => commands.ufw(opening, *must_prepend),
                Filter::FirewalldZone(zone) => commands.zone(opening, zone.as_deref()),
                Filter::FirewalldPolicy => commands.policy(opening, rules),
                Filter::FirewalldDirect(chain) => commands.direct(opening, chain),
                Filter::Nftables { table, chain } => {
                    commands.nftables(opening, table, chain, rules, needs_docker);
                }
                Filter::Iptables { program, chain } => {
                    commands.iptables(opening, program, chain, rules, needs_docker);
                }
            }
        }
    }

    let is_unaware =
        rules.tables.iter().any(|table| table.name == FIREWALLD && misses_firewalld(observed, table));
    let reloads_firewalld = commands.last.iter().any(|line| line.starts_with("firewall-cmd"));
    commands.lines.append(&mut commands.last);
    if needs_docker && (observed.health.lacks_docker_rules || is_unaware && reloads_firewalld) {
        commands.lines.push("systemctl restart docker".to_owned());
        commands.remarks.push(choose(
            "the last command restarts all containers. Docker then writes the rules again that the firewall deletes",
            "最后一条命令会重启所有容器，Docker 随后会重新写入被防火墙删除的规则",
        ));
    }
    commands
}

fn add_once<T: PartialEq>(all: &mut Vec<T>, new: T) {
    if !all.contains(&new) {
        all.push(new);
    }
}

/// Each source with each destination, for firewalls that take no lists.
fn pairs(opening: &Opening) -> Vec<(Option<Network>, Option<Network>)> {
    let each = |networks: &BTreeSet<Network>| -> Vec<Option<Network>> {
        if networks.is_empty() { vec![None] } else { networks.iter().copied().map(Some).collect() }
    };
    let destinations = each(&opening.destinations);
    each(&opening.sources)
        .into_iter()
        .flat_map(|from| destinations.iter().map(move |to| (from, *to)))
        .collect()
}

/// A name from the host as one word of a command.
fn word(name: &str) -> String {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    if is_plain { name.to_owned() } else { quote(name) }
}

impl Commands {
    fn ufw(&mut self, opening: &Opening, must_prepend: bool) {
        let Traffic::Tcp(port) = opening.traffic else {
            // ufw before 0.36.2 has no rule for VRRP alone.
            let six = if opening.is_ipv6() { "6" } else { "" };
            let chain = if opening.is_outgoing { "output" } else { "input" };
            let rule = format!("-A ufw{six}-before-{chain} {} -j ACCEPT", iptables_matches(opening));
            self.lines
                .push(format!("sed -i '0,/^-A ufw{six}-before-/s||{rule}\\n&|' /etc/ufw/before{six}.rules"));
            return add_once(&mut self.last, "ufw reload".to_owned());
        };

        let route = if opening.hook == Hook::Forward { "route " } else { "" };
        let prepend = if must_prepend { "prepend " } else { "" };
        let out = if opening.hook == Hook::Output { " out" } else { "" };
        for (from, to) in pairs(opening) {
            let from = from.map(|from| format!(" from {from}")).unwrap_or_default();
            let to = to.map_or_else(|| "any".to_owned(), |to| to.to_string());
            self.lines.push(format!("ufw {route}{prepend}allow{out}{from} to {to} port {port} proto tcp"));
        }
    }

    fn zone(&mut self, opening: &Opening, zone: Option<&str>) {
        self.rich_rules(opening, &zone.map(|zone| format!(" --zone={}", word(zone))).unwrap_or_default());
    }

    /// Policies exist since firewalld 0.9. One with a negative priority decides before the zones.
    fn policy(&mut self, opening: &Opening, rules: &Ruleset) {
        let (name, from, to) = match opening.hook {
            Hook::Input => ("kuboard-in", "ANY", "HOST"),
            Hook::Output => ("kuboard-out", "HOST", "ANY"),
            _ => ("kuboard-forward", "ANY", "ANY"),
        };
        if !rules.tables.iter().any(|table| table.has_chain(&format!("_{name}"))) {
            for options in [
                format!("--new-policy={name}"),
                format!("--policy={name} --set-priority=-30000"),
                format!("--policy={name} --add-ingress-zone={from}"),
                format!("--policy={name} --add-egress-zone={to}"),
            ] {
                add_once(&mut self.lines, format!("firewall-cmd --permanent {options}"));
            }
        }
        self.rich_rules(opening, &format!(" --policy={name}"));
    }

    fn direct(&mut self, opening: &Opening, chain: &str) {
        let family = if opening.is_ipv6() { "ipv6" } else { "ipv4" };
        let matches = iptables_matches(opening);
        self.lines.push(format!(
            "firewall-cmd --permanent --direct --add-rule {family} filter {chain} -1 {matches} -j ACCEPT"
        ));
        add_once(&mut self.last, "firewall-cmd --reload".to_owned());
    }

    fn rich_rules(&mut self, opening: &Opening, place: &str) {
        let family = if opening.is_ipv6() { "ipv6" } else { "ipv4" };
        let what = match opening.traffic {
            Traffic::Tcp(port) => format!("port port={port} protocol=tcp"),
            Traffic::Vrrp => "protocol value=vrrp".to_owned(),
            // firewalld accepts these before all zones and policies.
            Traffic::Replies | Traffic::Local => return,
        };
        for (from, to) in pairs(opening) {
            let from = from.map(|from| format!(" source address={from}")).unwrap_or_default();
            let to = to.map(|to| format!(" destination address={to}")).unwrap_or_default();
            self.lines.push(format!("firewall-cmd --permanent{place} --add-rich-rule='rule family={family}{from}{to} {what} accept'"));
        }
        add_once(&mut self.last, "firewall-cmd --reload".to_owned());
    }

    fn nftables(&mut self, opening: &Opening, table: &str, chain: &str, rules: &Ruleset, needs_docker: bool) {
        let place: Vec<String> = table.split(' ').chain([chain]).map(word).collect();
        let rule = format!("{} {}", place.join(" "), nftables_matches(opening));
        // A rule for a table that the file lacks would keep the whole file from loading.
        let is_declared =
            [format!("table {table}"), "include".to_owned()].iter().any(|line| rules.declares.contains(line));
        let Some(file) = rules.nftables_file.as_ref().filter(|_| is_declared) else {
            self.lines.push(format!("nft insert rule {rule} accept"));
            return self.not_saved();
        };

        add_once(
            &mut self.lines,
            format!(
                r#"nft_allow() {{ nft "insert rule $* accept" && sed -i "\$a insert rule $* accept" {file}; }}"#
            ),
        );
        self.lines.push(format!("nft_allow {rule}"));
        if needs_docker && file.starts_with("/etc/sysconfig") {
            self.restart_docker_after("nftables", rules);
        } else if needs_docker && rules.declares.contains("flush ruleset") {
            let own = rules.tables.iter().filter(|table| table.is_nftables() && table.name != FIREWALLD);
            let deletions: Vec<String> =
                own.map(|table| format!("table {0}; delete table {0}", table.name)).collect();
            let script = format!("s|^\\s*flush ruleset|{}|", deletions.join("; "));
            add_once(&mut self.last, format!("sed -i {} {file}", quote(&script)));
            add_once(
                &mut self.remarks,
                choose(
                    "`flush ruleset` is replaced, because it would delete Docker's rules at each reload",
                    "`flush ruleset` 会在每次重载时删除 Docker 的规则，因此被替换",
                ),
            );
        }
    }

    fn iptables(
        &mut self,
        opening: &Opening,
        program: &str,
        chain: &str,
        rules: &Ruleset,
        needs_docker: bool,
    ) {
        let rule = format!("{chain} {}", iptables_matches(opening));
        let Some(file) = rules.iptables_file.as_ref().filter(|_| !program.ends_with("-legacy")) else {
            self.lines.push(format!("{program} -I {rule} -j ACCEPT"));
            return self.not_saved();
        };

        let save = format!(r#"sed -i "/^\*filter/,/^COMMIT/s|^:$1 .*|&\n-I $* -j ACCEPT|" {file}"#);
        add_once(&mut self.lines, format!(r#"allow() {{ {program} -I "$@" -j ACCEPT && {save}; }}"#));
        self.lines.push(format!("allow {rule}"));
        if needs_docker {
            self.restart_docker_after(
                if file.starts_with("/etc/sysconfig") { program } else { "netfilter-persistent" },
                rules,
            );
        }
    }

    /// These services delete Docker's rules when they load their own, and only a start of Docker writes them again.
    fn restart_docker_after(&mut self, service: &str, rules: &Ruleset) {
        if rules.restarts_docker {
            return;
        }
        let command = if service == "netfilter-persistent" {
            let plugin = "/usr/share/netfilter-persistent/plugins.d/90-docker";
            format!(
                r#"printf '#!/bin/sh\n[ "$1" != start ] || {RESTART_DOCKER}\n' >{plugin} && chmod +x {plugin}"#
            )
        } else {
            let folder = format!("/etc/systemd/system/{service}.service.d");
            let settings = format!(
                r"[Service]\nExecStartPost=-/usr/bin/{RESTART_DOCKER}\nExecReload=-/usr/bin/{RESTART_DOCKER}\n"
            );
            format!(
                "mkdir -p {folder} && printf '{settings}' >{folder}/docker.conf && systemctl daemon-reload"
            )
        };
        add_once(&mut self.last, command);
        add_once(
            &mut self.remarks,
            choose(
                "each reload of this firewall deletes Docker's rules, so it then also restarts Docker and its containers",
                "该防火墙每次重载都会删除 Docker 的规则，因此今后重载时还会重启 Docker 及其容器",
            ),
        );
    }

    fn not_saved(&mut self) {
        add_once(
            &mut self.remarks,
            choose(
                "add the same rules to whatever loads this firewall, or the next boot removes them",
                "请把同样的规则写入加载该防火墙的脚本或配置，否则重启后会丢失",
            ),
        );
    }
}

fn iptables_matches(opening: &Opening) -> String {
    let mut words = Vec::new();
    for (option, networks) in [("-s", &opening.sources), ("-d", &opening.destinations)] {
        if !networks.is_empty() {
            words.push(format!("{option} {}", listed(networks, ",")));
        }
    }
    words.push(match opening.traffic {
        Traffic::Tcp(port) => format!("-p tcp --dport {port}"),
        Traffic::Vrrp => "-p 112".to_owned(),
        Traffic::Replies => "-m conntrack --ctstate ESTABLISHED,RELATED".to_owned(),
        Traffic::Local => if opening.is_outgoing { "-o lo" } else { "-i lo" }.to_owned(),
    });
    words.join(" ")
}

fn nftables_matches(opening: &Opening) -> String {
    let family = if opening.is_ipv6() { "ip6" } else { "ip" };
    let mut words = Vec::new();
    for (field, networks) in [("saddr", &opening.sources), ("daddr", &opening.destinations)] {
        match networks.len() {
            0 => {}
            1 => words.push(format!("{family} {field} {}", listed(networks, ""))),
            _ => words.push(format!("{family} {field} '{{ {} }}'", listed(networks, ", "))),
        }
    }
    words.push(match opening.traffic {
        Traffic::Tcp(port) => format!("tcp dport {port}"),
        Traffic::Vrrp => "meta l4proto 112".to_owned(),
        Traffic::Replies => "ct state established,related".to_owned(),
        Traffic::Local => if opening.is_outgoing { "oif lo" } else { "iif lo" }.to_owned(),
    });
    words.join(" ")
}
