//! Why a member fails to start: causes that only etcd has.

use super::client_url;
use super::recovery_commands;
use crate::diagnosis::{Evidence, Reach, plain};
use crate::event::Cause;
use crate::inventory::Inventory;

/// The cause of a failure, the most certain one first. The messages of etcd are those of 3.5 and 3.6.
pub fn cause(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    let dir = &inventory.etcd.data_dir;
    membership(dir, evidence)
        .or_else(|| data(dir, evidence))
        .or_else(|| alarm(inventory, evidence))
        .or_else(|| settings(evidence))
        .or_else(|| peers(inventory, evidence))
}

fn membership(dir: &str, evidence: &Evidence) -> Option<Cause> {
    let mount = format!("mount its disk:\n  {}\nthen run up again", recovery_commands::mount_disk(dir));
    if evidence.says(&["has already been bootstrapped"]) {
        return Some(Cause::new(
            "etcd.already-bootstrapped",
            format!("This member has served the cluster before, but {dir} is empty now."),
            mount,
        ));
    }
    if evidence.says(&["tocommit("]) {
        return Some(Cause::new(
            "etcd.amnesiac",
            format!("The member restarted with an empty {dir} and lost its Raft log."),
            mount,
        ));
    }
    if evidence.says(&["permanently removed from the cluster"]) {
        return Some(Cause::new(
            "etcd.member-removed",
            format!(
                "{dir} has the data of a member that was removed from the cluster, so etcd exits after each start."
            ),
            format!(
                "move the data aside:\n  {}\nthen run up again",
                recovery_commands::move_member_aside(dir)
            ),
        ));
    }
    if evidence.says(&["member count is unequal", "unmatched member while checking PeerURLs"]) {
        return Some(Cause::new(
            "etcd.member-count-unequal",
            "The cluster has other members than the configuration of this member lists, so it cannot join.",
            "compare etcd.hosts with the list of a healthy member:\n  etcdctl member list -w table\nthen run `kuboard-ha plan`",
        ));
    }
    if evidence.says(&["couldn't find local name", "missing from --initial-", "has duplicate url"]) {
        return Some(Cause::new(
            "etcd.member-list",
            "The member is missing in its own list of initial members, or the list is invalid.",
            "check ETCD_NAME and ETCD_INITIAL_CLUSTER in /etc/etcd.env; `kuboard-ha up` writes them from the inventory",
        ));
    }
    let line = evidence.line(&["cluster ID mismatch"])?;
    let id = |name: &str| {
        let rest = line.split_once(&format!("\"{name}\":\"")).map(|(_, rest)| rest)?;
        rest.split('"').next().map(str::to_owned)
    };
    let ids = match (id("local-member-cluster-id"), id("remote-peer-cluster-id")) {
        (Some(own), Some(other)) => format!(" ({own} here, {other} there)"),
        _ => String::new(),
    };
    let cause = Cause::new(
        "etcd.cluster-id-mismatch",
        format!("This member and its peers belong to different clusters{ids}, so they reject each other."),
        "run `kuboard-ha plan`: it lists the clusters and the commands that keep the right one",
    );
    // A running member logs the same if a member of another cluster connects to it.
    let up = evidence.units.iter().all(|unit| unit.active == "active");
    Some(if up { cause.temporary() } else { cause })
}

fn data(dir: &str, evidence: &Evidence) -> Option<Cause> {
    let replace = format!(
        "if the other members have quorum, move the damaged data aside:\n  {}\nthen run up again: it replaces the member. \
         Without quorum, restore a backup:\n  kuboard-ha up --restore newest",
        recovery_commands::move_member_aside(dir)
    );
    if evidence.says(&[
        "walpb: crc mismatch",
        "wal: crc mismatch",
        "max entry size limit exceeded",
        "wal: file not found",
        "wal: slice bounds out of range",
        "cannot use none as id",
    ]) {
        let message = format!("The write-ahead log in {dir}/member/wal is damaged.");
        return Some(Cause::new("etcd.corrupt-wal", message, replace));
    }
    if evidence.says(&[
        "snap: crc mismatch",
        "failed to recover v3 backend from snapshot",
        "failed to find database snapshot file",
        "freepages: failed to get",
        "panic: page ",
        "panic: assertion failed",
        "invalid database",
        "file size too small",
    ]) {
        let message = format!("The database in {dir}/member/snap is damaged.");
        return Some(Cause::new("etcd.corrupt-database", message, replace));
    }
    if evidence.says(&["both member and proxy directories exist"]) {
        return Some(Cause::new(
            "etcd.foreign-data",
            format!("{dir} contains old data of an etcd proxy, and etcd refuses to start with it."),
            format!("move it aside:\n  mv {dir}/proxy /root/etcd-proxy\nthen run up again"),
        ));
    }
    if evidence.says(&["asserts failed", "assertion failed on job", "assertion failed for"]) {
        return Some(Cause::new(
            "etcd.data-missing",
            format!(
                "{dir} has no data, but this member has served a cluster. Its unit refuses to start without data."
            ),
            format!("mount its disk:\n  {}\nthen run up again", recovery_commands::mount_disk(dir)),
        ));
    }
    None
}

