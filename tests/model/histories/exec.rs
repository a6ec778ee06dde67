//! `exec` on the simulated hosts: they run the command, and reboot while it waits.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use kuboard_ha::internals::event::Silent;
use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::host::{HostError, HostErrorKind};
use kuboard_ha::internals::plan::exec::ExecRequest;
use kuboard_ha::internals::plan::goal::Goal;
use kuboard_ha::internals::plan::model::{Plan, Planning};
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::run::apply::ApplyOutcome;
use kuboard_ha::internals::run::operations::Phase;
use kuboard_ha::internals::run::operations::exec::{CommandEnd, CommandHosts, ExecReport, Execution};
use kuboard_ha::internals::run::{Cluster, Operator, Outcome, RunError, RunResult};
use kuboard_ha::internals::services::exec::CommandState;
use kuboard_ha::internals::status::Verdict;
use proptest::prelude::RngExt as _;
use proptest::test_runner::TestRng;
use serde_json::json;
use tokio_util::sync::CancellationToken;
use world::cache::Cache;
use world::events::apply_event;
use world::sampling;

use super::platform::Connected;
use super::rules::{Command, History, Setup};
use super::site::Site;

/// What the command does on each host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Program {
    Succeeds,
    Fails,
    /// It succeeds, but the connection is lost before its end.
    LosesConnection,
    /// It exits with 0, and the host keeps running for a while.
    Reboots,
    /// The connection ends before it has an exit status.
    RebootsAtOnce,
    PowersOff,
    /// It succeeds, and cuts the replica off from other machines.
    EndsForwarding,
}

struct Machines<'a> {
    hosts: Connected<'a>,
    program: Program,
    is_rolling: bool,
    cancel: CancellationToken,
    states: BTreeMap<HostName, CommandState>,
    /// The hosts that have run the command, in order.
    runs: Vec<HostName>,
    /// The hosts that the command has turned off.
    off: Vec<HostName>,
    pauses: usize,
}

impl Machines<'_> {
    fn start(&mut self, host: &HostName, outcome: &mut ApplyOutcome) {
        assert!(!self.runs.contains(host), "{host} runs the command twice");
        self.runs.push(host.clone());
        if self.is_rolling {
            self.check_drained(host);
        }
        if self.program == Program::EndsForwarding {
            self.hosts.site.world.host_mut(host).health =
                serde_json::from_value(json!({ "lacks_forwarding": true })).unwrap();
        }
        let state = self.states.entry(host.clone()).or_default();
        state.has_started = true;
        state.status = match self.program {
            Program::Fails => Some(3),
            Program::LosesConnection | Program::RebootsAtOnce => None,
            _ => Some(0),
        };
        state.is_running = self.program == Program::LosesConnection;
        state.is_shutting_down =
            matches!(self.program, Program::Reboots | Program::RebootsAtOnce | Program::PowersOff);
        if state.status.is_none() {
            outcome.disconnected.insert(host.clone(), HostError::new(HostErrorKind::Disconnected, "reset"));
        }
    }

    fn check_drained(&self, host: &HostName) {
        let world = &self.hosts.site.world;
        assert!(
            self.off.is_empty()
                && !self.states.values().any(|state| state.is_shutting_down || state.is_running)
        );
        let facts = world.observe();
        let observed = facts.host(host).unwrap();
        assert!(!observed.balancer.as_ref().is_some_and(|own| own.holds_address), "{host} holds the address");
        let status = observed.etcd.as_ref().and_then(|etcd| etcd.status.known()?.as_ref());
        let leads = status.is_some_and(|status| status.leader.as_ref() == Some(&status.member_id));
        assert!(!leads, "{host} is the leader");
        let balancers = world.inventory.load_balancer.iter().flat_map(|balancer| &balancer.hosts);
        for balancer in balancers.filter(|balancer| world.is_active(balancer, "haproxy.service")) {
            let manifest = &facts.host(balancer).unwrap().manifest;
            let drained: Vec<&str> =
                manifest.keys().filter_map(|entry| entry.strip_prefix("drained ")).collect();
            let replica = world.inventory.kuboard.hosts.iter().filter(|replica| *replica == host);
            assert_eq!(drained, replica.map(HostName::as_str).collect::<Vec<_>>(), "on {balancer}");
        }
    }

    /// Boots the hosts that are off, and turns off those that shut down.
    fn pass_time(&mut self) {
        let site = &mut *self.hosts.site;
        if self.program != Program::PowersOff {
            for host in self.off.drain(..) {
                site.world.boot(&host);
                if site.runs_replica(&host) {
                    site.start_replica(&host);
                }
            }
        }
        for (host, state) in &mut self.states {
            if std::mem::take(&mut state.is_running) {
                state.status = Some(0);
            }
            if std::mem::take(&mut state.is_shutting_down) {
                let served = site.serves();
                site.world.power_cut(host);
                site.settle();
                assert!(site.serves() || !served || !self.is_rolling, "users are cut off without {host}");
                state.has_rebooted = true;
                self.off.push(host.clone());
            }
        }
        site.settle();
    }
}

