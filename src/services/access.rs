//! Which addresses may connect to QuestDB and to etcd, which has no password. The list is a drop-in of each unit. systemd enforces
//! it and applies changes at a daemon-reload, without a restart.

pub(crate) mod component;
pub(crate) mod filter;
mod filter_unit;
pub(crate) mod forward;
mod list;
pub(crate) mod networks;
pub(crate) mod outgoing;
mod outgoing_rules;
mod plan;
mod replica_port;

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::facts::observe::requests::{FactRequests, FileRequest};
use crate::facts::probe::routes;
use crate::facts::{Active, Facts, HostFacts, UnitState};
use crate::inventory::ports::{Callers, ports_of};
use crate::inventory::{Inventory, Service};
use crate::resource::{HostName, Network};
use crate::services::access::component::PORTS;

pub use list::AccessList;
pub(crate) use list::{is_primary, is_virtual};
pub use networks::container_networks;
pub(crate) use plan::admit_new_members;
pub use plan::{admit, restrict};

/// The unit that loads the packet filter at boot.
pub const PORTS_UNIT: &str = PORTS.name;

impl Service {
    /// The services that accept only listed clients: anyone who can connect to etcd can read and change every kubeconfig, and
    /// QuestDB's login is not encrypted.
    pub const RESTRICTED: [Self; 2] = [Self::Etcd, Self::Questdb];

    /// The hosts that connect to the service: its own hosts, which check its health, and those of the services that use its ports.
    pub fn client_hosts(self, inventory: &Inventory) -> BTreeSet<&HostName> {
        let hosts = self.hosts(inventory);
        let mut clients: BTreeSet<&HostName> = hosts.iter().collect();
        // All hosts of a service have the same ports.
        if let Some(host) = hosts.first() {
            let ports = ports_of(self, inventory, host).into_iter();
            clients.extend(ports.flat_map(|port| port.calling_hosts(inventory, host)));
        }
        clients
    }

    /// The port that this client connects to.
    fn port_of_client(self, inventory: &Inventory, client: &HostName) -> u16 {
        let host = self.hosts(inventory).first().unwrap_or(client);
        let ports = ports_of(self, inventory, host).into_iter();
        let mut used = ports.filter(|port| port.is_called_from(inventory, client));
        used.next().map_or_else(|| self.client_port(inventory), |port| port.number)
    }

    pub fn client_port(self, inventory: &Inventory) -> u16 {
        self.restricted_ports(inventory).into_iter().next().unwrap_or_default()
    }

    /// All ports that other hosts connect to, the client port first.
    pub fn restricted_ports(self, inventory: &Inventory) -> Vec<u16> {
        let Some(host) = self.hosts(inventory).first() else { return Vec::new() };
        let ports = ports_of(self, inventory, host).into_iter();
        ports.filter(|port| matches!(port.callers, Callers::Services(_))).map(|port| port.number).collect()
    }

    /// The client hosts and the further clients, by the inventory alone.
    fn named_clients(self, inventory: &Inventory) -> BTreeSet<Network> {
        let hosts = self.client_hosts(inventory).into_iter().map(|host| inventory.address(host).into());
        hosts.chain(self.further_clients(inventory).iter().copied()).collect()
    }

    fn further_clients(self, inventory: &Inventory) -> &[Network] {
        match self {
            Self::Etcd => &inventory.etcd.clients,
            Self::Questdb => inventory.questdb.as_ref().map_or(&[], |questdb| questdb.clients.as_slice()),
            Self::EtcdProxy | Self::Kuboard | Self::LoadBalancer => &[],
        }
    }

    pub(crate) fn is_running(self, observed: &HostFacts) -> bool {
        let stopped = |unit: &UnitState| matches!(unit.active, Active::Inactive | Active::Failed);
        observed.unit(&self.unit()).is_some_and(|unit| !stopped(unit))
    }

