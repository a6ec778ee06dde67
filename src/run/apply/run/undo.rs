//! Undoes finished jobs if a job after them has failed.

use super::Run;
use crate::host::session::JobEnd;
use crate::plan::model::{Job, JobId};
use crate::plan::script::script;
use crate::run::apply::events::{self, EventWriter};
use crate::run::apply::{Explanation, FailureKind};

impl Run<'_> {
    /// Runs the undo steps of each finished job that a failed job waited for.
    pub(super) async fn undo_jobs(&mut self) {
        let failed: Vec<&JobId> = self.outcome.failed.iter().map(|step| &step.job).collect();
        let jobs: Vec<Job> = self.scheduler.finished_before(&failed).filter_map(undo_job).collect();
        for job in jobs {
            // The connection was lost or the run was cancelled. The next run observes this host again.
            let Some(mut session) = self.idle.remove(&job.host) else { continue };
            let mut writer = EventWriter::new(&job, self.context.sink, 0);
            let script = script(&job, self.context.inventory.transfer);
            let end = session.job(&script, self.context.cancel, &mut |frame| writer.write(frame)).await;
            self.outcome.changed += writer.changed;
            match end {
                Ok(end) => {
                    if let JobEnd::Failed { step, rc, output } = end {
                        let (error, kind) = events::failure_reason(rc, &output, job.steps[step].limit);
                        self.undo_failed(&job, step, error, &output, kind);
                    }
                    self.idle.insert(job.host, session);
                }
                Err(error) => {
                    let message = error.message.clone();
                    self.undo_failed(&job, 0, message, "", FailureKind::Host(error));
                }
            }
        }
    }

    fn undo_failed(&mut self, job: &Job, step: usize, error: String, output: &str, kind: FailureKind) {
        let explanation = Explanation::default();
        let failure = events::step_failed(job, step, error, output, explanation, kind, self.context.sink);
        self.outcome.failed.extend(failure);
    }
}

/// The undo steps of a job as a new job; `None` if there are none.
fn undo_job(job: &Job) -> Option<Job> {
    let name = job.id.name();
    let undo = Job {
        id: JobId::new(&format!("{name}.undo"), &job.host),
        guards: Vec::new(),
        steps: job.undo.clone(),
        undo: Vec::new(),
        ..job.clone()
    };
    (!undo.steps.is_empty()).then_some(undo)
}
