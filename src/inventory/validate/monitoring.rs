//! `monitoring` must publish something, and its addresses must be able to connect.

use crate::inventory::model::Inventory;
use crate::inventory::problem::Report;
use crate::language::{choose, tr};

pub(super) fn check(inventory: &Inventory, report: &Report) {
    let Some(monitoring) = inventory.monitoring.as_ref().filter(|monitoring| !monitoring.from.is_empty())
    else {
        return;
    };
    let hosts: Vec<_> =
        inventory.hosts.keys().filter(|host| inventory.metrics_port(host).is_some()).collect();
    if hosts.is_empty() {
        let message = choose(
            "there are no metrics to publish: this inventory has no managed etcd, QuestDB or HAProxy load balancer",
            "没有可发布的指标：清单中没有由 kuboard-ha 管理的 etcd、QuestDB 或 HAProxy 负载均衡",
        );
        report.problem(
            "monitoring",
            message,
            choose(
                "remove `monitoring`. `status -o prometheus` works without it",
                "请删除 `monitoring`。`status -o prometheus` 不需要它",
            ),
        );
    }
    // An unreadable address was replaced by 0.0.0.0.
    let mut known = hosts.into_iter().filter(|host| !inventory.address(host).is_unspecified());
    if let Some(host) = known.find(|host| inventory.scrapers(host).is_empty()) {
        let address = inventory.address(host);
        let version = if address.is_ipv4() { "IPv4" } else { "IPv6" };
        let message = tr!(
            "monitoring.from has no {version} address, but host `{host}` listens on {address}, port {}",
            "monitoring.from 中没有 {version} 地址，但主机 `{host}` 监听的是 {address} 的端口 {}",
            monitoring.port
        );
        report.problem(
            "monitoring/from",
            message,
            tr!("add the {version} address of your Prometheus server", "请添加 Prometheus 的 {version} 地址"),
        );
    }
}
