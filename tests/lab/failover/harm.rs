//! Measures whether the failover costs logins when it cannot help. Clusters with it and without it meet the same events side by side.

use std::thread;
use std::time::Duration;

use super::faults::WITHOUT_PEERS;
use super::users::failed_logins;
use super::{MODES, await_redundancy, leader};
use crate::checks::holders;
use crate::lab::{Image, Lab};
use crate::load::NODES;
use crate::poll::until;

/// Removes all that takes a member, a replica or a balancer out of use because it is slow or fails a login.
const WITHOUT_FAILOVER: &str = "sed -i -e /observe/d -e '/monitor fail/d' -e 's/rise 24/rise 2/' -e 's/1500ms/5s/' /etc/haproxy/haproxy.cfg
    systemctl reload haproxy
    systemctl stop kuboard-etcd-watch || {
        sed -i -E 's/on-marked-(up|down) [a-z-]+//' /etc/kuboard-etcd-proxy/haproxy.cfg && systemctl restart kuboard-etcd-proxy
    }";

/// Returns the cell of a cluster in the table.
type Event = fn(&Lab) -> String;

const EVENTS: [(&str, Event); 5] = [
    ("5 elections", |lab| outages(lab, 5, crash_leader)),
    ("2 losses of quorum", |lab| outages(lab, 2, lose_quorum)),
    ("3 reboots of the holder", reboots),
    ("full CPU load", load),
    // Last, because it updates the balancers.
    ("a rolling update", rolling_update),
];
const WITHOUT_QUORUM: Duration = Duration::from_secs(30);
/// Longer than a member or a replica stays out of use.
const AFTERMATH: Duration = Duration::from_secs(25);

/// The name and the network of each cluster, its `etcd.tls`, and whether it has the failover.
const CLUSTERS: [(&str, &str, &str, bool); 4] = [
    ("failover/with", "10.99.73", MODES[0], true),
    ("failover/without", "10.99.74", MODES[0], false),
    ("failover/tls-with", "10.99.76", MODES[1], true),
    ("failover/tls-without", "10.99.80", MODES[1], false),
];

pub fn run() {
    let mut rows = EVENTS.to_vec();
    rows.retain(|(name, _)| super::chosen().is_match(name));
    assert!(!rows.is_empty(), "no event matches {}", super::chosen());

    let labs = CLUSTERS.map(|(name, network, tls, has_failover)| {
        let lab = Lab::boot(name, network, Image::Full, "three", |text| {
            super::without_audit_log(&text).replace("tls: all", &format!("tls: {tls}"))
        });
        lab.exec_all(lab.hosts.keys(), super::WITHOUT_KILL);
        lab.up();
        await_redundancy(&lab);
        if !has_failover {
            lab.exec_all(lab.hosts.keys(), WITHOUT_FAILOVER);
        }
        lab
    });

    eprintln!(
        "| event | with the failover | without | TLS, with the failover | TLS, without |\n|---|---|---|---|---|"
    );
    for (name, event) in rows {
        let cells = thread::scope(|scope| {
            labs.each_ref().map(|lab| scope.spawn(move || event(lab))).map(|run| run.join().unwrap())
        });
        eprintln!("| {name} | {} |", cells.join(" | "));
    }
}

/// The failed logins, and in brackets those that were sent after etcd's own client worked again. An election takes a random time.
fn outages(lab: &Lab, rounds: usize, outage: fn(&Lab, &str)) -> String {
    let mut all = 0;
    let mut late = 0;
    for _ in 0..rounds {
        let leader = leader(lab, &NODES);
        let witness = NODES.into_iter().find(|node| *node != leader).unwrap();
        let mut recovered = None;
        let failed = failed_logins(lab, || {
            outage(lab, leader);
            until("etcd works", || lab.try_exec(witness, "etcdctl --command-timeout 500ms put /witness 1"));
            recovered = Some(std::time::Instant::now());
            thread::sleep(AFTERMATH);
        });

        all += failed.len();
        late += failed.iter().filter(|sent| Some(**sent) > recovered).count();
    }
    format!("{all} ({late})")
}

fn crash_leader(lab: &Lab, leader: &str) {
    lab.exec(leader, "systemctl kill -s KILL etcd");
}

fn lose_quorum(lab: &Lab, leader: &str) {
    let followers = NODES.into_iter().filter(|node| *node != leader);
    followers.clone().for_each(|node| WITHOUT_PEERS.begin(lab, node));
    thread::sleep(WITHOUT_QUORUM);
    followers.for_each(|node| WITHOUT_PEERS.end(lab, node));
}

fn reboots(lab: &Lab) -> String {
    let reboot = || {
        let holder = holders(lab, &NODES)[0];
        super::lead_on(lab, &NODES, NODES.into_iter().find(|node| *node != holder).unwrap());
        for action in ["stop", "start", "wait"] {
            lab.hosts_do(action, &[holder]);
        }
        thread::sleep(AFTERMATH);
    };
    failed_logins(lab, || (0..3).for_each(|_| reboot())).len().to_string()
}

fn rolling_update(lab: &Lab) -> String {
    lab.inventory.edit("\nkuboard:\n", "\nkuboard:\n  memory_limit: 4GiB\n");
    failed_logins(lab, || drop(lab.run(&["up", "--yes"]).exits(0))).len().to_string()
}

/// Each host keeps all cores busy for 3 min.
fn load(lab: &Lab) -> String {
    let busy = "for _ in $(seq $(nproc)); do timeout 180 sh -c 'while :; do :; done' & done; wait";
    failed_logins(lab, || drop(lab.exec_all(lab.hosts.keys(), busy))).len().to_string()
}
