//! The services of a cluster, one folder each: what to observe, jobs, findings and causes of failures. They stand on floors, and
//! import only from those below (`tests/cli/layers.rs`). This file only dispatches and re-exports, so no service calls into it.

use std::collections::BTreeSet;

use crate::diagnosis::{self, Evidence, Reach};
use crate::event::Cause;
use crate::facts::model::{Facts, HostFacts};
use crate::facts::probe::docker_settings::DEFAULT_ROOT;
use crate::facts::probe::sizes;
use crate::facts::requests::{FactRequests, FileRequest};
use crate::inventory::Inventory;
pub use crate::inventory::Service;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::Step;
use crate::profile::Profile;
use crate::resource::HostName;
use common::owners::{self, Belongings};
use common::units;

pub mod access;
pub mod backup;
pub mod clusters;
pub(crate) mod common;
pub mod etcd;
pub mod etcd_proxy;
mod goals;
pub(crate) mod health;
pub mod kuboard;
pub mod load_balancer;
pub(crate) mod monitoring;
pub(crate) mod network;
pub mod questdb;
pub(crate) mod recovery;
pub(crate) mod system;

pub(crate) use common::usage::data_history;
pub use common::usage::{hosts_that_served, stores_users, users_are_expected, users_prefix};
pub use goals::{adoption, moving};
pub(crate) use goals::{down, exec, sweep, tls_change};

/// Returns what the services observe on a host for its roles.
pub fn requests(inventory: &Inventory, host: &HostName) -> FactRequests {
    let services = Service::on(inventory, host).into_iter();
    let profiles: Vec<_> = services.map(|service| (service, service.profile(inventory, host))).collect();
    let folders = profiles.iter().flat_map(|(_, profile)| &profile.folders);
    let paths = folders.map(|folder| folder.path.clone()).collect();

    let mut requests = FactRequests { paths, ..FactRequests::default() };
    system::requests(inventory, host, &mut requests);
    etcd::requests(inventory, host, &mut requests);
    questdb::requests(inventory, host, &mut requests);
    etcd_proxy::requests(inventory, host, &mut requests);
    kuboard::requests(inventory, host, &mut requests);
    load_balancer::requests(inventory, host, &mut requests);
    access::requests(inventory, host, &mut requests);
    monitoring::requests(inventory, host, &mut requests);
    backup::requests(inventory, host, &mut requests);
    clusters::requests(inventory, host, &mut requests);
    network::requests(inventory, host, &mut requests);
    health::requests(inventory, host, &mut requests);
    common::directories::requests(inventory, host, &mut requests);
    recovery::requests(inventory, host, &profiles, &mut requests);
    let data = profiles.iter().flat_map(|(_, profile)| profile.data()).map(String::as_str);
    requests.probes.push(sizes::probe(&data.filter(|path| *path != DEFAULT_ROOT).collect::<Vec<_>>()));
    requests
}

/// Adds what the manifest of a host names beyond these requests, if the host has lost a service; returns whether it has. That takes a
/// second observation, so the usual one stays small.
pub fn add_former_services(
    inventory: &Inventory,
    host: &HostName,
    observed: &HostFacts,
    requests: &mut FactRequests,
) -> bool {
    let unwanted = Service::ALL.into_iter().filter(|service| !service.hosts(inventory).contains(host));
    let rows = unwanted.map(|service| Belongings::of(service, inventory));
    if !rows.flat_map(Belongings::all_files).any(|path| observed.has_written(&path)) {
        return false;
    }

    for path in observed.written_files() {
        requests.files.entry(path.to_owned()).or_insert_with(|| match path {
            owners::HAPROXY_CFG | owners::KEEPALIVED_CONF => FileRequest::WithoutPasswords,
            owners::QUESTDB_SYSCTL => FileRequest::Shown,
            kuboard::ENV_FILE => kuboard::env_request(inventory),
            _ => FileRequest::Hidden,
        });
    }
    for unit in units::ALL.iter().filter(|unit| unit.is_used(observed) || observed.has_written(unit.file)) {
        requests.units.entry(unit.name.to_owned()).or_default();
    }
    if Service::Kuboard.is_installed(observed) {
        requests.docker.get_or_insert_default().containers.insert(kuboard::CONTAINER.to_owned());
    }
    true
}

