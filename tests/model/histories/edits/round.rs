//! One round of a walk: what precedes the edit, the accident, and the rules.

use std::collections::BTreeSet;
use std::fmt;

use kuboard_ha::plan::model::{JobId, Plan};
use kuboard_ha::resource::HostName;
use kuboard_ha::run::{Outcome, RunResult};
use kuboard_ha::status::Verdict;
use proptest::prelude::RngExt as _;
use proptest::test_runner::TestRng;
use serde_json::Value;
use world::events::apply_event;

use super::super::rules::{Command, History};
use super::super::site::Site;
use super::catalogue::load;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Start {
    Running,
    Down,
    Uninstalled,
    ReplacedMachine,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operation {
    Up,
    Restore,
    RotateSecrets,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Accident {
    Killed,
    /// The run is killed, and the next one has the earlier inventory.
    Undone,
    PowerCut,
    NewLeader,
}

pub struct Round {
    before: Value,
    after: Value,
    start: Start,
    operation: Operation,
    accident: Option<Accident>,
    /// The part of the steps that run before the accident.
    percent: usize,
    /// Whether the jobs that do not wait for the interrupted one have ended.
    others_are_ahead: bool,
    /// Selects the replaced machine, the leader, and the host that loses power.
    choices: [usize; 3],
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}, {:?}, accident {:?}", self.start, self.operation, self.accident)
    }
}

impl Round {
    pub fn without_accident(before: Value, after: Value, start: Start, operation: Operation) -> Self {
        Self {
            before,
            after,
            start,
            operation,
            accident: None,
            percent: 0,
            others_are_ahead: false,
            choices: [0; 3],
        }
    }

    pub fn draw(random: &mut TestRng, before: Value, after: Value) -> Self {
        let start = match random.random_range(0..9) {
            0 => Start::Down,
            1 => Start::Uninstalled,
            2 => Start::ReplacedMachine,
            _ => Start::Running,
        };
        let operation = match random.random_range(0..8) {
            0 => Operation::Restore,
            1 => Operation::RotateSecrets,
            _ => Operation::Up,
        };
        let accident = match random.random_range(0..8) {
            0 => Some(Accident::Killed),
            1..=3 => Some(Accident::Undone),
            4 => Some(Accident::PowerCut),
            5 => Some(Accident::NewLeader),
            _ => None,
        };

        Self {
            before,
            after,
            start,
            operation,
            accident,
            percent: random.random_range(0..100),
            others_are_ahead: random.random(),
            choices: [(); 3].map(|()| random.random_range(0..840)),
        }
    }

    /// Returns whether the cluster has the later inventory now.
    pub fn play(&self, history: &mut History) -> bool {
        history.write();
        let users = history.users();
        let command = self.command(history);
        self.begin(history);

        write_inventory(history, &self.after, &self.before);
        let has_arrived = self.apply(history, &command);

        let tree = if has_arrived { &self.after } else { &self.before };
        assert_eq!(history.users(), users, "the users");
        write_inventory(history, tree, tree);
        assert_settled(history);
        has_arrived
    }

    /// For a restore, takes the backup and then stores a user that the restore must remove.
    fn command(&self, history: &mut History) -> Command {
        match self.operation {
            Operation::Up => Command::Up,
            Operation::RotateSecrets => Command::Rotate,
            Operation::Restore => {
                history.succeeds(&Command::Backup);
                history.write();
                let site = &history.site;
                Command::Restore(site.backups[&site.world.inventory.etcd.hosts[0]].last().unwrap().clone())
            }
        }
    }

    fn begin(&self, history: &mut History) {
        let inventory = history.site.world.inventory.clone();
        let members = &inventory.etcd.hosts;
        apply_event(&mut history.site.world, &format!("lead {}", members[self.choices[1] % members.len()]));

        match self.start {
            Start::Running => {}
            Start::Down => succeeds(history, &Command::Down),
            Start::Uninstalled => succeeds(history, &Command::Uninstall),
            Start::ReplacedMachine => {
                let host = pick(&history.site, self.choices[0]);
                let has_only_copy =
                    host == members[0] && (members.len() == 1 || self.operation == Operation::Restore);
                if !has_only_copy {
                    history.note(&format!("{host} is replaced"));
                    apply_event(&mut history.site.world, &format!("replace {host}"));
                    history.site.backups.remove(&host);
                    history.site.settle();
                }
            }
        }
    }

