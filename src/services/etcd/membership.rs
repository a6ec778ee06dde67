//! The jobs that add, replace and remove members. Each job continues from any point at which an earlier run stopped.

use super::assessment::MemberState;
use super::config::InitialState;
use super::jobs::{EtcdPlanner, STAMP, addresses};
use super::member_files::{files, links};
use super::member_view::MemberView;
use super::preconditions::{self, LIST, PROGRESS_AND_LIST, STALLED, decimal, member_states};
use super::repair::{VotingMembers, display_name};
use super::rolling_update::{healthy_guard, settle_steps};
use super::stopped_cluster::{address, record_removal};
use super::tls::Listeners;
use super::{CLUSTER_ID, UNIT};
use crate::facts::service::Member;
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::JobBuilder;
use crate::plan::manual;
use crate::plan::model::{Action, Finding, JobId, Reason, Risk, Severity, UnitChange};
use crate::resource::{HostName, ResourceId};
use crate::secret::SecretId;
use crate::services::common::jobs::ETCD_JOIN_JOB;
use crate::shell::Procedure;
use crate::shell::TITLE;

/// The names of procedures and probes, which `effects` uses.
pub(super) const REMOVE: &str = "etcd.remove-member";
pub(super) const ADDED: &str = "etcd.added";
pub(super) const PROMOTED: &str = "etcd.promoted";
pub(super) const HEALTHY: &str = "etcd.member-healthy";

impl EtcdPlanner<'_, '_> {
    /// Removes a member that is not in the inventory.
    pub(super) fn remove(&mut self, member: &Member, quorum: &VotingMembers, after: &[JobId]) -> JobId {
        let before = self.builder.before_risky_change(after);
        let host = &quorum.healthy[0];
        if self
            .builder
            .observed
            .host(host)
            .is_some_and(|observed| observed.secrets.contains_key(&SecretId::new(SecretId::ETCD_CA)))
        {
            let message = tr!(
                "The backups on {} still contain etcd's CA key. Anyone who has that key can issue certificates for this cluster.",
                "{} 的备份中还有 etcd 的 CA 私钥。持有这个私钥的人可以为本集群签发证书。",
                display_name(member)
            );
            let hint = tr!(
                "on that host, delete {} (its backups and secrets) and the etcd data in {}. If you cannot:\n  kuboard-ha explain etcd.ca-left",
                "请在那台主机上删除 {}（备份和敏感信息）以及 {} 中的数据。如果做不到：\n  kuboard-ha explain etcd.ca-left",
                manual::state(self.builder.inventory),
                self.builder.inventory.etcd.data_dir
            );
            self.builder.find(Finding::cluster(Severity::Warning, "etcd.ca-left", message).hint(hint));
        }

        let (listed, safe) = (self.listed_guard(quorum), healthy_guard(self.builder, &quorum.healthy));
        let call = self.removal(member, quorum);
        let mut job = self.builder.job(&format!("etcd.remove-{}", member.id), "etcd", host);
        job.after(&before);
        job.guard(choose("the member list has not changed", "成员列表没有变化"), listed);
        job.guard(choose("the cluster has quorum", "集群有 quorum"), safe);
        let reason = Reason::Differs(tr!("it is not in the inventory", "它不在清单中"));
        add_removal(&mut job, call, reason);
        record_removal(&mut job, member);
        job.done()
    }

    /// Stops a member, sets its data aside and removes it from the cluster.
    pub(super) fn retire(
        &mut self,
        host: &HostName,
        state: &MemberState,
        quorum: &VotingMembers,
        after: &[JobId],
    ) -> JobId {
        let before = self.builder.before_risky_change(after);
        let ready = self.ready.get(host).cloned().unwrap_or_default();
        let (listed, safe) = (self.listed_guard(quorum), healthy_guard(self.builder, &quorum.healthy));
        let call = quorum.entry(host).map(|member| self.removal(member, quorum));

        let inventory = self.builder.inventory;
        let view = MemberView::of(inventory, self.builder.observed, host);
        let is_running = view.is_started() || view.process().is_some();
        let has_entries = view.etcd.is_some_and(|etcd| etcd.wal || !etcd.entries.is_empty());
        let has_unit = view.unit().is_some();
        let why = replacement_reason(state);

        let mut job = self.builder.job("etcd.retire", "etcd", host);
        job.after(&before).after(&ready);
        job.guard(choose("the member list has not changed", "成员列表没有变化"), listed);
        job.guard(
            choose("the cluster has quorum without this member", "没有这个成员时集群仍有 quorum"),
            safe,
        );

        if has_unit {
            // Without data, this host must not start as the old member after a reboot.
            files(&mut job, inventory, host, InitialState::Existing);
            job.reloaded_units(UNIT);
        }

        if is_running {
            let reason = Reason::Needed(tr!("to set its data aside", "以便移开它的数据"));
            job.unit(UNIT, UnitChange::Stop, &[], reason, Risk::Replace, limits::START);
        }
        if has_entries {
            let path = inventory.etcd.data_dir.clone();
            let resource = ResourceId::new("directory", &path);
            let reason = Reason::Differs(why.clone());
            job.step(resource, Action::SetAside { path }, reason, Risk::Replace, limits::START);
        }

        if let Some(call) = call {
            add_removal(&mut job, call, Reason::Differs(why));
        }
        job.done()
    }

