//! The load balancer: HAProxy distributes requests to the replicas, and Keepalived keeps the floating address on a host that users can
//! reach. Without balancer hosts, the user runs a load balancer, and the plan shows its configuration.
//!
//! # The holder of the floating address
//!
//! With VRRP alone, a host that hears no adverts takes the address, whatever its priority. So Keepalived runs `src/services/load_balancer/judge.sh` every
//! second. This script sets the priority of its host, and needs no port of its own.
//!
//! - Standbys judge the holder, by connecting to the address as users do. The holder cannot, because its own connections do not cross the network.
//! - A fault only changes priorities, so a holder keeps the address until another host takes it.
//! - A holder broadcasts a score of its health in beacons. These are ARP probes, which pass IP firewalls. If two hosts hold the address and VRRP is
//!   blocked, the one with the lower score releases it. Each beacon names its sender, and a host obeys only its peers.
//! - A holder sends beacons only after its score has changed, or when a peer asks for them. A standby asks while it misses adverts or loses packets.

mod address;
mod adverts;
mod causes;
mod certificate;
mod connections;
mod direct_port;
mod drain;
mod external;
mod files;
mod foreign;
mod former_hosts;
mod generated;
mod judge;
mod packages;
mod place;
mod profile;
mod redirect;
mod requests;
mod rollout;
mod running_balancers;
mod served;
mod strict_audit;
mod switch;

use crate::facts::model::{Facts, HostFacts, Observed};
use crate::facts::service::BalancerFacts;
use crate::inventory::model::LoadBalancer;
use crate::inventory::{Inventory, Service};
use crate::language::{choose, tr};
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Action, Finding, Severity, Step, UnitChange};
use crate::plan::retire::NAME as RETIRE;
use crate::resource::HostName;
use crate::services::common::placement::Placement;
use crate::services::common::units;

pub(crate) use address::foreign_holder;
pub use address::has_unapplied_address;
pub use causes::cause;
pub(crate) use causes::{no_adverts, no_answer, packet_loss, unguarded};
pub(crate) use certificate::check_served;
pub use certificate::{NOTICE, check_certificate, is_about_certificate, is_refused_by_clients};
pub(crate) use connections::full;
pub(crate) use direct_port::needs_confirmation as closing_needs_confirmation;
pub(crate) use drain::{
    Drain, begins_drain, can_take_address, drained, end_drains, ends_drain, hand_over_address, holds_address,
    resume, stands_by,
};
pub use external::external_configuration;
pub(crate) use files::FULL_HAPROXY;
pub use files::machine_name;
pub(crate) use generated::{only_renews, served as served_generated};
pub use profile::profile;
pub(crate) use redirect::{
    needs_confirmation as redirect_needs_confirmation, observed_obstacle as observed_redirect_obstacle,
    turn_on as turn_on_redirect,
};
pub(crate) use requests::uses_replica;
pub use requests::{SELF, requests};
pub(crate) use rollout::STAGE;
pub(crate) use running_balancers::find_installed;
pub(crate) use served::{renewal, served_expiry};
pub(crate) use strict_audit::ends as ends_strict_audit;
pub use strict_audit::users_of_health_page;
pub(crate) use switch::changes_port;

pub use crate::inventory::ports::{HEALTH_PORT, TLS_PORT};

pub(crate) const HAPROXY: &str = units::HAPROXY.name;
pub(crate) const KEEPALIVED: &str = units::KEEPALIVED.name;
const LIVE: &str = "balancer.live";
const ANSWERS: &str = "balancer.answers";
const ALONE: &str = "balancer.alone";

/// Adds jobs and findings.
pub fn plan(builder: &mut PlanBuilder<'_>) {
    end_drains(builder);
    let admitted = direct_port::prepare(builder);
    let inventory = builder.inventory;
    let Some(balancer) = &inventory.load_balancer else { return };
    if balancer.hosts.is_empty() {
        builder.find(external_balancer(inventory, balancer));
        return;
    }
    if !balancer.is_local() {
        address::find(builder, balancer);
        judge::report_lost_beacons(builder, balancer);
    }
    strict_audit::find(builder);
    rollout::rollout(builder, balancer, admitted);
}

/// Adds the jobs that stop HAProxy and Keepalived on former balancers if no host is a balancer now. Otherwise [`plan`] has added them.
pub fn retire(builder: &mut PlanBuilder<'_>) {
    let before = builder.job_ids();
    for host in Placement::of(builder.inventory, &builder.facts).leaving(Service::LoadBalancer) {
        builder.stage("balancer", choose("Load balancer", "负载均衡"));
        former_hosts::retire(builder, host, &before);
    }
}