impl Cluster for Machines<'_> {
    async fn observe(&mut self) -> Facts {
        self.hosts.observe().await
    }

    fn plan(&self, facts: &Facts) -> Planning {
        self.hosts.plan(facts)
    }

    async fn lock(&mut self) -> bool {
        self.hosts.lock().await
    }

    async fn apply(&mut self, plan: &Plan) -> Result<ApplyOutcome, RunError> {
        let earlier = self.hosts.site.jobs.len();
        let mut outcome = self.hosts.apply(plan).await?;
        let jobs = self.hosts.site.jobs[earlier..].to_vec();
        for host in jobs.iter().filter_map(|job| job.strip_prefix("exec.run@")) {
            self.start(&HostName::new(host), &mut outcome);
        }
        if outcome.interrupted {
            self.cancel.cancel();
        }
        Ok(outcome)
    }
}

impl CommandHosts for Machines<'_> {
    async fn states(
        &mut self,
        _: &ExecRequest,
        hosts: &[HostName],
    ) -> BTreeMap<HostName, Result<CommandState, String>> {
        let state = |host: &HostName| match self.hosts.site.world.unreachable.get(host) {
            Some(why) => Err(why.clone()),
            None => Ok(self.states.get(host).cloned().unwrap_or_default()),
        };
        hosts.iter().map(|host| (host.clone(), state(host))).collect()
    }

    async fn pause(&mut self, _: Duration) {
        self.pauses += 1;
        if self.pauses.is_multiple_of(3) {
            self.pass_time();
        }
    }
}

struct Answer(bool);

impl Operator for Answer {
    async fn confirm(&mut self, _: &Planning, _: &Facts) -> bool {
        self.0
    }
}

struct Executed {
    report: ExecReport,
    runs: Vec<String>,
    pauses: usize,
}

impl History {
    /// Runs a command that succeeds with `exec --rolling`, on the hosts that answer.
    pub fn roll(&mut self) -> Outcome {
        let world = &self.site.world;
        let hosts = world.inventory.hosts.keys().filter(|host| !world.unreachable.contains_key(host));
        let hosts: Vec<String> = hosts.map(ToString::to_string).collect();
        self.exec(Program::Succeeds, true, &hosts.iter().map(String::as_str).collect::<Vec<_>>())
            .report
            .outcome
    }

