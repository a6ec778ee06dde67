//! The place for new settings of any section. The released structs of the inventory cannot get fields, because outside code builds them.

use std::sync::Arc;

use serde::Serialize;

use super::Inventory;
use super::bundled::PackageSet;
use super::model::Ssh;

/// The settings that have no field in their section. The wrapper of the section `kuboard` carries them, because it is private.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct PrivateSettings {
    /// In days.
    #[serde(rename = "questdb.retention")]
    pub audit_days: Option<usize>,
    /// Whether the file has `kuboard.docker_archive`.
    pub names_docker: bool,
    #[serde(rename = "load_balancer.failover")]
    pub failover: Failover,
    #[serde(rename = "kuboard.hardening")]
    pub hardening: Hardening,
}

/// What the same wrapper carries, although no output of the inventory lists it.
#[derive(Clone, Debug, Default)]
pub(super) struct Unlisted {
    /// The section `ssh`, without a host.
    pub ssh: Option<Ssh>,
    pub package_sets: Arc<[PackageSet]>,
}

/// Whether a replica has fewer rights than in Kuboard's manual.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Hardening {
    #[default]
    On,
    Off,
}

/// What decides which balancer holds the floating address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Failover {
    /// The balancers also probe the address and their links.
    #[default]
    Probes,
    /// Only VRRP, and a check of the local HAProxy.
    Vrrp,
}

impl PrivateSettings {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Inventory {
    pub(super) fn private(&self) -> &PrivateSettings {
        &self.kuboard.private
    }

    /// The login for a host of the inventory, by its name or address. Any other machine gets the section `ssh`.
    pub(crate) fn ssh_for(&self, machine: &str) -> Option<Ssh> {
        let own = self.hosts.iter().find(|(name, host)| name.as_str() == machine || host.ssh.host == machine);
        let other = || Some(Ssh { host: machine.to_owned(), ..self.kuboard.unlisted.ssh.clone()? });
        own.map(|(_, host)| host.ssh.clone()).or_else(other)
    }

    pub(crate) fn uses_plain_vrrp(&self) -> bool {
        self.private().failover == Failover::Vrrp
    }

    pub(crate) fn names_docker_archive(&self) -> bool {
        self.private().names_docker
    }

    pub(crate) fn hardens_replicas(&self) -> bool {
        self.private().hardening == Hardening::On
    }

    /// For how many days audit records are kept; `None` is forever.
    pub(crate) fn audit_retention(&self) -> Option<usize> {
        self.questdb.as_ref().and(self.private().audit_days)
    }
}
