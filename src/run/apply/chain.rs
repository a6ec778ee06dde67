//! Chooses the batches that are sent in one request with the batch before them. Each of them saves a round trip.

use std::collections::{BTreeSet, VecDeque};

use super::batch::{self, Batch};
use super::scheduler::Scheduler;
use super::values::SecretValues;
use super::wait;
use crate::inventory::model::Transfer;
use crate::limits;
use crate::plan::model::{Action, Job, Risk, SecretChange, Step};
use crate::plan::script::script;
use crate::shell::JobScript;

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

    /// Its steps, unless it is a wait or a transfer.
    pub(super) fn steps<'p>(&self, scheduler: &Scheduler<'p>) -> &'p [Step] {
        match &self.batch {
            Batch::Shell(steps) => &scheduler.job(self.index).steps[steps.clone()],
            _ => &[],
        }
    }

    pub(super) fn is_quick(&self, scheduler: &Scheduler<'_>) -> bool {
        !matches!(self.batch, Batch::Wait(_))
            && self.steps(scheduler).iter().all(|step| step.limit <= limits::QUICK)
    }
}

/// The batches that the host would run next if `first` and each of them succeeded.
pub(super) fn after(
    first: &BatchScript,
    scheduler: &Scheduler<'_>,
    secrets: &SecretValues<'_>,
    transfer: Transfer,
) -> VecDeque<BatchScript> {
    let (mut future, mut chain) = (scheduler.clone(), VecDeque::new());
    let (mut sent_secrets, mut has_new_secret) = (BTreeSet::new(), false);
    loop {
        let last = chain.back().unwrap_or(first);
        let job = future.job(last.index);
        let end = match &last.batch {
            Batch::Preconditions => 0,
            Batch::Shell(steps) => steps.end,
            Batch::Wait(_) | Batch::Stage(_) => return chain,
        };
        future.advance(last.index, end);
        sent_secrets.extend(batch::secrets(last.steps(&future)).map(|(id, _)| id));
        has_new_secret |= last.steps(&future).iter().any(creates_secret);

        let Some((index, batch)) = future.next_for_shell(&job.host, |_| false) else { return chain };
        let next = future.job(index);
        let continues = index == last.index || next.after.contains(&job.id);
        if !(continues || last.is_quick(&future)) || !runs_unattended(next, &batch, future.is_checked(index))
        {
            return chain;
        }

        let next = BatchScript::new(&future, transfer, index, batch);
        // The values are sent before the request, so no earlier batch of it may use up or change one.
        let has_values = batch::secrets(next.steps(&future)).all(|(id, source)| {
            !sent_secrets.contains(&id)
                && source.is_some_and(|source| !sent_secrets.contains(&source.1) && secrets.has(&source))
        });
        // Other hosts get a new secret through this shell, so it must soon be idle.
        if !has_values || has_new_secret && !next.is_quick(&future) {
            return chain;
        }
        chain.push_back(next);
    }
}

fn creates_secret(step: &Step) -> bool {
    matches!(&step.action, Action::Secret { change, .. } if !matches!(change, SecretChange::Copy { .. }))
}

/// Whether a batch needs no decision of this program, and does no harm if the run has stopped starting jobs.
fn runs_unattended(job: &Job, batch: &Batch, is_checked: bool) -> bool {
    let steps = match batch {
        Batch::Preconditions | Batch::Stage(_) => &[],
        Batch::Shell(steps) => &job.steps[steps.clone()],
        Batch::Wait(step) => &job.steps[*step..batch::after_wait(job, *step).end],
    };
    let is_read = |action: &Action| matches!(action, Action::Await(probe) if probe.reader.is_some());
    (is_checked || job.guards.iter().all(|guard| guard.test.reader.is_none()))
        && steps.iter().all(|step| step.risk == Risk::None && !is_read(&step.action))
}