    /// Runs `exec` on these hosts, or on all, and checks that nothing is lost.
    fn exec(&mut self, program: Program, is_rolling: bool, on: &[&str]) -> Executed {
        let before = self.users();
        let inventory = self.site.world.inventory.clone();
        let hosts = inventory.hosts.keys().filter(|host| on.is_empty() || on.contains(&host.as_str()));
        let mut request =
            ExecRequest::new(self.site.now.to_string(), vec!["program".to_owned()], hosts.cloned().collect());
        request.is_rolling = is_rolling;
        request.limit = Duration::from_secs(20);
        self.note(&format!(
            "exec: {program:?}, rolling {is_rolling}, on {on:?}, {} steps",
            self.site.steps_left
        ));
        self.site.jobs.clear();
        self.site.failure = None;
        let (cancel, phase) = (CancellationToken::new(), Phase::new(&inventory, Goal::Converge));
        let operator = &mut Answer(self.site.yes);
        let mut machines = Machines {
            hosts: Connected::new(&mut self.site, &phase),
            program,
            is_rolling,
            cancel: cancel.clone(),
            states: BTreeMap::new(),
            runs: Vec::new(),
            off: Vec::new(),
            pauses: 0,
        };
        let execution = Execution {
            inventory: &inventory,
            request: &request,
            hosts: &mut machines,
            operator,
            events: &Silent,
            cancel: &cancel,
        };
        let report = tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(execution.run());
        // A reboot continues after a killed run.
        machines.pass_time();
        machines.pass_time();
        let Machines { runs, pauses, .. } = machines;
        (self.site.steps_left, self.site.killed_at) = (usize::MAX, None);
        self.note(&format!(
            "  {:?}, run on {runs:?}, failure {:?}",
            report.outcome.result, self.site.failure
        ));

        assert_eq!(self.site.world.violations(), &[] as &[String]);
        for (host, result) in &report.hosts {
            assert_eq!(result.has_not_run(), !runs.contains(host), "{host}: {result:?}");
        }
        let after = self.users();
        assert!(
            before.is_none_or(|before| after.is_some_and(|after| after.is_superset(&before))),
            "users are lost"
        );
        Executed { report, runs: runs.iter().map(ToString::to_string).collect(), pauses }
    }

    /// A rolling command, which may be killed.
    pub fn random_exec(&mut self, random: &mut TestRng) {
        let programs = [
            Program::Succeeds,
            Program::Fails,
            Program::LosesConnection,
            Program::Reboots,
            Program::RebootsAtOnce,
        ];
        self.site.steps_left = random.random_range(1..100);
        self.exec(programs[random.random_range(0..programs.len())], true, &[]);
    }

    fn count_jobs(&self, start: &str) -> usize {
        self.site.jobs.iter().filter(|job| job.starts_with(start)).count()
    }
}

fn built(sample: &str) -> History {
    static SITES: Cache<Site> = Cache::empty();
    let site = SITES.get(sample, || {
        let inventory =
            world::changed_inventory(Path::new(&format!("tests/inventories/{sample}.yaml")), &json!({}));
        let mut history = History::of(Site::bare(&inventory));
        history.succeeds(&Command::Up);
        history.succeeds(&Command::Backup);
        history.write();
        history.site.clone()
    });
    History::of(site)
}

#[test]
fn all_hosts_reboot_with_one_hand_over_of_each_role() {
    let samples = ["three-machines", "two-balancers", "manual", "five-members", "shared-etcd"];
    for sample in world::sampling::subset("reboots", 2, samples) {
        for program in [Program::Reboots, Program::RebootsAtOnce] {
            let mut history = built(sample);
            let Executed { report, runs, .. } = history.exec(program, true, &[]);
            assert!(
                report.is_success(),
                "{sample}: {:?}\n{}",
                report.hosts,
                world::listing(&report.outcome.planning)
            );
            assert_eq!(runs.len(), history.site.world.inventory.hosts.len());
            assert!(report.hosts.values().all(|result| result.state.has_rebooted));
            assert!(
                history.count_jobs("etcd.move-leader") <= 1 && history.count_jobs("balancer.hand-over") <= 1
            );
            assert_eq!(history.run(&Command::Up).result, RunResult::Unchanged);
        }
    }
}

#[test]
fn the_leader_and_the_holder_of_the_address_are_last() {
    let mut history = History::built(Setup::Managed);
    apply_event(&mut history.site.world, "lead node-2");
    let Executed { runs, pauses, .. } = history.exec(Program::Succeeds, true, &[]);
    assert_eq!(runs, ["node-3", "node-2", "node-1"]);
    assert_eq!(pauses, 0, "a command that does not reboot must not wait");
}

#[test]
fn a_lost_connection_does_not_repeat_the_command() {
    for is_rolling in [true, false] {
        let Executed { report, runs, .. } =
            History::built(Setup::Managed).exec(Program::LosesConnection, is_rolling, &[]);
        assert!(report.is_success(), "{:?}", report.hosts);
        assert_eq!(runs.len(), 3);
    }
}

