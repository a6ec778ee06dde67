//! The resident shells and their leases, as in `src/host/shell.sh`, and the faults that hit them.

use std::ops::Range;
use std::rc::Rc;

use super::simulation::{Environment, JobState, Move, Outcome, SimPlan, Simulation, StepKind, StepResult};

/// The state of a host that the shells share.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug)]
pub struct SimHost {
    /// The shell that holds the lease. If it is killed, its running step keeps the lease until it ends.
    pub lease: Option<usize>,
    pub(crate) holder: Holder,
    pub disk_full: bool,
    /// How many steps have changed the host.
    pub edits: u32,
}

/// The content of the `holder` file: who has the lease, or had it last, and the current step.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
pub struct Holder {
    pub run: Option<usize>,
    /// Tells two shells of one run apart.
    pid: usize,
    /// Job and step.
    step: Option<(usize, usize)>,
}

impl Holder {
    /// Whether the change from this holder to `next` proves that a run is alive. An orphaned step can also end.
    pub(crate) fn shows_live_run(self, next: Self) -> bool {
        let ends = self.run == next.run && self.step.is_some() && next.step.is_none();
        self != next && !ends
    }
}

/// The connection between a run and a shell.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Link {
    Open,
    /// Both ends know that it is closed.
    Closed,
    /// No data arrives, and neither end knows it yet.
    Silent,
}

/// A shell on a host.
#[derive(Clone, Hash, Debug)]
pub struct Shell<P> {
    /// The slot of its run.
    slot: usize,
    /// The id of its run. The slot may have a new run by now.
    run_id: usize,
    host: usize,
    pid: usize,
    link: Link,
    alive: bool,
    /// The holder before the last observation, and whether another shell had the lease then.
    seen_holder: Option<(Holder, bool)>,
    work: Option<Work<P>>,
    /// A running step continues if its shell is killed.
    step_running: bool,
}

/// Steps of a job that a run has sent.
#[derive(Clone, Hash, Debug)]
struct Work<P> {
    plan: Rc<SimPlan<P>>,
    job: usize,
    steps: Range<usize>,
    check_preconditions: bool,
}

impl<P> Shell<P> {
    pub fn is_connected(&self) -> bool {
        self.alive && self.link == Link::Open
    }

    /// Whether the shell and its last step have ended.
    pub fn has_ended(&self) -> bool {
        !self.alive && !self.step_running
    }

    pub fn is_idle(&self) -> bool {
        self.work.is_none() && !self.step_running
    }
}

/// A fault. The first argument is the run or host that it hits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Fault {
    /// SIGKILL of a run: its connections close.
    KillRun(usize),
    /// The machine of a run loses power: its connections go silent.
    CutRunPower(usize),
    /// The connection of a run to a host closes.
    CloseConnection(usize, usize),
    /// The connection of a run to a host goes silent.
    SilenceConnection(usize, usize),
    /// SIGKILL of the shell of a run on a host. A running step continues.
    KillShell(usize, usize),
    /// A host loses power, after (`true`) or before the running step took effect.
    CutHostPower(usize, bool),
    /// A host boots.
    BootHost(usize),
    /// The disk of a host becomes full (`true`) or has free space again.
    SetDiskFull(usize, bool),
}

impl<E: Environment> Simulation<E> {
    pub(crate) fn shell_moves(&self, slot: usize, into: &mut Vec<Move>) {
        for (number, shell) in self.shells.iter().enumerate().filter(|(_, shell)| shell.slot == slot) {
            if shell.step_running {
                into.push(Move::EndStep(number));
            } else if shell.alive && shell.work.is_some() {
                into.push(Move::BeginStep(number));
            } else if shell.alive && shell.link == Link::Silent {
                into.push(Move::Watchdog(number));
            }
        }
    }

    // ---- connections and leases

