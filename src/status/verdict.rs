//! The verdict about the whole cluster, and the reasons for it.
//!
//! Only an observed failure means down. A service on unreachable hosts may still work for others, so it is
//! unknown, unless something that depends on it fails. If no host answers, the cluster is down if nothing
//! came back at all, and unknown if something did, for example a refused login or an unknown host key.

use std::collections::{BTreeMap, BTreeSet};

use crate::codes::{BACKUP_RESTORE, DISK_FULL, DISK_INODES, DISK_READ_ONLY, ETCD_EMPTIED};
use crate::facts::Facts;
use crate::inventory::{Inventory, Service};
use crate::plan::availability::{Availability, Breakage, State};
use crate::planner::preflight::EXPOSED;
use crate::resource::HostName;
use crate::services::backup::DATA_LOST;
use crate::services::clusters::{DECODED_TOKENS, with_decoded_tokens};
use crate::services::load_balancer::{has_unapplied_address, is_refused_by_clients};
use crate::services::{health, network};
use crate::status::{ClusterState, FurtherBackups, PortStatus, Status, Verdict};

const EMPTIED: &str = "etcd has no user of Kuboard any more: its data was deleted, so logins fail";

/// The verdict and its reasons, the most serious first.
pub(super) fn assess(
    status: &Status,
    inventory: &Inventory,
    facts: &Facts,
    availability: &Availability,
) -> (Verdict, Vec<String>) {
    let mut reasons = Reasons::default();
    if status.hosts.values().any(|host| host.reachable) {
        hosts(status, &mut reasons);
        for (host, observed) in facts.hosts.keys().filter_map(|host| Some((host, facts.host(host)?))) {
            for late in &observed.capabilities.host.late {
                reasons.add(Verdict::Degraded, late.summary(host));
            }
        }
        for fault in health::faults(inventory, facts) {
            reasons.add(Verdict::Degraded, fault.summary());
        }
        if network::locks_users_out(inventory, &network::problems(inventory, facts)) {
            reasons.add(Verdict::Down, "users cannot reach Kuboard");
        }
        disks(status, inventory, &mut reasons);
        etcd(status, logins_work(facts, availability), &mut reasons);
        external_etcd(status, &mut reasons);
        questdb(availability, &mut reasons);
        replicas(status, inventory, facts, availability, &mut reasons);
        balancer(status, inventory, facts, &mut reasons);
        clusters(status, inventory, facts, &mut reasons);
        exposure(status, &mut reasons);
        certificate(status, &mut reasons);
        backups(status, &mut reasons);
        differences(status, &mut reasons);
    } else {
        no_contact(status, &mut reasons);
    }
    reasons.conclude()
}

/// The reasons about hosts that do not answer.
pub(super) fn unreachable_hosts(status: &Status) -> Vec<String> {
    let mut reasons = Reasons::default();
    hosts(status, &mut reasons);
    reasons.conclude().1
}

#[derive(Default)]
struct Reasons(Vec<(Verdict, String)>);

impl Reasons {
    fn add(&mut self, verdict: Verdict, reason: impl Into<String>) {
        self.0.push((verdict, reason.into()));
    }

    fn conclude(mut self) -> (Verdict, Vec<String>) {
        self.0.dedup();
        self.0.sort_by_key(|(verdict, _)| std::cmp::Reverse(*verdict));
        let verdict = self.0.first().map_or(Verdict::Healthy, |(verdict, _)| *verdict);
        (verdict, self.0.into_iter().map(|(_, reason)| reason).collect())
    }
}

fn clusters(status: &Status, inventory: &Inventory, facts: &Facts, reasons: &mut Reasons) {
    for cluster in status.clusters.iter().filter(|cluster| cluster.is_down()) {
        reasons.add(Verdict::Degraded, format!("no apiserver of {} answers the replicas", cluster.name));
    }
    // Only a user can see whether Kuboard opens such a cluster nevertheless.
    if !inventory.accept.contains(DECODED_TOKENS) {
        for name in with_decoded_tokens(inventory, facts) {
            reasons.add(Verdict::Degraded, format!("{name} has decoded tokens and must be imported again"));
        }
    }
}

fn backups(status: &Status, reasons: &mut Reasons) {
    let has_finding = |code: &str| status.findings.iter().any(|finding| finding.code == code);
    if has_finding(DATA_LOST) {
        reasons.add(Verdict::Degraded, "Kuboard lost its data: etcd has none of the earlier users");
    }
    if has_finding(ETCD_EMPTIED) && status.external_etcd.is_some() {
        reasons.add(Verdict::Down, EMPTIED);
    }
    if has_finding(BACKUP_RESTORE) {
        reasons.add(Verdict::Degraded, "a restore is unfinished: `kuboard-ha up` continues it");
    }
    let Some(backups) = &status.backups else { return };
    let further = backups.further().filter_map(FurtherBackups::problem);
    for problem in backups.problem().into_iter().chain(further) {
        reasons.add(Verdict::Degraded, problem);
    }
}