#[test]
fn a_failure_stops_only_a_rolling_command() {
    let mut history = built("three-machines");
    let Executed { report, runs, .. } = history.exec(Program::Fails, true, &[]);
    assert_eq!((runs.len(), &report.hosts[&HostName::new(&*runs[0])].end), (1, &CommandEnd::Exited(3)));
    assert_eq!(history.status().verdict, Verdict::Healthy, "the drain must end");
    assert_eq!(history.exec(Program::Fails, false, &[]).runs.len(), 3);
}

#[test]
fn a_new_fault_stops_a_rolling_command_and_an_old_one_does_not() {
    let mut history = built("three-machines");
    let Executed { report, runs, .. } = history.exec(Program::EndsForwarding, true, &[]);

    assert_eq!((runs.len(), report.outcome.result), (1, RunResult::Failed));
    assert!(!report.hosts[&HostName::new(&*runs[0])].is_done());
    assert_eq!(report.outcome.planning.findings[0].code, "docker.ip-forward");
    assert!(history.exec(Program::Succeeds, true, &[]).report.is_success());
}

#[test]
fn a_host_that_stays_off_stops_the_others() {
    let Executed { report, runs, .. } = History::built(Setup::Managed).exec(Program::PowersOff, true, &[]);
    assert_eq!(runs.len(), 1);
    assert!(matches!(report.hosts[&HostName::new(&*runs[0])].end, CommandEnd::Lost(_)));
}

#[test]
fn a_host_that_is_down_blocks_only_a_rolling_command() {
    let mut history = History::built(Setup::Managed);
    history.leave_out("node-3");
    for on in [&[][..], &["node-2"]] {
        let Executed { report, .. } = history.exec(Program::Reboots, true, on);
        assert_eq!((report.outcome.result, history.site.jobs.len()), (RunResult::Blocked, 0));
    }
    let Executed { report, runs, .. } = history.exec(Program::Succeeds, false, &[]);
    assert!(!report.is_success());
    assert_eq!(runs, ["node-1", "node-2"]);
}

#[test]
fn a_stopped_cluster_refuses_only_a_rolling_command() {
    let mut history = History::built(Setup::Managed);
    history.succeeds(&Command::Down);
    let Executed { report, .. } = history.exec(Program::Reboots, true, &[]);
    assert_eq!(report.outcome.result, RunResult::Blocked);
    assert!(report.outcome.planning.findings[0].message.contains("stopped this cluster"));
    assert!(history.exec(Program::Succeeds, false, &[]).report.is_success());
}

#[test]
fn nothing_runs_without_a_confirmation() {
    let mut history = History::built(Setup::Managed);
    history.site.yes = false;
    let Executed { report, .. } = history.exec(Program::Succeeds, true, &[]);
    assert_eq!((report.outcome.result, history.site.jobs.len()), (RunResult::Declined, 0));
}

#[test]
fn up_and_the_next_command_end_the_drain_of_a_killed_run() {
    let cluster = built("three-machines").site.clone();
    let mut complete = History::of(cluster.clone());
    let total = complete.exec(Program::Reboots, true, &[]).report.outcome.changed;

    let mut drains = 0;
    for steps in sampling::subset("exec", 3, 1..=total) {
        let mut history = History::of(cluster.clone());
        history.site.steps_left = steps;
        assert!(!history.exec(Program::Reboots, true, &[]).report.is_success(), "killed after {steps}");
        drains += usize::from(history.status().reasons.iter().any(|reason| reason.contains("is drained")));
        if steps % 2 == 0 {
            history.succeeds(&Command::Up);
            assert_eq!(history.count_jobs("exec."), 0);
        } else {
            assert!(history.exec(Program::Succeeds, true, &[]).report.is_success());
        }
        assert_eq!(history.status().verdict, Verdict::Healthy, "{:?}", history.status().reasons);
    }

    assert!(!sampling::is_full() || drains > 30, "status showed {drains} drains");
}
