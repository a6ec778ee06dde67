//! The results of requests to a resident shell.

use crate::language::{tr, user_on_machine};
use crate::shell::JobScript;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use super::frame::Frame;

/// The largest output of a step, in bytes. The shell sends at most 64 KiB, but invalid UTF-8 grows when it is decoded.
const LARGEST_OUTPUT: usize = 256 * 1024;

/// How a job ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobEnd {
    /// All steps succeeded.
    Done,
    /// A step failed, and the steps after it did not run.
    Failed {
        /// Its index.
        step: usize,
        /// Its exit status, 124 if it timed out.
        rc: i32,
        /// Its output, at most the last 64 KiB.
        output: String,
    },
    /// A precondition failed, and no step ran.
    Fenced {
        /// The title of the precondition.
        guard: String,
        /// Its output.
        output: String,
    },
    /// The job was cancelled.
    Stopped {
        /// The first step that did not run.
        next: usize,
    },
}

/// Follows a job by its frames.
pub(super) struct JobProgress<'a> {
    script: &'a JobScript,
    /// The first step that has not ended.
    step: usize,
    is_running: bool,
    output: String,
    /// How the job ends, as far as the frames have shown.
    pub(super) end: JobEnd,
}

impl<'a> JobProgress<'a> {
    pub(super) fn new(script: &'a JobScript) -> Self {
        Self { script, step: 0, is_running: false, output: String::new(), end: JobEnd::Done }
    }

    /// Processes a frame. Returns `false` if a correct shell cannot send it at this point of the job.
    pub(super) fn accept(&mut self, frame: &Frame) -> bool {
        let is_open = self.end == JobEnd::Done;
        let is_between_steps = is_open && !self.is_running;
        let steps = self.script.steps.len();

        match frame {
            Frame::Output(line) => {
                self.output.push_str(line);
                self.output.push('\n');
                is_open && self.output.len() <= LARGEST_OUTPUT
            }
            Frame::Begin(step) => {
                self.output.clear();
                self.is_running = true;
                is_between_steps && *step == self.step && *step < steps
            }
            Frame::End(step, rc, _) => {
                let is_valid = self.is_running && *step == self.step;
                self.is_running = false;
                self.step += 1;
                if *rc != 0 {
                    self.end =
                        JobEnd::Failed { step: *step, rc: *rc, output: std::mem::take(&mut self.output) };
                }
                is_valid
            }
            Frame::PreconditionFailed(guard) => {
                let title = self.script.guards.get(*guard).map(|(title, _)| title.clone());
                let is_valid = is_between_steps && self.step == 0 && title.is_some();
                let output = std::mem::take(&mut self.output);
                self.end = JobEnd::Fenced { guard: title.unwrap_or_default(), output };
                is_valid
            }
            Frame::Stopped(next) => {
                self.end = JobEnd::Stopped { next: *next };
                is_between_steps && *next == self.step && *next < steps
            }
            Frame::Done => !is_open || (is_between_steps && self.step == steps),
            _ => false,
        }
    }
}

/// The result of a read-only script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Its output.
    pub text: String,
    /// Its exit status, 124 if it timed out.
    pub rc: i32,
    /// The other run that holds the lease.
    pub holder: Option<Holder>,
}

/// The run that holds a lease, as it recorded itself on the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holder {
    /// The run's name, empty if it could not be read.
    pub run: String,
    /// `JOB/INDEX`, or `-` between jobs.
    pub step: String,
    /// When the step started, in seconds since the epoch by the host's clock.
    pub since: u64,
    /// The time limit of the step, in seconds.
    pub limit: u64,
    /// When the run took the lease, in seconds since the epoch by the host's clock, 0 if unknown.
    pub leased_at: u64,
    /// Who started the run and where: `alice on bastion-1`.
    pub started_by: Option<String>,
}

impl Holder {
    pub(super) fn parse(text: &str) -> Self {
        let mut words = text.splitn(7, ' ');
        let mut word = || words.next().unwrap_or_default();
        let (run, step) = (word().to_owned(), word().to_owned());
        let mut number = || word().parse().unwrap_or_default();
        let (since, limit, _process, leased_at) = (number(), number(), number(), number());
        Self { run, step, since, limit, leased_at, started_by: displayable(word()) }
    }

    /// `alice on bastion-1, started 3 min ago`. `now` is the host's time in seconds since the epoch.
    pub fn describe(&self, now: u64) -> String {
        let who =
            self.started_by.as_deref().map_or_else(|| tr!("an unknown user", "未知用户"), user_on_machine);
        let seconds = now.saturating_sub(self.leased_at);
        match (self.leased_at, seconds) {
            (0, _) => who,
            (_, 0..60) => tr!("{who}, started {seconds} s ago", "{who}，{seconds} 秒前开始"),
            (_, 60..7200) => tr!("{who}, started {} min ago", "{who}，{} 分钟前开始", seconds / 60),
            _ => tr!("{who}, started {} h ago", "{who}，{} 小时前开始", seconds / 3600),
        }
    }
}

/// Returns a text only if it can be shown: 1 to 100 characters, no control characters.
pub(super) fn displayable(text: &str) -> Option<String> {
    let is_displayable =
        !text.is_empty() && text.chars().count() <= 100 && !text.chars().any(char::is_control);
    is_displayable.then(|| text.to_owned())
}

/// The answer to a request for the lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lease {
    /// This session holds the lease until the session and all processes it started have ended.
    Leased {
        /// Another run held the lease since this session's first observation, so the facts may be out of date.
        stale: bool,
    },
    /// Another run holds the lease.
    Busy(Holder),
}

/// The host's clock compared with the clock of this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockSample {
    /// The host's time minus this machine's time, in milliseconds.
    pub offset_ms: i64,
    /// The largest error of the offset, in either direction.
    pub uncertainty: Duration,
}

impl ClockSample {
    /// The host read its clock between the sending of the shell's program and the arrival of `stamp`.
    pub(super) fn read(stamp: &str, (sent, sent_at): (Instant, SystemTime)) -> Option<Self> {
        let digits: String = stamp.chars().take_while(char::is_ascii_digit).collect();
        let number: i64 = digits.parse().ok()?;
        let host_ms = if digits.len() > 15 { number / 1_000_000 } else { number.checked_mul(1000)? };
        let trip = sent.elapsed();
        let ours = sent_at.duration_since(UNIX_EPOCH).ok()? + trip / 2;
        let ours_ms = i64::try_from(ours.as_millis()).ok()?;
        let resolution = if digits.len() > 15 { Duration::ZERO } else { Duration::from_secs(1) };
        Some(Self { offset_ms: host_ms - ours_ms, uncertainty: trip / 2 + resolution })
    }
}
