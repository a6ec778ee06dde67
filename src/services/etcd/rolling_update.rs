//! Applies the inventory to a formed cluster: members that run as described are settled without a restart, the others restart one
//! after another.

use std::collections::{BTreeMap, BTreeSet};

use super::adoption;
use super::assess;
use super::config::{self, InitialState};
use super::install::{directory, version_of};
use super::jobs::{EtcdPlanner, STAMP, addresses, formed_probe};
use super::member_files::{files, links};
use super::member_view::MemberView;
use super::quota;
use super::tls::ciphers;
use super::upgrade::linked_directory;
use super::{CLUSTER_ID, DISK, UNIT, USER};
use crate::codes::ETCD_NO_MARGIN;
use crate::facts::service::RunningEtcd;
use crate::inventory::Inventory;
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, Milestone, PlanBuilder};
use crate::plan::hand_edits::edit_in_use;
use crate::plan::model::{Finding, JobId, Reason, Risk, Severity, UnitChange};
use crate::resource::{Artifact, HostName, ResourceId};
use crate::services::Service;
use crate::services::common::jobs::ETCD_SETTLE_JOB;
use crate::shell::Procedure;
use crate::shell::TITLE;

/// The name of the procedure, which `effects` uses.
pub(super) const RECORD_CLUSTER: &str = "etcd.record-cluster";

/// The name of the jobs that restart a member as the inventory describes it.
pub(super) const ROLL: &str = "etcd.roll";

/// One restart of each member that differs.
pub(super) struct Round {
    /// The name of its jobs.
    pub name: &'static str,
    /// Another precondition of each restart, with its title.
    pub guard: Option<(String, Procedure)>,
}

impl EtcdPlanner<'_, '_> {
    /// Updates files and records of members that need no restart. This comes before any change of the cluster.
    pub(super) fn settle(&mut self, formed: &[JobId]) -> Vec<JobId> {
        let mut settled = Vec::new();
        for host in self.members.clone() {
            if self.running_difference(&host).is_none() {
                settled.push(self.settle_one(&host, formed));
            }
        }
        for job in &settled {
            self.builder.provide(Milestone::StoreReady, job.clone());
        }
        if settled.is_empty() { formed.to_vec() } else { settled }
    }

    /// Restarts the other members after all repairs.
    pub(super) fn roll(&mut self, repaired: &[JobId]) {
        if !self.change_minor_version(repaired) {
            let changes = |host| self.running_difference(host).is_some() && self.changes_version(host);
            let is_risky = self.members.iter().any(changes);
            let before =
                if is_risky { self.builder.before_risky_change(repaired) } else { repaired.to_vec() };
            let last = self.restart_members(&Round { name: ROLL, guard: None }, before);
            self.finish_upgrade(&last);
        }
        for job in repaired {
            self.builder.provide(Milestone::StoreReady, job.clone());
        }
    }

    /// Restarts the members that differ from the inventory and `self.artifacts`. Returns the jobs that the next change waits for.
    pub(super) fn restart_members(&mut self, round: &Round, last: Vec<JobId>) -> Vec<JobId> {
        self.restart_with_leader(round, self.assessment.leader.as_ref(), last)
    }

    /// The likely leader after a round in which the observed one has restarted. etcd hands over to the member that is connected longest.
    pub(super) fn next_leader(&self) -> Option<HostName> {
        self.members.iter().find(|host| Some(*host) != self.assessment.leader.as_ref()).cloned()
    }

    /// Like [`Self::restart_members`], with another leader than the observed one.
    pub(super) fn restart_with_leader(
        &mut self,
        round: &Round,
        leader: Option<&HostName>,
        mut last: Vec<JobId>,
    ) -> Vec<JobId> {
        let differing = |host: &HostName| Some((host.clone(), self.running_difference(host)?));
        let mut rolling: Vec<(HostName, String)> = self.members.iter().filter_map(differing).collect();
        // A leader that stops hands over its leadership. If it is the last to restart, this happens only once.
        rolling.sort_by_key(|(host, _)| Some(host) == leader);
        let voters = assess(self.builder.inventory, &self.builder.facts).voters;
        for (host, why) in &rolling {
            let risk = if self.keeps_quorum(host, voters) {
                Risk::Restart
            } else if quota::is_outgrown(self.builder) && !self.changes_version(host) {
                self.builder.find(restart_without_margin());
                Risk::Replace
            } else {
                self.no_margin(host, why);
                continue;
            };
            last = vec![self.roll_one(round, host, why, risk, &last)];
            self.builder.provide(Milestone::StoreReady, last[0].clone());
        }
        last
    }

    /// How the running process differs from the inventory: `ETCD_SNAPSHOT_COUNT 10000 -> 50000`.
    pub(super) fn running_difference(&self, host: &HostName) -> Option<String> {
        match self.artifacts.get(host) {
            None if !self.builder.only_repairs => None,
            release => self.difference_from(host, release),
        }
    }

