//! Balancers that have as many connections as they accept.

use super::{Fault, Remedy, Subject};
use crate::facts::Facts;
use crate::inventory::{Inventory, Service};
use crate::services::load_balancer;

pub(super) fn faults(inventory: &Inventory, facts: &Facts) -> Vec<Fault> {
    let mut faults = Vec::new();
    for host in Service::LoadBalancer.hosts(inventory) {
        let Some(observed) = facts.host(host) else { continue };
        for usage in &observed.health.at_limit {
            let (reason, cause) = load_balancer::full(host, *usage);
            faults.push(Fault {
                host: host.clone(),
                breaks: None,
                subject: Subject::Host,
                reason,
                cause,
                remedy: Remedy::Warn,
            });
        }
    }
    faults
}
