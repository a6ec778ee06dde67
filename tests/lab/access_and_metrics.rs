//! Only the hosts that need etcd and QuestDB can connect to them.

use std::collections::BTreeMap;

use crate::checks::{built, converged, healthy, is_healthy};
use crate::course::Course;
use crate::inventory::only_required_keys;
use crate::lab::{Image, Lab};
use crate::{monitoring, net, peak};

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
const ETCD: u16 = 2379;
const PEERS: u16 = 2380;
const QUESTDB: u16 = 8812;
const LISTS: &str = "/etc/systemd/system/*.service.d/kuboard-ha-access.conf";

#[test]
#[ignore = "needs root and Docker"]
fn only_clients_can_connect() {
    // This machine, number 1 of the network, must not have access here.
    let lab = Lab::boot("access_and_metrics", "10.99.28", Image::Full, "three", |text| {
        only_required_keys(&text)
            .replace("etcd:\n  hosts: [node-1, node-2, node-3]", "etcd:\n  hosts: [node-1]")
            .replace("kuboard:\n  hosts: [node-1, node-2, node-3]", "kuboard:\n  hosts: [node-1, node-2]")
            .replace("  hosts: [node-1, node-2, node-3]", "  hosts: [node-1, node-2]")
    });
    let mut course = Course::new(&lab);
    course.must("up closes the ports for everyone except clients", closed);
    peak::scenarios(&mut course);
    course.step("the ports are still closed after a reboot", rebooted);
    course.step("new members get access before they join", joined);
    course.step("a client is added and removed without a restart", further_client);
    course.step("up adds missing access lists only after confirmation", without_lists);
    course.step("up restores the old access list if the new one rejects a client", restored);
    monitoring::scenarios(&mut course);
    course.end();
}

/// Whether a host, or the Kuboard container on it, can connect.
fn connects(lab: &Lab, from: &str, container: bool, to: &str, port: u16) -> bool {
    let enter = if container { "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' kuboard)" } else { "" };
    let address = lab.address(to);
    lab.try_exec(from, &format!("{enter} timeout 2 bash -c 'exec 3<>/dev/tcp/{address}/{port}'")).is_ok()
}

#[track_caller]
fn ports_are_closed(lab: &Lab) {
    for port in [ETCD, PEERS, QUESTDB] {
        assert!(!net::is_open(lab.address("node-1"), port), "this machine can connect to port {port}");
    }
}

#[track_caller]
fn clients_can_connect(lab: &Lab, members: &[&str]) {
    for member in members {
        for client in ["node-1", "node-2"] {
            assert!(connects(lab, client, false, member, ETCD), "{client} cannot connect to {member}");
            assert!(
                connects(lab, client, true, member, ETCD),
                "the replica on {client} cannot connect to {member}"
            );
        }
    }
    for client in ["node-1", "node-2"] {
        assert!(
            connects(lab, client, true, "node-1", QUESTDB),
            "the replica on {client} cannot connect to QuestDB"
        );
    }
}

/// The processes of etcd. They must not restart when an access list changes.
fn processes(lab: &Lab, members: &[&str]) -> BTreeMap<String, String> {
    let members: Vec<String> = members.iter().map(|member| (*member).to_owned()).collect();
    lab.exec_all(&members, "systemctl show -p MainPID,InvocationID etcd")
}

fn closed(lab: &Lab) {
    built(lab);
    ports_are_closed(lab);
    for port in [ETCD, PEERS, QUESTDB] {
        assert!(!connects(lab, "node-3", false, "node-1", port), "node-3 must not reach port {port}");
    }
    clients_can_connect(lab, &["node-1"]);
    let exposure = lab.exec("node-1", "systemd-analyze security --no-pager etcd questdb");
    let exposure = exposure.lines().filter(|line| line.contains("Overall exposure level"));
    let levels: Vec<f64> = exposure
        .map(|line| line.rsplit(": ").next().unwrap().split(' ').next().unwrap().parse().unwrap())
        .collect();
    assert!(levels.len() == 2 && levels.iter().all(|level| *level <= 4.5), "{levels:?}");
}

fn rebooted(lab: &Lab) {
    lab.hosts_do("kill", &NODES);
    lab.hosts_do("start", &NODES);
    lab.until_status("healthy after a boot", is_healthy);
    ports_are_closed(lab);
    clients_can_connect(lab, &["node-1"]);
}

fn joined(lab: &Lab) {
    let before = processes(lab, &["node-1"]);
    lab.inventory.edit("etcd:\n  hosts: [node-1]", "etcd:\n  hosts: [node-1, node-2, node-3]");
    lab.up();
    converged(lab);
    assert_eq!(processes(lab, &["node-1"]), before, "a changed list restarted etcd");
    ports_are_closed(lab);
    clients_can_connect(lab, &NODES);
}

fn further_client(lab: &Lab) {
    let before = processes(lab, &NODES);
    lab.inventory.edit("etcd:\n", "etcd:\n  clients: [10.99.28.1]\n");
    lab.up();
    for member in NODES {
        assert!(net::is_open(lab.address(member), ETCD), "{member} rejects a host in etcd.clients");
    }
    assert!(!net::is_open(lab.address("node-1"), QUESTDB), "this machine is not in questdb.clients");
    lab.inventory.edit("  clients: [10.99.28.1]\n", "");
    lab.up();
    ports_are_closed(lab);
    assert_eq!(processes(lab, &NODES), before, "a changed list restarted etcd");
    converged(lab);
}

fn without_lists(lab: &Lab) {
    lab.exec_all(lab.hosts.keys(), &format!("rm -f {LISTS}; systemctl daemon-reload"));
    let connection = net::connect(lab.address("node-1"), ETCD).unwrap();
    lab.run(&["plan", "-o", "plain"]).exits(0).says("10.99.28.1 is connected to etcd on node-1");
    lab.run(&["up", "-o", "plain"]).exits(5).says("--yes");
    assert!(net::is_open(lab.address("node-1"), ETCD), "the port was closed without confirmation");
    lab.run(&["up", "--yes", "-o", "plain"]).exits(0);
    drop(connection);
    ports_are_closed(lab);
    clients_can_connect(lab, &NODES);
    converged(lab);
}

/// node-2 connects from an address that the program does not recognise as an address of node-2.
fn restored(lab: &Lab) {
    lab.exec_all(lab.hosts.keys(), &format!("rm -f {LISTS}; systemctl daemon-reload"));
    let device = "ip link add virbr9 type bridge && ip addr add 10.99.28.99/32 dev virbr9";
    lab.exec("node-2", &format!("{device} && ip route add 10.99.28.11/32 dev eth0 src 10.99.28.99"));
    let refused = lab.run(&["up", "--yes", "-o", "plain"]).exits(6);
    refused.says("etcd on node-1 (10.99.28.11:2379) refuses 10.99.28.99");
    assert!(connects(lab, "node-2", false, "node-1", ETCD), "the previous list must be restored");
    lab.exec("node-2", "ip route del 10.99.28.11/32; ip link del virbr9");
    lab.run(&["up", "--yes", "-o", "plain"]).exits(0);
    ports_are_closed(lab);
    healthy(lab);
}
