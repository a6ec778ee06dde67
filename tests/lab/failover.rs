//! Hosts that go silent. Their packets are dropped, so no reset tells a client that a connection is dead.

use std::thread;
use std::time::{Duration, Instant};

use crate::checks::{built, holders, is_healthy, leader_and_follower, login};
use crate::etcd::Etcd;
use crate::lab::{Image, Lab};
use crate::net;
use crate::poll::{LIMIT, until};

/// A request that takes longer has failed.
const PATIENCE: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_millis(200);
/// Longer than the interval of Kuboard's health check, which can change HAProxy's choice.
const CALM: Duration = Duration::from_secs(17);
const ROUNDS: usize = 3;

/// Whether the container of a replica has a connection to the etcd member.
pub fn is_connected(lab: &Lab, replica: &str, member: &str) -> bool {
    let list = format!(
        "nsenter -n -t $(docker inspect -f '{{{{.State.Pid}}}}' kuboard) ss -Htn state established dst {}:2379",
        lab.address(member)
    );
    !lab.exec(replica, &list).trim().is_empty()
}

fn await_connections(lab: &Lab, replicas: &[&str], member: &str) {
    until(&format!("connections to {member}"), || {
        let other = replicas.iter().find(|replica| !is_connected(lab, replica, member));
        other.map_or(Ok(()), |replica| Err(format!("not on {replica}")))
    });
}

/// Silences the host of a member while no user is active. The replicas must leave it, although no failed login reveals it.
pub fn silent_member(lab: &Lab, host: &str, replicas: &[&str]) {
    await_connections(lab, replicas, host);
    lab.hosts_do("cut", &[host]);
    until(&format!("no replica is connected to {host}"), || {
        let connected = replicas.iter().find(|replica| is_connected(lab, replica, host));
        connected.map_or(Ok(()), |replica| Err(format!("{replica} is connected")))
    });
    until("30 logins in a row", || (0..30).try_for_each(|_| login(&lab.floating(), PATIENCE).map(drop)));

    lab.hosts_do("mend", &[host]);
    lab.until_status("healthy", is_healthy);
}

/// Sends logins through the floating address until they work. Returns when the last failed one was sent.
fn last_failure(lab: &Lab) -> Duration {
    let (started, address) = (Instant::now(), lab.floating());
    let last = std::sync::Mutex::new(Duration::ZERO);
    thread::scope(|scope| {
        while started.elapsed() < *last.lock().unwrap() + CALM {
            assert!(started.elapsed() < LIMIT, "logins still fail after {LIMIT:?}");
            scope.spawn(|| {
                let sent = started.elapsed();
                if login(&address, PATIENCE).is_err() {
                    let mut last = last.lock().unwrap();
                    *last = sent.max(*last);
                }
            });
            thread::sleep(INTERVAL);
        }
    });
    last.into_inner().unwrap()
}

/// Prints a row of the table in `docs/availability.md`. `fail` starts the failure on a host, or ends it.
fn measure<'h>(lab: &Lab, name: &str, choose: impl Fn() -> &'h str, fail: impl Fn(&str, bool)) {
    let inventory = crate::predicted::inventory(lab);
    let replicas: Vec<&str> =
        inventory.kuboard.hosts.iter().map(kuboard_ha::resource::HostName::as_str).collect();
    let mut times = [(); ROUNDS].map(|()| {
        for member in &inventory.etcd.hosts {
            await_connections(lab, &replicas, member.as_str());
        }
        let host = choose();
        fail(host, true);
        let time = last_failure(lab);
        fail(host, false);
        lab.until_status("healthy", is_healthy);
        time
    });
    times.sort();
    eprintln!("| {name} | {:.1} | {:.1} |", times[ROUNDS / 2].as_secs_f64(), times[ROUNDS - 1].as_secs_f64());
}

#[test]
#[ignore = "needs root and Docker; a benchmark"]
fn benchmark_of_separate_hosts() {
    let lab = &Lab::boot("failover", "10.99.71", Image::Full, "eight", |text| text);
    built(lab);
    let silence = |host: &str, fails| lab.hosts_do(if fails { "cut" } else { "mend" }, &[host]);
    let roles = || leader_and_follower(lab, &["etcd1", "etcd2", "etcd3"]);
    measure(lab, "the host of an etcd follower", || roles().1, silence);
    measure(lab, "the host of the etcd leader", || roles().0, silence);
    measure(lab, "the host of a replica", || "kuboard-1", silence);
    measure(lab, "the holder of the floating address", || holders(lab, &["lb-1", "lb-2"])[0], silence);
    measure(lab, "the QuestDB host", || "questdb", silence);
}

#[test]
#[ignore = "needs root and Docker; a benchmark"]
fn benchmark_of_shared_hosts() {
    const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
    let lab = &Lab::boot("failover", "10.99.72", Image::Full, "three", |text| text);
    built(lab);
    let silence = |host: &str, fails| lab.hosts_do(if fails { "cut" } else { "mend" }, &[host]);
    let freeze = |host: &str, fails| {
        lab.exec(host, if fails { "systemctl kill -s STOP etcd" } else { "systemctl kill -s CONT etcd" });
    };
    measure(lab, "a host that runs everything", || lead_on_holder(lab, &NODES), silence);
    measure(lab, "a frozen etcd follower", || leader_and_follower(lab, &NODES).1, freeze);
    measure(lab, "a frozen etcd leader", || leader_and_follower(lab, &NODES).0, freeze);
    let without_watch = |host: &str, fails| {
        let change = if fails { "stop" } else { "start" };
        lab.exec_all(lab.hosts.keys(), &format!("systemctl {change} kuboard-etcd-watch"));
        silence(host, fails);
    };
    measure(
        lab,
        "a host that runs everything, with the TCP setting alone",
        || lead_on_holder(lab, &NODES),
        without_watch,
    );
}

/// Makes the holder of the floating address the leader of etcd, and returns it.
pub fn lead_on_holder<'h>(lab: &Lab, nodes: &[&'h str]) -> &'h str {
    let holder = holders(lab, nodes)[0];
    let status = Etcd::status(lab.address(holder)).unwrap();
    let body = serde_json::json!({ "targetID": status["header"]["member_id"] }).to_string();
    let leader = lab.address(leader_and_follower(lab, nodes).0);
    let answer = net::post(leader, 2379, "/v3/maintenance/transfer-leadership", &body, LIMIT).unwrap();
    assert_eq!(answer.status, 200, "{answer:?}");
    holder
}
