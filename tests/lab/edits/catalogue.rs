//! The edits that only real hosts can judge, and what `up` must make of each.

use serde_json::json;
use world::edits::catalogue::{Edit, Expected, Values, connections, edits, everyday, moves};
use world::edits::layout::Layout;

use crate::docker_archive::ARCH;

/// The digest of no archive.
const NO_DIGEST: &str = "00000000000000000000000000000000000000000000000000000000000000aa";

/// Every edit for a layout. On separate hosts, these are the edits that concern the connections between hosts.
pub fn all(layout: Layout, values: &Values) -> Vec<Edit> {
    match layout {
        Layout::Together => [
            everyday(layout, values),
            pairs(),
            installations(values),
            logins(values),
            refusals(values),
            wrong_values(values),
        ]
        .concat(),
        Layout::Apart => {
            [moves(layout), connections(values), addresses(values), vec![new_members()]].concat()
        }
    }
}

fn addresses(values: &Values) -> Vec<Edit> {
    let patches = vec![
        ("another address of a replica", values.moved("kuboard-1", 121)),
        ("another address of QuestDB", values.moved("questdb", 116)),
        ("another address of a balancer", values.moved("lb-1", 118)),
    ];
    edits(Expected::Applied, patches)
}

/// Edits whose order within one run decides whether users can log in.
fn pairs() -> Vec<Edit> {
    let tls = json!({ "etcd": { "tls": "none" }, "kuboard": { "hosts": ["node-4", "node-5"] } });
    let port = json!({ "etcd": { "hosts": ["node-2"] }, "kuboard": { "http_port": 8080 } });
    edits(
        Expected::Applied,
        vec![("no TLS while all replicas move", tls), ("another port while members change", port)],
    )
}

fn new_members() -> Edit {
    let patch = json!({ "etcd": { "hosts": ["questdb", "lb-1", "spare"] } });
    Edit { name: "all members at once", patch, expected: Expected::Refused("etcd.served-before") }
}

fn installations(values: &Values) -> Vec<Edit> {
    let mirror = format!("http://{}", values.address(2));
    let other_arch = if ARCH == "amd64" { "arm64" } else { "amd64" };
    let digest = &values.questdb_without_java_digest;
    let without_java = json!({ "questdb": {
        "flavour": "no-jre",
        "download": {
            "url": format!("{mirror}/questdb-{{version}}-no-jre-bin.tar.gz"),
            "sha256": { "amd64": digest, "arm64": digest },
        },
    } });
    let sources = json!({
        "transfer": "pull",
        "mirror": "cn",
        "etcd": {
            "download": {
                "url": format!("{mirror}:80/etcd-v{{version}}-linux-{{arch}}.tar.gz"),
                "sha256": { other_arch: NO_DIGEST },
            },
            "upgrade_via": {
                "version": "3.5.33",
                "url": format!("{mirror}/etcd-v{{version}}-linux-{{arch}}.tar.gz"),
                "sha256": { ARCH: values.etcd_3_5_digest, other_arch: NO_DIGEST },
            },
        },
        "kuboard": {
            "image_archive": {
                "url": format!("{mirror}/kuboard-standin-v3.5.2.9.tar.gz?{{arch}}"),
                "sha256": { other_arch: NO_DIGEST },
            },
            "docker_archive": {
                "version": "28.5.2",
                "url": format!("{mirror}/docker-{{version}}-{{arch}}.tgz"),
                "sha256": { "amd64": NO_DIGEST, "arm64": NO_DIGEST },
            },
        },
    });
    let checks = json!({
        "firewall": "off",
        "accept": ["kuboard.image-unpinned"],
        "kuboard": { "docker": "present" },
        "load_balancer": { "packages": "present" },
    });

    let registry = json!({ "username": "puller", "password": { "file": "registry-password" } });
    let applied = vec![
        ("QuestDB with the host's Java", without_java),
        ("a login for the registry", json!({ "kuboard": { "registry": registry } })),
    ];

    let mut all = edits(Expected::Unchanged, vec![("other sources", sources), ("other checks", checks)]);
    all.extend(edits(Expected::Applied, applied));
    all
}

