//! When HAProxy may load a configuration that has none of the replicas that serve now, because they move to other hosts or another port.

use super::{departed, strict_audit};
use crate::facts::Facts;
use crate::inventory::{Inventory, Service};
use crate::plan::availability::Serves;
use crate::plan::builder::{Milestone, PlanBuilder};
use crate::plan::model::JobId;
use crate::services::access::leaving;

/// The jobs of replicas that the new configuration waits for.
pub(super) fn awaited_replicas(builder: &PlanBuilder<'_>) -> Vec<JobId> {
    // The replicas then wait for QuestDB, and QuestDB for HAProxy.
    if strict_audit::ends(builder.inventory, builder.observed) {
        Vec::new()
    } else if all_replicas_leave(builder) {
        builder.milestone(Milestone::ReplicaReady)
    } else if changes_port(builder.inventory, builder.observed) {
        Vec::from_iter(builder.first_replica.clone())
    } else {
        Vec::new()
    }
}

/// Whether a HAProxy looks for the replicas on another port than that of the inventory.
pub(crate) fn changes_port(inventory: &Inventory, facts: &Facts) -> bool {
    facts
        .reached()
        .flat_map(departed::servers)
        .any(|(_, server)| server.port() != inventory.kuboard.http_port)
}

/// Whether no replica that stays is serving yet.
fn all_replicas_leave(builder: &PlanBuilder<'_>) -> bool {
    let mut staying = builder.inventory.kuboard.hosts.iter();

    !leaving::replicas(builder.inventory, builder.observed).is_empty()
        && staying.all(|host| builder.availability.of(Service::Kuboard, host).serves() == Serves::Nobody)
}
