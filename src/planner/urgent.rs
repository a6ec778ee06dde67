//! A restore and the repair of etcd go ahead although findings block the whole plan.
//!
//! They are planned again by themselves. So only a finding of their own can refuse them, and no job of another service runs. The next
//! plan is blocked as before, and ends the run.

use std::collections::BTreeSet;

use super::{check_rest, finish, hosts, late, new_builder, preflight};
use crate::codes::{HOST_LATE, HOST_UNREACHABLE, ONLY_REPAIR};
use crate::facts::Facts;
use crate::facts::operations::Journal;
use crate::facts::shutdown::Shutdown;
use crate::inventory::Inventory;
use crate::language::{choose, tr};
use crate::plan::builder::PlanBuilder;
use crate::plan::goal::{Goal, RestoreSource};
use crate::plan::model::{Finding, Job, Planning, Severity};
use crate::resource::HostName;
use crate::services::kuboard::pause;
use crate::services::network::{self, Harm, Stake};
use crate::services::{adoption, backup, down, etcd, system};

/// What cannot wait.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    /// It stops the replicas, so it needs their hosts too.
    Restore,
    Repair,
}

impl Urgency {
    fn of(inventory: &Inventory, facts: &Facts, goal: &Goal) -> Option<Self> {
        let request = goal.restore();
        if request.is_none() && *goal != Goal::Converge {
            return None;
        }

        if let Some(request) = request.filter(|request| !backup::has_begun(facts, &request.id)) {
            // Until a migration has begun, the old Kuboard serves.
            return (!matches!(request.source, RestoreSource::Kuboard { .. })).then_some(Self::Restore);
        }
        if Journal::of(inventory, facts).unfinished().is_some() {
            return Some(Self::Restore);
        }
        let has_paused_replica = inventory.kuboard.hosts.iter().any(|host| pause::is_paused(facts, host));
        let is_broken = has_paused_replica || etcd::needs_repair(inventory, facts);
        (is_broken && Shutdown::of(facts).is_none()).then_some(Self::Repair)
    }

    fn needs(self, inventory: &Inventory, host: &HostName) -> bool {
        inventory.etcd.hosts.contains(host) || self == Self::Restore && inventory.kuboard.hosts.contains(host)
    }
}

/// The urgent part of a blocked plan, if it has one that may run. Otherwise `whole`.
pub(crate) fn part_of(mut whole: Planning, inventory: &Inventory, facts: &Facts, goal: &Goal) -> Planning {
    let Some(mut repair) = whole.is_blocked().then(|| plan(inventory, facts, goal)).flatten() else {
        return whole;
    };
    if repair.is_blocked() {
        offer_to_leave_out(&mut whole, &repair, inventory, facts, goal);
        return whole;
    }
    if repair.plan.only_waits() && repair.plan.steps().all(|(job, _)| job.stage.0 != backup::RESTORE_STAGE) {
        return whole;
    }

    let blockers: Vec<Finding> = whole.findings.into_iter().filter(Finding::blocks).collect();
    repair.findings.push(only_repair(&blockers));
    repair
        .findings
        .extend(blockers.into_iter().map(|finding| Finding { severity: Severity::Warning, ..finding }));
    repair.findings.sort();
    repair.findings.dedup();
    Planning { is_first_part: true, ..repair }
}

fn plan(inventory: &Inventory, facts: &Facts, goal: &Goal) -> Option<Planning> {
    let urgency = Urgency::of(inventory, facts, goal)?;
    let mut planning = late::plan(inventory, facts, goal, |known| {
        let mut builder = new_builder(inventory, known, goal).with_safeguard(backup::before_change);
        builder.only_repairs = true;
        if !adoption::is_pending(&builder) {
            check_needs(&mut builder, urgency);
            add_jobs(&mut builder);
        }
        finish(builder)
    });

    let is_needed =
        |finding: &Finding| finding.host.as_ref().is_none_or(|host| urgency.needs(inventory, host));
    planning.findings.retain(|finding| finding.code != HOST_LATE || is_needed(finding));
    Some(planning)
}