    /// Opens a shell; `None` if the host is unreachable.
    pub(crate) fn open_shell(&mut self, run: usize, host: usize) -> Option<usize> {
        if !self.environment.is_on(host) {
            return None;
        }
        let run_id = self.runs[run].id;
        let pid = self.shells.iter().filter(|shell| shell.run_id == run_id && shell.host == host).count();
        self.shells.push(Shell {
            slot: run,
            run_id,
            host,
            pid,
            link: Link::Open,
            alive: true,
            seen_holder: None,
            work: None,
            step_running: false,
        });
        let number = self.shells.len() - 1;
        self.runs[run].shells[host] = Some(number);
        Some(number)
    }

    /// Remembers who holds the lease, to detect later whether another run had it in between.
    pub(crate) fn remember_holder(&mut self, shell: usize) {
        let host = &self.hosts[self.shells[shell].host];
        let other = host.lease.is_some_and(|holder| holder != shell) && !self.reads_holder_late;
        self.shells[shell].seen_holder = Some((host.holder, other));
    }

    pub fn has_lease(&self, run: usize, host: usize) -> bool {
        let shell = self.runs[run].shells.get(host).copied().flatten();
        shell.is_some() && self.hosts[host].lease == shell
    }

    /// Takes the lease for a shell. Returns whether another run had it since [`Self::remember_holder`], or who has it now.
    pub(crate) fn lock(&mut self, shell: usize) -> Result<bool, Holder> {
        let this = &self.shells[shell];
        let host = &mut self.hosts[this.host];
        match host.lease {
            Some(holder) if holder == shell => return Ok(false),
            Some(_) => return Err(host.holder),
            None => host.lease = Some(shell),
        }
        let stale = this.seen_holder.is_none_or(|(holder, other)| other || holder != host.holder);
        host.holder = Holder { run: Some(this.run_id), pid: this.pid, step: None };
        Ok(stale)
    }

    fn unlock(&mut self, shell: usize) {
        let host = &mut self.hosts[self.shells[shell].host];
        if host.lease == Some(shell) {
            host.lease = None;
        }
    }

    /// Ends a shell that runs no step, and releases its lease.
    pub(crate) fn end_shell(&mut self, shell: usize) {
        self.shells[shell].alive = false;
        self.shells[shell].work = None;
        self.unlock(shell);
    }

    // ---- steps

    pub(crate) fn send_steps(
        &mut self,
        shell: usize,
        plan: &Rc<SimPlan<E::Plan>>,
        job: usize,
        steps: Range<usize>,
        check_preconditions: bool,
    ) {
        self.shells[shell].work = Some(Work { plan: Rc::clone(plan), job, steps, check_preconditions });
    }

    /// Checks the preconditions of a job if necessary, records the step in the `holder` file and begins it.
    pub(crate) fn begin_step(&mut self, shell: usize) -> Result<(), String> {
        let this = &mut self.shells[shell];
        let (host, run, run_id, pid) = (this.host, this.slot, this.run_id, this.pid);
        let connected = this.is_connected();
        let Some(work) = &mut this.work else { return Ok(()) };
        let (plan, job, step) = (Rc::clone(&work.plan), work.job, work.steps.start);
        if std::mem::take(&mut work.check_preconditions) && !self.environment.preconditions_hold(&plan, job) {
            self.shells[shell].work = None;
            return if connected { self.reject_job(run, job) } else { Ok(()) };
        }
        if self.hosts[host].lease != Some(shell) {
            return Err(format!("run {run_id} begins a step on host {host} without the lease"));
        }
        if self.shells.iter().any(|other| other.host == host && other.step_running) {
            return Err(format!("run {run_id} begins a step on host {host} while another step runs"));
        }
        if self.hosts[host].disk_full {
            // The shell cannot write the `holder` file and ends.
            self.end_shell(shell);
            if connected {
                self.runs[run].shells[host] = None;
                self.fail_job(run, job);
            }
            return Ok(());
        }
        self.hosts[host].holder = Holder { run: Some(run_id), pid, step: Some((job, step)) };
        self.shells[shell].step_running = true;
        Ok(())
    }

