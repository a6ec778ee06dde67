//! Scenarios about the holder of the floating address and the other guards, for labs that boot anyway.

use std::thread;

use super::cells::{Cell, Direction, Effect, Host, Layout, Packets};
use super::users::INTERVAL;
use super::{PATIENCE, start_balancers};
use crate::checks::{converged, healthy, holders, login};
use crate::course::Course;
use crate::lab::Lab;
use crate::load::NODES;
use crate::poll::until;
use crate::wording::wording;
use world::sampling;
use world::seed::Seed;

/// Runs a firewall on a standby, and three random cells. `make bench-failover` measures the times of all.
pub fn sample(course: &mut Course<'_>, layout: Layout) {
    let mut cells = Cell::all(layout);
    Seed::from(sampling::seed()).shuffle(&mut cells);
    cells.truncate(3);
    cells.push(firewall(layout, Host::Higher, Direction::In));
    for cell in cells {
        course.step(&format!("logins work in the cell {cell}"), |lab| survive(lab, cell));
    }
}

fn firewall(layout: Layout, host: Host, direction: Direction) -> Cell {
    Cell { layout, host, direction, packets: Packets::Firewall, effect: Effect::Dropped }
}

/// Only the judges notice this fault.
pub fn closed_public_port(lab: &Lab) {
    let holder = holders(lab, &NODES)[0];
    Cell { packets: Packets::PublicPort, ..firewall(Layout::Shared, Host::Holder, Direction::In) }
        .begin(lab, holder);
    logins_work_with_one_holder(lab, Layout::Shared);
    Cell::end(lab, holder);
    healthy(lab);
}

fn survive(lab: &Lab, cell: Cell) {
    let (holder, host) = cell.hosts();
    start_balancers(lab, cell.layout.balancers(), holder);
    cell.begin(lab, host);
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        logins_work_with_one_holder(lab, cell.layout);
    }));

    Cell::end(lab, host);
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    healthy(lab);
}

/// These logins take longer than a host needs to take the address wrongly.
fn logins_work_with_one_holder(lab: &Lab, layout: Layout) {
    until("50 logins in a row, and one holder", || {
        (0..50).try_for_each(|_| login(&lab.floating(), PATIENCE).map(|_| thread::sleep(INTERVAL)))?;
        let holders = holders(lab, layout.balancers());
        if holders.len() == 1 { Ok(()) } else { Err(format!("{holders:?}")) }
    });
}

/// Waits until the check of each balancer has run this often.
fn await_rounds(lab: &Lab, rounds: usize) {
    let time = "cut -d ' ' -f 1 /run/keepalived.kuboard-ha/memory";
    let wait = format!(
        "start=$({time}); until now=$({time}); [ $((${{now:-0}} - ${{start:=$now}})) -ge {rounds} ]; do sleep 1; done"
    );
    lab.exec_all(lab.hosts.keys(), &wait);
}

pub fn same_fault(lab: &Lab) {
    start_balancers(lab, &NODES, NODES[0]);
    lab.exec_all(lab.hosts.keys(), "systemctl kill -s STOP haproxy");
    await_rounds(lab, 20);
    let frozen = holders(lab, &NODES);
    lab.exec_all(lab.hosts.keys(), "systemctl kill -s CONT haproxy");
    assert_eq!(frozen.len(), 1, "while no HAProxy answers: {frozen:?}");

    let outgoing = firewall(Layout::Shared, Host::Holder, Direction::Out);
    let adverts = Cell { packets: Packets::Vrrp, direction: Direction::Both, ..outgoing };
    let public = Cell { packets: Packets::PublicPort, direction: Direction::In, ..outgoing };
    for cell in [outgoing, adverts, public] {
        start_balancers(lab, &NODES, NODES[0]);
        for node in NODES {
            cell.begin(lab, node);
        }
        await_rounds(lab, 35);
        let first = holders(lab, &NODES);
        await_rounds(lab, 10);
        let second = holders(lab, &NODES);
        let status = lab.status();

        for node in NODES {
            Cell::end(lab, node);
        }
        assert!(first.len() == 1 && first == second, "{cell} on all hosts: {first:?}, then {second:?}");
        assert!(
            status["reasons"].to_string().contains(wording("the balancer on")),
            "{cell}: {}",
            status["reasons"]
        );
        healthy(lab);
    }
}

pub fn stranger(lab: &Lab) {
    const HARDWARE: &str = "02:00:5e:10:00:99";
    let host = NODES.into_iter().find(|node| holders(lab, &[node]).is_empty()).unwrap();
    let address = lab.floating();
    lab.exec(
        host,
        &format!(
            "ip netns add stranger && ip link add link eth0 name stranger address {HARDWARE} netns stranger type macvlan &&
            ip -n stranger address add {address}/24 dev stranger && ip -n stranger link set stranger up"
        ),
    );
    // A silent holder notices only a machine that uses the network.
    let speak = format!(
        "ip -n stranger neigh flush all; ip netns exec stranger bash -c 'echo >/dev/udp/{}/9'",
        lab.mirror()
    );
    let status = lab.until_status("it is named", |status| {
        lab.exec(host, &speak);
        status["reasons"].to_string().contains(HARDWARE)
    });
    let up = lab.up();

    lab.exec(host, "ip netns delete stranger");
    assert_eq!(status["verdict"], "degraded");
    up.says(HARDWARE);
    converged(lab);
}

/// A copy of a host differs from it only by its address.
pub fn clone(lab: &Lab) {
    let host = NODES.into_iter().rfind(|node| holders(lab, &[node]).is_empty()).unwrap();
    let own = lab.address(host);
    let network = own.rsplit_once('.').unwrap().0;
    let change = |from: &str, to: &str| {
        format!(
            "ip address del {from}/24 dev eth0 && ip address add {to}/24 dev eth0 && ip route replace default via {network}.1"
        )
    };
    let other = format!("{network}.99");
    lab.exec(host, &format!("systemctl stop etcd keepalived; {}", change(own, &other)));
    lab.exec(host, "systemctl start --no-block etcd keepalived");
    for unit in ["etcd", "keepalived"] {
        let refusal = format!("journalctl -u {unit} -o cat | grep 'does not have the address {own}'");
        until(&format!("{unit} refuses to start"), || lab.try_exec(host, &refusal));
    }
    let processes = lab.exec(host, "pgrep -lx 'etcd|keepalived'; true");

    // Like an address that is late at boot.
    lab.exec(host, &change(&other, own));
    assert_eq!(processes, "");
    healthy(lab);
}

pub fn signals(lab: &Lab) {
    let main = "systemctl show -p MainPID --value kuboard-etcd-watch";
    for signal in ["TERM", "HUP", "INT", "KILL"] {
        let pid = lab.exec(NODES[1], &format!("{main} | grep -vx 0")).trim().to_owned();
        // bash goes on after SIGINT if the child for which it waits ends normally.
        until(&format!("a new watch after SIG{signal}"), || {
            lab.try_exec(NODES[1], &format!("kill -{signal} {pid}; {main} | grep -vx -e 0 -e {pid}"))
        });
    }
    healthy(lab);
}
