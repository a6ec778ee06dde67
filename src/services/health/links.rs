//! The connections between the balancers, and between the etcd members.

use std::net::SocketAddr;

use super::{Fault, Remedy, STEP, Subject};
use crate::codes::ETCD_PEERS_UNREACHABLE;
use crate::event::Cause;
use crate::facts::{Facts, Observed};
use crate::inventory::Inventory;
use crate::language::{choose, tr};
use crate::resource::HostName;
use crate::services::load_balancer;
use crate::shell::{Procedure, TITLE};

/// The floating address answers on its holder, but not on another balancer host.
pub(super) fn floating_address(inventory: &Inventory, facts: &Facts) -> Option<Fault> {
    let wanted = inventory.load_balancer.as_ref().filter(|wanted| !wanted.is_local())?;
    let mut balancers =
        wanted.hosts.iter().filter_map(|host| Some((host, facts.host(host)?.balancer.as_ref()?)));
    let (holder, _) = balancers
        .clone()
        .find(|(_, balancer)| balancer.holds_address && balancer.answers == Observed::Known(true))?;
    let (other, _) = balancers.find(|(_, balancer)| balancer.answers == Observed::Known(false))?;
    // A full balancer refuses some requests and answers others.
    if !facts.host(holder)?.health.at_limit.is_empty() {
        return None;
    }

    Some(Fault {
        host: holder.clone(),
        breaks: None,
        subject: Subject::Host,
        reason: tr!(
            "the balancer on {holder} holds {}, but {other} gets no answer from that address",
            "{holder} 上的负载均衡持有 {}，但 {other} 访问该地址没有响应",
            wanted.address
        ),
        cause: load_balancer::no_answer(wanted.address),
        remedy: Remedy::Warn,
    })
}

/// A machine that is not in the inventory answers for the floating address too.
pub(super) fn foreign_holder(inventory: &Inventory, facts: &Facts) -> Option<Fault> {
    const CODE: &str = "vip.taken";
    let address = inventory.load_balancer.as_ref()?.address;
    // Some clouds answer with a hardware address of their own, and deliver to the holder nevertheless.
    if inventory.accept.contains(CODE) {
        return None;
    }

    let (host, hardware) = load_balancer::foreign_holder(inventory, facts)?;
    Some(Fault {
        host: host.clone(),
        breaks: None,
        subject: Subject::Host,
        reason: tr!(
            "another machine ({hardware}) also answers for {address}",
            "另一台机器（{hardware}）也在应答 {address}"
        ),
        cause: Cause::new(
            CODE,
            tr!(
                "The machine with the hardware address {hardware} also answers for the floating address {address}, so some \
                 connections go to that machine.",
                "硬件地址为 {hardware} 的机器也在应答浮动 IP {address}，部分连接会发往那里。"
            ),
            tr!(
                "choose a free load_balancer.address, unless that machine has the address by mistake. This command may \
                 show that machine's own address:\n  ip neigh show | grep {hardware}",
                "除非那台机器是误用了该地址，否则请另选一个空闲的 load_balancer.address。下面的命令可能显示它自己的地址：\n  ip neigh show \
                 | grep {hardware}"
            ),
        ),
        remedy: Remedy::Warn,
    })
}

/// Of the members that answer their clients, the healthy ones or the others.
fn members<'a>(inventory: &'a Inventory, facts: &'a Facts, is_healthy: bool) -> Vec<&'a HostName> {
    let members =
        inventory.etcd.hosts.iter().filter_map(|host| Some((host, facts.host(host)?.etcd.as_ref()?)));
    let answering = members.filter(|(_, etcd)| matches!(etcd.status, Observed::Known(Some(_))));

    answering
        .filter(|(_, etcd)| (etcd.health == Observed::Known(Ok(()))) == is_healthy)
        .map(|(host, _)| host)
        .collect()
}

fn peer_socket(inventory: &Inventory, host: &HostName) -> SocketAddr {
    SocketAddr::new(inventory.address(host), inventory.etcd.peer_port)
}

/// Whether a request from one host to the peer port of another has failed.
fn is_cut(inventory: &Inventory, facts: &Facts, from: &HostName, to: &HostName) -> bool {
    let etcd = facts.host(from).and_then(|observed| observed.etcd.as_ref());
    let mut failed = etcd.into_iter().flat_map(|etcd| &etcd.answering).filter(|(_, answers)| !**answers);

    failed.any(|(url, _)| url.ends_with(&format!("//{}", peer_socket(inventory, to))))
}

/// Two healthy members that cannot connect to each other lose the quorum with the third one.
pub(super) fn peers(inventory: &Inventory, facts: &Facts) -> Vec<Fault> {
    let healthy = members(inventory, facts, true);

    let mut faults = Vec::new();
    for host in &healthy {
        for peer in healthy.iter().filter(|peer| is_cut(inventory, facts, host, peer)) {
            faults.push(unreachable_peer(host, peer, peer_socket(inventory, peer)));
        }
    }
    faults
}

/// Members that run, but have lost all the healthy ones in at least one direction.
pub(super) fn cut_off_members(inventory: &Inventory, facts: &Facts) -> Vec<Fault> {
    let healthy = members(inventory, facts, true);
    let mut others = members(inventory, facts, false);
    others.retain(|host| {
        !healthy.is_empty()
            && healthy
                .iter()
                .all(|peer| is_cut(inventory, facts, host, peer) || is_cut(inventory, facts, peer, host))
    });

    others.into_iter().map(|host| cut_off(host, inventory.etcd.peer_port)).collect()
}

fn cut_off(host: &HostName, port: u16) -> Fault {
    Fault {
        host: host.clone(),
        breaks: None,
        subject: Subject::Host,
        reason: tr!(
            "etcd member {host} is cut off from its peers on port {port}",
            "etcd 成员 {host} 与其他成员之间的 {port} 端口不通"
        ),
        cause: Cause::new(
            ETCD_PEERS_UNREACHABLE,
            choose(
                "This member is running, but is cut off from the other members. They have quorum without it.",
                "这个成员在运行，但与其他成员不通；其他成员没有它也有 quorum。",
            ),
            tr!(
                "allow TCP port {port} to and from {host}. The member will then rejoin by itself",
                "双向放行 {host} 的 TCP 端口 {port}。之后成员会自行恢复"
            ),
        ),
        remedy: Remedy::Warn,
    }
}

fn unreachable_peer(host: &HostName, peer: &HostName, socket: SocketAddr) -> Fault {
    let args = [
        ("address", socket.ip().to_string()),
        ("port", socket.port().to_string()),
        (TITLE, tr!("the member on {peer} is reachable", "能连接 {peer} 上的成员")),
    ];
    let test = "tcp_soon \"$address\" \"$port\" || fail \"no connection to $address:$port\"";
    Fault {
        host: host.clone(),
        breaks: None,
        subject: Subject::Socket(socket),
        reason: tr!(
            "etcd member {host} cannot connect to the member {peer}",
            "etcd 成员 {host} 无法连接成员 {peer}"
        ),
        cause: Cause::new(
            ETCD_PEERS_UNREACHABLE,
            tr!(
                "The member on {peer} is healthy, but this host cannot connect to its peer port ({socket}).",
                "{peer} 上的成员是健康的，但这台主机无法连接它的 peer 端口（{socket}）。"
            ),
            tr!(
                "allow TCP port {} between all etcd hosts",
                "在所有 etcd 主机之间放行 TCP 端口 {}",
                socket.port()
            ),
        ),
        remedy: Remedy::Confirm(Procedure::new(STEP, test, args)),
    }
}
