//! Decides which batch of which job runs next on each host. Has no side effects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::batch::{self, Batch};
use super::diagnose::StuckDetector;
use crate::limits::Pace;
use crate::plan::model::{Job, JobId, Plan};
use crate::resource::HostName;

/// How long a host repeats the probe of a wait before it reports.
const SLICE: Duration = Duration::from_secs(2);
/// The same if other jobs may need the shell of the host.
const SHORT_SLICE: Duration = Duration::from_millis(500);

/// The progress of all jobs of a plan. Methods identify a job by its index in the plan.
#[derive(Clone)]
pub(super) struct Scheduler<'a> {
    plan: &'a Plan,
    /// For each job, the jobs that it waits for. One that is not in the plan was done before.
    before: Arc<[Vec<usize>]>,
    jobs: Vec<JobRun>,
    /// How many batches have started.
    started: u64,
}

/// The progress of a job.
#[derive(Clone)]
struct JobRun {
    state: JobState,
    /// Whether its preconditions have held.
    is_checked: bool,
    /// The next step.
    step: usize,
    wait: Option<Wait>,
    /// The number of its last batch, to let waiting jobs take turns.
    last_batch: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum JobState {
    /// Not started.
    Pending,
    /// Started, but no batch is running.
    Idle,
    /// A batch is running.
    Running,
    /// All steps have succeeded.
    Done,
    /// It failed, a precondition did not hold, or its host was disconnected.
    Abandoned,
}

/// The state of a waiting step.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    /// When it started.
    pub(super) started: Instant,
    /// How much of its limit is used up, and when that was counted.
    spent: (Duration, Instant),
    /// The last observation.
    pub(super) observed: String,
    /// Whether it can still succeed.
    pub(super) detector: StuckDetector,
}

impl<'a> Scheduler<'a> {
    pub(super) fn new(plan: &'a Plan) -> Self {
        let indexes: BTreeMap<&JobId, usize> = plan.jobs.iter().map(|job| &job.id).zip(0..).collect();

        let (mut before, mut jobs) = (Vec::new(), Vec::new());
        for job in &plan.jobs {
            before.push(job.after.iter().filter_map(|id| indexes.get(id).copied()).collect());
            jobs.push(JobRun {
                state: JobState::Pending,
                is_checked: false,
                step: 0,
                wait: None,
                last_batch: 0,
            });
        }
        Self { plan, before: before.into(), jobs, started: 0 }
    }

