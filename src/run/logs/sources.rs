//! The logs that a host has: the journals of the units that kuboard-ha runs, and the replica's container.

use std::collections::BTreeSet;

use crate::inventory::{Inventory, Service};
use crate::resource::HostName;
use crate::services::common::units::{self, Owner};

/// One log on a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogSource {
    /// The name on each of its lines.
    pub(crate) name: &'static str,
    /// Its unit; `None` for the container.
    pub(crate) unit: Option<&'static str>,
}

pub(super) const REPLICA: LogSource = LogSource { name: "kuboard", unit: None };

impl LogSource {
    fn of_owners(is_chosen: impl Fn(Owner) -> bool) -> impl Iterator<Item = Self> {
        let replica = is_chosen(Owner::Service(Service::Kuboard)).then_some(REPLICA);
        let chosen = units::ALL.iter().filter(move |unit| is_chosen(unit.owner));

        replica
            .into_iter()
            .chain(chosen.filter_map(|unit| Some(Self { name: unit.log?, unit: Some(unit.name) })))
    }

    /// The logs of a service.
    pub(crate) fn of_service(service: Service) -> Vec<Self> {
        Self::of_owners(|owner| owner == Owner::Service(service)).collect()
    }

    /// The logs of the backups that a host takes.
    pub(crate) fn of_backups(inventory: &Inventory, host: &HostName) -> BTreeSet<Self> {
        Self::of_owners(|owner| matches!(owner, Owner::Backup(_)) && owner.is_on(inventory, host)).collect()
    }

    /// All logs of a host. The unit of a service that it does not have may belong to somebody else, such as Kubernetes' etcd.
    pub(crate) fn of_host(inventory: &Inventory, host: &HostName) -> BTreeSet<Self> {
        Self::of_owners(|owner| owner == Owner::Access || owner.is_on(inventory, host)).collect()
    }
}
