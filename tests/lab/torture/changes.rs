//! The changes that the torture test makes: it builds a cluster and then changes it.

use super::history::History;
use super::machine::{Machine, PASSWORD};
use crate::lab::Lab;
use crate::poll::LIMIT;

/// The change that the runs of a chain must make.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// Build the cluster on bare hosts.
    Build,
    /// Change an etcd setting, which restarts one member after the other. One run is killed at each frame.
    Swept,
    /// Change an etcd setting, with random faults.
    Setting,
    /// Upgrade etcd.
    Version,
    /// Change the password of QuestDB, which the replicas use too.
    Password,
    /// Change the port of the balancer, and with it the URL of the replicas.
    Port,
    /// Add a host to the balancer.
    Balancer,
    /// Replace a member with an empty disk.
    Wiped,
    /// Restore a backup after all keys in etcd were deleted.
    Restored,
}

impl Change {
    /// All changes of an existing cluster.
    pub const LATER: [Self; 7] = [
        Self::Setting,
        Self::Version,
        Self::Password,
        Self::Port,
        Self::Balancer,
        Self::Wiped,
        Self::Restored,
    ];

    /// The name in the report.
    pub fn title(self) -> &'static str {
        match self {
            Self::Build => "first build",
            Self::Swept => "etcd setting changed, a run killed at each frame",
            Self::Setting => "etcd setting changed",
            Self::Version => "etcd upgraded",
            Self::Password => "QuestDB password changed",
            Self::Port => "balancer port changed",
            Self::Balancer => "balancer host added",
            Self::Wiped => "wiped member replaced",
            Self::Restored => "backup restored",
        }
    }

    /// Whether etcd accepts writes during the whole change.
    pub fn keeps_etcd_up(self) -> bool {
        !matches!(self, Self::Build | Self::Restored)
    }

    /// Edits the inventory, or deletes data and tells the history.
    pub fn apply(self, lab: &Lab, machine: &Machine, member: &str, history: &mut History) {
        let edit = |from: &str, to: &str| lab.inventory.edit(from, to);
        match self {
            Self::Build | Self::Swept => {}
            Self::Setting => snapshot_count(lab, 50_000),
            Self::Version => lab.inventory.upgrade_etcd(),
            Self::Password => {
                edit("\nquestdb:\n", &format!("\nquestdb:\n  password: {{ env: {} }}\n", PASSWORD.0));
            }
            Self::Port => edit("\nload_balancer:\n", "\nload_balancer:\n  port: 8080\n"),
            Self::Balancer => edit(FIRST_BALANCERS, ALL_BALANCERS),
            Self::Wiped => {
                lab.exec(member, "systemctl stop etcd; find /var/lib/etcd -mindepth 1 -delete");
                history.forget_data(member);
            }
            Self::Restored => {
                let write = |name: &str| {
                    let key = format!("{KEYS}{name}");
                    lab.etcd(&[member]).put(&key, 0, LIMIT).unwrap();
                    key
                };
                history.keys.push(write("before-the-backup"));
                machine.start(lab, &["backup"]).finish().exits(0);
                lab.exec(member, "etcdctl del --prefix ''");
                history.request_restore(write("after-the-backup"));
            }
        }
    }
}

/// Changes this etcd setting in the inventory.
pub fn snapshot_count(lab: &Lab, count: usize) {
    let line = format!("\n  settings: {{ ETCD_SNAPSHOT_COUNT: \"{count}\" }}\n");
    let text = lab.inventory.text();
    let old =
        text.lines().find(|line| line.contains("ETCD_SNAPSHOT_COUNT")).map(|line| format!("\n{line}\n"));
    match old {
        Some(old) => lab.inventory.edit(&old, &line),
        None => lab.inventory.edit("\netcd:\n", &format!("\netcd:{line}")),
    }
}

/// The prefix of the keys that the test writes after each fault.
pub const KEYS: &str = "/kuboard-ha-lab/torture/";
const ALL_BALANCERS: &str = "\n  hosts: [node-1, node-2, node-3]\n";
const FIRST_BALANCERS: &str = "\n  hosts: [node-1, node-2]\n";

/// The inventory of the first build.
pub fn initial_inventory(text: &str) -> String {
    let (before, balancer) = text.split_once("\nload_balancer:\n").unwrap();
    let balancer = format!("{}\n", balancer.trim_end());
    format!("{before}\nload_balancer:\n{}", balancer.replace(ALL_BALANCERS, FIRST_BALANCERS))
}
