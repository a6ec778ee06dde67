//! What only a cluster with `etcd.tls: all` has: its proxies, its keys, and the ways in which they fail.

use std::collections::BTreeSet;

use crate::checks::{converged, login_works};
use crate::lab::Lab;
use crate::load::{NODES, finish_up, kill_up};

const POLL: &str = include_str!("poll_etcd.sh");

/// On each host, an unprivileged user starts to ask etcd for its keys, five times a second.
pub fn start_polling(lab: &Lab) {
    let start = format!(
        "cat >/usr/local/bin/poll-etcd <<'END'\n{POLL}END\nsystemd-run -q -u poll-etcd --uid nobody -p RuntimeMaxSec=1h bash /usr/local/bin/poll-etcd"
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
    lab.exec("node-1", "timeout 3 bash /usr/local/bin/poll-etcd; grep '200 OK' /tmp/etcd-answers");
}

/// node-4 takes over all roles of node-3. The first run is killed when the new member is about to join.
pub fn replace_host(lab: &Lab) {
    let (old, new) = (lab.address("node-3"), lab.address("node-4"));
    let text = lab.inventory.text().replace("node-2, node-3]", "node-2, node-4]");
    lab.inventory.write(&text.replace(&format!("node-3: {old}"), &format!("node-4: {new}")));

    kill_up(lab, "etcd.join", 1);
    finish_up(lab);
    converged(lab);
    login_works(new, 80);
}

/// A check of the user's own Keepalived may be `pidof haproxy`, `pgrep haproxy` or `killall -0 haproxy`.
pub fn only_the_balancer_is_named_haproxy(lab: &Lab) {
    for host in NODES {
        assert_eq!(units_named_haproxy(lab, host), BTreeSet::from(["haproxy.service".to_owned()]), "{host}");
    }
}

pub fn units_named_haproxy(lab: &Lab, host: &str) -> BTreeSet<String> {
    let script = "for id in $(pidof haproxy; pgrep haproxy); do grep -o '[^/]*[.]service$' /proc/$id/cgroup; done; true";
    lab.exec(host, script).lines().map(str::to_owned).collect()
}