    /// Ends the running step of a shell. A shell that was killed or lost its connection ends too.
    pub(crate) fn end_step(&mut self, shell: usize) -> Result<(), String> {
        let this = &mut self.shells[shell];
        this.step_running = false;
        let (host, run, connected) = (this.host, this.slot, this.is_connected());
        let Some(work) = &mut this.work else { return Err("a step ended that was not sent".to_owned()) };
        let (plan, job, step) = (Rc::clone(&work.plan), work.job, work.steps.start);
        work.steps.start += 1;
        let last = work.steps.is_empty();
        let result = self.run_step(host, &plan, job, step)?;
        let this = &mut self.shells[shell];
        if last || result != StepResult::Done {
            this.work = None;
            // A shell that was killed or lost its connection does not update the `holder` file.
            if this.alive && this.link != Link::Closed {
                self.hosts[host].holder.step = None;
            }
        }
        if !self.shells[shell].alive || self.shells[shell].link == Link::Closed {
            self.end_shell(shell);
        }
        if !connected {
            return Ok(());
        }
        match result {
            StepResult::Done if last => self.complete_steps(run, job, step + 1),
            StepResult::Done => {}
            StepResult::Pending => self.set_job(run, job, JobState::Waiting(step))?,
            StepResult::Failed => self.fail_job(run, job),
        }
        Ok(())
    }

    /// Applies the effect of a step to its host.
    pub(crate) fn run_step(
        &mut self,
        host: usize,
        plan: &SimPlan<E::Plan>,
        job: usize,
        step: usize,
    ) -> Result<StepResult, String> {
        let kind = plan.jobs[job].steps[step];
        if kind == StepKind::Shell {
            self.hosts[host].edits += 1;
        }
        if self.hosts[host].disk_full && kind != StepKind::Wait {
            return Ok(StepResult::Failed);
        }
        self.environment.step(plan, job, step)
    }

    // ---- faults

    /// Closes a connection. The shell notices it unless the connection was silent.
    pub(crate) fn close_connection(&mut self, shell: usize) {
        let this = &mut self.shells[shell];
        if this.link == Link::Open {
            this.link = Link::Closed;
        }
        // A shell writes to its connection before each step, so it ends here.
        if this.link == Link::Closed && !this.step_running {
            self.end_shell(shell);
        }
    }

    /// Injects a fault. Returns `false` if it is not possible now.
    pub fn inject(&mut self, fault: Fault) -> Result<bool, String> {
        match fault {
            Fault::KillRun(run) if self.outcome(run).is_none() => self.end_run(run, Outcome::Killed),
            Fault::CutRunPower(run) if self.outcome(run).is_none() => {
                for shell in self.runs[run].shells.iter().flatten() {
                    self.shells[*shell].link = Link::Silent;
                }
                self.end_run(run, Outcome::Killed);
            }
            Fault::CloseConnection(run, host) => {
                let Some(shell) = self.live_shell(run, host) else { return Ok(false) };
                self.close_connection(shell);
            }
            Fault::SilenceConnection(run, host) => {
                let Some(shell) = self.live_shell(run, host) else { return Ok(false) };
                self.shells[shell].link = Link::Silent;
            }
            Fault::KillShell(run, host) => {
                let Some(shell) = self.live_shell(run, host) else { return Ok(false) };
                self.shells[shell].alive = false;
                if !self.shells[shell].step_running {
                    self.end_shell(shell);
                }
            }
            Fault::CutHostPower(host, done) if self.environment.is_on(host) => {
                for shell in (0..self.shells.len())
                    .filter(|shell| self.shells[*shell].host == host)
                    .collect::<Vec<_>>()
                {
                    if self.shells[shell].step_running {
                        self.shells[shell].step_running = false;
                        let work = self.shells[shell].work.take();
                        if let Some(work) = work.filter(|_| done) {
                            self.run_step(host, &work.plan, work.job, work.steps.start)?;
                        }
                    }
                    self.end_shell(shell);
                }
                self.environment.power(host, false);
            }
            Fault::BootHost(host) if !self.environment.is_on(host) => self.environment.power(host, true),
            Fault::SetDiskFull(host, full) if self.hosts[host].disk_full != full => {
                self.hosts[host].disk_full = full;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn live_shell(&self, run: usize, host: usize) -> Option<usize> {
        self.runs[run].shells.get(host).copied().flatten().filter(|shell| self.shells[*shell].alive)
    }
}
