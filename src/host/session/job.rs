//! Sends jobs to the shell and follows them.

use std::fmt::Write as _;

use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

use super::{END, Frame, JobEnd, Session, ShellInput, seconds, timed_out};
use crate::host::HostError;
use crate::host::answer::JobProgress;
use crate::host::cancel::Cancel;
use crate::limits;
use crate::shell::{JobScript, quote, runtime_for};

/// Jobs that the shell is running. Any input would stop them, so the session sends nothing while this exists.
pub(crate) struct SentJobs(OwnedMutexGuard<ShellInput>);

impl Session {
    /// Runs a job and passes each of its frames to `on_frame`. After `cancel`, the current step still ends, and then
    /// the session can only be closed.
    pub async fn job(
        &mut self,
        script: &JobScript,
        cancel: &Cancel,
        on_frame: &mut (dyn FnMut(&Frame) + Send),
    ) -> Result<JobEnd, HostError> {
        let mut sent = self.send_jobs(script, []).await?;
        self.follow_job(&mut sent, script, cancel, on_frame).await
    }

    /// Sends jobs in one request. Each of the `next` ones starts only if all jobs before it have succeeded.
    pub(crate) async fn send_jobs<'s>(
        &mut self,
        first: &JobScript,
        next: impl IntoIterator<Item = &'s JobScript>,
    ) -> Result<SentJobs, HostError> {
        let next =
            next.into_iter().map(|script| format!("next_job {}\n{}", quote(&script.id), job_text(script)));
        let jobs = job_text(first) + &next.collect::<String>();
        let runtime = if self.has_default_runtime { runtime_for(&jobs) } else { String::new() };
        let text = format!("use_runtime {}\n{jobs}{END}", quote(&runtime));
        Ok(SentJobs(self.send(&format!("job {} {}\n{text}", first.id, text.len())).await?))
    }

    /// Like [`Self::job`], for the next one of the jobs that were sent.
    pub(crate) async fn follow_job(
        &mut self,
        SentJobs(input): &mut SentJobs,
        script: &JobScript,
        cancel: &Cancel,
        on_frame: &mut (dyn FnMut(&Frame) + Send),
    ) -> Result<JobEnd, HostError> {
        let mut progress = JobProgress::new(script);
        let mut limit =
            limits::QUICK * u32::try_from(script.guards.len()).unwrap_or(1) + self.deadlines.answer;
        let mut deadline = Instant::now() + limit;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let frame = tokio::select! {
                frame = tokio::time::timeout(left, self.answer()) => frame.map_err(|_| timed_out(limit))??,
                () = cancel.cancelled(), if input.is_some() => {
                    **input = None;
                    continue;
                }
            };
            if !progress.accept(&frame) {
                return Err(self.unexpected(&frame));
            }
            on_frame(&frame);
            match frame {
                Frame::Begin(step) => {
                    limit = script
                        .steps
                        .get(step)
                        .map_or(self.deadlines.answer, |step| step.limit + self.deadlines.answer);
                    deadline = Instant::now() + limit;
                }
                Frame::End(..) => {
                    limit = self.deadlines.answer;
                    deadline = Instant::now() + limit;
                }
                Frame::Done => return Ok(progress.end),
                _ => {}
            }
        }
    }
}

fn job_text(script: &JobScript) -> String {
    let mut text = String::new();
    for (index, (_, test)) in script.guards.iter().enumerate() {
        let _ = writeln!(text, "precondition {index} {} {}", seconds(limits::QUICK), quote(test));
    }
    for (index, step) in script.steps.iter().enumerate() {
        let _ = writeln!(text, "step {index} {} {}", seconds(step.limit), quote(&step.text));
    }
    text
}
