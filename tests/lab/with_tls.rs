//! What only a cluster with `etcd.tls: all` has: its proxies, its keys, and the ways in which they fail.

use std::collections::BTreeSet;

use crate::checks::{built, converged};
use crate::lab::Lab;
use crate::load::{NODES, finish_up, kill_up, up_while_users_log_in};
use crate::sequences::{MANAGED, back_up};

const SECRETS: &str = "/var/lib/kuboard-ha/kuboard/secrets";
const LOOPBACK: &str = "127.0.0.1/2379";
const POLL: &str = include_str!("poll_etcd.sh");

/// On each host, an unprivileged user starts to ask each port of each member.
pub fn start_polling(lab: &Lab) {
    let members = lab.hosts.values().flat_map(|address| [2379, 2380].map(|port| format!("{address}/{port}")));
    let sockets = members.collect::<Vec<_>>().join(" ");
    let start = format!(
        "cat >/usr/local/bin/poll-etcd <<'END'\n{POLL}END\nsystemd-run -q -u poll-etcd --uid nobody -p RuntimeMaxSec=1h bash /usr/local/bin/poll-etcd {LOOPBACK} {sockets}"
    );
    lab.exec_all(lab.hosts.keys(), &start);
}

pub fn nobody_got_an_answer(lab: &Lab) {
    let answers = |host: &str| lab.exec(host, "systemctl is-active -q poll-etcd && cat /tmp/etcd-answers");
    for host in lab.hosts.keys() {
        assert_eq!(answers(host), "", "{host}");
    }
    lab.exec_all(lab.hosts.keys(), "systemctl stop poll-etcd; rm /tmp/etcd-answers");

    // The same script gets an answer as root.
    lab.exec(
        "node-1",
        &format!("timeout 3 bash /usr/local/bin/poll-etcd {LOOPBACK}; grep '200 OK' /tmp/etcd-answers"),
    );
}

/// node-4 takes over all roles of node-3. The first run is killed when the new member is about to join.
pub fn replace_host(lab: &Lab) {
    let new = lab.address("node-4");
    let text = lab.inventory.text().replace("node-2, node-3]", "node-2, node-4]");
    lab.inventory.write(&text.replace("\nhosts:\n", &format!("\nhosts:\n  node-4: {new}\n")));

    kill_up(lab, "etcd.join", 1);
    finish_up(lab);
    converged(lab);
    // With the user's own certificate, only the balancers and root on the host reach a replica.
    lab.exec("node-4", &format!("curl -fsS -m 30 -o /dev/null http://{new}/"));
}

/// A check of the user's own Keepalived may be `pidof haproxy`, `pgrep -f haproxy` or `killall -0 haproxy`.
pub fn only_the_balancer_is_named_haproxy(lab: &Lab) {
    for host in NODES {
        assert_eq!(units_named_haproxy(lab, host), BTreeSet::from(["haproxy.service".to_owned()]), "{host}");
    }
}

pub fn units_named_haproxy(lab: &Lab, host: &str) -> BTreeSet<String> {
    let script = "for id in $(pidof haproxy; pgrep -f haproxy); do grep -so '[^/]*[.]service$' /proc/$id/cgroup; done; true";
    // Our Keepalived may be running its check of the balancer, which has that word in its name.
    lab.exec(host, script).lines().filter(|unit| *unit != "keepalived.service").map(str::to_owned).collect()
}

/// Members read their certificate for each connection, so all of them refuse new ones at once.
pub fn unreadable_certificates(lab: &Lab) {
    lab.exec_all(&NODES.map(str::to_owned), "chmod 700 /etc/etcd-tls");
    let status = lab.until_status("Kuboard is down", |status| status["verdict"] == "down");
    assert!(status["reasons"][0].to_string().contains("permission denied"), "{}", status["reasons"]);
    built(lab);
}

