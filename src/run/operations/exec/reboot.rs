//! Waits until a command has ended, and until its host is back if the command shuts it down.

use std::time::{Duration, Instant};

use super::{CommandEnd, CommandHosts, CommandResult, Execution, PAUSE};
use crate::event::Event;
use crate::language::tr;
use crate::resource::{HostName, ResourceId};
use crate::run::Operator;
use crate::services::exec::CommandState;

impl<H: CommandHosts, O: Operator> Execution<'_, H, O> {
    /// The result of the command on a host. Returns at once if it has ended and no shutdown is pending.
    pub(super) async fn await_end(&mut self, host: &HostName) -> CommandResult {
        let job = format!("exec.reboot@{host}");
        let (started, mut paused) = (Instant::now(), Duration::ZERO);
        let (mut last, mut reported) = (CommandState::default(), String::new());

        loop {
            let answer = self.state(host).await;
            let observed = match &answer {
                Ok(state) if state.is_running => tr!("the command is still running", "命令仍在运行"),
                Ok(state) if state.is_shutting_down && state.has_started => {
                    tr!("it is shutting down", "正在关机")
                }
                Ok(state) => {
                    if !paused.is_zero() {
                        self.announce_end(job, host, state.has_rebooted, started.elapsed());
                    }

                    // A forced reboot loses what was not yet on the disk.
                    let known = if last.status.is_some() && state.status.is_none() { &last } else { state };
                    let ended = CommandState { is_running: false, is_shutting_down: false, ..known.clone() };
                    return CommandResult::of(CommandState { has_rebooted: state.has_rebooted, ..ended });
                }
                Err(why) => why.clone(),
            };

            let has_timed_out = paused.max(started.elapsed()) >= self.request.limit;
            if self.cancel.is_cancelled() || has_timed_out {
                let result = match answer {
                    Ok(state) => CommandResult::of(state),
                    Err(why) => CommandResult { end: CommandEnd::Lost(why), ..CommandResult::of(last) },
                };
                return CommandResult { is_unverified: true, ..result };
            }

            if paused.is_zero() {
                self.announce_wait(&job, host);
            }
            if observed != reported {
                reported.clone_from(&observed);
                self.events.emit(Event::StepWaiting {
                    job: job.clone(),
                    step: 0,
                    host: host.clone(),
                    observed,
                });
            }

            last = answer.unwrap_or(last);
            self.hosts.pause(PAUSE).await;
            paused += PAUSE;
        }
    }

    fn announce_end(&self, job: String, host: &HostName, changed: bool, elapsed: Duration) {
        self.events.emit(Event::StepFinished {
            job: job.clone(),
            step: 0,
            host: host.clone(),
            changed,
            elapsed,
        });
        self.events.emit(Event::JobFinished { job, host: host.clone() });
    }

    async fn state(&mut self, host: &HostName) -> Result<CommandState, String> {
        let mut states = self.hosts.states(self.request, std::slice::from_ref(host)).await;
        states.remove(host).unwrap_or_else(|| Err(tr!("its state was not read", "没有读取它的状态")))
    }

    fn announce_wait(&self, job: &str, host: &HostName) {
        self.events.emit(Event::JobStarted {
            job: job.to_owned(),
            stage: "exec".to_owned(),
            host: host.clone(),
        });
        self.events.emit(Event::StepStarted {
            job: job.to_owned(),
            step: 0,
            host: host.clone(),
            resource: ResourceId::new("exec", "reboot"),
            title: tr!("wait until the host is back", "等待主机恢复"),
        });
    }
}
