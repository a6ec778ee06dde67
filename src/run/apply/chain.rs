//! Chooses the batches that are sent in one request with the batch before them. Each of them saves a round trip.

use std::collections::VecDeque;
use std::time::Duration;

use super::batch::{self, Batch};
use super::scheduler::Scheduler;
use super::wait;
use crate::inventory::model::Transfer;
use crate::plan::model::{Action, Job, Risk};
use crate::plan::script::script;
use crate::shell::JobScript;

/// Steps with a longer time limit may take a while. By their end, a more urgent job may be ready.
const QUICK: Duration = Duration::from_secs(30);

/// A batch of the job `index`, and what the host runs for it.
pub(super) struct BatchScript {
    pub(super) index: usize,
    pub(super) batch: Batch,
    pub(super) script: JobScript,
}

impl BatchScript {
    /// Renders it only now, because the scripts of a whole plan take megabytes.
    pub(super) fn new(scheduler: &Scheduler<'_>, transfer: Transfer, index: usize, batch: Batch) -> Self {
        let whole = script(scheduler.job(index), transfer);
        let script = match &batch {
            Batch::Preconditions | Batch::Stage(_) => batch::excerpt(&whole, 0..0, true),
            Batch::Shell(steps) => batch::excerpt(&whole, steps.clone(), !scheduler.is_checked(index)),
            Batch::Wait(step) => {
                let after = batch::after_wait(scheduler.job(index), *step);
                wait::slice(&whole, *step, after, scheduler.slice(index))
            }
        };
        Self { index, batch, script }
    }
}

/// The batches that the host would run next if `first` and each of them succeeded.
pub(super) fn after(
    first: &BatchScript,
    scheduler: &Scheduler<'_>,
    transfer: Transfer,
) -> VecDeque<BatchScript> {
    let (mut future, mut chain) = (scheduler.clone(), VecDeque::new());
    loop {
        let last = chain.back().unwrap_or(first);
        let job = future.job(last.index);
        let steps = match &last.batch {
            Batch::Preconditions => 0..0,
            Batch::Shell(steps) => steps.clone(),
            Batch::Wait(_) | Batch::Stage(_) => return chain,
        };
        future.advance(last.index, steps.end);
        let steps = &job.steps[steps];
        // Other hosts get a new secret through this shell, so it must be idle.
        if steps.iter().any(|step| matches!(step.action, Action::Secret { .. })) {
            return chain;
        }
        let Some((index, batch)) = future.next_for_shell(&job.host, |_| false) else { return chain };
        let next = future.job(index);
        let continues = index == last.index || next.after.contains(&job.id);
        let is_quick = steps.iter().all(|step| step.limit <= QUICK);
        if !(continues || is_quick) || !runs_unattended(next, &batch, future.is_checked(index)) {
            return chain;
        }
        chain.push_back(BatchScript::new(&future, transfer, index, batch));
    }
}

/// Whether a batch needs nothing from this program, and does no harm if the run has stopped starting jobs.
fn runs_unattended(job: &Job, batch: &Batch, is_checked: bool) -> bool {
    let steps = match batch {
        Batch::Preconditions | Batch::Stage(_) => &[],
        Batch::Shell(steps) => &job.steps[steps.clone()],
        Batch::Wait(step) => &job.steps[*step..batch::after_wait(job, *step).end],
    };
    let is_read = |action: &Action| matches!(action, Action::Await(probe) if probe.reader.is_some());
    (is_checked || job.guards.iter().all(|guard| guard.test.reader.is_none()))
        && steps.iter().all(|step| step.risk == Risk::None && !is_read(&step.action))
        && batch::secrets(steps).next().is_none()
}
