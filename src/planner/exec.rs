//! The plans of `exec`: each part alone, and all parts as one for the user to read.

use std::collections::BTreeSet;

use crate::codes::HOST_UNREACHABLE;
use crate::facts::{Facts, HostState};
use crate::inventory::Inventory;
use crate::plan::builder::PlanBuilder;
use crate::plan::exec::ExecRequest;
use crate::plan::goal::Goal;
use crate::plan::model::{Finding, Job, JobId, Plan, Planning, Severity, Stage, StageId};
use crate::resource::HostName;
use crate::services::exec::{self, ExecPart};
use crate::services::{down, effects};

/// The plan of one part.
pub(crate) fn part(
    inventory: &Inventory,
    facts: &Facts,
    request: &ExecRequest,
    part: ExecPart<'_>,
) -> Planning {
    let goal = Goal::Exec(Box::new(request.clone()));
    let mut builder = PlanBuilder::new(inventory, facts, effects, &goal);
    exec::plan(&mut builder, request, part);
    let (stages, jobs, mut findings) = builder.into_parts();
    if let ExecPart::Drain { host, .. } | ExecPart::Resume(host) = part {
        findings.extend(unreachable(facts, host, Severity::Unknown));
    }
    Planning { plan: super::checked_order(stages, jobs), findings, is_first_part: false }
}

/// All parts, planned from predicted facts, so that a request is refused before its first change and not halfway.
pub(super) fn whole(inventory: &Inventory, facts: &Facts, request: &ExecRequest) -> Planning {
    let mut whole = if request.is_rolling {
        rolling(inventory, facts, request)
    } else {
        part(inventory, facts, request, ExecPart::Run(&request.hosts))
    };
    if request.is_rolling {
        let others = inventory.hosts.keys().filter(|host| !request.hosts.contains(host));
        whole.findings.extend(others.filter_map(|host| unreachable(facts, host, Severity::Warning)));
    } else {
        whole
            .findings
            .extend(request.hosts.iter().filter_map(|host| unreachable(facts, host, Severity::Warning)));
    }
    whole.findings.sort();
    whole.findings.dedup();
    whole
}

fn rolling(inventory: &Inventory, facts: &Facts, request: &ExecRequest) -> Planning {
    if let Some(stopped) = down::refuse_rolling(facts) {
        return Planning { findings: vec![stopped], ..Planning::default() };
    }
    let mut whole = Planning { findings: exec::notices(inventory, request), ..Planning::default() };
    let mut predicted = facts.clone();
    let hosts = exec::order(inventory, facts, &request.hosts);
    for (turn, host) in hosts.iter().enumerate() {
        let title = format!("{host} ({} of {})", turn + 1, hosts.len());
        let stage = Stage { id: StageId(format!("exec.{host}")), title };
        let drain = ExecPart::Drain { host, waiting: &hosts[turn + 1..] };
        let parts = [drain, ExecPart::Run(std::slice::from_ref(host)), ExecPart::Resume(host)];
        for (index, next) in parts.into_iter().enumerate() {
            let planning = part(inventory, &predicted, request, next);
            // Waits predict that a service works. A service that is down must still count for the later turns.
            for (job, step) in planning.plan.steps().filter(|(_, step)| !step.is_minor()) {
                effects(step, &job.host, inventory, &mut predicted);
            }
            append(&mut whole.plan, &stage, turn * parts.len() + index + 1, planning.plan.jobs);
            whole.findings.extend(planning.findings);
        }
    }
    whole
}

/// Adds the jobs of a part after all earlier jobs. Its `number` makes their ids unique.
fn append(plan: &mut Plan, stage: &Stage, number: usize, jobs: Vec<Job>) {
    let awaited: BTreeSet<&JobId> = plan.jobs.iter().flat_map(|job| &job.after).collect();
    let last: BTreeSet<JobId> =
        plan.jobs.iter().map(|job| job.id.clone()).filter(|id| !awaited.contains(id)).collect();
    let numbered = |id: &JobId| {
        let (what, host) = id.as_str().rsplit_once('@').unwrap_or_default();
        JobId::new(&format!("{what}.{number}"), &HostName::new(host))
    };
    for job in jobs {
        let after =
            if job.after.is_empty() { last.clone() } else { job.after.iter().map(numbered).collect() };
        plan.jobs.push(Job { id: numbered(&job.id), stage: stage.id.clone(), after, ..job });
        if !plan.stages.contains(stage) {
            plan.stages.push(stage.clone());
        }
    }
}

fn unreachable(facts: &Facts, host: &HostName, severity: Severity) -> Option<Finding> {
    let HostState::Unreachable { why, hint, .. } = facts.hosts.get(host)? else { return None };
    let finding = Finding::on(host, severity, HOST_UNREACHABLE, format!("This host is unreachable: {why}."));
    Some(finding.hint(hint.as_deref().unwrap_or(super::hosts::CHECK)))
}
