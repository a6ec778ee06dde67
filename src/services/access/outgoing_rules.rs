//! The content of the rules for the connections that leave a host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use minijinja::context;
use minijinja::value::Serde;

use super::forward;
use super::replica_port::ReplicaRules;
use crate::inventory::ports::QUESTDB_PORT;
use crate::inventory::{EtcdTls, Inventory, Service};
use crate::render::{RenderError, render};
use crate::resource::{Content, HostName, Network};
use crate::services::common::names::{ETCD_USER, PROXY_BRIDGE, PROXY_USER, proxy_network};
use crate::template;

/// The user with which the load balancer connects to the machines behind a forwarded port.
pub(super) const HAPROXY_USER: &str = "haproxy";

/// The rules of one host.
#[derive(Default)]
pub(super) struct Rules {
    /// The networks that may connect to each socket, besides the host itself.
    pub admitted: BTreeMap<SocketAddr, BTreeSet<Network>>,
    /// The sockets of etcd, which has no password. Of this host's users, only root and [`Self::users`] may connect to them.
    pub guarded: BTreeSet<SocketAddr>,
    /// The system users of our services that connect to etcd.
    pub users: BTreeSet<String>,
    pub replica_port: ReplicaRules,
    /// Whether packets for the network of a replica may leave only through its bridge.
    has_replica: bool,
}

/// The services whose lists admit a host.
fn services_of(inventory: &Inventory, host: &HostName) -> Vec<Service> {
    let all = Service::RESTRICTED.into_iter();
    all.filter(|service| service.client_hosts(inventory).contains(host)).collect()
}

/// The sockets at which a service can be reached, also through the load balancer.
pub(super) fn sockets(inventory: &Inventory, service: Service) -> Vec<SocketAddr> {
    let lists = forward::lists(inventory);
    let forwarded = lists.iter().filter(|list| list.service == Some(service)).map(|list| list.socket);
    forward::sockets(service, inventory).into_iter().chain(forwarded).collect()
}

impl Rules {
    /// The rules of the inventory for a host. `replica` has the networks of its replica, if the inventory gives it one.
    pub fn wanted(inventory: &Inventory, host: &HostName, replica: &BTreeSet<Network>) -> Self {
        let replica = inventory.kuboard.hosts.contains(host).then_some(replica);
        let rules = Self::for_services(inventory, host, &services_of(inventory, host), replica);
        Self { replica_port: ReplicaRules::wanted(inventory, host, !rules.is_empty()), ..rules }
    }

    pub fn is_empty(&self) -> bool {
        self.admitted.is_empty() && self.replica_port.is_empty()
    }

    /// The rules for the connections to these services. Other hosts are admitted in case this one routes for them.
    pub fn for_services(
        inventory: &Inventory,
        host: &HostName,
        services: &[Service],
        replica: Option<&BTreeSet<Network>>,
    ) -> Self {
        let mut rules = Self { has_replica: replica.is_some(), ..Self::default() };
        for service in services {
            rules.protect(sockets(inventory, *service), &clients(inventory, *service, replica));
        }
        if services.contains(&Service::Etcd) {
            let forwarded = forward::sockets_to_etcd(inventory);
            if !forwarded.is_empty() && Service::LoadBalancer.hosts(inventory).contains(host) {
                rules.users.insert(HAPROXY_USER.to_owned());
            }
            rules.admit_services(|service| service.hosts(inventory).contains(host));

            let loopback = inventory.etcd.hosts.contains(host).then(|| loopback(inventory));
            let members = forward::sockets(Service::Etcd, inventory);
            rules.guard(inventory, host, members.into_iter().chain(forwarded).chain(loopback));
        }
        rules
    }

    /// Admits the users of the services that a host has.
    pub fn admit_services(&mut self, has: impl Fn(Service) -> bool) {
        for (service, user) in [(Service::Etcd, ETCD_USER), (Service::EtcdProxy, PROXY_USER)] {
            if has(service) {
                self.users.insert(user.to_owned());
            }
        }
    }

