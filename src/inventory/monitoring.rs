//! Who may read the metrics of the services.

use serde::Serialize;

use super::model::Inventory;
use super::service::Service;
use crate::resource::{HostName, Network};

/// The services that have metrics.
const MEASURED: [Service; 3] = [Service::Etcd, Service::Questdb, Service::LoadBalancer];

/// The section `monitoring`.
#[derive(Clone, Debug, Serialize)]
pub struct Monitoring {
    /// The addresses that may read metrics.
    pub from: Vec<Network>,
    /// The port on each host's own address. etcd uses the same number on loopback.
    pub port: u16,
}

impl Inventory {
    /// The services on `host` that publish metrics; none without `monitoring`.
    pub(crate) fn monitored_services(&self, host: &HostName) -> Vec<Service> {
        if self.monitoring.is_none() {
            return Vec::new();
        }

        MEASURED
            .into_iter()
            .filter(|service| *service != Service::LoadBalancer || self.uses_haproxy())
            .filter(|service| service.hosts(self).contains(host))
            .collect()
    }

    /// The port of the metrics proxy on `host`, if the host has one.
    pub(crate) fn metrics_port(&self, host: &HostName) -> Option<u16> {
        let monitoring = self.monitoring.as_ref()?;
        (!self.monitored_services(host).is_empty()).then_some(monitoring.port)
    }

    /// The entries of `monitoring.from` with the IP version of the host's address.
    pub(crate) fn scrapers(&self, host: &HostName) -> Vec<Network> {
        let is_ipv4 = self.address(host).is_ipv4();
        let all = self.monitoring.iter().flat_map(|monitoring| &monitoring.from);
        all.filter(|network| network.base().is_ipv4() == is_ipv4).copied().collect()
    }
}