fn no_contact(status: &Status, reasons: &mut Reasons) {
    let answered = status.hosts.values().any(|host| host.answered);
    let why = status.hosts.values().find_map(|host| host.why.as_deref()).unwrap_or("unknown reason");
    if answered {
        reasons.add(Verdict::Unknown, format!("no host could be observed ({why})"));
    } else {
        let all = "no host answers: all of them are down, or the network of this machine";
        reasons.add(Verdict::Down, format!("{all} ({why})"));
    }
}

fn hosts(status: &Status, reasons: &mut Reasons) {
    let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, host) in status.hosts.iter().filter(|(_, host)| !host.reachable) {
        by_reason.entry(host.why.as_deref().unwrap_or("unknown reason")).or_default().push(name.as_str());
    }
    for (why, names) in by_reason {
        let are = if names.len() == 1 { "is" } else { "are" };
        reasons.add(Verdict::Degraded, format!("{} {are} unreachable ({why})", names.join(" and ")));
    }
}

/// A service that cannot write may still answer every probe.
fn disks(status: &Status, inventory: &Inventory, reasons: &mut Reasons) {
    for finding in &status.findings {
        let state = match finding.code.as_str() {
            DISK_FULL | DISK_INODES => "full",
            DISK_READ_ONLY => "read-only",
            _ => continue,
        };
        let Some(host) = &finding.host else { continue };
        let services: Vec<&str> = Service::on(inventory, host).into_iter().map(Service::title).collect();
        reasons.add(
            Verdict::Degraded,
            format!("a disk is {state} on {host}, which runs {}", services.join(", ")),
        );
    }
}

/// Whether a replica accepts logins, and exactly one etcd cluster has quorum. Replicas avoid the members of any other one.
fn logins_work(facts: &Facts, availability: &Availability) -> bool {
    let members = availability.hosts(Service::Etcd).filter_map(|(host, _)| facts.host(host)?.etcd.as_ref());
    let healthy = members.filter(|etcd| etcd.health.known() == Some(&Ok(())));
    let clusters: BTreeSet<&String> =
        healthy.filter_map(|etcd| Some(&etcd.status.known()?.as_ref()?.cluster_id)).collect();

    clusters.len() == 1
        && availability.hosts(Service::Kuboard).any(|(_, state)| state.own.accepts_logins() == Some(true))
}

fn etcd(status: &Status, logins_work: bool, reasons: &mut Reasons) {
    let Some(etcd) = &status.etcd else { return };
    let arithmetic = format!(
        "{} of {} members healthy, {} needed",
        etcd.quorum.healthy,
        etcd.quorum.voters,
        etcd.quorum.needed()
    );
    let (verdict, reason) = match etcd.verdict {
        ClusterState::Formed => (Verdict::Healthy, String::new()),
        ClusterState::Emptied => (Verdict::Down, EMPTIED.to_owned()),
        ClusterState::Fresh => (Verdict::Down, "nothing is built yet: no etcd member has data".to_owned()),
        ClusterState::InterruptedBootstrap => (
            if logins_work { Verdict::Degraded } else { Verdict::Down },
            "the first start of etcd was interrupted: `kuboard-ha up` continues it".to_owned(),
        ),
        ClusterState::Stopped => (Verdict::Down, format!("etcd has no quorum: {arithmetic}")),
        ClusterState::LostQuorum => {
            (Verdict::Down, format!("etcd has no quorum, and too few members still have data: {arithmetic}"))
        }
        ClusterState::DataMissing => (
            Verdict::Down,
            "the data of etcd is missing: its disks are not mounted, or it was deleted".to_owned(),
        ),
        ClusterState::Split if logins_work => {
            (Verdict::Degraded, "an etcd member belongs to another cluster: run `kuboard-ha up`".to_owned())
        }
        ClusterState::Split => (Verdict::Down, "etcd members belong to different clusters".to_owned()),
        ClusterState::Foreign if etcd.leader.is_some() => {
            (Verdict::Degraded, "etcd runs, but kuboard-ha did not build it".to_owned())
        }
        ClusterState::Foreign => {
            (Verdict::Down, "there is etcd data that kuboard-ha did not create".to_owned())
        }
        ClusterState::Unknown if etcd.quorum.can_lose.is_some() => {
            (Verdict::Down, format!("etcd has no quorum: {arithmetic}"))
        }
        ClusterState::Unknown => (Verdict::Unknown, "it is unknown whether etcd has quorum".to_owned()),
    };
    if verdict != Verdict::Healthy {
        reasons.add(verdict, reason);
    }
    for member in &etcd.members {
        let name = &member.name;
        for alarm in &member.alarms {
            reasons.add(Verdict::Degraded, format!("etcd member {name} reports the alarm {alarm}"));
        }
        let unreachable = member.host.as_ref().is_some_and(|host| !is_reachable(status, host));
        if etcd.verdict != ClusterState::Fresh && member.healthy != Some(true) && !unreachable {
            let why = member.why.as_deref().unwrap_or("its state is unknown");
            reasons.add(Verdict::Degraded, format!("etcd member {name} is not healthy: {why}"));
        } else if member.learner == Some(true) {
            reasons.add(Verdict::Degraded, format!("etcd member {name} is a learner and does not vote yet"));
        }
    }
}

