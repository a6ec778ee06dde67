//! Measures whether the failover costs logins when it cannot help. Clusters with and without it meet the same events side by side.

use std::thread;
use std::time::Duration;

use super::faults::WITHOUT_PEERS;
use super::users::failed_logins;
use super::{MODES, await_redundancy, cluster, leader};
use crate::lab::Lab;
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

const EVENTS: [(&str, Event); 3] = [
    ("5 elections", |lab| outages(lab, 5, crash_leader)),
    ("2 losses of quorum", |lab| outages(lab, 2, lose_quorum)),
    ("full CPU load", load),
];
const WITHOUT_QUORUM: Duration = Duration::from_secs(30);
/// Longer than a member or a replica stays out of use.
const AFTERMATH: Duration = Duration::from_secs(25);

/// Two cores cannot carry more than two clusters under load, so the modes follow each other.
pub fn run() {
    for tls in MODES {
        let mut rows = EVENTS.map(|(name, event)| (format!("{name}, tls {tls}"), event)).to_vec();
        rows.retain(|(name, _)| super::chosen().is_match(name));
        if rows.is_empty() {
            eprintln!("KUBOARD_HA_FAULTS leaves out all events with tls {tls}");
            continue;
        }

        let labs = [cluster("failover/with", "10.99.73", tls), cluster("failover/without", "10.99.74", tls)];
        labs.iter().for_each(await_redundancy);
        labs[1].exec_all(labs[1].hosts.keys(), WITHOUT_FAILOVER);

        eprintln!("| event | with the failover | without |\n|---|---|---|");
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

/// Each host keeps all cores busy for 10 min.
fn load(lab: &Lab) -> String {
    let busy = "for _ in $(seq $(nproc)); do timeout 600 sh -c 'while :; do :; done' & done; wait";
    failed_logins(lab, || drop(lab.exec_all(lab.hosts.keys(), busy))).len().to_string()
}
