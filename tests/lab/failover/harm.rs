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
const ELECTIONS: usize = 5;
const WITHOUT_QUORUM: Duration = Duration::from_secs(30);
/// Longer than a member or a replica stays out of use.
const AFTERMATH: Duration = Duration::from_secs(25);

pub fn run() {
    let labs = [
        cluster("failover/none-with", "10.99.73", MODES[0]),
        cluster("failover/none-without", "10.99.74", MODES[0]),
        cluster("failover/all-with", "10.99.75", MODES[1]),
        cluster("failover/all-without", "10.99.76", MODES[1]),
    ];
    labs.iter().for_each(await_redundancy);
    for lab in [&labs[1], &labs[3]] {
        lab.exec_all(lab.hosts.keys(), WITHOUT_FAILOVER);
    }

    let row = |name: &str, event: fn(&Lab) -> String| {
        if !super::chosen().is_match(name) {
            return eprintln!("| {name} | left out |");
        }
        let cells = thread::scope(|scope| {
            labs.each_ref().map(|lab| scope.spawn(move || event(lab))).map(|run| run.join().unwrap())
        });
        eprintln!("| {name} | {} |", cells.join(" | "));
    };
    eprintln!("| event | `none` | without | `all` | without |\n|---|---|---|---|---|");
    row("elections", |lab| outages(lab, ELECTIONS, crash_leader));
    row("lost quorum", |lab| outages(lab, 2, lose_quorum));
    row("full CPU load", load);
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