/// The hint names a backup with the CA, and a restore needs no such step.
pub fn lost_authority(lab: &Lab) {
    let lose = || lab.exec_all(&NODES.map(str::to_owned), &format!("rm {SECRETS}/etcd-ca"));
    let authority = || lab.exec(NODES[1], &format!("cat {SECRETS}/etcd-ca"));
    let (before, users) = (authority(), MANAGED.users(lab));
    back_up(lab, NODES[0]);

    lose();
    let check = lab.run(&["check", "-o", "json"]).exits(5).document();
    let mut findings = check["findings"].as_array().unwrap().iter();
    let hint = findings.find(|found| found["code"] == "etcd.ca-missing").unwrap()["hint"].as_str().unwrap();
    let (text, command) = hint.split_once("\n  ").unwrap();
    lab.exec(NODES.into_iter().find(|host| text.contains(host)).unwrap(), command);
    built(lab);
    assert_eq!(authority(), before);

    lose();
    lab.run(&["up", "--restore", "newest", "--yes"]).exits(0);
    converged(lab);
    assert_eq!((authority(), MANAGED.users(lab)), (before, users));
}

pub fn ciphers(lab: &Lab) {
    let accepts = |port: u16, cipher: &str| {
        let client = "openssl s_client -tls1_2 -cert /etc/etcd-tls/member.pem";
        let script =
            format!("{client} -cipher {cipher} -connect {}:{port} </dev/null", lab.address(NODES[1]));
        lab.try_exec(NODES[0], &script).is_ok()
    };
    for port in [2379, 2380] {
        assert!(accepts(port, "ECDHE-ECDSA-AES128-GCM-SHA256") && !accepts(port, "ECDHE-ECDSA-AES128-SHA"));
    }

    let inventory = lab.inventory.text();
    let only_rsa = "\netcd:\n  settings: { ETCD_CIPHER_SUITES: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 }\n";
    lab.inventory.edit("\netcd:\n", only_rsa);
    let refused = lab.run(&["up", "--yes"]);
    lab.inventory.write(&inventory);
    refused.exits(5).says("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    converged(lab);
}

/// Nothing listens at this proxy, so a replica fails if it sends its requests for etcd there.
pub fn http_proxy(lab: &Lab) {
    let inventory = lab.inventory.text();
    let variables = "\nkuboard:\n  env: { HTTPS_PROXY: 'http://127.0.0.1:9', NO_PROXY: 10.0.0.0/8 }\n";
    lab.inventory.edit("\nkuboard:\n", variables);
    up_while_users_log_in(lab).exits(0);
    converged(lab);

    lab.inventory.write(&inventory);
    built(lab);
}

/// Runs each command that is meant for an etcd host. Only `make-mirror` is left out, because it needs a second cluster.
pub fn etcdctl_commands(lab: &Lab) {
    let pages = [
        include_str!("../../docs/codes/etcd.md"),
        include_str!("../../docs/codes/kubernetes.md"),
        include_str!("../../docs/etcd-tls.md"),
        include_str!("../plan_cases/messages.txt"),
    ];
    let lines = pages.into_iter().flat_map(str::lines).filter(|line| !line.contains("make-mirror"));
    let is_for_member = |line: &&str| line.contains("127.0.0.1:") || line.contains("=/etc/etcd-tls/");
    let commands: BTreeSet<&str> =
        lines.filter(|line| line.contains("etcdctl --endpoints=")).filter(is_for_member).collect();
    assert!(commands.len() > 10, "{commands:?}");

    let network = lab.address(NODES[0]).rsplit_once('.').unwrap().0;
    for command in commands {
        let command =
            command.replace("CLIENT_PORT", "2379").replace("REVISION", "0").replace("10.99.16", network);
        let printed = lab.exec(NODES[0], &format!("{{ {command}; }} 2>&1"));
        assert!(!printed.contains("unhealthy") && !printed.contains("Error:"), "{command}: {printed}");
    }
}
