//! Describes what a service runs on a host and what it needs there. Planning, diagnosis and status use it.

use std::net::IpAddr;

use crate::inventory::ports::Port;
use crate::resource::HostName;

/// A service on one host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Profile {
    /// The name in messages: `QuestDB`.
    pub title: &'static str,
    /// The names of the processes that listen, separated by spaces. Linux shows 15 characters of each.
    pub process: &'static str,
    /// The system user that it runs as; empty for root.
    pub user: &'static str,
    /// Its units.
    pub units: Vec<String>,
    /// Its container.
    pub container: Option<&'static str>,
    /// Its configuration file. If kuboard-ha wrote it, the installation is ours.
    pub configuration: &'static str,
    /// The folders that it uses.
    pub folders: Vec<Folder>,
    /// The ports that it listens on.
    pub ports: Vec<Port>,
    /// Roughly how much memory it needs, in bytes.
    pub memory: u64,
    /// Ports on other hosts that it needs.
    pub needs: Vec<Endpoint>,
}

/// A folder that a service uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Folder {
    /// Absolute path.
    pub path: String,
    /// Free space without which `up` would fail, in bytes.
    pub needs: u64,
    /// Free space that it may use over time, in bytes.
    pub grows_to: u64,
    /// Whether the running service writes there.
    pub data: bool,
    /// Whether every write is synced to disk.
    pub synced: bool,
    /// Whether programs or libraries run from there.
    pub programs: bool,
}

/// A TCP port on another host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The host.
    pub host: HostName,
    /// Its address.
    pub address: IpAddr,
    /// The port.
    pub port: u16,
}

impl Profile {
    /// The paths that the running service writes to.
    pub fn data(&self) -> impl Iterator<Item = &String> {
        self.folders.iter().filter(|folder| folder.data).map(|folder| &folder.path)
    }

    /// Whether it listens on a port with this number.
    pub fn has_port(&self, number: u16) -> bool {
        self.ports.iter().any(|port| port.number == number)
    }

    /// Whether it listens on a port of this number and address.
    pub fn listens_on(&self, address: IpAddr, number: u16) -> bool {
        self.ports.iter().any(|port| port.number == number && overlap(port.address, address))
    }
}

/// Whether two processes cannot listen on the same port of these addresses. A socket for all IPv6 addresses
/// usually also covers IPv4.
pub fn overlap(one: IpAddr, other: IpAddr) -> bool {
    let covers = |wide: IpAddr, narrow: IpAddr| wide.is_unspecified() && (wide.is_ipv6() || narrow.is_ipv4());
    one == other || covers(one, other) || covers(other, one)
}

/// The name under which HAProxy runs as the proxy to etcd. The kernel keeps 15 characters.
pub(crate) const ETCD_PROXY_PROCESS: &str = "kuboard-proxy";
/// The same for the metrics proxy.
pub(crate) const METRICS_PROCESS: &str = "kuboard-metrics";

/// Whether a process, written as `nginx (812)`, is the one with this name. Proxies that release 1.4 has started are still named `haproxy`.
pub(crate) fn is_process(process: &str, name: &str) -> bool {
    let found = process.split(' ').next().unwrap_or_default();
    name.split(' ').any(|name| name == found)
        || found == "haproxy" && [ETCD_PROXY_PROCESS, METRICS_PROCESS].contains(&name)
}