    pub(super) fn job(&self, index: usize) -> &'a Job {
        &self.plan.jobs[index]
    }

    /// The batches that can start now, in the order of the plan.
    pub(super) fn ready(&self) -> impl Iterator<Item = (usize, Batch)> {
        (0..self.jobs.len()).filter_map(|index| {
            let run = &self.jobs[index];
            let is_ready = match run.state {
                JobState::Idle => true,
                JobState::Pending => {
                    self.before[index].iter().all(|job| self.jobs[*job].state == JobState::Done)
                }
                JobState::Running | JobState::Done | JobState::Abandoned => false,
            };
            is_ready.then(|| Some((index, batch::next(self.job(index), run.is_checked, run.step)?)))?
        })
    }

    /// The next batch for the shell of a host, except from `excluded` jobs. Waits come last, and waiting jobs take turns.
    pub(super) fn next_for_shell(
        &self,
        host: &HostName,
        excluded: impl Fn(usize) -> bool,
    ) -> Option<(usize, Batch)> {
        self.ready()
            .filter(|(index, batch)| {
                self.job(*index).host == *host && !matches!(batch, Batch::Stage(_)) && !excluded(*index)
            })
            .min_by_key(|(index, batch)| match batch {
                Batch::Wait(_) => (1, self.jobs[*index].last_batch),
                _ => (0, 0),
            })
    }

    /// How long the next slice of the job's wait is.
    pub(super) fn slice(&self, index: usize) -> Duration {
        self.remaining_wait(index).min(if self.has_other_jobs(index) { SHORT_SLICE } else { SLICE })
    }

    /// Whether the host of a job has other unfinished jobs that do not wait for it.
    fn has_other_jobs(&self, index: usize) -> bool {
        let own = self.job(index);
        let mut held_back = BTreeSet::from([&own.id]);
        // A job comes after those that it waits for.
        for job in &self.plan.jobs {
            if job.after.iter().any(|id| held_back.contains(id)) {
                held_back.insert(&job.id);
            }
        }
        self.plan.jobs.iter().zip(&self.jobs).any(|(job, run)| {
            job.host == own.host
                && !held_back.contains(&job.id)
                && !matches!(run.state, JobState::Done | JobState::Abandoned)
        })
    }

    /// Marks a batch of the job as running. Returns whether it is the first one.
    pub(super) fn start(&mut self, index: usize) -> bool {
        let run = &mut self.jobs[index];
        let is_first = run.state == JobState::Pending;
        run.state = JobState::Running;
        self.started += 1;
        run.last_batch = self.started;
        is_first
    }

    /// Whether the preconditions of the job have held.
    pub(super) fn is_checked(&self, index: usize) -> bool {
        self.jobs[index].is_checked
    }

    /// Marks the running batch as successful. `step` is the next step. Returns whether the job is done.
    pub(super) fn advance(&mut self, index: usize, step: usize) -> bool {
        let is_done = step >= self.job(index).steps.len();
        let run = &mut self.jobs[index];
        run.is_checked = true;
        run.step = step;
        run.wait = None;
        run.state = if is_done { JobState::Done } else { JobState::Idle };
        is_done
    }

    /// Continues the wait of the job later. Returns whether `observed` is new.
    pub(super) fn continue_wait(&mut self, index: usize, observed: &str, detector: StuckDetector) -> bool {
        let run = &mut self.jobs[index];
        run.state = JobState::Idle;
        let Some(wait) = &mut run.wait else { return false };
        wait.detector = detector;
        let is_new = wait.observed != observed;
        if is_new {
            observed.clone_into(&mut wait.observed);
        }
        is_new
    }

    /// The wait of the job, and whether it starts now.
    pub(super) fn wait(&mut self, index: usize) -> (Wait, bool) {
        let wait = &mut self.jobs[index].wait;
        let is_new = wait.is_none();
        (
            wait.get_or_insert_with(|| Wait {
                started: Instant::now(),
                spent: (Duration::ZERO, Instant::now()),
                observed: String::new(),
                detector: StuckDetector::default(),
            })
            .clone(),
            is_new,
        )
    }

    fn limit(&self, index: usize) -> Duration {
        self.job(index).steps.get(self.jobs[index].step).map_or(Duration::ZERO, |step| step.limit)
    }

    /// Counts the time since the last call against the limit of the job's wait. It counts less while a host is slow.
    pub(super) fn spend_wait(&mut self, index: usize, pace: Pace) {
        let limit = self.limit(index);
        if let Some(Wait { spent: (spent, counted), .. }) = &mut self.jobs[index].wait {
            *spent += pace.spent(limit, std::mem::replace(counted, Instant::now()).elapsed());
        }
    }

    /// Returns what is left of the limit of the job's waiting step.
    pub(super) fn remaining_wait(&self, index: usize) -> Duration {
        let spent = self.jobs[index].wait.as_ref().map_or(Duration::ZERO, |wait| wait.spent.0);
        self.limit(index).saturating_sub(spent)
    }

    /// Runs no more steps of the job.
    pub(super) fn abandon(&mut self, index: usize) {
        self.jobs[index].state = JobState::Abandoned;
    }

    /// Whether all other jobs with the name of this one are done.
    pub(super) fn is_last(&self, index: usize) -> bool {
        let name = self.job(index).id.name();
        (0..self.jobs.len())
            .filter(|other| *other != index && self.job(*other).id.name() == name)
            .all(|other| self.jobs[other].state == JobState::Done)
    }

    /// Whether every job is done.
    pub(super) fn is_complete(&self) -> bool {
        self.jobs.iter().all(|run| run.state == JobState::Done)
    }

    /// The finished jobs for which a job in `later` waited directly.
    pub(super) fn finished_before(&self, later: &[&JobId]) -> impl Iterator<Item = &'a Job> {
        let later = self.plan.jobs.iter().filter(|job| later.contains(&&job.id));
        let before: BTreeSet<&JobId> = later.flat_map(|job| &job.after).collect();
        let jobs = self.plan.jobs.iter().zip(&self.jobs);
        jobs.filter(move |(job, run)| run.state == JobState::Done && before.contains(&job.id))
            .map(|(job, _)| job)
    }

    /// The jobs that are neither done nor abandoned.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = usize> {
        (0..self.jobs.len())
            .filter(|index| !matches!(self.jobs[*index].state, JobState::Done | JobState::Abandoned))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::samples::waiting;

    #[test]
    fn jobs_behind_a_wait_do_not_need_its_shell() {
        let mut plan = waiting().plan;
        let wait = plan.jobs[0].clone();
        let job = |what, host: &HostName, after: &[&Job]| Job {
            id: JobId::new(what, host),
            host: host.clone(),
            after: after.iter().map(|job| job.id.clone()).collect(),
            ..wait.clone()
        };
        let elsewhere = job("next", &HostName::new("elsewhere"), &[&wait]);
        let last = job("last", &wait.host, &[&elsewhere]);
        plan.jobs = vec![wait.clone(), elsewhere, last];
        assert!(!Scheduler::new(&plan).has_other_jobs(0));

        plan.jobs.push(job("independent", &wait.host, &[]));
        let mut scheduler = Scheduler::new(&plan);
        assert!(scheduler.has_other_jobs(0));
        scheduler.advance(3, wait.steps.len());
        assert!(!scheduler.has_other_jobs(0));
    }
}