    /// Runs the command undisturbed, which counts its steps, and then from the same state into the accident.
    fn apply(&self, history: &mut History, command: &Command) -> bool {
        let start = history.site.clone();
        // An interrupted rotation continues by itself. An interrupted restore may not have begun, so the user asks for it again.
        let repeated = if self.operation == Operation::Restore { command } else { &Command::Up };

        let outcome = history.execute(command);
        if self.is_refused(&outcome) {
            write_inventory(history, &self.before, &self.before);
            succeeds(history, repeated);
            return false;
        }
        assert_success(history, &outcome);
        let Some(accident) = self.accident else { return true };

        let steps = outcome.changed * self.percent / 100 + 1;
        history.site = start;
        history.note(&format!("again, with the accident after {steps} steps"));
        if accident == Accident::NewLeader {
            history.site.steps_to_election = Some(steps);
            succeeds(history, command);
            history.site.steps_to_election = None;
            return true;
        }

        history.site.steps_left = steps;
        let plan = history.execute(command).planning.plan;
        if accident == Accident::PowerCut {
            let host = pick(&history.site, self.choices[2]);
            history.leave_out(host.as_str());
        }
        if self.others_are_ahead {
            run_independent_jobs(history, &plan);
        }
        history.boot();

        if accident == Accident::Undone {
            write_inventory(history, &self.before, &self.after);
        }
        succeeds(history, repeated);
        accident != Accident::Undone
    }

    /// Whether the run has ended at a known limit, before any change.
    fn is_refused(&self, outcome: &Outcome) -> bool {
        let mut blockers = outcome.planning.findings.iter().filter(|finding| finding.blocks());
        (outcome.result, outcome.changed) == (RunResult::Blocked, 0)
            && blockers.all(|finding| self.may_meet(&finding.code))
    }

    fn may_meet(&self, code: &str) -> bool {
        let changes_members = self.before["etcd"]["hosts"] != self.after["etcd"]["hosts"];
        match code {
            // Too few members stay for a quorum of the stopped cluster.
            "etcd.members-changed" => {
                changes_members && matches!(self.start, Start::Down | Start::Uninstalled)
            }
            // The only member that stays has lost its data.
            "etcd.served-before" => changes_members && self.start == Start::ReplacedMachine,
            // The backup is on a member that leaves.
            "backup.not-found" => changes_members && self.operation == Operation::Restore,
            // A rollback needs the programs of 3.6.
            "etcd.version-jump" => self.start == Start::Uninstalled,
            _ => false,
        }
    }
}

fn pick(site: &Site, choice: usize) -> HostName {
    let hosts = &site.world.inventory.hosts;
    hosts.keys().nth(choice % hosts.len()).unwrap().clone()
}

pub fn write_inventory(history: &mut History, tree: &Value, earlier: &Value) {
    history.site.world.set_inventory(&load(tree, earlier).unwrap());
}

/// Runs the later jobs of an interrupted plan, as far as they get without the interrupted one.
fn run_independent_jobs(history: &mut History, plan: &Plan) {
    let site = &mut history.site;
    let is_last = |id: &JobId| site.jobs.last().is_some_and(|last| last == id.as_str());
    let Some(index) = plan.jobs.iter().position(|job| is_last(&job.id)) else { return };
    let mut done: BTreeSet<&JobId> = plan.jobs[..index].iter().map(|job| &job.id).collect();
    let mut busy = BTreeSet::from([&plan.jobs[index].host]);

    let mut started = Vec::new();
    for job in &plan.jobs[index + 1..] {
        if busy.contains(&job.host) || !job.after.iter().all(|id| done.contains(id)) {
            continue;
        }
        started.push(job.id.as_str());
        let has_ended = job.guards.iter().all(|guard| site.world.precondition_holds(guard, &job.host))
            && job.steps.iter().all(|step| site.step(&job.host, step).is_ok());
        if has_ended {
            done.insert(&job.id);
        } else {
            busy.insert(&job.host);
        }
    }
    history.note(&format!("meanwhile: {started:?}"));
}

pub fn succeeds(history: &mut History, command: &Command) {
    let outcome = history.execute(command);
    assert_success(history, &outcome);
}

fn assert_success(history: &History, outcome: &Outcome) {
    assert!(outcome.is_success(), "the run must succeed:\n{}", world::listing(&outcome.planning));
    assert_eq!(history.site.world.violations().first(), None);
}

/// The cluster is healthy and has only the members of the inventory, and another `up` changes nothing.
pub fn assert_settled(history: &mut History) {
    let again = history.execute(&Command::Up);
    assert_eq!(again.result, RunResult::Unchanged, "a second up: {:?}", history.site.jobs);

    let world = &history.site.world;
    let status = kuboard_ha::status::status(&world.inventory, &again.facts, &again.planning);
    assert_eq!(status.verdict, Verdict::Healthy, "{:?}", status.reasons);
    let members: BTreeSet<&HostName> = world.etcd.keys().filter(|host| world.has_quorum(host)).collect();
    assert_eq!(members, world.inventory.etcd.hosts.iter().collect());
}