/// The units of the distribution that use a configuration of kuboard-ha on this host.
pub(crate) fn configured_units(observed: &HostFacts) -> impl Iterator<Item = &'static str> {
    let units = [(KEEPALIVED, files::KEEPALIVED_CONF), (HAPROXY, files::HAPROXY_CFG)];
    units.into_iter().filter(|(_, path)| observed.has_written(path)).map(|(unit, _)| unit)
}

fn external_balancer(inventory: &Inventory, balancer: &LoadBalancer) -> Finding {
    let message = tr!(
        "kuboard-ha does not manage the load balancer at {}. Set it up with this configuration for HAProxy or nginx.",
        "{} 上的负载均衡不由 kuboard-ha 管理。它需要下面的 HAProxy 或 nginx 配置。",
        balancer.address
    );
    Finding::cluster(Severity::Note, "balancer.own", message).hint(external_configuration(inventory))
}

/// Applies the effects of a step. Any balancer may take a free floating address, and this predicts the first one.
pub fn effects(step: &Step, host: &HostName, inventory: &Inventory, facts: &mut Facts) {
    drain::effects(step, host, facts);
    generated::effects(step, host, facts);
    if let Some(predicted) = facts.host_mut(host) {
        served::effects(step, predicted);
    }

    let Some(balancer) = &inventory.load_balancer else { return };
    match &step.action {
        Action::Await(probe) if probe.name == LIVE => {
            if let Some(predicted) = balancer_facts(facts, balancer, host) {
                predicted.healthy = Observed::Known(true);
                predicted.configuration = probe.args.get("digest").cloned();
            }
        }
        Action::Await(probe) if probe.name == ALONE => {
            let keeps = probe.spares_last() && address::holders(facts, balancer).len() == 1;
            if !keeps && let Some(predicted) = balancer_facts(facts, balancer, host) {
                predicted.holds_address = false;
            }
        }
        Action::Await(probe) if probe.name == ANSWERS => {
            if address::holders(facts, balancer).is_empty() {
                assign_address(facts, balancer, None);
            }
            if let Some(predicted) = balancer_facts(facts, balancer, host) {
                predicted.answers = Observed::Known(true);
            }
        }

        Action::Call(call) if call.name == RETIRE && call.args["units"].contains(KEEPALIVED) => {
            let Some(predicted) = facts.host_mut(host) else { return };
            predicted.addresses.retain(|held| held.ip != balancer.address);
            if address::holders(facts, balancer).is_empty() {
                assign_address(facts, balancer, None);
            }
        }

        // Only `down` disables it on a balancer, and it does so on all of them.
        Action::Unit { unit, change: UnitChange::DisableNow, .. }
            if unit == KEEPALIVED && !balancer.is_local() =>
        {
            if let Some(predicted) = balancer_facts(facts, balancer, host) {
                (predicted.holds_address, predicted.answers) = (false, Observed::Known(false));
            }
        }
        Action::Unit { unit, change: UnitChange::DisableNow, .. } if unit == HAPROXY => {
            if let Some(predicted) = balancer_facts(facts, balancer, host) {
                predicted.healthy = Observed::Known(false);
            }
        }

        Action::Unit { unit, change, .. } if unit == KEEPALIVED && releases_address(*change) => {
            let held = balancer_facts(facts, balancer, host)
                .is_some_and(|predicted| std::mem::take(&mut predicted.holds_address));
            if held {
                assign_address(facts, balancer, Some(host));
            }
        }
        _ => {}
    }
}

/// The facts of the balancer on one of its hosts.
fn balancer_facts<'f>(
    facts: &'f mut Facts,
    balancer: &LoadBalancer,
    host: &HostName,
) -> Option<&'f mut BalancerFacts> {
    if !balancer.hosts.contains(host) {
        return None;
    }
    Some(facts.host_mut(host)?.balancer.get_or_insert_default())
}

/// Whether Keepalived releases the address during this change.
fn releases_address(change: UnitChange) -> bool {
    matches!(
        change,
        UnitChange::Restart | UnitChange::RestartNoBlock | UnitChange::Stop | UnitChange::DisableNow
    )
}

/// Assigns the address to the first host with it in its Keepalived configuration, and to `leaving` only if there is no other.
fn assign_address(facts: &mut Facts, balancer: &LoadBalancer, leaving: Option<&HostName>) {
    let others = balancer.hosts.iter().filter(|host| Some(*host) != leaving);
    let knows = |host: &&HostName| {
        facts.host(host).is_some_and(|observed| address::configured(observed) == Some(balancer.address))
    };
    let next = others.chain(leaving).find(knows).cloned();
    if let Some(observed) = next.and_then(|host| balancer_facts(facts, balancer, &host)) {
        observed.holds_address = true;
    }
}

#[cfg(test)]
pub(crate) mod tests;
