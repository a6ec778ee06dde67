//! The two clusters from which the edits start.

use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// The three hosts of the README, which run everything.
    Together,
    /// The six hosts of Kuboard's manual, and two balancers.
    Apart,
}

impl Layout {
    pub fn topology(self) -> &'static str {
        match self {
            Self::Together => "three",
            Self::Apart => "eight",
        }
    }

    /// Hosts without a role, with the last number of their address.
    pub fn spares(self) -> &'static [(&'static str, u8)] {
        match self {
            Self::Together => &[("node-4", 14), ("node-5", 15)],
            Self::Apart => &[("spare", 14)],
        }
    }

    /// Two hosts with a replica. The first one has the last number 11 or 21.
    pub fn replicas(self) -> [&'static str; 2] {
        match self {
            Self::Together => ["node-1", "node-2"],
            Self::Apart => ["kuboard-1", "kuboard-2"],
        }
    }

    pub fn balancer(self) -> &'static str {
        match self {
            Self::Together => "node-2",
            Self::Apart => "lb-2",
        }
    }

    /// Other hosts for each role, as merge patches. Each role meets each other role, and a host without one.
    pub fn moves(self) -> Vec<(&'static str, Value)> {
        let members = |hosts: &[&str]| json!({ "etcd": { "hosts": hosts } });
        let replicas = |hosts: &[&str]| json!({ "kuboard": { "hosts": hosts } });
        let balancers = |hosts: &[&str]| json!({ "load_balancer": { "hosts": hosts } });
        let questdb = |host: &str| json!({ "questdb": { "host": host } });

        match self {
            Self::Together => vec![
                ("a new host replaces the leader", members(&["node-1", "node-2", "node-4"])),
                ("new hosts replace two members", members(&["node-2", "node-4", "node-5"])),
                ("five members", members(&["node-1", "node-2", "node-3", "node-4", "node-5"])),
                ("one member", members(&["node-2"])),
                ("a member loses its replica", replicas(&["node-1", "node-2"])),
                ("a new host replaces a replica", replicas(&["node-2", "node-3", "node-4"])),
                ("one replica", replicas(&["node-3"])),
                ("the replicas move to new hosts", replicas(&["node-4", "node-5"])),
                ("a host loses its balancer", balancers(&["node-2", "node-3"])),
                ("the balancers move to new hosts", balancers(&["node-4", "node-5"])),
                ("QuestDB moves to another member", questdb("node-2")),
                ("QuestDB moves to a new host", questdb("node-4")),
            ],
            Self::Apart => vec![
                ("a new host replaces the leader", members(&["etcd1", "etcd2", "spare"])),
                ("a member moves to a replica", members(&["etcd2", "etcd3", "kuboard-1"])),
                ("five members", members(&["etcd1", "etcd2", "etcd3", "questdb", "lb-1"])),
                ("a member gets a replica", replicas(&["kuboard-1", "kuboard-2", "etcd1"])),
                ("a new host replaces a replica", replicas(&["kuboard-2", "spare"])),
                ("the replicas move to QuestDB and a balancer", replicas(&["questdb", "lb-2"])),
                ("the balancers move to a member and a replica", balancers(&["etcd2", "kuboard-2"])),
                ("a new host replaces a balancer", balancers(&["lb-1", "spare"])),
                ("QuestDB moves to a replica", questdb("kuboard-1")),
                ("QuestDB moves to a member", questdb("etcd3")),
            ],
        }
    }
}
