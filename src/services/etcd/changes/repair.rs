//! Replaces, adds and removes members of a cluster with quorum, one after another. Each change is planned from the facts after
//! the previous one, so an interrupted repair continues at any point.

use std::collections::BTreeSet;

use super::jobs::EtcdPlanner;
use crate::codes::Code;
use crate::facts::Facts;
use crate::facts::records::operations::Journal;
use crate::facts::service::Member;
use crate::inventory::{Inventory, Service};
use crate::language::{Text, tr};
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, JobId, Severity};
use crate::resource::HostName;
use crate::services::access::{self, AccessList};
use crate::services::common::placement::Placement;
use crate::services::etcd::state::applied_inventory::{extras_that, has_token};
use crate::services::etcd::state::assessment::{Assessment, ClusterState, MemberState};
use crate::services::etcd::state::member_view::MemberView;
use crate::services::etcd::state::stopped_cluster::address;
use crate::services::etcd::{assess, client_url, peer_url, tls, with_tls};

pub(super) const START_OTHERS: Text =
    Text("start the other members first: kuboard-ha status", "请先启动其他成员：kuboard-ha status");

/// One change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Repair {
    /// Removes a member that is not in the inventory.
    Remove(Member),
    /// Stops a member, sets its data aside and removes it from the cluster.
    Retire(HostName, MemberState),
    /// Adds a member as a learner, starts it and promotes it.
    Join(HostName),
}

impl EtcdPlanner<'_, '_> {
    /// Adds the jobs. Returns the last one, or `before` if there is nothing to repair.
    pub(super) fn repair(&mut self, before: &[JobId]) -> Vec<JobId> {
        let mut last = before.to_vec();
        let mut done = Vec::new();
        let mut are_admitted = false;

        loop {
            let assessment = assess(self.builder.inventory, &self.builder.facts);
            if assessment.verdict != ClusterState::Formed {
                break;
            }

            let quorum = VotingMembers::new(&assessment, self);
            let next = quorum.next(&assessment).map(|next| self.or_removal(next, &assessment, &quorum));
            // Repeating a repair would never end.
            if next.is_some() && done.contains(&next) {
                break;
            }
            done.push(next.clone());

            match next {
                // The replicas still use it.
                Some(Repair::Remove(member))
                    if self.builder.only_repairs && !quorum.is_in_the_way(&member) =>
                {
                    break;
                }
                Some(Repair::Remove(member)) => last = vec![self.remove(&member, &quorum, &last)],
                Some(Repair::Retire(host, state)) => last = vec![self.retire(&host, &state, &quorum, &last)],
                Some(Repair::Join(host)) => {
                    if let Some(member) = self.refused_member(&host, &quorum) {
                        self.builder.find(cannot_admit(&host, member));
                        break;
                    }
                    if !are_admitted && self.is_newcomer(&host) {
                        last.extend(access::admit_new_members(self.builder));
                        are_admitted = true;
                    }
                    last = vec![self.join(&host, &quorum, &last)];
                    self.members.push(host);
                }
                None => {
                    for finding in quorum.waiting(&assessment, self.builder) {
                        self.builder.find(finding);
                    }
                    break;
                }
            }
        }
        last
    }

    /// Replaces the join of a new member by the removal of a leaving one whose access list this run cannot change. As the leader, that
    /// member could send it no data, and any member can become the leader at any time.
    fn or_removal(&self, next: Repair, assessment: &Assessment, quorum: &VotingMembers) -> Repair {
        if self.builder.only_repairs || !matches!(&next, Repair::Join(host) if self.is_newcomer(host)) {
            return next;
        }

        let (inventory, facts) = (self.builder.inventory, self.builder.observed);
        let leaving = Placement::of(inventory, facts).leaving(Service::Etcd);
        let is_ours =
            |member: &Member| leaving.iter().any(|host| Some(inventory.address(host)) == address(member));
        let mut closed = assessment.extras.iter().filter(|member| !is_ours(member));
        closed.find(|member| quorum.survives_without(member)).cloned().map_or(next, Repair::Remove)
    }