fn external_etcd(status: &Status, reasons: &mut Reasons) {
    let Some(etcd) = &status.external_etcd else { return };
    if etcd.healthy == Some(false) {
        reasons.add(Verdict::Down, "no replica reaches a healthy member of the external etcd");
    }
    for member in &etcd.members {
        if let Some(why) = &member.why {
            let address = &member.address;
            reasons.add(Verdict::Degraded, format!("etcd member {address} is not healthy: {why}"));
        }
    }
}

fn why(state: &State) -> String {
    state.why().unwrap_or_else(|| "its state is unknown".to_owned())
}

fn questdb(availability: &Availability, reasons: &mut Reasons) {
    for (host, state) in availability.hosts(Service::Questdb).filter(|(_, state)| state.own != State::Works) {
        reasons.add(
            Verdict::Degraded,
            format!("no audit log: QuestDB on {host} is not healthy: {}", why(&state.own)),
        );
    }
}

fn replicas(
    status: &Status,
    inventory: &Inventory,
    facts: &Facts,
    availability: &Availability,
    reasons: &mut Reasons,
) {
    if status.kuboard.is_none() {
        return;
    }
    // A balancer that still has an earlier address says nothing about the replicas.
    let balancer = status
        .load_balancer
        .as_ref()
        .filter(|balancer| balancer.managed && !has_unapplied_address(inventory, facts));
    let answers = balancer.and_then(|balancer| balancer.healthy);
    let holders = balancer.map_or(&[][..], |balancer| &balancer.holders);

    let mut logins = Vec::new();
    for host in &inventory.kuboard.hosts {
        let state = availability.of(Service::Kuboard, host).own;
        if ![State::Works, State::Unreachable].contains(&state) {
            reasons.add(
                Verdict::Degraded,
                format!("the Kuboard replica on {host} is not healthy: {}", why(&state)),
            );
        }
        let is_unused = matches!(holders, [holder] if facts.host(holder).is_some_and(|own| own.health.unused_replicas.contains_key(host)));
        logins.push(if is_unused { Some(false) } else { state.accepts_logins() });
    }

    // The floating address only answers through a replica, so it also shows whether an unobserved one works, or one that was only slow.
    let none_answered = availability
        .hosts(Service::Kuboard)
        .all(|(_, state)| matches!(state.own, State::Unreachable | State::Broken(Breakage::NoPages)));
    match answers {
        _ if logins.contains(&Some(true)) => {}
        Some(true) if logins.contains(&None) || none_answered => {}
        None if logins.contains(&None) => {
            reasons.add(Verdict::Unknown, "it is unknown whether a Kuboard replica works");
        }
        _ => reasons.add(Verdict::Down, "no Kuboard replica works"),
    }
}