    /// Adds a member as a learner, starts it and promotes it.
    pub(super) fn join(&mut self, host: &HostName, quorum: &VotingMembers, after: &[JobId]) -> JobId {
        let inventory = self.builder.inventory;
        let ready = self.ready.get(host).cloned().unwrap_or_default();
        let (listed, safe) = (self.listed_guard(quorum), healthy_guard(self.builder, &quorum.healthy));
        let survivors = self.survivors(quorum);
        let port = inventory.etcd.client_port.to_string();
        let url = Listeners::kept(inventory, &self.builder.facts, host).peer_url(inventory, host);
        let ask = |name, text, reader, title: &str| {
            let args = [
                ("data_dir", inventory.etcd.data_dir.clone()),
                ("stalled", STALLED.to_owned()),
                ("survivors", survivors.clone()),
                ("port", port.clone()),
                ("url", url.clone()),
                (TITLE, title.to_owned()),
            ];
            Procedure::new(name, text, args).read_by(reader)
        };

        let entry = quorum.entry(host);
        let is_running = MemberView::of(inventory, &self.builder.facts, host).process().is_some();
        let records = self.records(host);
        let cluster = self.assessment.cluster_id.clone();
        let artifact = self.release_at_start(host);
        let all = initial_cluster(quorum, host, &url);

        let mut job = self.builder.job(ETCD_JOIN_JOB, "etcd", host);
        job.after(after).after(&ready);
        job.guard(choose("the member list has not changed", "成员列表没有变化"), listed);
        job.guard(choose("the cluster has quorum", "集群有 quorum"), safe);
        if let Some(artifact) = artifact {
            links(&mut job, &artifact);
        }

        if entry.is_none() {
            let title =
                choose("the host is added to the cluster as a learner", "主机已作为 learner 加入集群");
            job.wait(member(), ask(ADDED, LIST, preconditions::ADDED, title), Reason::Missing, limits::UNIT);
        }

        if !is_running {
            // This configuration starts without data, which is only safe for a listed member that has never started.
            files(&mut job, inventory, host, InitialState::Joining(&all));
            job.reloaded_units(UNIT);
            if let Some(id) = cluster {
                job.record(CLUSTER_ID, &id);
            }
            job.enabled(UNIT);
            let reason =
                Reason::Needed(tr!("to copy the data from the other members", "以便从其他成员复制数据"));
            job.unit(UNIT, UnitChange::StartNoBlock, &STAMP, reason, Risk::None, limits::QUICK);
        }

        announce(&mut job);
        let title = choose("the member has copied all data and can vote", "成员已复制全部数据并参与投票");
        let reason = Reason::Needed(tr!("a learner does not vote", "learner 不参与投票"));
        job.wait(
            member(),
            ask(PROMOTED, PROGRESS_AND_LIST, preconditions::VOTES, title),
            reason,
            limits::INSTALL,
        );

        let args = [("port", port.clone()), (TITLE, tr!("the member is healthy", "成员健康"))];
        let probe = Procedure::new(HEALTHY, with_health!("sh/await_healthy.sh"), args);
        let reason = Reason::Needed(tr!("the job ends when the member is healthy", "成员健康后任务才结束"));
        job.wait(member(), probe, reason, limits::START);
        settle_steps(&mut job, inventory, host, &records);
        job.done()
    }