    /// A member on a left-out host that the access list on `host` does not admit. As the leader, it could send no data there.
    fn refused_member<'q>(&self, host: &HostName, quorum: &'q VotingMembers) -> Option<&'q HostName> {
        let list = AccessList::present(Service::Etcd, self.builder.predicted(host)?)?;
        let members = quorum.urls.iter().map(|(member, _)| member);
        let mut left_out = members.filter(|member| self.builder.observed.without.contains(*member));
        left_out.find(|member| {
            quorum.entry(member).is_some() && !list.admits(self.builder.inventory.address(member))
        })
    }

    /// Whether the lists of leaving members may lack this host.
    fn is_newcomer(&self, host: &HostName) -> bool {
        let entry = self.assessment.entry(self.builder.inventory, host);
        entry.is_none_or(|member| member.learner || member.name.is_empty())
    }

    /// Whether healthy members stay as they are while empty ones join, as after a restore.
    pub(super) fn only_adds_members(&self) -> bool {
        let Assessment { verdict, members, extras, .. } = self.assessment;
        let new = self.assessment.hosts(|state| *state == MemberState::New);
        let stays = |host: &HostName| {
            members[host] == MemberState::Healthy && self.running_difference(host).is_none()
        };
        *verdict == ClusterState::Formed
            && extras.is_empty()
            && !new.is_empty()
            && members.keys().all(|host| new.contains(host) || stays(host))
    }
}

/// The members of the cluster and which of them answer.
pub(crate) struct VotingMembers {
    pub listed: Vec<Member>,
    /// Hosts with a healthy member, the leader last.
    pub healthy: Vec<HostName>,
    /// Peer URLs of all members that answer.
    alive: BTreeSet<String>,
    /// The peer URL of each host, in the order of the inventory.
    pub urls: Vec<(HostName, String)>,
}

impl VotingMembers {
    fn new(assessment: &Assessment, planner: &EtcdPlanner<'_, '_>) -> Self {
        let inventory = planner.builder.inventory;
        let listed_url = |host: &HostName| {
            let listed = assessment.entry(inventory, host).map(Member::has_tls);
            let kept = || tls::Listeners::kept(inventory, &planner.builder.facts, host).peer_tls;
            with_tls(&peer_url(inventory, host), listed.unwrap_or_else(kept))
        };

        let mut healthy = assessment.hosts(|state| *state == MemberState::Healthy);
        healthy.sort_by_key(|host| Some(host) == assessment.leader.as_ref());
        let etcd = |host: &HostName| planner.builder.predicted(host)?.etcd.as_ref();
        let answering = healthy.iter().filter_map(etcd).flat_map(|etcd| &etcd.answering);
        let mut alive: BTreeSet<String> =
            answering.filter(|(_, answers)| **answers).map(|(url, _)| url.clone()).collect();

        // The state on the host itself is more reliable than what other members observed.
        for (host, state) in &assessment.members {
            let url = listed_url(host);
            match state {
                MemberState::Healthy => drop(alive.insert(url)),
                MemberState::Unreachable { .. } | MemberState::NotObserved => {}
                _ => drop(alive.remove(&url)),
            }
        }

        let urls = inventory.etcd.hosts.iter().map(|host| (host.clone(), listed_url(host))).collect();
        Self { listed: assessment.listed.clone(), healthy, alive, urls }
    }

    /// The listed member of a host.
    pub(super) fn entry(&self, host: &HostName) -> Option<&Member> {
        let (_, url) = self.urls.iter().find(|(name, _)| name == host)?;
        self.listed.iter().find(|member| member.peer_urls.contains(url))
    }

    fn next(&self, assessment: &Assessment) -> Option<Repair> {
        let mut extras = assessment.extras.iter().filter(|member| self.survives_without(member));
        if let Some(member) = extras.clone().find(|member| self.is_in_the_way(member)) {
            return Some(Repair::Remove(member.clone()));
        }
        if let Some(host) = assessment.first(&MemberState::JoinInterrupted) {
            return Some(Repair::Join(host));
        }

        if self.obstacles(assessment).is_empty() {
            let mut replaceable = assessment.members.iter().filter(|(_, state)| needs_replacement(state));
            let safe =
                replaceable.find(|(host, _)| self.entry(host).is_none_or(|own| self.survives_without(own)));
            if let Some((host, state)) = safe {
                return Some(Repair::Retire(host.clone(), state.clone()));
            }
            if let Some(host) = assessment.first(&MemberState::New) {
                return Some(Repair::Join(host));
            }
        }
        extras.next().cloned().map(Repair::Remove)
    }