    /// Keeps the users of a host from these sockets, except where `etcd.clients` admits the address from which they connect.
    fn guard(
        &mut self,
        inventory: &Inventory,
        host: &HostName,
        sockets: impl IntoIterator<Item = SocketAddr>,
    ) {
        let is_listed =
            |ip: IpAddr| inventory.etcd.clients.iter().any(|network| network.contains(&ip.into()));
        let is_host_listed = is_listed(inventory.address(host));
        // The port on loopback never asks for a certificate, so it must not be a way around one.
        let opens_loopback = is_host_listed && inventory.etcd.tls != EtcdTls::All;

        let is_open = |to: &SocketAddr| {
            if to.ip().is_loopback() { opens_loopback || is_listed(to.ip()) } else { is_host_listed }
        };
        self.guarded.extend(sockets.into_iter().filter(|to| !is_open(to)));
    }

    /// Also protects a server that is about to leave. `host` is the host of these rules.
    pub fn protect_former(
        &mut self,
        inventory: &Inventory,
        [host, server]: [&HostName; 2],
        service: Service,
        replica: Option<&BTreeSet<Network>>,
    ) {
        let etcd = &inventory.etcd;
        let ports = if service == Service::Etcd {
            vec![etcd.client_port, etcd.peer_port]
        } else {
            vec![QUESTDB_PORT]
        };
        let sockets = ports.into_iter().map(|port| SocketAddr::new(inventory.address(server), port));
        self.protect(sockets.clone(), &clients(inventory, service, replica));

        if service == Service::Etcd {
            self.guard(inventory, host, sockets.chain((host == server).then(|| loopback(inventory))));
        }
    }

    fn protect(&mut self, sockets: impl IntoIterator<Item = SocketAddr>, clients: &BTreeSet<Network>) {
        for to in sockets {
            let usable = clients.iter().filter(|network| network.base().is_ipv4() == to.is_ipv4());
            self.admitted.entry(to).or_default().extend(usable);
        }
    }

    /// Reads the rules for nftables in the text of [`Self::script`].
    pub fn parse(script: &str) -> Self {
        let mut rules = Self { replica_port: ReplicaRules::parse(script), ..Self::default() };
        for line in script.lines() {
            if let Some(users) = line.strip_prefix("users=") {
                rules.users.extend(users.trim_matches('\'').split_whitespace().map(str::to_owned));
            }
            let words: Vec<&str> = line.split(' ').collect();
            let [_, "daddr", address, "tcp", "dport", port, ref rest @ ..] = words[..] else { continue };
            let (Ok(address), Ok(port)) = (address.parse(), port.parse()) else { continue };

            // Before 2.0, the rule for loopback named its users itself.
            if let ["$others" | "meta", ..] = rest {
                rules.guarded.insert(SocketAddr::new(address, port));
                continue;
            }
            let admitted = rules.admitted.entry(SocketAddr::new(address, port)).or_default();
            if let [_, "saddr", network, "accept"] = rest {
                admitted.extend(Network::parse(network));
            }
        }
        rules
    }

    /// Whether these rules protect every socket that the others protect.
    pub fn protect_all_of(&self, others: &Self) -> bool {
        self.guarded.is_superset(&others.guarded) && self.know_servers_of(others)
    }

    /// Whether these rules were written for all servers of the others.
    pub fn know_servers_of(&self, others: &Self) -> bool {
        others.admitted.keys().all(|to| self.admitted.contains_key(to))
    }

    /// Rules that protect the sockets of both, and admit the clients of both. Those for the replicas' port stay as they are.
    pub fn and(mut self, others: Self) -> Self {
        for (to, networks) in others.admitted {
            self.admitted.entry(to).or_default().extend(networks);
        }
        self.guarded.extend(others.guarded);
        self.users.extend(others.users);
        self
    }

