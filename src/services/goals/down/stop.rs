//! Stops the services so that they stay stopped after a boot: first those that write, last the balancers.

use std::time::Duration;

use super::{DownPlanner, is_done};
use crate::facts::model::{Active, HostFacts};
use crate::facts::operations::{OperationKind, OperationState};
use crate::facts::shutdown::Shutdown;
use crate::plan::builder::JobBuilder;
use crate::plan::goal::DownExtent;
use crate::plan::model::{Reason, Risk, UnitChange};
use crate::plan::retire::Role;
use crate::resource::{HostName, ResourceId};
use crate::services::{
    Service, access, backup, etcd, etcd_proxy, kuboard, load_balancer, monitoring, questdb, recovery,
};

const STAGE: &str = "stop";
const UNIT_FOLDER: &str = "/etc/systemd/system/";
/// QuestDB gets 60 s to write its data, and systemd gives other units 90 s.
const LIMIT: Duration = Duration::from_mins(3);

/// These have their own place in the order.
const SERVICES: [&str; 6] = [
    questdb::UNIT,
    etcd::UNIT,
    etcd_proxy::UNIT,
    monitoring::UNIT,
    load_balancer::KEEPALIVED,
    load_balancer::HAPROXY,
];
/// These serve nobody by themselves, and other containers may need Docker.
const STAYING: [&str; 4] =
    [kuboard::DOCKER_UNIT, kuboard::CONTAINERD_UNIT, access::PORTS_UNIT, recovery::UNIT];

impl DownPlanner<'_, '_> {
    pub(super) fn stop(&mut self) {
        self.builder.stage(STAGE, "Stop");
        self.record(STAGE, OperationKind::Stop, OperationState::Started);
        self.on_all("down.helpers", STAGE, |job, shutdown| {
            let mut units = job.host().map(own_units).unwrap_or_default();
            units.retain(|unit| !SERVICES.contains(&unit.as_str()) && !STAYING.contains(&unit.as_str()));
            for unit in units {
                stop_unit(job, &unit, has_stopped(job, shutdown), "it would start a service or a backup");
            }
        });
        self.on_all("down.replica", STAGE, |job, shutdown| {
            let has_stopped = has_stopped(job, shutdown);
            kuboard::shut_down(job, has_stopped);
        });
        self.back_up();
        self.stop_service(
            "down.questdb",
            &self.hosts.clone(),
            questdb::UNIT,
            "no replica writes to it any more",
        );
        // Stopped together, the members take 15 s, because the leader waits for a successor.
        let leader = etcd::assess(self.builder.inventory, self.builder.observed).leader;
        let mut members = self.hosts.clone();
        members.sort_by_key(|host| Some(host) == leader.as_ref());
        for member in members {
            self.stop_service(
                "down.etcd",
                &[member],
                etcd::UNIT,
                "one member after another, the leader last",
            );
        }
        let hosts = self.hosts.clone();
        self.stop_service("down.etcd-proxy", &hosts, etcd_proxy::UNIT, "no replica uses it any more");
        self.stop_service("down.metrics", &hosts, monitoring::UNIT, "the services behind it stop");
        self.stop_service("down.keepalived", &hosts, load_balancer::KEEPALIVED, "it releases the address");
        self.stop_service(
            "down.haproxy",
            &hosts,
            load_balancer::HAPROXY,
            "last, so that users get an answer",
        );
        self.record(STAGE, OperationKind::Stop, OperationState::Done);
    }

    fn stop_service(&mut self, what: &str, hosts: &[HostName], unit: &str, why: &str) {
        self.on(hosts, what, STAGE, |job, shutdown| {
            if job.host().is_some_and(|observed| own_units(observed).iter().any(|own| own == unit)) {
                stop_unit(job, unit, has_stopped(job, shutdown), why);
            }
        });
    }

    /// Saves the last state, while no replica writes. A full disk must not prevent a mere stop.
    fn back_up(&mut self) {
        let facts = self.builder.observed;
        let stores = [etcd::UNIT, etcd_proxy::UNIT];
        let mut hosts = self.hosts.iter().filter_map(|host| facts.host(host));
        let store_runs = hosts.any(|observed| stores.iter().any(|unit| observed.runs(unit)));
        if self.extent == DownExtent::DeleteData || !store_runs || self.has_backup() {
            return;
        }
        let is_required = self.extent == DownExtent::Uninstall;
        let jobs =
            backup::before_stop(self.builder, STAGE, &self.last, &self.shutdown.record.id, is_required);
        self.last.extend(jobs);
    }

    /// Whether this shutdown has a backup, or gets one with the jobs so far.
    pub(super) fn has_backup(&self) -> bool {
        let inventory = self.builder.inventory;
        let has_data = inventory.etcd.is_present() || !Service::EtcdProxy.hosts(inventory).is_empty();
        !has_data || backup::was_taken_before_stop(&self.builder.facts, &self.shutdown.record.id)
    }
}

fn has_stopped(job: &JobBuilder<'_, '_>, shutdown: &Shutdown) -> bool {
    is_done(job, shutdown, OperationKind::Stop)
}

/// The units that kuboard-ha wrote or configured on a host. Timers and sockets come before the services that they start.
pub(super) fn own_units(observed: &HostFacts) -> Vec<String> {
    let files = observed.written_files().filter_map(|path| path.strip_prefix(UNIT_FOLDER));
    let mut units: Vec<String> = files.filter(|name| !name.contains('/')).map(str::to_owned).collect();
    units.extend(load_balancer::configured_units(observed).map(str::to_owned));
    units.sort_by_key(|unit| unit.ends_with(".service"));
    units
}

/// Adds the step that stops and disables a unit. Units of a role that the inventory no longer lists are not observed, so `was_stopped`
/// decides for them.
pub(super) fn stop_unit(job: &mut JobBuilder<'_, '_>, unit: &str, was_stopped: bool, why: &str) {
    let reason = Reason::Needed(why.to_owned());
    match job.host().and_then(|observed| observed.units.get(unit)) {
        Some(Some(state)) if state.enabled || !matches!(state.active, Active::Inactive | Active::Failed) => {
            job.unit(unit, UnitChange::DisableNow, &[], reason, Risk::Replace, LIMIT);
        }
        None if !was_stopped => {
            let role =
                Role { name: "", stage: STAGE, units: &[unit], container: None, files: &[], entry: None };
            let procedure = role.procedure(format!("stop and disable {unit}"), &[]);
            job.call(ResourceId::new("unit", unit), procedure, reason, Risk::Replace, LIMIT);
        }
        Some(_) | None => {}
    }
}
