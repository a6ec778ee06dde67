//! The services that an inventory places on its hosts.

use serde::Serialize;

use super::model::Inventory;
use crate::language::choose;
use crate::resource::HostName;

/// A service; the order is the order of planning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Service {
    /// Kuboard's data store.
    Etcd,
    /// The database of the audit log.
    Questdb,
    /// The proxy between each replica and an etcd that is external or needs TLS.
    EtcdProxy,
    /// The dashboard.
    Kuboard,
    /// HAProxy and Keepalived in front of the replicas.
    LoadBalancer,
}

impl Service {
    /// Every service.
    pub const ALL: [Self; 5] =
        [Self::Etcd, Self::Questdb, Self::EtcdProxy, Self::Kuboard, Self::LoadBalancer];

    /// The name in messages.
    pub fn title(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Questdb => "QuestDB",
            Self::EtcdProxy => choose("the proxy to etcd", "etcd 代理"),
            Self::Kuboard => "Kuboard",
            Self::LoadBalancer => "HAProxy",
        }
    }

    /// The section of the inventory that describes it.
    pub fn section(self) -> &'static str {
        match self {
            Self::Etcd | Self::EtcdProxy => "etcd",
            Self::Questdb => "questdb",
            Self::Kuboard => "kuboard",
            Self::LoadBalancer => "load_balancer",
        }
    }

    /// The hosts on which it runs.
    pub fn hosts(self, inventory: &Inventory) -> &[HostName] {
        match self {
            Self::Etcd => &inventory.etcd.hosts,
            Self::Questdb => {
                inventory.questdb.as_ref().map_or(&[], |questdb| std::slice::from_ref(&questdb.host))
            }
            Self::EtcdProxy if !inventory.uses_etcd_proxy() => &[],
            Self::EtcdProxy | Self::Kuboard => &inventory.kuboard.hosts,
            Self::LoadBalancer => {
                inventory.load_balancer.as_ref().map_or(&[], |balancer| balancer.hosts.as_slice())
            }
        }
    }

    /// The services of one host.
    pub fn on(inventory: &Inventory, host: &HostName) -> Vec<Self> {
        Self::ALL.into_iter().filter(|service| service.hosts(inventory).contains(host)).collect()
    }
}