fn balancer(status: &Status, inventory: &Inventory, facts: &Facts, reasons: &mut Reasons) {
    let (Some(balancer), Some(wanted)) = (&status.load_balancer, &inventory.load_balancer) else {
        return;
    };
    if !balancer.managed {
        return;
    }
    for port in &balancer.forward {
        machines(port, status.kuboard.is_some(), reasons);
    }
    for host in wanted.hosts.iter().filter(|_| inventory.uses_haproxy()) {
        let observed = facts.host(host).and_then(|facts| facts.balancer.as_ref());
        if observed.is_some_and(|observed| observed.healthy.known() != Some(&true)) {
            reasons.add(Verdict::Degraded, format!("HAProxy on {host} is not healthy"));
        }
    }
    if wanted.is_local() {
        return;
    }
    let address = balancer.address;
    let unreachable: Vec<&str> =
        wanted.hosts.iter().filter(|host| !is_reachable(status, host)).map(HostName::as_str).collect();
    let is_unread = |host| facts.host(host).is_some_and(|host| host.is_partial() && host.balancer.is_none());
    match (balancer.holders.as_slice(), balancer.healthy) {
        // That host has a reason of its own.
        ([], Some(true) | None) if wanted.hosts.iter().any(is_unread) => {}
        ([] | [_], _) if balancer.refuses => reasons.add(
            Verdict::Down,
            "users get error 503, because `kuboard.audit` is `strict` and the audit log is down",
        ),
        ([], _) | ([_], Some(false)) if has_unapplied_address(inventory, facts) => reasons.add(
            Verdict::Degraded,
            format!(
                "{address} does not serve on port {} yet: the balancers have an earlier configuration",
                wanted.port
            ),
        ),
        ([], Some(true)) if !unreachable.is_empty() => reasons.add(
            Verdict::Degraded,
            format!("{address} answers, but the balancer host that holds it is unreachable from here"),
        ),
        ([], Some(false)) if !unreachable.is_empty() => reasons.add(
            Verdict::Down,
            format!(
                "{address} does not answer, and it is unknown whether {} holds it",
                unreachable.join(" or ")
            ),
        ),
        ([], None) if !unreachable.is_empty() => reasons.add(
            Verdict::Unknown,
            format!(
                "it is unknown whether {address} answers and whether {} holds it",
                unreachable.join(" or ")
            ),
        ),
        // It may have moved during the observation.
        ([], Some(true)) => reasons.add(Verdict::Degraded, format!("no host holds {address}")),
        ([], _) => reasons.add(Verdict::Down, format!("no host holds {address}")),
        ([holder], Some(true)) if !is_hidden(&wanted.hosts, holder, facts) => {}
        ([holder], Some(_)) => {
            reasons.add(Verdict::Down, format!("{address} does not answer, although {holder} holds it"));
        }
        ([_], None) => reasons.add(Verdict::Unknown, format!("it is unknown whether {address} answers")),
        (several, _) => {
            let names: Vec<_> = several.iter().map(HostName::as_str).collect();
            reasons.add(
                Verdict::Degraded,
                format!("{address} is held by {} at the same time", names.join(" and ")),
            );
        }
    }
}

/// Whether the address answers only its holder. One other balancer alone may have a fault of its own.
fn is_hidden(balancers: &[HostName], holder: &HostName, facts: &Facts) -> bool {
    let others = balancers.iter().filter(|host| *host != holder);
    let answers: Vec<bool> =
        others.filter_map(|host| facts.host(host)?.balancer.as_ref()?.answers.known()).copied().collect();

    answers.len() > 1 && !answers.contains(&true)
}

/// The machines behind a forwarded port. Without any of them, the cluster is down if it has nothing else to serve.
fn machines(port: &PortStatus, has_kuboard: bool, reasons: &mut Reasons) {
    let failing: Vec<_> = port.machines.iter().filter(|machine| machine.healthy == Some(false)).collect();
    let number = port.port;
    if failing.len() == port.machines.len() {
        let verdict = if has_kuboard { Verdict::Degraded } else { Verdict::Down };
        reasons.add(verdict, format!("no machine answers behind port {number}"));
        return;
    }
    for machine in failing {
        let why = machine.why.as_deref().unwrap_or("unknown reason");
        reasons.add(Verdict::Degraded, format!("{} fails behind port {number}: {why}", machine.machine));
    }
}

/// Ports that are open to everyone.
fn exposure(status: &Status, reasons: &mut Reasons) {
    let exposed = status.findings.iter().filter(|finding| finding.code == EXPOSED);
    let hosts: Vec<&str> = exposed.filter_map(|finding| Some(finding.host.as_ref()?.as_str())).collect();
    if !hosts.is_empty() {
        let reason = format!("anyone can connect to the services on {}", hosts.join(" and "));
        reasons.add(Verdict::Degraded, reason);
    }
}

fn certificate(status: &Status, reasons: &mut Reasons) {
    if status.findings.iter().any(is_refused_by_clients) {
        reasons.add(Verdict::Degraded, "browsers warn about the certificate of `load_balancer.tls`");
    }
}

fn differences(status: &Status, reasons: &mut Reasons) {
    match status.findings.iter().filter(|finding| status.is_separate_blocker(finding)).count() {
        0 => {}
        1 => reasons.add(Verdict::Degraded, "one finding blocks changes"),
        several => reasons.add(Verdict::Degraded, format!("{several} findings block changes")),
    }
    match status.drift.len() {
        0 => {}
        1 => reasons.add(Verdict::Degraded, "one thing differs from the inventory"),
        several => reasons.add(Verdict::Degraded, format!("{several} things differ from the inventory")),
    }
}

fn is_reachable(status: &Status, host: &HostName) -> bool {
    status.hosts.get(host).is_some_and(|host| host.reachable)
}
