//! The single faults, and the hosts that they hit.

use super::{PATIENCE, lead_on, lead_on_holder};
use crate::checks::{holders, login};
use crate::lab::Lab;
use crate::load::NODES;
use crate::poll::until;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A follower to which the replica on another host sends logins.
    Follower,
    /// The leader of etcd, on the host that also holds the floating address.
    Leader,
    Holder,
}

impl Role {
    pub fn host(self, lab: &Lab) -> &'static str {
        match self {
            Self::Follower => {
                let member = until("a replica uses a member on another host", || used_member(lab));
                lead_on(lab, &NODES, other(member));
                member
            }
            Self::Leader => lead_on_holder(lab, &NODES),
            Self::Holder => holders(lab, &NODES)[0],
        }
    }
}

fn other(host: &str) -> &'static str {
    NODES.into_iter().find(|node| *node != host).unwrap()
}

/// Behind the proxy, a replica stays with one member. A fault of a member that nobody uses would show nothing.
fn used_member(lab: &Lab) -> Result<&'static str, String> {
    let count =
        r#"curl -s http://127.0.0.1:2379/metrics | awk '/^grpc_server_started_total.*"Put"/ { print $2 }'"#;
    let writes = |member| lab.exec(member, count).trim().parse::<u32>().unwrap();
    for member in NODES.into_iter().rev() {
        let before = writes(member);
        (0..15).try_for_each(|_| login(lab.address(other(member)), PATIENCE).map(drop))?;
        if writes(member) >= before + 4 {
            return Ok(member);
        }
    }

    lab.exec_all(lab.hosts.keys(), "systemctl try-restart kuboard-etcd-proxy; true");
    Err("no such member".to_owned())
}

/// How a fault begins and ends.
#[derive(Clone, Copy)]
pub enum Cause {
    /// The host drops these packets. `OTHER` is the address of another host.
    Drops(&'static [&'static str]),
    Scripts(&'static str, &'static str),
    /// Commands of `lab`.
    Hardware(&'static str, &'static str),
}

impl Cause {
    pub fn begin(self, lab: &Lab, host: &str) {
        match self {
            Self::Drops(rules) => filter(lab, host, "-I", rules),
            Self::Scripts(script, _) => drop(lab.exec(host, script)),
            Self::Hardware(action, _) => lab.hosts_do(action, &[host]),
        }
    }

    pub fn end(self, lab: &Lab, host: &str) {
        match self {
            Self::Drops(rules) => filter(lab, host, "-D", rules),
            Self::Scripts(_, script) => drop(lab.exec(host, script)),
            Self::Hardware(_, action) => lab.hosts_do(action, &[host]),
        }
    }
}

fn filter(lab: &Lab, host: &str, change: &str, rules: &[&str]) {
    let commands: Vec<String> =
        rules.iter().map(|rule| format!("iptables {change} {rule} -j DROP")).collect();

    lab.exec(host, &commands.join(" && ").replace("OTHER", lab.address(other(host))));
}

pub struct Fault {
    pub name: &'static str,
    pub roles: &'static [Role],
    pub cause: Cause,
    /// Whether it ends and begins again every 10 s.
    pub flaps: bool,
}

const fn fault(name: &'static str, roles: &'static [Role], cause: Cause) -> Fault {
    Fault { name, roles, cause, flaps: false }
}

const MEMBERS: &[Role] = &[Role::Follower, Role::Leader];
const FROM_PEERS: &str = "INPUT -i eth0 -p tcp --dport 2380";
const TO_PEERS: &str = "OUTPUT -o eth0 -p tcp --dport 2380";
const UNPLUGGED: Cause = Cause::Hardware("cut", "mend");
pub const WITHOUT_PEERS: Cause = Cause::Drops(&[FROM_PEERS, TO_PEERS]);

/// etcd reserves space in advance, so it notices a full disk only after these writes.
const FILL: &str = "fallocate -l $(df -B1 --output=avail /disk | tail -n 1) /disk/full; cat /dev/zero >/disk/fuller
    for key in $(seq 20); do head -c 700000 /dev/urandom | base64 | etcdctl --command-timeout 1s put /filler/$key || break; done >/dev/null 2>&1 &";

pub const FAULTS: [Fault; 13] = [
    fault("the host is silent", MEMBERS, UNPLUGGED),
    Fault { flaps: true, ..fault("its link goes down and up", MEMBERS, UNPLUGGED) },
    fault(
        "etcd is frozen",
        MEMBERS,
        Cause::Scripts("systemctl kill -s STOP etcd", "systemctl kill -s CONT etcd"),
    ),
    fault("cut off from its peers", MEMBERS, WITHOUT_PEERS),
    fault("its peers cannot connect to it", MEMBERS, Cause::Drops(&[FROM_PEERS])),
    fault("it cannot connect to its peers", MEMBERS, Cause::Drops(&[TO_PEERS])),
    fault(
        "cut off from one replica",
        &[Role::Follower],
        Cause::Drops(&["INPUT -s OTHER -p tcp --dport 2379"]),
    ),
    fault("the disk is full", MEMBERS, Cause::Scripts(FILL, "rm /disk/full /disk/fuller")),
    fault("writes to the disk hang", MEMBERS, Cause::Scripts("fsfreeze -f /disk", "fsfreeze -u /disk")),
    fault(
        "the replica is cut off from etcd",
        &[Role::Follower],
        Cause::Drops(&[
            "PREROUTING -t mangle -i br-kuboard -p tcp --dport 2379",
            "INPUT -p tcp --dport 2479",
        ]),
    ),
    fault(
        "the replica is frozen",
        &[Role::Follower],
        Cause::Scripts("docker pause kuboard", "docker unpause kuboard"),
    ),
    fault(
        "HAProxy is frozen",
        &[Role::Holder],
        Cause::Scripts("systemctl kill -s STOP haproxy", "systemctl kill -s CONT haproxy"),
    ),
    fault(
        "HAProxy is cut off from all replicas",
        &[Role::Holder],
        Cause::Drops(&["OUTPUT -p tcp --dport 80 -m owner --uid-owner haproxy"]),
    ),
];
