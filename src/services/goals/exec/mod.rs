//! `exec`: a command of the user on some hosts. With `--rolling`, each host has a turn: its work moves to the others, it runs the command,
//! and its services must work again.

mod command;
mod spare;
#[cfg(test)]
mod tests;
mod turn;

use std::collections::BTreeSet;

use crate::facts::Facts;
use crate::inventory::{Inventory, Service};
use crate::plan::builder::PlanBuilder;
use crate::plan::exec::ExecRequest;
use crate::plan::model::{Finding, JobId, Plan, Severity};
use crate::resource::HostName;
use crate::services::{etcd, health, kuboard, load_balancer};

pub use command::CommandState;
pub(crate) use command::OUTPUT_BYTES;

const STAGE: &str = "exec";
const RUN: &str = "exec.run";

/// A part of a request that is planned from its own observation.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ExecPart<'h> {
    /// Moves the work of a host to the others, preferably not to those that are `waiting` for their turn.
    Drain { host: &'h HostName, waiting: &'h [HostName] },
    /// Runs the command on these hosts at the same time.
    Run(&'h [HostName]),
    /// Waits until the services of a host work.
    Await(&'h HostName),
    /// Sends requests to a host again, unless the cluster has a fault that it did not have `before` the command.
    Resume { host: &'h HostName, before: &'h Facts },
    /// Ends all drains, after a turn in which the command did not start.
    Release,
}

/// Adds the jobs and findings of a part.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>, request: &ExecRequest, part: ExecPart<'_>) {
    builder.stage(STAGE, "Command");
    match part {
        ExecPart::Drain { host, waiting } => {
            spare::check(builder, host);
            turn::drain(builder, request, host, waiting);
        }
        ExecPart::Run(hosts) => {
            for host in hosts {
                let quorum = etcd::others_are_healthy(builder, host).filter(|_| request.is_rolling);
                let mut job = builder.job(RUN, STAGE, host);
                if let Some(quorum) = quorum {
                    job.guard("the other etcd members are healthy", quorum);
                }
                command::run(&mut job, request);
                job.done();
            }
        }
        ExecPart::Await(host) => turn::await_services(builder, host),
        ExecPart::Resume { host, .. } => kuboard::turn::resume(builder, host),
        ExecPart::Release => load_balancer::end_drains(builder),
    }
}

/// The hosts on which a plan runs the command; `None` if it runs none.
pub(crate) fn command_hosts(plan: &Plan) -> Option<BTreeSet<HostName>> {
    let jobs = plan.jobs.iter().filter(|job| job.id == JobId::new(RUN, &job.host));
    Some(jobs.map(|job| job.host.clone()).collect()).filter(|hosts: &BTreeSet<_>| !hosts.is_empty())
}

/// The hosts in the order of their turns. Replicas that do not work are first. The leader and the holder of the floating address are last,
/// so each role moves only once.
pub(crate) fn order(inventory: &Inventory, facts: &Facts, hosts: &[HostName]) -> Vec<HostName> {
    let leader = inventory.etcd.is_present().then(|| etcd::assess(inventory, facts).leader).flatten();
    let availability = health::availability(inventory, facts);

    let mut hosts = hosts.to_vec();
    hosts.sort_by_key(|host| {
        let is_broken = inventory.kuboard.hosts.contains(host) && !availability.works(Service::Kuboard, host);
        (!is_broken, load_balancer::holds_address(facts, host), Some(host) == leader.as_ref())
    });
    hosts
}

/// What users will notice of a rolling request, although the cluster can spare each host.
pub(crate) fn notices(inventory: &Inventory, request: &ExecRequest) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(log) = inventory.audit_log().filter(|log| request.hosts.contains(&log.host)) {
        let message = if inventory.strict_audit_log().is_some() {
            "The audit log pauses while this host reboots. Users get error 503 during that time, because kuboard.audit is `strict`."
        } else {
            "The audit log pauses while this host reboots. Kuboard keeps working, but does not record what users do."
        };
        let finding = Finding::on(&log.host, Severity::Warning, "exec.audit-log-pauses", message);
        findings.push(finding.hint("to leave this host for later, name the others with --on"));
    }
    let has_replica = request.hosts.iter().any(|host| inventory.kuboard.hosts.contains(host));
    let has_balancers = inventory.load_balancer.as_ref().is_some_and(|balancer| !balancer.hosts.is_empty());
    if has_replica && !has_balancers && inventory.kuboard.hosts.len() > 1 {
        let message = "kuboard-ha manages no load balancer here, so it cannot drain the replicas. \
                       Requests to a replica that stops fail until the health check of your load balancer notices it.";
        findings.push(Finding::cluster(Severity::Warning, "exec.not-drained", message));
    }
    findings
}

/// Refuses a host whose services are not yet those of the inventory. The waits after its command could not succeed.
pub(crate) fn not_applied(inventory: &Inventory, facts: &Facts, host: &HostName) -> Option<Finding> {
    let observed = facts.host(host)?;
    let mut services = Service::on(inventory, host).into_iter();
    let missing =
        services.find(|service| !observed.has_written(service.profile(inventory, host).configuration));
    let is_elsewhere =
        kuboard::serves_on_other_ports(inventory, observed) || kuboard::needs_former_proxy(inventory, facts);

    let why = match missing {
        Some(service) => format!("{} is not installed", service.title()),
        None if is_elsewhere && inventory.kuboard.hosts.contains(host) => {
            "the replica has other addresses".to_owned()
        }
        None => return None,
    };
    let message = format!("The inventory is not applied to this host yet: {why}.");
    let hint = "run `kuboard-ha up` first, or use the inventory that was applied last";
    Some(Finding::on(host, Severity::Blocked, "exec.not-applied", message).hint(hint))
}

/// The finding for a host that is about to shut down, so that no other host may stop.
pub(crate) fn shutting_down(host: &HostName) -> Finding {
    Finding::on(
        host,
        Severity::Blocked,
        "exec.shutdown-pending",
        "A shutdown of this host is scheduled or has begun.",
    )
    .hint("wait until it is back, or cancel the shutdown on the host:\n  shutdown -c")
}