    /// These rules, and those of the present ones that protect other sockets of these servers.
    pub fn keeping(mut self, present: &Self, servers: &[IpAddr]) -> Self {
        for (to, networks) in present.admitted.iter().filter(|(to, _)| servers.contains(&to.ip())) {
            self.admitted.entry(*to).or_insert_with(|| networks.clone());
        }
        self.guarded.extend(present.guarded.iter().filter(|to| servers.contains(&to.ip())));
        self
    }

    /// The script that loads them.
    pub fn script(&self) -> Result<Content, RenderError> {
        let family = |to: &SocketAddr| if to.is_ipv4() { "ip" } else { "ip6" };
        let sockets = self.admitted.keys().chain(&self.guarded).chain(&self.replica_port.replicas);
        let families = sockets.map(family).chain(["ip"]);
        let programs: BTreeSet<String> = families.map(|family| format!("{family}tables")).collect();

        let mut rules = Vec::new();
        for (to, admitted) in &self.admitted {
            let (address, port) = (to.ip(), to.port());
            rules.push(
                serde_json::json!({ "family": family(to), "address": address, "port": port, "admitted": admitted }),
            );
        }

        let guard = |to: &SocketAddr| serde_json::json!({ "family": family(to), "address": to.ip(), "port": to.port() });
        let guarded: Vec<_> = self.guarded.iter().map(guard).collect();

        let values = context! {
            rules => Serde(&rules),
            programs => Serde(&programs),
            guarded => Serde(&guarded),
            users => Serde(&self.users),
            replicas => Serde(self.replica_port.values()),
            balancers => Serde(&self.replica_port.balancers),
            haproxy_user => HAPROXY_USER,
            replica_network => if self.has_replica { proxy_network().to_string() } else { String::new() },
            bridge => PROXY_BRIDGE,
        };
        let with_digest =
            |digest: &str| render(template!("access/outgoing"), &context! { digest, ..values.clone() });
        with_digest(with_digest("")?.skeleton().short())
    }
}

fn clients(
    inventory: &Inventory,
    service: Service,
    replica: Option<&BTreeSet<Network>>,
) -> BTreeSet<Network> {
    let mut clients = service.named_clients(inventory);
    if let Some(networks) = replica {
        clients.extend(networks);
        // Its own network in any case, because it moves there before these rules change.
        clients.insert(proxy_network());
    }
    clients
}

fn loopback(inventory: &Inventory) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, inventory.etcd.client_port).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::sample::{manual, single};

    fn wanted(inventory: &Inventory, host: &str) -> Rules {
        Rules::wanted(inventory, &HostName::new(host), &BTreeSet::new())
    }

    #[test]
    fn rules_are_read_back_from_their_script() {
        for address in ["10.99.16.11", "fd00::11"] {
            let mut inventory = single();
            inventory.etcd.tls = EtcdTls::All;
            inventory.hosts.values_mut().for_each(|host| host.address = address.parse().unwrap());
            let wanted = wanted(&inventory, "box");

            let read = Rules::parse(&wanted.script().unwrap().masked());
            assert_eq!((read.admitted.len(), read.guarded.len(), read.users.len()), (3, 3, 2));
            assert_eq!(
                (read.admitted, read.guarded, read.users),
                (wanted.admitted, wanted.guarded, wanted.users)
            );
        }
    }

    #[test]
    fn users_reach_etcd_only_from_an_address_in_its_clients() {
        for (client, tls, guarded) in [
            ("10.99.16.99", EtcdTls::None, [7, 6]),
            ("127.0.0.1", EtcdTls::None, [6, 6]),
            ("10.99.16.11", EtcdTls::Peers, [0, 6]),
            ("10.99.16.0/24", EtcdTls::All, [1, 0]),
        ] {
            let mut inventory = manual();
            (inventory.etcd.clients, inventory.etcd.tls) = (vec![Network::parse(client).unwrap()], tls);

            let found = ["etcd1", "kuboard-1"].map(|host| wanted(&inventory, host).guarded.len());
            assert_eq!(found, guarded, "{client}");
        }
    }
}