    /// Learners, and voters that do not answer, unless a repair removes them. With them, etcd rejects new members.
    fn obstacles(&self, assessment: &Assessment) -> Vec<&Member> {
        let replaced: Vec<&Member> =
            assessment.hosts(needs_replacement).iter().filter_map(|host| self.entry(host)).collect();
        self.listed.iter().filter(|member| self.is_in_the_way(member) && !replaced.contains(member)).collect()
    }

    /// etcd rejects new members while a voter is down or another member is still a learner.
    fn is_in_the_way(&self, member: &Member) -> bool {
        member.learner || !self.is_alive(member)
    }

    fn is_alive(&self, member: &Member) -> bool {
        member.peer_urls.iter().any(|url| self.alive.contains(url))
    }

    /// Whether the cluster has quorum before and after the removal of this member.
    fn survives_without(&self, member: &Member) -> bool {
        let voters: Vec<&Member> = self.listed.iter().filter(|member| !member.learner).collect();
        let alive = voters.iter().filter(|voter| self.is_alive(voter)).count();
        let others = voters.iter().filter(|voter| **voter != member && self.is_alive(voter)).count();
        member.learner || (alive > voters.len() / 2 && others > (voters.len() - 1) / 2)
    }

    /// Reports that the only healthy member is listed with a wrong peer URL, so others cannot join. A snapshot that was restored
    /// without `--initial-advertise-peer-urls` has `http://localhost:2380`.
    fn other_address(&self, assessment: &Assessment, builder: &PlanBuilder<'_>) -> Option<Finding> {
        if !self.healthy.is_empty() {
            return None;
        }
        let views = MemberView::all(builder.inventory, &builder.facts);
        let healthy = views.iter().filter(|view| view.is_healthy());
        let ids: Vec<_> = healthy.filter_map(|view| Some((view.host, &view.status()?.member_id))).collect();
        let mut extras = assessment.extras.iter();
        let (member, &(host, _)) =
            extras.find_map(|member| Some((member, ids.iter().find(|(_, id)| **id == member.id)?)))?;
        let (_, url) = self.urls.iter().find(|(name, _)| name == host)?;

        let message = tr!(
            "etcd lists the member on {host} with the peer URL {}, but the URL must be {url}. Until the URL is corrected, no other member can join.",
            "etcd 记录的 {host} 上成员的 peer URL 是 {}，但应为 {url}。更正之前，其他成员无法加入。",
            member.peer_urls.join(" ")
        );
        let hint = tr!(
            "correct the URL on {host}:\n  {} member update {} --peer-urls={url}\nthen run `up` again",
            "更正这个 URL，在 {host} 上执行：\n  {} member update {} --peer-urls={url}\n然后再次执行 `up`",
            tls::etcdctl(&client_url(builder.inventory, host)),
            member.id
        );
        Some(Finding::on(host, Severity::Blocked, Code::EtcdPeerAddress, message).hint(hint))
    }

    /// Reports why the remaining repairs cannot be done now.
    fn waiting(&self, assessment: &Assessment, builder: &PlanBuilder<'_>) -> Vec<Finding> {
        if let Some(finding) = self.other_address(assessment, builder) {
            return vec![finding];
        }

        let obstacles = self.obstacles(assessment);
        let down: Vec<&str> = obstacles.iter().map(|member| display_name(member)).collect();

        let mut all = Vec::new();
        for host in assessment.hosts(|state| needs_replacement(state) || *state == MemberState::New) {
            all.push(if down.is_empty() {
                self.irreplaceable(&host)
            } else {
                cannot_join(&host, &down.join(", "))
            });
        }

        for member in &assessment.extras {
            let message = tr!(
                "etcd has a member that is not in the inventory: {} ({}, ID {}). That member cannot be removed now, because the cluster would lose quorum.",
                "etcd 有一个不在清单中的成员：{}（{}，ID {}）。现在不能移除它，否则集群会失去 quorum。",
                display_name(member),
                member.peer_urls.join(" "),
                member.id
            );
            all.push(Finding::cluster(Severity::Blocked, Code::EtcdMemberExtra, message).hint(START_OTHERS));
        }
        all
    }