    /// How the running process differs from one with this release, or else with the linked one.
    pub(super) fn difference_from(&self, host: &HostName, release: Option<&Artifact>) -> Option<String> {
        let view = MemberView::of(self.builder.inventory, &self.builder.facts, host);
        let programs = release.map(directory).or_else(|| linked_directory(&view).map(str::to_owned))?;
        let listeners = super::tls::Listeners::kept(self.builder.inventory, &self.builder.facts, host);
        let wanted = config::environment(self.builder.inventory, host, listeners);

        let mut changes = changes(view.process()?, &format!("{programs}/etcd"), &wanted);
        // The process shows only its own settings, and not all that its files may have given it.
        if changes.is_empty() && !self.builder.only_repairs {
            let observed = view.reached?;
            changes.extend(STAMP.into_iter().filter(|path| observed.may_use_edit(path)).map(edit_in_use));
        }
        (!changes.is_empty()).then(|| changes.join(", "))
    }

    fn changes_version(&self, host: &HostName) -> bool {
        let inventory = self.builder.inventory;
        let observed = MemberView::of(inventory, self.builder.observed, host);
        let predicted = MemberView::of(inventory, &self.builder.facts, host);

        // A late member shows only its program, and one that this plan starts has only a predicted status.
        let reported = observed.status().map(|status| status.version.as_str());
        let running = reported.or_else(|| version_of(observed.process()?.executable.strip_suffix("/etcd")?));
        let version = running.or_else(|| Some(predicted.status()?.version.as_str()));
        version.is_some_and(|version| version != inventory.etcd.version)
    }

    fn settle_one(&mut self, host: &HostName, formed: &[JobId]) -> JobId {
        let ready = self.ready.get(host).cloned().unwrap_or_default();
        let guard = healthy_guard(self.builder, std::slice::from_ref(host));
        let artifact = self.artifacts.get(host).cloned();
        let records = self.records(host);
        let inventory = self.builder.inventory;
        let mut job = self.builder.job(ETCD_SETTLE_JOB, "etcd", host);
        job.after(formed).after(&ready);
        if let Some(artifact) = artifact {
            links(&mut job, &artifact);
        }
        flip_to_existing(&mut job, inventory, host);
        settle_records(&mut job, &records);
        if !job.is_empty() {
            job.guard(choose("the cluster has quorum", "集群有 quorum"), guard);
        }
        let settled = job.done();
        // The new files take effect at the next start, so no job waits until systemd has read them.
        let mut job = self.builder.job("etcd.unit", "etcd", host);
        job.after(std::iter::once(&settled));
        settle_unit(&mut job);
        job.done();
        settled
    }

    fn roll_one(&mut self, round: &Round, host: &HostName, why: &str, risk: Risk, after: &[JobId]) -> JobId {
        let others: Vec<HostName> = self.healthy().into_iter().filter(|other| other != host).collect();
        let guard = healthy_guard(self.builder, &others);
        let probe = formed_probe(self.builder, host, &self.members);
        let ready = self.ready.get(host).cloned().unwrap_or_default();
        let artifact = self.artifacts.get(host).cloned();
        let records = self.records(host);
        let inventory = self.builder.inventory;

        let mut job = self.builder.job(round.name, "etcd", host);
        job.after(after).after(&ready);
        if !others.is_empty() {
            job.guard(choose("every other member is healthy", "其他成员都健康"), guard);
        }
        if let Some((title, guard)) = &round.guard {
            job.guard(title, guard.clone());
        }

        // Stopped first, so that the member can start again after a power cut at any point.
        let change = if adoption::has_root_data(&job) {
            adoption::own_data(&mut job, Risk::Restart);
            UnitChange::Start
        } else {
            UnitChange::Restart
        };
        if let Some(artifact) = artifact {
            links(&mut job, &artifact);
        }
        settle_steps(&mut job, inventory, host, &records);

        let reason = Reason::Differs(why.to_owned());
        job.unit(UNIT, change, &STAMP, reason, risk, limits::START);
        let reason = Reason::Needed(tr!(
            "the next member waits until this one is healthy",
            "这个成员健康后才轮到下一个"
        ));
        job.wait(ResourceId::new("etcd", "member"), probe, reason, limits::START);
        job.done()
    }

    pub(super) fn records(&self, host: &HostName) -> Records {
        let inventory = self.builder.inventory;
        let disk = MemberView::of(inventory, self.builder.observed, host).disk_id();
        Records { cluster: record_cluster(inventory, host), disk }
    }

    /// Members that are healthy after the jobs so far.
    fn healthy(&self) -> Vec<HostName> {
        let views = MemberView::all(self.builder.inventory, &self.builder.facts);
        views.iter().filter(|view| view.is_healthy()).map(|view| view.host.clone()).collect()
    }

    /// Whether the others have quorum while this member restarts. Always true for a single member.
    fn keeps_quorum(&self, host: &HostName, voters: usize) -> bool {
        let others = self.healthy().into_iter().filter(|other| other != host).count();
        voters <= 1 || others > voters / 2
    }

