//! The content of the rules for the connections that leave a host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use minijinja::context;
use minijinja::value::Serde;

use super::forward;
use crate::inventory::ports::QUESTDB_PORT;
use crate::inventory::{Inventory, Service};
use crate::render::{RenderError, render};
use crate::resource::{Content, HostName, Network};
use crate::services::common::names::{PROXY_BRIDGE, proxy_network};
use crate::template;

/// The rules of one host.
#[derive(Default)]
pub(super) struct Rules {
    /// The networks that may connect to each socket, besides the host itself.
    pub admitted: BTreeMap<SocketAddr, BTreeSet<Network>>,
    /// The port on loopback that only root may use: it has no TLS, so that `etcdctl` needs no certificate.
    pub loopback_port: Option<u16>,
    /// Whether packets for the network of a replica may leave only through its bridge.
    has_replica: bool,
}

/// The services whose lists admit a host.
pub(super) fn services_of(inventory: &Inventory, host: &HostName) -> Vec<Service> {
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
        Self::for_services(inventory, host, &services_of(inventory, host), replica)
    }

    /// The rules for the connections to these services. Other hosts are admitted in case this one routes for them.
    pub fn for_services(
        inventory: &Inventory,
        host: &HostName,
        services: &[Service],
        replica: Option<&BTreeSet<Network>>,
    ) -> Self {
        let mut rules = Self {
            admitted: BTreeMap::new(),
            loopback_port: loopback_port(inventory).filter(|_| inventory.etcd.hosts.contains(host)),
            has_replica: replica.is_some(),
        };
        for service in services {
            rules.protect(sockets(inventory, *service), &clients(inventory, *service, replica));
        }
        rules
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
        self.protect(sockets, &clients(inventory, service, replica));

        if service == Service::Etcd && host == server {
            self.loopback_port = loopback_port(inventory);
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
        let mut rules = Self::default();
        for line in script.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            let [_, "daddr", address, "tcp", "dport", port, ref rest @ ..] = words[..] else { continue };
            let (Ok(address), Ok(port)) = (address.parse(), port.parse()) else { continue };

            if let ["meta", "skuid", ..] = rest {
                rules.loopback_port = Some(port);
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
        let protects_loopback = others.loopback_port.is_none() || self.loopback_port == others.loopback_port;
        protects_loopback && others.admitted.keys().all(|to| self.admitted.contains_key(to))
    }

    /// Rules that protect the sockets of both, and admit the clients of both.
    pub fn and(mut self, others: Self) -> Self {
        for (to, networks) in others.admitted {
            self.admitted.entry(to).or_default().extend(networks);
        }
        self.loopback_port = self.loopback_port.or(others.loopback_port);
        self
    }

    /// These rules, and those of the present ones that protect other sockets of these servers.
    pub fn keeping(mut self, present: &Self, servers: &[IpAddr]) -> Self {
        for (to, networks) in present.admitted.iter().filter(|(to, _)| servers.contains(&to.ip())) {
            self.admitted.entry(*to).or_insert_with(|| networks.clone());
        }
        self
    }

    /// The script that loads them.
    pub fn script(&self) -> Result<Content, RenderError> {
        let family = |to: &SocketAddr| if to.is_ipv4() { "ip" } else { "ip6" };
        let families = self.admitted.keys().map(family).chain(["ip"]);
        let programs: BTreeSet<String> = families.map(|family| format!("{family}tables")).collect();

        let mut rules = Vec::new();
        for (to, admitted) in &self.admitted {
            let (address, port) = (to.ip(), to.port());
            rules.push(
                serde_json::json!({ "family": family(to), "address": address, "port": port, "admitted": admitted }),
            );
        }

        let values = context! {
            rules => Serde(&rules),
            programs => Serde(&programs),
            loopback_port => self.loopback_port.unwrap_or(0),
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

/// The port on loopback that only root may use on the host of a member.
fn loopback_port(inventory: &Inventory) -> Option<u16> {
    let etcd = &inventory.etcd;
    let is_admitted = etcd.clients.iter().any(|network| network.base().is_loopback());

    (inventory.uses_etcd_proxy() && !is_admitted).then_some(etcd.client_port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::EtcdTls;
    use crate::inventory::sample::single;

    #[test]
    fn rules_are_read_back_from_their_script() {
        for address in ["10.99.16.11", "fd00::11"] {
            let mut inventory = single();
            inventory.etcd.tls = EtcdTls::All;
            inventory.hosts.values_mut().for_each(|host| host.address = address.parse().unwrap());
            let wanted = Rules::wanted(&inventory, &inventory.etcd.hosts[0], &BTreeSet::new());

            let read = Rules::parse(&wanted.script().unwrap().masked());
            assert_eq!((read.admitted.len(), read.loopback_port), (3, Some(2379)));
            assert_eq!(read.admitted, wanted.admitted);
        }
    }
}