    fn irreplaceable(&self, host: &HostName) -> Finding {
        let message = tr!(
            "The member on {host} cannot be replaced now: without it, the cluster of {} members would lose quorum.",
            "现在不能替换 {host} 上的成员：没有它，这个有 {} 个成员的集群会失去 quorum。",
            self.listed.iter().filter(|member| !member.learner).count()
        );
        let restore = Text(
            "restore a backup:\n  kuboard-ha up --restore newest",
            "请恢复备份：\n  kuboard-ha up --restore newest",
        );
        let hint = if self.listed.len() == 1 { restore } else { START_OTHERS };
        Finding::on(host, Severity::Blocked, Code::EtcdRepairWaits, message).hint(hint)
    }
}

fn cannot_join(host: &HostName, down: &str) -> Finding {
    let message = tr!(
        "The member on {host} cannot join now: etcd rejects new members while another member is down ({down}).",
        "{host} 上的成员现在不能加入：有成员宕机时（{down}），etcd 拒绝新成员。"
    );
    let hint = tr!(
        "start {down}, or remove it from etcd.hosts if it is lost. Then run `up` again",
        "启动 {down}；如果它已丢失，把它从 etcd.hosts 中删除。然后再次执行 `up`"
    );
    Finding::on(host, Severity::Warning, Code::EtcdRepairWaits, message).hint(hint)
}

fn cannot_admit(host: &HostName, left_out: &HostName) -> Finding {
    let message = tr!(
        "The member on {host} cannot join while {left_out} is left out. Only new packet rules on {left_out} can keep its users and containers away from a new member.",
        "跳过 {left_out} 时，{host} 上的成员不能加入。必须先更新 {left_out} 上的包过滤规则，才能阻止它的用户和容器访问新成员。"
    );
    let hint = tr!(
        "make {left_out} reachable, and run `up` again without the --without option",
        "请恢复与 {left_out} 的连接，然后不带 --without 再执行 `up`"
    );
    Finding::on(host, Severity::Warning, Code::EtcdRepairWaits, message).hint(hint)
}

/// Whether a cluster that has served lacks a member that it had. One that only grows needs no repair.
pub(crate) fn needs_repair(inventory: &Inventory, facts: &Facts) -> bool {
    let assessment = assess(inventory, facts);
    let views = MemberView::all(inventory, facts);
    let has_lost_member = !extras_that(inventory, facts, &assessment, false).is_empty();
    let is_just_restored = assessment.voters == 1 && Journal::of(inventory, facts).done().next().is_some();

    let is_broken = |(host, state): (&HostName, &MemberState)| match state {
        MemberState::Healthy | MemberState::Unreachable { .. } => false,
        // A replacement gives the host the token before it removes the former member.
        MemberState::New => is_just_restored || has_token(facts, host),
        _ => true,
    };
    views.iter().any(|view| view.recorded_cluster().is_some())
        && (has_lost_member || assessment.members.iter().any(is_broken))
}

/// Whether a member must be replaced because its data is gone or cannot be trusted.
pub(crate) fn needs_replacement(state: &MemberState) -> bool {
    matches!(
        state,
        MemberState::Wiped | MemberState::LostRaftLog | MemberState::Removed | MemberState::DiskChanged
    )
}

/// The name of a member, else its peer URL or id.
pub(crate) fn display_name(member: &Member) -> &str {
    if member.name.is_empty() {
        member.peer_urls.first().map_or(&member.id, String::as_str)
    } else {
        &member.name
    }
}

#[cfg(test)]
#[path = "repair_tests.rs"]
mod tests;