/// Each sshd also listens on port 2222.
fn logins(values: &Values) -> Vec<Edit> {
    let with_sudo = json!({
        "user": "opsp",
        "sudo_password": { "file": "sudo-password" },
        "port": 2222,
        "identity_file": "id_ed25519",
        "host_keys": "accept-new",
        "proxy_jump": format!("root@{}", values.address(15)),
        "config_file": "other_ssh_config",
        "persist": "5s",
    });
    let with_password = json!({ "user": "pw", "password": { "file": "ssh-password" } });
    let hosts = json!({
        "node-1": { "ssh": with_sudo },
        "node-2": { "ssh": with_password },
        "node-3": { "ssh": { "host": "node-3" } },
    });
    let patches = vec![
        ("a bastion and sudo", json!({ "ssh": with_sudo })),
        ("a password", json!({ "ssh": with_password })),
        ("another login for each host", json!({ "hosts": hosts })),
    ];
    edits(Expected::Unchanged, patches)
}

fn refusals(values: &Values) -> Vec<Edit> {
    let refused = |name, code, patch| Edit { name, patch, expected: Expected::Refused(code) };
    let older = json!({ "version": "3.5.6", "download": { "sha256": { ARCH: values.etcd_3_5_6_digest } } });

    vec![
        refused("another name of the cluster", "host.other-cluster", json!({ "cluster": "other" })),
        refused("another address of a member", "etcd.fixed-setting", values.moved("node-2", 112)),
        refused("another client port", "etcd.fixed-setting", json!({ "etcd": { "client_port": 12379 } })),
        refused("another peer port", "etcd.fixed-setting", json!({ "etcd": { "peer_port": 12380 } })),
        refused(
            "another data directory of etcd",
            "etcd.fixed-setting",
            json!({ "etcd": { "data_dir": "/srv/etcd" } }),
        ),
        refused("an older etcd", "etcd.downgrade", json!({ "etcd": older })),
        refused(
            "another data directory of QuestDB",
            "questdb.data-moved",
            json!({ "questdb": { "data_dir": "/srv/questdb" } }),
        ),
    ]
}

fn wrong_values(values: &Values) -> Vec<Edit> {
    let no_registry = format!("{}:5000/kuboard:v3.5.2.9", values.address(2));
    let wrong_digest = json!({ "version": values.etcd_3_6.0, "download": { "sha256": { ARCH: NO_DIGEST } } });
    let unknown_cipher = json!({ "ETCD_CIPHER_SUITES": "NO_SUCH_CIPHER", "ETCD_AUTH_TOKEN": "jwt" });
    let patches = vec![
        ("an image that the archive lacks", json!({ "kuboard": { "image": "eipwork/kuboard:v3.5.2.11" } })),
        ("a registry that is down", json!({ "kuboard": { "image": no_registry, "image_archive": null } })),
        ("a taken port of the replicas", json!({ "kuboard": { "http_port": 2222 } })),
        ("a taken port for agents", json!({ "kuboard": { "agent_port": 2222 } })),
        ("a taken port of the balancer", json!({ "load_balancer": { "port": 2222 } })),
        ("a taken floating address", json!({ "load_balancer": { "address": values.address(2) } })),
        ("an interface that does not exist", json!({ "hosts": { "node-2": { "interface": "eth7" } } })),
        ("a wrong digest of etcd", json!({ "etcd": wrong_digest })),
        ("a setting that etcd rejects", json!({ "etcd": { "settings": unknown_cipher } })),
        ("a heap that does not fit", json!({ "questdb": { "heap": "4096GiB" } })),
        ("a data directory below a file", json!({ "kuboard": { "data_dir": "/var/log/lastlog/kuboard" } })),
    ];
    edits(Expected::Fails, patches)
}
