//! Replicas that `up` or `exec --rolling` has drained.

use std::collections::BTreeMap;

use super::{Fault, Remedy, Subject};
use crate::event::Cause;
use crate::facts::Facts;
use crate::language::{choose, tr};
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
        reason: tr!("the Kuboard replica on {replica} is drained", "{replica} 上的 Kuboard 副本已被摘除流量"),
        host: replica,
        breaks: None,
        subject: Subject::Host,
        cause: Cause::new(
            "balancer.drained",
            tr!(
                "`up` or `exec --rolling` has drained this replica: it receives no new requests from {balancers}.",
                "`up` 或 `exec --rolling` 摘除了这个副本的流量：{balancers} 不再把新请求发给它。"
            ),
            choose(
                "if that run has ended, `kuboard-ha up` will put the replica back into service. `up` will not repeat the `exec` command",
                "如果那次运行已结束，`kuboard-ha up` 会恢复流量。它不会重复执行 `exec` 的命令",
            ),
        ),
        remedy: Remedy::Warn,
    }
}
