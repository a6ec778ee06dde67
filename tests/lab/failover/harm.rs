//! Measures whether the failover costs logins when it cannot help. Clusters with it, without it and with that of the newest release meet
//! the same events side by side.

use std::thread;
use std::time::Duration;

use super::faults::WITHOUT_PEERS;
use super::users::failed_logins;
use super::{MODES, await_redundancy, leader};
use crate::checks::holders;
use crate::lab::{Image, Lab};
use crate::load::NODES;
use crate::poll::until;
use crate::upgrade::{RELEASE_1_0, build_released};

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

const BALANCER_FILES: &str =
    "/etc/haproxy/haproxy.cfg /etc/keepalived/keepalived.conf /usr/libexec/keepalived";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Today,
    /// One balancer has the files of the release.
    Mixed,
    Released,
    WithoutFailover,
}

fn cluster(kind: Kind, tls: &str) -> Lab {
    let (name, network) = match kind {
        Kind::Today => ("failover/with", "10.99.73"),
        Kind::Mixed => ("failover/mixed", "10.99.75"),
        Kind::Released => ("failover/released", "10.99.76"),
        Kind::WithoutFailover => ("failover/without", "10.99.74"),
    };
    let lab = Lab::boot(name, network, Image::Full, "three", |text| {
        super::without_audit_log(&text).replace("\netcd:\n", &format!("\netcd:\n  tls: {tls}\n"))
    });
    lab.exec_all(lab.hosts.keys(), super::WITHOUT_KILL);
    if matches!(kind, Kind::Mixed | Kind::Released) {
        lab.run_binary(&build_released(RELEASE_1_0), &["up"]).exits(0);
        lab.exec(NODES[2], &format!("tar -cPf /root/released.tar {BALANCER_FILES}"));
    }
    if kind != Kind::Released {
        lab.up();
        await_redundancy(&lab);
    }

    match kind {
        Kind::Mixed => {
            drop(lab.exec(NODES[2], "tar -xPf /root/released.tar && systemctl restart haproxy keepalived"));
        }
        Kind::WithoutFailover => drop(lab.exec_all(lab.hosts.keys(), WITHOUT_FAILOVER)),
        Kind::Today | Kind::Released => {}
    }
    lab
}

/// Two cores cannot carry more clusters under load, so the modes follow each other.
pub fn run() {
    for tls in MODES {
        let mut rows = EVENTS.map(|(name, event)| (format!("{name}, tls {tls}"), event)).to_vec();
        rows.retain(|(name, _)| super::chosen().is_match(name));
        if rows.is_empty() {
            eprintln!("KUBOARD_HA_FAULTS leaves out all events with tls {tls}");
            continue;
        }

        let labs =
            [Kind::Today, Kind::Mixed, Kind::Released, Kind::WithoutFailover].map(|kind| cluster(kind, tls));

        eprintln!("| event | today | mixed | released | without the failover |\n|---|---|---|---|---|");
        for (name, event) in rows {
            let cells = thread::scope(|scope| {
                labs.each_ref().map(|lab| scope.spawn(move || event(lab))).map(|run| run.join().unwrap())
            });
            eprintln!("| {name} | {} |", cells.join(" | "));
        }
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

/// Each version updates its own cluster.
fn rolling_update(lab: &Lab) -> String {
    let is_released = lab.try_exec(NODES[0], "grep -q track_file /etc/keepalived/keepalived.conf").is_err();
    let binary =
        if is_released { build_released(RELEASE_1_0) } else { env!("CARGO_BIN_EXE_kuboard-ha").to_owned() };
    lab.inventory.edit("\nkuboard:\n", "\nkuboard:\n  memory_limit: 4GiB\n");
    failed_logins(lab, || drop(lab.run_binary(&binary, &["up", "--yes"]).exits(0))).len().to_string()
}

/// Each host keeps all cores busy for 3 min.
fn load(lab: &Lab) -> String {
    let busy = "for _ in $(seq $(nproc)); do timeout 180 sh -c 'while :; do :; done' & done; wait";
    failed_logins(lab, || drop(lab.exec_all(lab.hosts.keys(), busy))).len().to_string()
}
