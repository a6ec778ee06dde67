//! Neighbours on hosts without a real Kubernetes. The installers are imitated by their files.

use serde_json::json;

use super::{MASTER, explained, findings, has_warning};
use crate::checks::{built, converged};
use crate::lab::Lab;
use crate::poll::until;
use crate::sequences::MANAGED;

const ETCD_UNIT: &str = r"printf '[Service]\nEnvironmentFile=/etc/etcd.env\nExecStart=/usr/local/bin/etcd\n' >/etc/systemd/system/etcd.service
    printf 'ETCD_NAME=etcd1\nETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-node-1.pem\n' >/etc/etcd.env
    mkdir -p /var/lib/etcd/member/wal && touch /var/lib/etcd/member/wal/0.wal /usr/local/bin/etcd";
const CLEAN: &str = "rm -rf /etc/kubernetes /var/lib/rancher /var/lib/etcd /etc/etcd.env /etc/systemd/system/etcd.service /usr/local/bin/etcd \
    /usr/local/bin/kube-scripts; systemctl daemon-reload";
const WORKER: &str = "mkdir -p /etc/kubernetes && touch /etc/kubernetes/kubelet.conf";

pub fn layouts(lab: &Lab) {
    let rancher = |name: &str| {
        format!("mkdir -p /var/lib/rancher/{name}/agent /var/lib/rancher/{name}/server/db/etcd/member")
    };
    for (files, code, words) in [
        (
            format!("{WORKER}; mkdir /usr/local/bin/kube-scripts; {ETCD_UNIT}"),
            "kubernetes.etcd",
            "etcd.external",
        ),
        (format!("{WORKER} /etc/kubernetes/kubelet.env; {ETCD_UNIT}"), "kubernetes.etcd", "etcd.external"),
        (ETCD_UNIT.to_owned(), "kubernetes.etcd", "etcd.external"),
        (rancher("k3s"), "kubernetes.etcd", "client_port: 12379"),
        (rancher("rke2"), "kubernetes.etcd", "client_port: 12379"),
        (WORKER.to_owned(), "kubernetes.reset", "data_dir: /var/lib/kuboard-etcd"),
    ] {
        lab.exec(MASTER, &files);
        let blockers = findings(lab, "blocked");
        lab.exec(MASTER, CLEAN);

        assert!(blockers.len() == 1 && blockers[0]["code"] == code, "{files}: {blockers:#?}");
        assert!(blockers[0]["hint"].as_str().unwrap().contains(words), "{blockers:#?}");
    }

    // k3s leaves /var/lib/etcd alone.
    lab.exec(MASTER, "mkdir -p /var/lib/rancher/k3s/agent");
    lab.run(&["check"]).exits(0);
    lab.exec(MASTER, CLEAN);
}

pub fn balancer(lab: &Lab) {
    let address = lab.floating().replace(".20", ".40");
    let start = format!(
        r"printf 'listen api\nbind :8443\nserver one 127.0.0.1:22\n' >/etc/haproxy/haproxy.cfg
        printf 'vrrp_instance api {{\ninterface eth0\nvirtual_router_id 99\nvirtual_ipaddress {{\n{address}/24\n}}\n}}\n' >/etc/keepalived/keepalived.conf
        systemctl restart haproxy keepalived"
    );
    let serves = format!("ip -o address | grep {address} && ss -ltn | grep :8443");
    lab.exec(MASTER, &start);
    until("the foreign balancer serves", || lab.try_exec(MASTER, &serves));

    for change in ["true", "mv /etc/haproxy/haproxy.cfg /etc/keepalived/keepalived.conf /root"] {
        lab.exec(MASTER, change);
        let refusal = lab.run(&["up"]).exits(5).stdout;
        eprintln!("{refusal}");
        assert!(refusal.contains(&address) && refusal.contains(":8443") && !refusal.contains("mv "));
        lab.exec(MASTER, &serves);
    }
    lab.run(&["up", "--yes"]).exits(0);
    converged(lab);
}

pub fn move_data(lab: &Lab) {
    MANAGED.add(lab, "moved");
    let users = MANAGED.users(lab);
    lab.exec_all(lab.hosts.keys(), WORKER);
    assert!(has_warning(lab, "kubernetes.reset"));
    converged(lab);

    lab.run(&["backup"]).exits(0);
    lab.run(&["down", "--uninstall", "--yes"]).exits(0);
    lab.exec_all(
        lab.hosts.keys(),
        &explained("kubernetes.reset").join(" && ").replace("DATA_DIR", "/var/lib/etcd"),
    );
    lab.inventory.change(&json!({ "etcd": { "data_dir": "/var/lib/kuboard-etcd" } }));
    built(lab);
    assert_eq!(MANAGED.users(lab), users);
    assert!(!has_warning(lab, "kubernetes.reset"));
}

pub fn forgetful_docker(lab: &Lab) {
    lab.exec("node-2", r#"echo '{ "data-root": "/var/lib/docker/new" }' >/etc/docker/daemon.json && systemctl restart docker"#);
    lab.exec("node-3", "mkdir -m 700 /srv/disk && mount --bind /srv/disk /var/lib/kuboard");
    built(lab);
    lab.exec("node-3", "[ /proc/$(docker inspect -f '{{.State.Pid}}' kuboard)/root/data -ef /srv/disk ]");
}

pub fn kills(lab: &Lab) {
    for count in 1..=3 {
        lab.exec(MASTER, "systemctl kill --kill-who=main -s KILL questdb");
        let is_back =
            format!("systemctl show -p NRestarts questdb | grep ={count} && systemctl is-active questdb");
        until("QuestDB runs again", || lab.try_exec(MASTER, &is_back));
    }
    assert!(has_warning(lab, "unit.crash-loop"));
    lab.exec(MASTER, "systemctl reset-failed questdb");
    assert!(!has_warning(lab, "unit.crash-loop"));
}