/// The database is full.
pub(super) fn no_space() -> Cause {
    Cause::new(
        "etcd.alarm",
        "etcd's database is full (alarm NOSPACE), so it rejects all writes and Kuboard logins fail.",
        "run `kuboard-ha up`, which makes room",
    )
}

/// The commands that make room in the database. `endpoint` is the client address of a member.
pub(super) fn make_room(endpoint: &str) -> String {
    let etcdctl = super::tls::etcdctl(endpoint);
    format!(
        "rev=$({etcdctl} endpoint status -w fields | sed -n 's/^\"Revision\" : //p'); {etcdctl} compact $rev; {etcdctl} defrag --cluster"
    )
}

/// The data of the members differs. The commands ask all members, because the damaged one may be any of them.
pub(super) fn corrupt(inventory: &Inventory, kind: &str) -> Cause {
    let endpoints: Vec<String> =
        inventory.etcd.hosts.iter().map(|host| client_url(inventory, host)).collect();
    Cause::new(
        "etcd.alarm",
        format!("The data of the etcd members differs (alarm {kind}), so etcd has stopped serving."),
        format!(
            "find the member with another hash:\n  {} endpoint hashkv -w table\nthen replace it: \
             `kuboard-ha explain etcd.alarm`",
            super::tls::etcdctl(&endpoints.join(","))
        ),
    )
}

fn alarm(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    if evidence.says(&["database space exceeded", "ALARM NOSPACE"]) {
        return Some(no_space());
    }
    evidence.says(&["ALARM CORRUPT", "alarm:CORRUPT"]).then(|| corrupt(inventory, "CORRUPT"))
}

fn settings(evidence: &Evidence) -> Option<Cause> {
    if evidence.says(&["detected disallowed"]) {
        return Some(Cause::new(
            "etcd.v2-data",
            "The member has keys of etcd's v2 API, with which etcd 3.6 does not start. Kuboard does not use them.",
            "set etcd.version back to 3.5 and run up. Then drop these keys, because a backup does not have them:\n  \
             kuboard-ha backup\n  kuboard-ha up --restore newest",
        ));
    }
    let older = [
        "cannot be downgraded",
        "lower than determined cluster version",
        "incompatible with current running cluster",
    ];
    if let Some(line) = evidence.line(&older) {
        return Some(Cause::new(
            "etcd.version",
            format!("This version of etcd is older than the data: {}.", plain(line)),
            "set etcd.version to the version that wrote the data, or to a later patch release",
        ));
    }
    let line = evidence.line(&[
        "failed to verify flags",
        "error verifying flags",
        "conflicting environment variable",
        "invalid value \"",
        "error setting config",
    ])?;
    Some(Cause::new(
        "etcd.setting",
        format!("etcd rejects a setting: {}.", plain(line)),
        "correct etcd.settings in the inventory, then run up again",
    ))
}

/// Which other members are unreachable. A member that has data waits for them, so they explain its exit only if its log says so.
fn peers(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    let has_exited = evidence.units.iter().any(|unit| unit.sub == "auto-restart" || unit.active == "failed");
    if has_exited && !evidence.says(&["cannot fetch cluster info from peer urls"]) {
        return None;
    }
    let port = inventory.etcd.peer_port;
    let unreachable: Vec<_> = evidence.reach.iter().filter(|reached| reached.how != Reach::Open).collect();
    let first = unreachable.first()?;
    let observed: Vec<String> = unreachable
        .iter()
        .map(|reached| {
            let how = match reached.how {
                Reach::Refused => "refuses connections (nothing listens there)",
                Reach::NoRoute => "cannot be reached (no route)",
                Reach::Silent | Reach::Open => {
                    "does not answer (the host is down, or a firewall drops the packets)"
                }
            };
            format!("{} ({}:{}) {how}", reached.host, reached.address, reached.port)
        })
        .collect();

    let is_cut_off =
        evidence.reach.len() > 1 && evidence.reach.iter().all(|reached| reached.how == Reach::Silent);
    let hint = if is_cut_off {
        format!(
            "no other member answers, so check the firewall of this host first. It must allow TCP port {port} in both directions"
        )
    } else {
        format!(
            "check on {}:\n  systemctl status etcd; ss -ltn 'sport = :{port}'\nand that no firewall drops tcp {port} between the hosts",
            first.host
        )
    };
    Some(Cause {
        waits_for: unreachable.iter().map(|reached| reached.host.clone()).collect(),
        ..Cause::new(
            "etcd.peers-unreachable",
            format!("Other members are unreachable from this host: {}.", observed.join("; ")),
            hint,
        )
        .temporary()
    })
}

#[cfg(test)]
#[path = "causes_tests.rs"]
mod tests;
