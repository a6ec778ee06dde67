//! Replicas that `up` or `exec --rolling` has drained.

use std::collections::BTreeMap;

use super::{Fault, Remedy};
use crate::event::Cause;
use crate::facts::Facts;
use crate::resource::HostName;
use crate::services::load_balancer;

/// One fault for each drained replica. The jobs of the balancer end it.
pub(super) fn faults(facts: &Facts) -> Vec<Fault> {
    let mut balancers: BTreeMap<HostName, Vec<&str>> = BTreeMap::new();
    for (host, observed) in facts.hosts.keys().filter_map(|host| Some((host, facts.host(host)?))) {
        for replica in load_balancer::drained(observed) {
            balancers.entry(replica).or_default().push(host.as_str());
        }
    }
    balancers.into_iter().map(|(replica, balancers)| fault(replica, &balancers.join(", "))).collect()
}

fn fault(replica: HostName, balancers: &str) -> Fault {
    Fault {
        reason: format!("the Kuboard replica on {replica} is drained"),
        host: replica,
        breaks: None,
        cause: Cause::new(
            "balancer.drained",
            format!(
                "`up` or `exec --rolling` has drained this replica: it gets no new requests from {balancers}."
            ),
            "if that run has ended, `kuboard-ha up` ends the drain. It does not repeat the command of `exec`",
        ),
        remedy: Remedy::Warn,
    }
}