/// Adds the findings about the hosts, the connections and the replicas that it needs.
fn check_needs(builder: &mut PlanBuilder<'_>, urgency: Urgency) {
    let (inventory, facts) = (builder.inventory, builder.observed);
    let needed = facts.hosts.iter().filter(|(host, _)| urgency.needs(inventory, host));
    for finding in needed.filter_map(|(host, state)| hosts::find(inventory, facts, host, state)) {
        builder.find(finding);
    }

    let least = if urgency == Urgency::Restore { Stake::Replicas } else { Stake::Members };
    for problem in network::harmful_problems(inventory, facts) {
        if problem.harm >= Harm::Fails && problem.stake >= least {
            builder.find(Finding::of(Some(&problem.host), Severity::Blocked, problem.cause));
        }
    }
    if urgency == Urgency::Restore {
        pause::check(builder);
    }
}

fn add_jobs(builder: &mut PlanBuilder<'_>) {
    let parts: [fn(&mut PlanBuilder<'_>); 6] =
        [down::start, system::prepare, backup::restore, backup::returned_members, backup::check_data, repair];
    for part in parts {
        if builder.rest().is_none() {
            part(builder);
        }
    }
    check_rest(builder, repair);
}

fn repair(builder: &mut PlanBuilder<'_>) {
    etcd::plan(builder);
    if builder.rest().is_none() {
        pause::resume(builder);
    }
    for finding in preflight::for_etcd(builder.inventory, builder.observed, &builder.busy()) {
        builder.find(finding);
    }
}

/// Names `--without` in the findings that refuse a repair, if the repair could run without their hosts.
fn offer_to_leave_out(
    whole: &mut Planning,
    refused: &Planning,
    inventory: &Inventory,
    facts: &Facts,
    goal: &Goal,
) {
    let refusals: Vec<&Finding> = refused.findings.iter().filter(|finding| finding.blocks()).collect();
    // A question about the data needs an answer, and an unreachable host has this hint already.
    if refusals.iter().any(|finding| finding.code.starts_with("etcd.") || finding.code == HOST_UNREACHABLE) {
        return;
    }
    let hosts: BTreeSet<HostName> = refusals.iter().filter_map(|finding| finding.host.clone()).collect();
    let options = hosts.iter().map(|host| format!("--without {host}")).collect::<Vec<_>>().join(" ");

    let mut others = facts.clone();
    others.leave_out(&Vec::from_iter(hosts));
    if plan(inventory, &others, goal).is_none_or(|repair| repair.is_blocked() || repair.plan.only_waits()) {
        return;
    }
    for finding in &mut whole.findings {
        if refusals.iter().any(|refusal| (&refusal.code, &refusal.host) == (&finding.code, &finding.host)) {
            *finding.hint.get_or_insert_default() += &tr!(
                "\nto repair etcd first, repeat your command with `{options}`",
                "\n如果要先修复 etcd，请加上 `{options}` 再次执行命令"
            );
        }
    }
}

fn only_repair(blockers: &[Finding]) -> Finding {
    let codes: BTreeSet<&str> = blockers.iter().map(|finding| finding.code.as_str()).collect();
    let message = tr!(
        "This run only restores or repairs etcd. All other changes are blocked by {}.",
        "本次执行只恢复或修复 etcd。其余变更都被 {} 阻止。",
        Vec::from_iter(codes).join(", ")
    );
    let hint = choose(
        "afterwards, follow the hints of these findings and run `kuboard-ha up`",
        "之后请按这些问题的提示处理，再执行 `kuboard-ha up`",
    );
    Finding::cluster(Severity::Warning, ONLY_REPAIR, message).hint(hint)
}

/// The note about what these urgent jobs have done; `None` without any.
pub(crate) fn report(jobs: &[Job]) -> Option<Finding> {
    let hosts = |names: &[&str]| {
        let hosts: BTreeSet<&str> =
            jobs.iter().filter(|job| names.contains(&job.id.name())).map(|job| job.host.as_str()).collect();
        (!hosts.is_empty()).then(|| Vec::from_iter(hosts).join(", "))
    };
    let parts = [
        hosts(&["restore.end"]).map(|_| tr!("restored the data", "恢复了数据")),
        hosts(&["etcd.join", "etcd.start"])
            .map(|hosts| tr!("repaired etcd on {hosts}", "修复了 {hosts} 上的 etcd")),
        hosts(&[pause::RESUME]).map(|hosts| tr!("started the replica on {hosts}", "启动了 {hosts} 上的副本")),
    ];

    let done = parts.into_iter().flatten().collect::<Vec<_>>().join(choose("; ", "；"));
    let message = tr!("This run has {done}.", "本次执行{done}。");
    (!done.is_empty()).then(|| Finding::cluster(Severity::Note, ONLY_REPAIR, message))
}
