//! Finds what would make `up` fail later, or what the user must know before it runs, from the inventory and
//! the facts. Hosts are only checked for the roles that they have.

mod callers;
mod clock;
mod foreign;
mod monitoring;
mod node;
mod notes;
mod ownership;
mod paths;
mod ports;
mod space;
mod system;
mod versions;

use std::collections::BTreeSet;

use crate::facts::model::Facts;
use crate::inventory::Inventory;
use crate::plan::model::Finding;
use crate::resource::HostName;
use crate::services::kuboard::docker_folders;
use crate::services::{Service, etcd};

use super::network;
use ownership::Placed;

pub use foreign::drop_explained;
pub(super) use foreign::other_cluster;
pub use notes::EXPOSED;
pub use system::TOOLS;

/// All findings, the most serious first. Codes are stable. Unreachable hosts are skipped. A problem that only
/// prevents steps does not block hosts that are not `busy`, because they get no steps.
pub fn preflight(inventory: &Inventory, facts: &Facts, busy: &BTreeSet<HostName>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for host in inventory.hosts.keys() {
        // The hints about ports and units would stop the etcd of Kubernetes.
        let collides = etcd::node::collision(inventory, facts, host).is_some();
        let services =
            Service::on(inventory, host).into_iter().filter(|service| !collides || *service != Service::Etcd);
        let mut services: Vec<Placed> =
            services.map(|service| Placed { service, profile: service.profile(inventory, host) }).collect();
        let Some(observed) = facts.host(host) else { continue };
        if services.is_empty() {
            continue;
        }

        if let Some(placed) = services.iter_mut().find(|placed| placed.service == Service::Kuboard) {
            placed.profile.folders.extend(docker_folders(inventory, observed));
        }
        let services = space::with_docker_root(services, observed);

        system::find(inventory, host, &services, observed, &mut findings);
        versions::find(inventory, host, &services, observed, &mut findings);
        findings.extend(etcd::tls::fips::finding(inventory, facts, host));
        space::find(inventory, host, &services, observed, busy.contains(host), &mut findings);
        paths::find(host, &paths::used(inventory, host, observed), &services, observed, &mut findings);
        ports::find(host, &services, observed, &mut findings);
        monitoring::find(inventory, host, observed, &mut findings);
        foreign::find(inventory, host, &services, observed, &mut findings);
    }

    network::find(inventory, facts, &mut findings);
    callers::find(inventory, facts, &mut findings);
    clock::find(inventory, facts, &mut findings);
    node::find(inventory, facts, &mut findings);
    notes::find(inventory, facts, &mut findings);

    findings.sort();
    findings
}

/// The findings about the hosts of etcd that concern etcd itself.
pub(super) fn for_etcd(inventory: &Inventory, facts: &Facts, busy: &BTreeSet<HostName>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for host in &inventory.etcd.hosts {
        let Some(observed) = facts.host(host) else { continue };
        let mut profile = Service::Etcd.profile(inventory, host);
        profile.ports.retain(|port| Some(port.number) != inventory.metrics_port(host));
        let folders = profile.folders.iter().map(|folder| folder.path.clone()).collect();
        let services = [Placed { service: Service::Etcd, profile }];

        system::find(inventory, host, &services, observed, &mut findings);
        findings.extend(versions::systemd(host, &services, observed));
        space::find(inventory, host, &services, observed, busy.contains(host), &mut findings);
        paths::find(host, &folders, &services, observed, &mut findings);
        ports::find(host, &services, observed, &mut findings);
        foreign::find(inventory, host, &services, observed, &mut findings);
    }
    findings
}

#[cfg(test)]
pub(crate) mod tests;