    fn no_margin(&mut self, host: &HostName, why: &str) {
        let message = tr!(
            "The member on {host} must restart ({why}), but other members are down, so the cluster would lose quorum during the restart.",
            "{host} 上的成员需要重启（{why}），但其他成员已宕机，没有它集群会失去 quorum。"
        );
        let hint = match self
            .builder
            .inventory
            .etcd
            .hosts
            .iter()
            .find(|other| self.builder.observed.host(other).is_none())
        {
            Some(missing) => tr!(
                "make {missing} reachable, then run `kuboard-ha up`",
                "恢复 {missing} 的连接，再执行 `kuboard-ha up`"
            ),
            None => {
                tr!("start the other members first: kuboard-ha status", "请先启动其他成员：kuboard-ha status")
            }
        };
        self.builder.find(Finding::on(host, Severity::Blocked, ETCD_NO_MARGIN, message).hint(hint));
    }
}

fn restart_without_margin() -> Finding {
    let message = choose(
        "The database is full or nearly full, and each member must restart to apply a larger quota. Another member is \
         down, so etcd will have no quorum during each restart.",
        "数据库已满或即将写满，调大配额需要重启每个成员。由于另有成员宕机，每次重启期间 etcd 都没有 quorum。",
    );
    Finding::cluster(Severity::Warning, ETCD_NO_MARGIN, message)
}

/// Records the id of the cluster that the member on `host` belongs to.
pub(super) fn record_cluster(inventory: &Inventory, host: &HostName) -> Procedure {
    let args = [
        ("address", inventory.address(host).to_string()),
        ("peer_port", inventory.etcd.peer_port.to_string()),
        (TITLE, tr!("record the cluster ID", "记录集群的 ID")),
    ];
    Procedure::new(RECORD_CLUSTER, include_str!("sh/record_cluster.sh"), args)
}

/// Records that a settled member needs in the manifest.
pub(super) struct Records {
    cluster: Procedure,
    disk: Option<String>,
}

/// Adds the files, unit and records of a member in a formed cluster. The files take effect at the next start.
pub(super) fn settle_steps(
    job: &mut JobBuilder<'_, '_>,
    inventory: &Inventory,
    host: &HostName,
    records: &Records,
) {
    flip_to_existing(job, inventory, host);
    settle_unit(job);
    settle_records(job, records);
}

/// Writes the files of a member with the initial cluster state "existing" in place of "new", so that it can never found a second cluster.
fn flip_to_existing(job: &mut JobBuilder<'_, '_>, inventory: &Inventory, host: &HostName) {
    files(job, inventory, host, InitialState::Existing);
}

fn settle_unit(job: &mut JobBuilder<'_, '_>) {
    job.enabled(UNIT);
    job.reloaded_units(UNIT);
}

fn settle_records(job: &mut JobBuilder<'_, '_>, records: &Records) {
    if let Some(disk) = &records.disk {
        job.record(DISK, disk);
    }
    // The new unit is in place, so no process of root creates files in the data any more.
    job.forget(
        &Service::Etcd.adopted(),
        Reason::Needed(tr!("the data belongs to {USER}", "数据已属于 {USER}")),
    );
    for entry in [super::upgrade::UNINSTALLED, super::stopped_cluster::MEMBERS] {
        job.forget(entry, Reason::Needed(tr!("the member is running again", "成员已重新运行")));
    }
    if job.predicted().is_some_and(|predicted| !predicted.manifest.contains_key(CLUSTER_ID)) {
        let resource = ResourceId::new("manifest", CLUSTER_ID.replace(' ', "/"));
        job.call(resource, records.cluster.clone(), Reason::Missing, Risk::None, limits::QUICK);
    }
}

/// The precondition that these members are healthy.
pub fn healthy_guard(builder: &PlanBuilder<'_>, hosts: &[HostName]) -> Procedure {
    let args = [
        ("hosts", addresses(builder, hosts.iter())),
        ("port", builder.inventory.etcd.client_port.to_string()),
    ];
    Procedure::new("etcd.healthy", with_health!("sh/guard_healthy.sh"), args)
}

/// The differences between a running process and the expected one.
fn changes(observed: &RunningEtcd, executable: &str, wanted: &BTreeMap<String, String>) -> Vec<String> {
    let mut changes = Vec::new();
    if observed.executable != executable {
        let version = |path: &str| path.strip_suffix("/etcd").and_then(version_of).map(str::to_owned);
        changes.push(match (version(&observed.executable), version(executable)) {
            (Some(old), Some(new)) if old != new => format!("etcd {old} -> {new}"),
            _ => format!("{} -> {executable}", observed.executable),
        });
    }
    let names: BTreeSet<&String> = observed.environment.keys().chain(wanted.keys()).collect();
    for name in names.into_iter().filter(|name| !config::is_initial(name)) {
        match (observed.environment.get(name), wanted.get(name)) {
            (old, new) if old == new => {}
            (Some(old), None) if ciphers::is_default(name, old) => {}
            (Some(old), Some(new)) => changes.push(format!("{name} {old} -> {new}")),
            (None, Some(new)) => changes.push(tr!("{name} unset -> {new}", "{name} 未设置 -> {new}")),
            (_, None) => changes.push(tr!("{name} removed", "删除 {name}")),
        }
    }
    changes
}