    /// Whether the kernel may still have an earlier list than the file.
    fn has_unread_list(self, observed: &HostFacts) -> bool {
        let needs_reload = observed.unit(&self.unit()).is_some_and(|unit| unit.needs_reload);
        let has_other_rules = observed.runs(PORTS_UNIT) && !observed.network.filters_ports;
        observed.has_written(&self.access_file()) && (needs_reload || has_other_rules)
    }

    /// Whether it is certain that the list on this host lets a network connect now.
    pub(crate) fn admits_now(self, observed: &HostFacts, network: &Network) -> bool {
        AccessList::present(self, observed)
            .is_none_or(|list| list.covers(network) && !self.has_unread_list(observed))
    }

    /// Whether the packet filter or systemd enforces a list on this host. If systemd does, a unit with a list counts its traffic. In a container that may not
    /// load BPF programs, systemd reports no error.
    pub fn is_enforced(self, observed: &HostFacts) -> bool {
        let unit = observed.unit(&self.unit()).filter(|unit| unit.drop_ins.contains(&self.access_file()));
        // Newer versions forget the counter at a daemon-reload, although the list still works.
        let forgets = observed.system.systemd.is_some_and(|version| version >= 253);
        let counts = unit.and_then(|unit| unit.counts_bytes).filter(|counts| *counts || !forgets);
        observed.network.filters_ports || counts.or(observed.system.cgroup2).unwrap_or(true)
    }
}

/// Addresses that are connected to the service on `host` but are not allowed by the inventory. Connections that the current list
/// already blocks do not count: they are dead, although the kernel keeps them for a while.
pub fn unlisted_clients(
    service: Service,
    inventory: &Inventory,
    facts: &Facts,
    host: &HostName,
) -> BTreeSet<IpAddr> {
    let wanted = AccessList::wanted(service, inventory, facts, host);
    facts.host(host).map(|observed| cut_off_by(&wanted, service, inventory, observed)).unwrap_or_default()
}

/// The connected clients that a new list would refuse.
fn cut_off_by(
    wanted: &AccessList,
    service: Service,
    inventory: &Inventory,
    observed: &HostFacts,
) -> BTreeSet<IpAddr> {
    let present = if service.is_enforced(observed) { AccessList::present(service, observed) } else { None };
    let connected = observed.callers.get(&service.client_port(inventory)).into_iter().flatten();
    connected
        .filter(|ip| !wanted.admits(**ip))
        .filter(|ip| present.as_ref().is_none_or(|present| present.admits(**ip)))
        .copied()
        .collect()
}

/// Adds what to observe for the lists.
pub fn requests(inventory: &Inventory, host: &HostName, requests: &mut FactRequests) {
    for service in Service::RESTRICTED.into_iter().filter(|service| service.hosts(inventory).contains(host)) {
        requests.files.insert(service.access_file(), FileRequest::default());
        requests.ports.insert(service.client_port(inventory));
    }
    if inventory.etcd.is_present() {
        // The host may have a member that leaves.
        requests.files.insert(Service::Etcd.access_file(), FileRequest::default());
    }
    let used =
        Service::RESTRICTED.into_iter().filter(|service| service.client_hosts(inventory).contains(&host));
    let balancer = inventory.load_balancer.as_ref().filter(|balancer| balancer.hosts.contains(host));
    let guards_replicas = balancer.is_some_and(|balancer| balancer.guards_replicas);
    let used = used.chain(guards_replicas.then_some(Service::Kuboard));
    let servers = used.flat_map(|service| service.hosts(inventory)).filter(|server| *server != host);
    let servers: BTreeSet<IpAddr> = servers.map(|server| inventory.address(server)).collect();
    if !servers.is_empty() {
        requests.probes.push(routes::probe(&servers));
    }
    if component::PORT_FILTER.is_wanted(inventory, host) {
        filter::requests(inventory, requests);
    }
    if Service::LoadBalancer.hosts(inventory).contains(host) {
        requests.ports.extend(forward::lists(inventory).iter().map(|list| list.socket.port()));
    }
}

#[cfg(test)]
mod tests;
