//! etcd's own authentication, which neither Kuboard nor kuboard-ha can use.

use crate::diagnosis::Evidence;
use crate::event::Cause;
use crate::inventory::Inventory;
use crate::language::{choose, tr};

/// The answer to a request without a user: `ErrGRPCUserEmpty` in etcd's `api/v3rpc/rpctypes/error.go`.
pub(super) const NO_USER: &str = "user name is empty";

/// The cause if etcd has refused any of its clients for this reason.
pub(crate) fn cause(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    evidence.says(&[NO_USER]).then(|| is_on(inventory))
}

pub(crate) fn is_on(inventory: &Inventory) -> Cause {
    // The plain command may be that of Kubernetes, and ask its etcd.
    let etcdctl = match inventory.etcd_endpoints().first() {
        Some(endpoint) if inventory.external_etcd.is_some() => format!("etcdctl --endpoints={endpoint}"),
        _ => format!("{}/etcdctl --endpoints=127.0.0.1:{}", super::CURRENT, inventory.etcd.client_port),
    };
    Cause::new(
        "etcd.authentication",
        choose(
            "etcd's authentication is turned on, so it refuses Kuboard and the backups. kuboard-ha does not support it.",
            "etcd 启用了用户认证，所以会拒绝 Kuboard 和备份。kuboard-ha 不支持这种认证。",
        ),
        tr!(
            "turn it off on one etcd host, with the password of etcd's user root:\n  {etcdctl} --user root auth disable\nthe access lists and `etcd.tls: all` keep other clients out",
            "在一台 etcd 主机上，用 etcd 的 root 用户的密码关闭它：\n  {etcdctl} --user root auth disable\n访问列表和 `etcd.tls: all` 可以阻止其他客户端",
        ),
    )
}
