//! The clusters from which the walks start, and the edits that they combine.

use std::collections::BTreeSet;
use std::path::Path;

use kuboard_ha::inventory::Inventory;
use serde_json::{Value, json};

/// A name and a merge patch for the inventory.
pub type Edit = (&'static str, Value);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// The three hosts of the README, which run everything.
    Together,
    /// The six hosts of Kuboard's manual, and two balancers.
    Apart,
}

impl Layout {
    /// The first inventory, with hosts that have no role yet.
    pub fn first(self) -> Value {
        let (file, spares) = match self {
            Self::Together => ("three-machines", json!({ "node-4": "10.99.16.34", "node-5": "10.99.16.35" })),
            Self::Apart => ("two-balancers", json!({ "spare": "10.99.16.14" })),
        };
        world::changed_tree(Path::new(&format!("inventories/{file}.yaml")), &json!({ "hosts": spares }))
    }

    pub fn moves(self) -> Vec<Edit> {
        let members = |hosts: &[&str]| json!({ "etcd": { "hosts": hosts } });
        let replicas = |hosts: &[&str]| json!({ "kuboard": { "hosts": hosts } });
        let balancers = |hosts: &[&str]| json!({ "load_balancer": { "hosts": hosts } });
        let questdb = |host: &str| json!({ "questdb": { "host": host } });

        match self {
            Self::Together => vec![
                ("a new host replaces a member", members(&["node-1", "node-2", "node-4"])),
                ("new hosts replace two members", members(&["node-2", "node-4", "node-5"])),
                ("five members", members(&["node-1", "node-2", "node-3", "node-4", "node-5"])),
                ("one member", members(&["node-2"])),
                ("a member loses its replica", replicas(&["node-1", "node-2"])),
                ("one replica", replicas(&["node-3"])),
                ("the replicas move to new hosts", replicas(&["node-4", "node-5"])),
                ("a host loses its balancer", balancers(&["node-2", "node-3"])),
                ("the balancers move to new hosts", balancers(&["node-4", "node-5"])),
                ("QuestDB moves to another member", questdb("node-2")),
                ("QuestDB moves to a new host", questdb("node-4")),
            ],
            Self::Apart => vec![
                ("a new host replaces a member", members(&["etcd1", "etcd2", "spare"])),
                ("a member moves to a replica", members(&["etcd2", "etcd3", "kuboard-1"])),
                ("five members", members(&["etcd1", "etcd2", "etcd3", "questdb", "lb-1"])),
                ("a member gets a replica", replicas(&["kuboard-1", "kuboard-2", "etcd1"])),
                ("the replicas move to QuestDB and a balancer", replicas(&["questdb", "lb-2"])),
                ("the balancers move to a member and a replica", balancers(&["etcd2", "kuboard-2"])),
                ("a new host replaces a balancer", balancers(&["lb-1", "spare"])),
                ("QuestDB moves to a replica", questdb("kuboard-1")),
                ("QuestDB moves to a member", questdb("etcd3")),
            ],
        }
    }
}

/// The edits that change which services exist, or how they connect to each other.
pub fn connections() -> Vec<Edit> {
    vec![
        ("TLS for all of etcd", json!({ "etcd": { "tls": "all" } })),
        ("TLS between the members", json!({ "etcd": { "tls": "peers" } })),
        ("etcd 3.6", json!({ "etcd": { "version": "3.6.14" } })),
        ("no audit log", json!({ "kuboard": { "audit": "disabled" }, "questdb": null })),
        ("only etcd", json!({ "kuboard": null, "questdb": null, "load_balancer": null })),
        ("your own balancer", json!({ "load_balancer": { "hosts": null } })),
    ]
}

pub fn settings() -> Vec<Edit> {
    let clients = json!(["10.99.16.40"]);
    let https = json!({ "certificate": "example-certificate.pem", "key": { "env": "KEY" } });
    let recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let copy_to = json!({ "rclone": "disk:/srv/copies", "config": { "env": "RCLONE" } });
    let replicas = json!({
        "memory_limit": "2GiB",
        "env": { "TZ": "Asia/Shanghai", "LDAP_BIND_PASSWORD": { "env": "LDAP" } },
        "admin_password": { "env": "ADMIN" },
    });

    vec![
        ("more clients", json!({ "etcd": { "clients": clients }, "questdb": { "clients": clients } })),
        ("other ports of the replicas", json!({ "kuboard": { "http_port": 8080, "agent_port": 10082 } })),
        ("another floating address", json!({ "load_balancer": { "address": "10.99.16.50" } })),
        ("settings of etcd", json!({ "etcd": { "heartbeat_interval": "200ms", "election_timeout": "4s" } })),
        ("settings of QuestDB", json!({ "questdb": { "heap": "320MiB", "retention": "180d" } })),
        ("another password of QuestDB", json!({ "questdb": { "password": { "env": "QUESTDB" } } })),
        ("another image", json!({ "kuboard": { "image": "eipwork/kuboard:v3.5.2.10" } })),
        ("settings of the replicas", json!({ "kuboard": replicas })),
        ("another data directory of the replicas", json!({ "kuboard": { "data_dir": "/srv/kuboard" } })),
        ("another address for browsers", json!({ "kuboard": { "url": "http://10.99.16.40" } })),
        ("a strict audit log", json!({ "kuboard": { "audit": "strict" } })),
        ("another port of the balancer", json!({ "load_balancer": { "port": 8000 } })),
        ("HTTPS", json!({ "load_balancer": { "tls": https } })),
        ("a forwarded port", json!({ "load_balancer": { "forward": { "8081": ["10.99.16.2:80"] } } })),
        ("plain VRRP", json!({ "load_balancer": { "virtual_router_id": 77, "failover": "vrrp" } })),
        ("another schedule", json!({ "backup": { "every": "12h", "keep": "8w", "audit_log": true } })),
        ("off-site copies", json!({ "backup": { "encrypt_to": recipient, "copy_to": copy_to } })),
        ("metrics", json!({ "monitoring": { "from": ["10.99.16.1"], "port": 9382 } })),
    ]
}

/// Whether two patches set the same key, or one removes a section of the other.
pub fn overlap(first: &Value, second: &Value) -> bool {
    let (Some(first), Some(second)) = (first.as_object(), second.as_object()) else { return true };
    first.iter().any(|(key, one)| second.get(key).is_some_and(|other| overlap(one, other)))
}

fn hosts_with_a_role(tree: &Value) -> BTreeSet<&str> {
    let lists = ["etcd", "kuboard", "load_balancer"].map(|section| tree[section]["hosts"].as_array());
    let hosts = lists.into_iter().flatten().flatten().chain(tree["questdb"].get("host"));
    hosts.filter_map(Value::as_str).collect()
}

/// Loads an inventory that lists only the hosts with a role in it or in `earlier`. The manual removes a host in these two steps.
pub fn load(tree: &Value, earlier: &Value) -> Result<Inventory, String> {
    let listed = &hosts_with_a_role(tree) | &hosts_with_a_role(earlier);
    let mut tree = tree.clone();
    tree["hosts"].as_object_mut().unwrap().retain(|host, _| listed.contains(host.as_str()));

    world::load(&tree.to_string(), Path::new("inventories"))
}
