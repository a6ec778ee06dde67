//! `exec`: runs a command on hosts, all at once or one at a time.
//!
//! Unlike other operations, it keeps its connections from the first part to the last, so that no other run changes the cluster while a
//! host is drained. The parts around the command go through [`converge()`]. The command does not: its plan is applied only once.

mod reboot;
mod report;

use std::collections::BTreeMap;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::event::EventSink;
use crate::facts::{Facts, HostState};
use crate::inventory::Inventory;
use crate::plan::exec::ExecRequest;
use crate::plan::goal::Goal;
use crate::plan::model::{Finding, Plan, Planning};
use crate::planner;
use crate::resource::HostName;
use crate::run::apply::{ApplyOutcome, FailedStep, FailureKind};
use crate::run::{Cluster, Operator, Outcome, RunError, RunResult, converge};
use crate::services::exec::{self, ExecPart};

use crate::services::exec::CommandState;
pub use report::{CommandEnd, CommandResult, ExecReport};

/// The time between two questions to a host that is not ready.
const PAUSE: Duration = Duration::from_secs(1);
/// How often a part is planned again while a finding blocks it. Kuboard needs up to 15 s to notice that etcd works.
const ATTEMPTS: usize = 16;

/// Hosts that can tell what became of a command.
#[cfg_attr(
    feature = "internals",
    expect(async_fn_in_trait, reason = "used as a bound only, on one thread's stack")
)]
pub trait CommandHosts: Cluster {
    /// Asks these hosts, over a new connection if necessary. An error says why a host is unreachable.
    async fn states(
        &mut self,
        request: &ExecRequest,
        hosts: &[HostName],
    ) -> BTreeMap<HostName, Result<CommandState, String>>;
    /// Lets time pass.
    async fn pause(&mut self, length: Duration);
}

/// A request with its hosts and its user.
pub struct Execution<'a, H, O> {
    /// The cluster.
    pub inventory: &'a Inventory,
    /// The command.
    pub request: &'a ExecRequest,
    /// The hosts of the cluster.
    pub hosts: &'a mut H,
    /// Confirms the whole request, once.
    pub operator: &'a mut O,
    /// Receives the progress of waits between the plans.
    pub events: &'a dyn EventSink,
    /// Ends the run.
    pub cancel: &'a CancellationToken,
}

