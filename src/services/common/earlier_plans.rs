//! All that differs while `up` applies a plan that an earlier version has saved.
//!
//! Nobody has reviewed the files that changed since. So they stay as they are, and the next `up` without a saved plan writes them.

use super::owners::{CONTAINER_HOSTS, COPY_SCRIPT, ETCD_ENV, PROXY_CFG};
use super::units;
use crate::catalog::FORMAT_3_DOCKER;
use crate::facts::model::HostFacts;
use crate::facts::signs::SECOND_CHECK;
use crate::inventory::Inventory;
use crate::language::{Text, choose};
use crate::plan::diff::EXISTING_DIRECTORIES;
use crate::plan::hand_edits;
use crate::plan::model::{Finding, Severity};

const HAPROXY: &str = "/etc/haproxy/haproxy.cfg";
const JUDGE: &str = "/usr/libexec/keepalived/kuboard-ha-haproxy-answers";
/// They stand for the changes that no single file shows.
const RELEASE_1_2: &str = "1.2";
const RELEASE_1_3: &str = "1.3";
const RELEASE_1_5: &str = "1.5";
const OUTGOING_SCRIPT: &str = "/etc/kuboard-ha-outgoing.sh";

/// For each release, the files that it has changed. The cluster must also work with the earlier ones.
const REVISIONS: [&[&str]; 6] = [
    // 1.0
    &[
        "/etc/keepalived/keepalived.conf",
        PROXY_CFG,
        "/opt/kuboard-ha/docker/containerd.toml",
        "/opt/kuboard-ha/etcd/backup",
        "/opt/kuboard-ha/etcd/copy-backup",
        "/opt/kuboard-ha/filter-ports",
        "/opt/kuboard-ha/questdb/backup",
        "/usr/local/libexec/kuboard-etcd-watch",
        HAPROXY,
        JUDGE,
        units::AUDIT_BACKUP.file,
        units::BACKUP.file,
        units::BOOT.file,
        units::DISKS.file,
        units::DOCKER.drop_in,
        units::ETCD_WATCH.file,
        units::OUTGOING.file,
        units::PORTS.file,
    ],
    // 1.1
    &[
        "/etc/keepalived/keepalived.conf",
        "/opt/kuboard-ha/etcd/backup",
        "/opt/kuboard-ha/questdb/backup",
        "/opt/kuboard-ha/questdb/retention",
        "/usr/libexec/keepalived/kuboard-ha-serves",
        "/usr/local/libexec/kuboard-etcd-watch",
        CONTAINER_HOSTS,
        HAPROXY,
        JUDGE,
        units::AUDIT_BACKUP.file,
        units::BACKUP.file,
        units::ETCD.drop_in,
        units::ETCD_WATCH.file,
        units::KEEPALIVED.drop_in,
        units::OUTGOING.file,
        units::PORTS.file,
        units::RETENTION.file,
    ],
    // 1.2
    &[RELEASE_1_2, "/etc/keepalived/keepalived.conf", HAPROXY, JUDGE, units::KEEPALIVED.drop_in],
    // 1.3
    &[RELEASE_1_3, HAPROXY, units::OUTGOING.file],
    // 1.4
    &[
        hand_edits::RELOADS,
        SECOND_CHECK,
        OUTGOING_SCRIPT,
        "/opt/kuboard-ha/etcd/backup",
        HAPROXY,
        units::OUTGOING.file,
        units::PORTS.file,
    ],
    // 1.5
    &[
        RELEASE_1_5,
        EXISTING_DIRECTORIES,
        COPY_SCRIPT,
        ETCD_ENV,
        OUTGOING_SCRIPT,
        PROXY_CFG,
        units::ETCD_PROXY.file,
        units::METRICS.file,
    ],
];

/// The revision of the plans that this version saves.
pub(crate) const REVISION: usize = REVISIONS.len();

/// The files that have another form since this revision.
pub(crate) fn revised_since(revision: usize) -> impl Iterator<Item = &'static str> {
    REVISIONS.into_iter().skip(revision).flatten().copied()
}

/// Makes the planner leave the revised files of a host, except those that the plan `writes`.
pub(crate) fn postpone(observed: &mut HostFacts, revision: usize, writes: impl Fn(&str) -> bool) {
    observed.capabilities.postponed =
        revised_since(revision).filter(|path| !writes(path)).map(str::to_owned).collect();
}

/// Whether a file stays missing.
fn lacks(observed: &HostFacts, path: &str) -> bool {
    observed.keeps(path) && !observed.has_written(path)
}

/// HAProxy then runs with a configuration whose digest this version does not know.
pub(crate) fn keeps_haproxy(observed: &HostFacts) -> bool {
    observed.keeps(HAPROXY)
}

/// Before 1.2, access lists had all addresses of a host, and the files of the judge had no directory.
pub(crate) fn is_before_1_2(observed: &HostFacts) -> bool {
    observed.keeps(RELEASE_1_2)
}

/// Before 1.3, a service started with its final access list, and a host that lost a role kept some of its files.
pub(crate) fn is_before_1_3(observed: &HostFacts) -> bool {
    observed.keeps(RELEASE_1_3)
}

/// Before 1.5, the rules for local connections were loaded after the services had started.
pub(crate) fn is_before_1_5(observed: &HostFacts) -> bool {
    observed.keeps(RELEASE_1_5)
}

/// Before 1.5, each service installed its own packages, and no bundle had any.
pub(crate) fn collects_packages(revision: usize) -> bool {
    revised_since(revision).all(|path| path != RELEASE_1_5)
}

/// Before 1.1, a replica got no names from `/etc/hosts`.
pub(crate) fn keeps_names(observed: &HostFacts) -> bool {
    observed.keeps(CONTAINER_HOSTS)
}

/// Before 1.1, only balancers with HAProxy had this script.
pub(crate) fn lacks_judge(observed: &HostFacts) -> bool {
    lacks(observed, JUDGE)
}

/// Before 1.1, only hosts with cgroup v1 had this filter.
pub(crate) fn lacks_port_filter(observed: &HostFacts) -> bool {
    lacks(observed, units::PORTS.file)
}

/// Before 1.0, hosts had no such filter, and replicas no network of their own.
pub(crate) fn lacks_outgoing_filter(observed: &HostFacts) -> bool {
    lacks(observed, units::OUTGOING.file)
}

/// Format 3 has no apiservers in its titles.
pub(crate) fn format_3_title(title: &str) -> &str {
    title.split("; its apiservers: ").next().unwrap_or_default()
}

/// Gives the inventory the defaults with which a plan of format 3 was made.
pub(crate) fn use_format_3_defaults(inventory: &mut Inventory) {
    inventory.default_to_docker(FORMAT_3_DOCKER);
}

/// The warning for a plan of this revision, if it is an earlier one.
pub(crate) fn warning(revision: usize, is_format_3: bool, hint: Text) -> Option<Finding> {
    let message = if is_format_3 {
        choose(
            "An earlier version of kuboard-ha saved this plan. The plan does not include this version's updates, and does not record its starting state.",
            "这份计划由较早版本的 kuboard-ha 保存。它不含当前版本的更新，也没有记录起始状态。",
        )
    } else {
        choose(
            "An earlier version of kuboard-ha saved this plan. The plan does not include this version's updates.",
            "这份计划由较早版本的 kuboard-ha 保存。它不含当前版本的更新。",
        )
    };
    (revision < REVISION)
        .then(|| Finding::cluster(Severity::Warning, "plan.earlier-version", message).hint(hint))
}
