//! The reasons that concern etcd.

use std::collections::BTreeSet;

use super::{EMPTIED, Reasons, is_reachable};
use crate::facts::Facts;
use crate::inventory::Service;
use crate::language::{choose, tr};
use crate::plan::availability::Availability;
use crate::status::{ClusterState, Status, Verdict};

/// Whether a replica accepts logins, and exactly one etcd cluster has quorum. Replicas avoid the members of any other one.
pub(super) fn logins_work(facts: &Facts, availability: &Availability) -> bool {
    let members = availability.hosts(Service::Etcd).filter_map(|(host, _)| facts.host(host)?.etcd.as_ref());
    let healthy = members.filter(|etcd| etcd.health.known() == Some(&Ok(())));
    let clusters: BTreeSet<&String> =
        healthy.filter_map(|etcd| Some(&etcd.status.known()?.as_ref()?.cluster_id)).collect();

    clusters.len() == 1
        && availability.hosts(Service::Kuboard).any(|(_, state)| state.own.accepts_logins() == Some(true))
}

pub(super) fn etcd(status: &Status, logins_work: bool, reasons: &mut Reasons) {
    let Some(etcd) = &status.etcd else { return };
    let arithmetic = tr!(
        "{} of {} members healthy, {} needed",
        "{1} 个成员中 {0} 个健康，至少需要 {2} 个",
        etcd.quorum.healthy,
        etcd.quorum.voters,
        etcd.quorum.needed()
    );
    let (verdict, reason) = match etcd.verdict {
        ClusterState::Formed => (Verdict::Healthy, String::new()),
        ClusterState::Emptied => (Verdict::Down, EMPTIED.to_string()),
        ClusterState::Fresh => (
            Verdict::Down,
            tr!("nothing is built yet: no etcd member has data", "集群尚未部署：所有 etcd 成员都没有数据"),
        ),
        ClusterState::InterruptedBootstrap => (
            if logins_work { Verdict::Degraded } else { Verdict::Down },
            tr!(
                "the first start of etcd was interrupted: `kuboard-ha up` continues it",
                "etcd 的首次启动被中断：`kuboard-ha up` 会继续"
            ),
        ),
        ClusterState::Stopped => {
            (Verdict::Down, tr!("etcd has no quorum: {arithmetic}", "etcd 失去 quorum：{arithmetic}"))
        }
        ClusterState::LostQuorum => (
            Verdict::Down,
            tr!(
                "etcd has no quorum, and too few members still have data: {arithmetic}",
                "etcd 失去 quorum，而且还有数据的成员不够：{arithmetic}"
            ),
        ),
        ClusterState::DataMissing => (
            Verdict::Down,
            tr!(
                "the data of etcd is missing: its disks are not mounted, or it was deleted",
                "etcd 的数据不见了：磁盘没有挂载，或者数据被删除"
            ),
        ),
        ClusterState::Split if logins_work => (
            Verdict::Degraded,
            tr!(
                "an etcd member belongs to another cluster: run `kuboard-ha up`",
                "有 etcd 成员属于另一个集群：请执行 `kuboard-ha up`"
            ),
        ),
        ClusterState::Split => {
            (Verdict::Down, tr!("etcd members belong to different clusters", "etcd 成员属于不同的集群"))
        }
        ClusterState::Foreign if etcd.leader.is_some() => (
            Verdict::Degraded,
            tr!("etcd runs, but kuboard-ha did not build it", "etcd 正在运行，但不是 kuboard-ha 部署的"),
        ),
        ClusterState::Foreign => (
            Verdict::Down,
            tr!("there is etcd data that kuboard-ha did not create", "存在不是 kuboard-ha 创建的 etcd 数据"),
        ),
        ClusterState::Unknown if etcd.quorum.can_lose.is_some() => {
            (Verdict::Down, tr!("etcd has no quorum: {arithmetic}", "etcd 失去 quorum：{arithmetic}"))
        }
        ClusterState::Unknown => {
            (Verdict::Unknown, tr!("it is unknown whether etcd has quorum", "无法确定 etcd 是否有 quorum"))
        }
    };
    if verdict != Verdict::Healthy {
        reasons.add(verdict, reason);
    }
    for member in &etcd.members {
        let name = &member.name;
        for alarm in &member.alarms {
            reasons.add(
                Verdict::Degraded,
                tr!("etcd member {name} reports the alarm {alarm}", "etcd 成员 {name} 报告告警 {alarm}"),
            );
        }
        let unreachable = member.host.as_ref().is_some_and(|host| !is_reachable(status, host));
        if etcd.verdict != ClusterState::Fresh && member.healthy != Some(true) && !unreachable {
            let why = member.why.as_deref().unwrap_or(choose("its state is unknown", "状态未知"));
            reasons.add(
                Verdict::Degraded,
                tr!("etcd member {name} is not healthy: {why}", "etcd 成员 {name} 异常：{why}"),
            );
        } else if member.learner == Some(true) {
            reasons.add(
                Verdict::Degraded,
                tr!(
                    "etcd member {name} is a learner and does not vote yet",
                    "etcd 成员 {name} 是 learner，还不参与投票"
                ),
            );
        }
    }
}

pub(super) fn external_etcd(status: &Status, reasons: &mut Reasons) {
    let Some(etcd) = &status.external_etcd else { return };
    if etcd.healthy == Some(false) {
        reasons.add(
            Verdict::Down,
            choose(
                "no replica reaches a healthy member of the external etcd",
                "所有副本都连接不到外部 etcd 的健康成员",
            ),
        );
    }
    for member in &etcd.members {
        if let Some(why) = &member.why {
            let address = &member.address;
            reasons.add(
                Verdict::Degraded,
                tr!("etcd member {address} is not healthy: {why}", "etcd 成员 {address} 异常：{why}"),
            );
        }
    }
}