impl<H: CommandHosts, O: Operator> Execution<'_, H, O> {
    /// Observes the hosts and plans the whole request, without a change.
    pub async fn plan(&mut self) -> (Facts, Planning) {
        let facts = self.hosts.observe().await;
        let mut planning = planner::plan(self.inventory, &facts, &Goal::Exec(Box::new(self.request.clone())));
        if self.request.is_rolling {
            planning.findings.extend(self.shutdowns(&facts).await);
            planning.findings.sort();
        }
        (facts, planning)
    }

    /// Plans, confirms and runs the request.
    pub async fn run(mut self) -> ExecReport {
        let cancel = self.cancel;
        let (facts, planning) = tokio::select! {
            planned = self.plan() => planned,
            () = cancel.cancelled() => Default::default(),
        };
        self.operator.planned(1, &planning, &facts);
        let hosts = self.request.hosts.iter().map(|host| (host.clone(), before(&facts, host))).collect();
        let mut report = ExecReport { hosts, outcome: Outcome::blocked(planning, facts), error: None };
        let Outcome { planning, facts, .. } = &report.outcome;
        if !cancel.is_cancelled() && (planning.is_blocked() || planning.plan.is_empty()) {
            return report;
        }
        if cancel.is_cancelled() || !self.operator.confirm(planning, facts).await {
            report.outcome.result = RunResult::Declined;
        } else {
            report.outcome.result = RunResult::Converged;
            let run = if self.request.is_rolling {
                self.roll(&mut report).await
            } else {
                self.at_once(&mut report).await
            };
            report.error = run.err();
        }
        if cancel.is_cancelled() && !report.is_success() {
            report.outcome.result = RunResult::Interrupted;
        }
        report
    }

    async fn at_once(&mut self, report: &mut ExecReport) -> Result<(), RunError> {
        let reachable = self.request.hosts.iter().filter(|host| report.outcome.facts.host(host).is_some());
        let hosts: Vec<HostName> = reachable.cloned().collect();
        let mut applied = self.start(&hosts, report).await?;
        if applied.other_run {
            // Nothing was applied, and the command does not depend on what the other run has changed.
            applied = self.start(&hosts, report).await?;
        }
        for (host, state) in self.hosts.states(self.request, &hosts).await {
            let result = match state {
                Ok(state) if state.is_running && applied.disconnected.contains_key(&host) => {
                    self.await_end(&host).await
                }
                Ok(state) => CommandResult::of(state),
                Err(why) => CommandResult { end: CommandEnd::Lost(why), ..CommandResult::default() },
            };
            report.hosts.insert(host, CommandResult { is_unverified: false, ..result });
        }
        Ok(())
    }

    async fn roll(&mut self, report: &mut ExecReport) -> Result<(), RunError> {
        let mut waiting = self.request.hosts.clone();
        while !waiting.is_empty() {
            waiting = exec::order(self.inventory, &report.outcome.facts, self.request, &waiting);
            let host = waiting.remove(0);

            self.operator.turn_begins(&host, self.request.hosts.len() - waiting.len());
            self.turn(&host, &waiting, report).await?;
            self.operator.turn_ended(&host, &report.hosts[&host]);
            if !report.outcome.is_success() || !report.hosts[&host].is_done() {
                break;
            }
        }
        Ok(())
    }

    async fn turn(
        &mut self,
        host: &HostName,
        waiting: &[HostName],
        report: &mut ExecReport,
    ) -> Result<(), RunError> {
        self.reach(ExecPart::Drain { host, waiting }, report).await?;
        let before = report.outcome.facts.clone();

        if report.outcome.is_success() {
            let shutdowns = self.shutdowns(&report.outcome.facts).await;
            if shutdowns.is_empty() {
                let applied = self.start(std::slice::from_ref(host), report).await?;
                let result = self.await_end(host).await;
                if result.has_not_run() && report.outcome.is_success() {
                    report.outcome.replan_reasons = applied.replan_reasons();
                    report.outcome.result = RunResult::NotConverged;
                }
                report.hosts.insert(host.clone(), result);
            } else {
                report.outcome.planning.findings.extend(shutdowns);
                report.outcome.result = RunResult::Blocked;
            }
        }

        let result = report.hosts[host].clone();
        if result.has_not_run() {
            return self.reach(ExecPart::Release, report).await;
        }

        // Also after a command that failed, the host gets its requests back if its services work.
        report.hosts.insert(host.clone(), CommandResult { is_unverified: true, ..result.clone() });
        if !result.is_unverified && report.outcome.is_success() {
            self.resume(host, &before, report).await?;
            let is_unverified = !report.outcome.is_success();
            report.hosts.insert(host.clone(), CommandResult { is_unverified, ..result });
        }
        Ok(())
    }

    /// Waits for the services of a host, and ends its drain if a new observation shows no fault that was not there `before`.
    async fn resume(
        &mut self,
        host: &HostName,
        before: &Facts,
        report: &mut ExecReport,
    ) -> Result<(), RunError> {
        self.reach(ExecPart::Await(host), report).await?;
        if report.outcome.is_success() {
            self.reach(ExecPart::Resume { host, before }, report).await?;
        }

        let outcome = &mut report.outcome;
        match outcome.result {
            // A wait rarely knows why it has failed.
            RunResult::Failed => {
                let now = self.hosts.observe().await;
                outcome.planning.findings.extend(planner::exec::new_faults(self.inventory, before, &now));
            }
            RunResult::Blocked if outcome.facts.host(host).is_some() => outcome.result = RunResult::Failed,
            _ => {}
        }
        Ok(())
    }

    /// Applies the plan that runs the command. Only the hosts know afterwards whether it has run.
    async fn start(&mut self, hosts: &[HostName], report: &mut ExecReport) -> Result<ApplyOutcome, RunError> {
        let outcome = &mut report.outcome;
        let planning =
            planner::exec::part(self.inventory, &outcome.facts, self.request, ExecPart::Run(hosts));
        let mut applied = self.hosts.apply(&planning.plan).await?;
        outcome.changed += applied.changed;
        // A shutdown kills the step, and the state on the host shows that.
        outcome
            .failed
            .extend(std::mem::take(&mut applied.failed).into_iter().filter(|failed| !is_killed(failed)));
        if !outcome.failed.is_empty() {
            outcome.result = RunResult::Failed;
        }
        Ok(applied)
    }

    /// Runs the loop of `up` for a part. The report keeps its first failure.
    async fn reach(&mut self, part: ExecPart<'_>, report: &mut ExecReport) -> Result<(), RunError> {
        let (inventory, request) = (self.inventory, self.request);
        let mut hosts = PartHosts {
            hosts: &mut *self.hosts,
            inventory,
            request,
            part,
            facts: Facts::default(),
            has_waited: false,
        };

        let mut attempts = 1;
        let outcome = loop {
            let outcome = converge(&mut hosts, &mut Confirmed(&mut *self.operator), self.cancel).await?;
            report.outcome.changed += outcome.changed;
            if outcome.result != RunResult::Blocked || attempts == ATTEMPTS {
                break outcome;
            }
            attempts += 1;
            hosts.hosts.pause(PAUSE).await;
        };

        if report.outcome.is_success() {
            let Outcome { changed, planning: earlier, .. } = &mut report.outcome;
            let mut findings = [std::mem::take(&mut earlier.findings), outcome.planning.findings].concat();
            findings.sort();
            findings.dedup();

            let result =
                if outcome.result == RunResult::Unchanged { RunResult::Converged } else { outcome.result };
            let planning = Planning { findings, ..outcome.planning };
            report.outcome = Outcome { result, changed: *changed, planning, ..outcome };
        }
        Ok(())
    }

    /// The findings about reachable hosts that are about to shut down.
    async fn shutdowns(&mut self, facts: &Facts) -> Vec<Finding> {
        let reachable: Vec<HostName> =
            facts.hosts.keys().filter(|host| facts.host(host).is_some()).cloned().collect();
        let states = self.hosts.states(self.request, &reachable).await;
        let stopping =
            states.iter().filter(|(_, state)| state.as_ref().is_ok_and(|state| state.is_shutting_down));
        stopping.map(|(host, _)| exec::shutting_down(host)).collect()
    }
}

