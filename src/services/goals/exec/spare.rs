//! Whether the cluster serves its users without a host.

use crate::facts::Facts;
use crate::inventory::{Inventory, Service};
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, Severity};
use crate::resource::HostName;
use crate::services::{etcd, etcd_proxy, health, kuboard, load_balancer};

/// Why a host is needed.
enum Need {
    /// The inventory has nothing that could do its work.
    Always(&'static str),
    /// Other hosts do not work.
    Now(String),
}

/// Adds a finding that blocks if the cluster cannot spare the host.
pub(super) fn check(builder: &mut PlanBuilder<'_>, host: &HostName) {
    let (inventory, facts) = (builder.inventory, builder.observed);
    let needs =
        [quorum, external_quorum, replicas, audit_log, balancers].map(|need| need(inventory, facts, host));
    let (mut only, mut reasons) = (Vec::new(), Vec::new());
    for need in needs.into_iter().flatten() {
        match need {
            Need::Always(what) => only.push(what),
            Need::Now(reason) => reasons.push(reason),
        }
    }
    let hint = if only.is_empty() {
        "`kuboard-ha status` shows what is wrong, and `kuboard-ha up` repairs it".to_owned()
    } else {
        reasons.insert(0, format!("it runs the only {}", only.join(" and the only ")));
        format!("name the other hosts with --on. If you accept an outage, use --on {host} without --rolling")
    };
    if !reasons.is_empty() {
        let message = format!("The cluster cannot spare this host: {}.", reasons.join("; "));
        builder.find(Finding::on(host, Severity::Blocked, "exec.not-spare", message).hint(hint));
    }
}

fn quorum(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Need> {
    if !inventory.etcd.hosts.contains(host) {
        return None;
    }
    let voters = etcd::assess(inventory, facts).voters.max(inventory.etcd.hosts.len());
    majority(etcd::other_healthy_members(inventory, facts, host).len(), voters)
}

/// An external etcd may run on the hosts of the cluster, for example that of a Kubernetes.
fn external_quorum(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Need> {
    let endpoints = &inventory.external_etcd.as_ref()?.endpoints;
    let addresses = facts.host(host).into_iter().flat_map(|observed| &observed.addresses);
    let own: Vec<_> = addresses.map(|address| address.ip).chain([inventory.address(host)]).collect();
    let others: Vec<_> = endpoints.iter().filter(|endpoint| !own.contains(&endpoint.ip())).collect();
    if others.len() == endpoints.len() {
        return None;
    }
    let proxies = inventory.kuboard.hosts.iter().filter_map(|host| facts.host(host)?.etcd_proxy.as_ref());
    let views: Vec<_> = proxies.filter_map(|proxy| proxy.members.known()).collect();
    let names = others.into_iter().map(etcd_proxy::member_name);
    let healthy = names.filter(|name| views.iter().any(|members| members.get(name) == Some(&None)));
    majority(healthy.count(), endpoints.len())
}

fn majority(healthy: usize, voters: usize) -> Option<Need> {
    let needed = voters / 2 + 1;
    if voters == 1 {
        return Some(Need::Always("etcd member"));
    }
    (healthy < needed).then(|| {
        Need::Now(format!("etcd needs {needed} healthy members for its quorum, and would have {healthy}"))
    })
}

fn replicas(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Need> {
    let faults = health::faults(inventory, facts);
    let works = |other: &HostName| {
        let is_broken = faults.iter().any(|fault| fault.breaks == Some((Service::Kuboard, other.clone())));
        !is_broken && facts.host(other).is_some_and(kuboard::serves)
    };
    another("replica", &inventory.kuboard.hosts, host, works)
}

/// A replica may not start without QuestDB. On the host of QuestDB, both start together.
fn audit_log(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Need> {
    let log = &inventory.audit_log()?.host;
    let login = facts.host(log).and_then(|observed| observed.questdb.as_ref()?.login.known());
    let is_at_risk = log != host && inventory.kuboard.hosts.contains(host) && login != Some(&true);
    is_at_risk.then(|| Need::Now(format!("its replica may not start again while QuestDB on {log} is down")))
}

fn balancers(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Need> {
    let works = |other: &HostName| load_balancer::can_take_address(inventory, facts, other);
    another("load balancer", Service::LoadBalancer.hosts(inventory), host, works)
}

/// The need for a host among `hosts`, unless another one of them works.
fn another(
    what: &'static str,
    hosts: &[HostName],
    host: &HostName,
    works: impl Fn(&HostName) -> bool,
) -> Option<Need> {
    match hosts {
        _ if !hosts.contains(host) => None,
        [_] => Some(Need::Always(what)),
        _ if hosts.iter().any(|other| other != host && works(other)) => None,
        _ => Some(Need::Now(format!("no other {what} works"))),
    }
}