    fn removal(&self, member: &Member, quorum: &VotingMembers) -> Procedure {
        let staying = quorum.healthy.iter().filter_map(|host| quorum.entry(host));
        let successors: Vec<String> = staying.map(|member| decimal(&member.id)).collect();
        let args = [
            ("survivors", self.survivors(quorum)),
            ("successors", successors.join(" ")),
            ("address", address(member).map(|address| address.to_string()).unwrap_or_default()),
            ("port", self.builder.inventory.etcd.client_port.to_string()),
            ("url", member.peer_urls.first().cloned().unwrap_or_default()),
            ("id", decimal(&member.id)),
            (TITLE, tr!("remove {} from the cluster", "把 {} 从集群中移除", display_name(member))),
        ];
        Procedure::new(REMOVE, include_str!("sh/remove_member.sh"), args)
    }

    fn listed_guard(&self, quorum: &VotingMembers) -> Procedure {
        let args = [
            ("survivors", self.survivors(quorum)),
            ("port", self.builder.inventory.etcd.client_port.to_string()),
            ("expected", member_states(&quorum.listed)),
        ];
        Procedure::new("etcd.members", LIST, args).read_by(preconditions::AS_EXPECTED)
    }

    fn survivors(&self, quorum: &VotingMembers) -> String {
        addresses(self.builder, quorum.healthy.iter())
    }
}

/// Adds the steps after which a new member serves clients.
fn announce(job: &mut JobBuilder<'_, '_>) {
    let etcd = &job.inventory().etcd;
    let (data_dir, port) = (etcd.data_dir.clone(), etcd.client_port.to_string());
    let args = [
        ("data_dir", data_dir),
        ("stalled", STALLED.to_owned()),
        ("port", port.clone()),
        (TITLE, tr!("the member has copied the data", "成员已复制数据")),
    ];
    let text = concat!(include_str!("sh/progress.sh"), include_str!("sh/received.sh"));
    let received = Procedure::new("etcd.received", text, args);

    let reason = Reason::Needed(tr!(
        "the member must serve clients before it votes",
        "成员要先能服务客户端，才能参与投票"
    ));
    job.wait(member(), received, reason.clone(), limits::INSTALL);

    let args = [
        ("port", port),
        (
            TITLE,
            tr!(
                "restart etcd if its announcement to the cluster was lost",
                "如果 etcd 发给集群的通告丢失，就重启 etcd"
            ),
        ),
    ];
    let announce = Procedure::new("etcd.announce", include_str!("sh/announce.sh"), args);
    job.call(member(), announce, reason, Risk::None, limits::START);
}

fn member() -> ResourceId {
    ResourceId::new("etcd", "member")
}

fn add_removal(job: &mut JobBuilder<'_, '_>, call: Procedure, reason: Reason) {
    job.call(ResourceId::new("etcd", "member"), call, reason, Risk::Replace, limits::START);
}

/// `ETCD_INITIAL_CLUSTER` with all listed members and the host itself. etcd compares only URLs and the number of members, and
/// counts entries with the same name as one member. So a member outside the inventory gets a unique name.
fn initial_cluster(quorum: &VotingMembers, host: &HostName, url: &str) -> String {
    let mut entries: Vec<String> = Vec::new();
    for (name, url) in quorum.hosts() {
        if name == host || quorum.entry(name).is_some() {
            entries.push(format!("{name}={url}"));
        }
    }
    for member in &quorum.listed {
        let known = member.peer_urls.iter().any(|listed| quorum.hosts().any(|(_, url)| url == listed));
        if !known && !member.peer_urls.iter().any(|listed| listed == url) {
            let name = format!("member-{}", member.id);
            entries.extend(member.peer_urls.iter().map(|url| format!("{name}={url}")));
        }
    }
    entries.join(",")
}

/// Why a member must be replaced.
pub(super) fn replacement_reason(state: &MemberState) -> String {
    match state {
        MemberState::Wiped => choose("its data is gone", "它的数据已丢失"),
        MemberState::LostRaftLog => choose(
            "it restarted with empty or outdated data and lost its Raft log",
            "它以空的或较旧的数据重启，丢失了 Raft 日志",
        ),
        MemberState::Removed => choose("its data belongs to a removed member", "它的数据属于已移除的成员"),
        MemberState::DiskChanged => {
            choose("its data is now on a different disk", "它的数据所在的磁盘与之前不同")
        }
        _ => choose("it must be replaced", "它必须被替换"),
    }
    .to_owned()
}