/// The result of a host before the command starts.
fn before(facts: &Facts, host: &HostName) -> CommandResult {
    let end = match facts.hosts.get(host) {
        Some(HostState::Unreachable { why, .. }) => CommandEnd::Unreachable(why.clone()),
        _ => CommandEnd::NotRun,
    };
    CommandResult { end, ..CommandResult::default() }
}

fn is_killed(failed: &FailedStep) -> bool {
    matches!(failed.kind, FailureKind::Status(129..))
}

/// Hosts whose plans reach one part of a request.
struct PartHosts<'a, H> {
    hosts: &'a mut H,
    inventory: &'a Inventory,
    request: &'a ExecRequest,
    part: ExecPart<'a>,
    /// The last observation.
    facts: Facts,
    /// Whether all waits for the services have ended. No fact shows that, so they would be planned again.
    has_waited: bool,
}

impl<H: Cluster> Cluster for PartHosts<'_, H> {
    async fn observe(&mut self) -> Facts {
        if !self.has_waited {
            self.facts = self.hosts.observe().await;
        }
        self.facts.clone()
    }

    fn plan(&self, facts: &Facts) -> Planning {
        if self.has_waited {
            return Planning::default();
        }
        planner::exec::part(self.inventory, facts, self.request, self.part)
    }

    async fn lock(&mut self) -> bool {
        self.hosts.lock().await
    }

    async fn apply(&mut self, plan: &Plan) -> Result<ApplyOutcome, RunError> {
        let outcome = self.hosts.apply(plan).await?;
        self.has_waited =
            outcome.is_complete() && matches!(self.part, ExecPart::Await(_) | ExecPart::Resume { .. });
        Ok(outcome)
    }
}

/// A user who has confirmed the whole request.
struct Confirmed<'a, O>(&'a mut O);

impl<O: Operator> Operator for Confirmed<'_, O> {
    fn planned(&mut self, round: u32, planning: &Planning, facts: &Facts) {
        self.0.planned(round, planning, facts);
    }

    async fn confirm(&mut self, _planning: &Planning, _facts: &Facts) -> bool {
        true
    }
}