/// Applies the effects of `step` to the facts. An unreachable host stays unknown.
pub fn effects(step: &Step, host: &HostName, inventory: &Inventory, facts: &mut Facts) {
    crate::plan::effects::effects(step, host, facts);
    system::effects(step, host, facts);
    access::filter::effects(step, host, facts);
    access::outgoing::effects(step, host, facts);
    etcd::effects(step, host, inventory, facts);
    questdb::effects(step, host, inventory, facts);
    etcd_proxy::effects(step, host, inventory, facts);
    kuboard::effects(step, host, inventory, facts);
    load_balancer::effects(step, host, inventory, facts);
    backup::effects(step, host, inventory, facts);
    clusters::effects(step, host, inventory, facts);
    moving::effects(step, host, facts);
    health::effects(step, host, inventory, facts);
    recovery::effects(step, host, facts);
    down::effects(step, host, facts);
}

/// Why a service does not start, if known: first lasting causes of this service, then causes common to all services, then
/// temporary ones such as an unreachable host.
pub fn explain(service: Option<Service>, inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    let own = service.and_then(|service| service.cause(inventory, evidence));
    let (permanent, temporary) = match own {
        Some(cause) if cause.permanent => (Some(cause), None),
        other => (None, other),
    };
    // It also explains a replica that crashes, and a failed backup.
    etcd::authentication::cause(evidence)
        .or_else(|| backup::cause(evidence))
        .or(permanent)
        .or_else(|| diagnosis::general(evidence))
        .or(temporary)
        .or_else(|| diagnosis::fallback_cause(evidence))
}

/// Whether a temporary cause should end within seconds if it ends at all. A `connected` host refuses connections until its service has
/// started, which may take long, but only a firewall drops them.
pub(crate) fn is_hindered(
    cause: Option<&Cause>,
    evidence: &Evidence,
    connected: &BTreeSet<HostName>,
) -> bool {
    let mut dropped =
        evidence.reach.iter().filter(|reached| matches!(reached.how, Reach::Silent | Reach::NoRoute));
    dropped.any(|reached| connected.contains(&reached.host))
        || cause.is_some_and(|cause| cause.code == kuboard::NO_ETCD)
        || etcd::is_stalled(evidence)
        || diagnosis::port::has_final_answer(evidence)
}

impl Service {
    /// Returns what the service runs on a host and what it needs there.
    pub fn profile(self, inventory: &Inventory, host: &HostName) -> Profile {
        match self {
            Self::Etcd => etcd::profile(inventory, host),
            Self::Questdb => questdb::profile(inventory, host),
            Self::EtcdProxy => etcd_proxy::profile(inventory, host),
            Self::Kuboard => kuboard::profile(inventory, host),
            Self::LoadBalancer => load_balancer::profile(inventory, host),
        }
    }

    /// Adds the jobs and findings of the service.
    pub fn plan(self, builder: &mut PlanBuilder<'_>) {
        match self {
            Self::Etcd => {
                etcd::plan(builder);
                tls_change::before_replicas(builder);
            }
            Self::Questdb => questdb::plan(builder),
            Self::EtcdProxy => {} // planned with Kuboard: it needs Docker, and replicas need it
            Self::Kuboard => kuboard::plan(builder),
            Self::LoadBalancer => load_balancer::plan(builder),
        }
    }

    /// Adds the jobs that stop the service on hosts that lost the role; call it after all services are planned.
    pub fn retire(self, builder: &mut PlanBuilder<'_>) {
        match self {
            Self::Questdb => questdb::retire(builder),
            Self::EtcdProxy if kuboard::needs_former_proxy(builder.inventory, &builder.facts) => {}
            Self::EtcdProxy => etcd_proxy::retire(builder),
            Self::Kuboard => kuboard::retire(builder),
            Self::Etcd => etcd::retire(builder),
            Self::LoadBalancer => load_balancer::retire(builder),
        }
    }

    /// The cause, if it is one that only this service has.
    fn cause(self, inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
        match self {
            Self::Etcd => etcd::cause(inventory, evidence),
            Self::Questdb => questdb::cause(inventory, evidence),
            Self::EtcdProxy if inventory.etcd.is_present() => etcd_proxy::managed_cause(evidence),
            Self::EtcdProxy => etcd_proxy::cause(evidence),
            Self::Kuboard => kuboard::cause(inventory, evidence),
            Self::LoadBalancer => load_balancer::cause(inventory, evidence),
        }
    }
}
