//! Why the proxy does not reach etcd.

use crate::diagnosis::{Evidence, plain};
use crate::event::Cause;
use crate::language::{choose, tr};

/// The cause, from the reasons that the proxy gives for each member.
pub fn cause(evidence: &Evidence) -> Option<Cause> {
    let line = evidence.printed(&["no etcd member is healthy"])?;
    let message = tr!(
        "The proxy on this host cannot use etcd: {}.",
        "这台主机上的代理无法使用 etcd：{}。",
        plain(line)
    );
    if line.contains("TLS fails") {
        let hint = choose(
            "check that `ca` has signed the certificate of etcd, and that etcd accepts `certificate`. On this machine:\n  \
                    curl --cacert CA --cert CERTIFICATE --key KEY https://ADDRESS:2379/health",
            "确认 etcd 的证书由 `ca` 签发，且 etcd 接受 `certificate`。在本机执行：\n  curl --cacert CA --cert CERTIFICATE --key KEY https://ADDRESS:2379/health",
        );
        return Some(Cause::new("etcd.external-tls", message, hint));
    }
    let hint = choose(
        "check the members, and the firewalls between them and this host. kuboard-ha does not repair this etcd",
        "检查各成员，以及它们与这台主机之间的防火墙。kuboard-ha 不会修复这个 etcd",
    );
    Some(Cause::new("etcd.external-unhealthy", message, hint).temporary())
}

/// The same for a managed etcd.
pub(crate) fn managed_cause(evidence: &Evidence) -> Option<Cause> {
    let hint = choose(
        "`kuboard-ha status` shows the members and their certificates. Check the firewalls between them and this host",
        "`kuboard-ha status` 会显示成员及其证书。请检查它们与这台主机之间的防火墙",
    );
    Some(Cause::new("etcd.proxy-cut-off", cause(evidence)?.message, hint).temporary())
}

#[cfg(test)]
#[path = "causes_tests.rs"]
mod tests;
