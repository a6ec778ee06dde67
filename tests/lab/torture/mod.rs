//! Interrupts `up` again and again with faults of the run, its connections and its hosts, until enough processes were killed.
//! The position of a fault is counted in frames (events of the run), not in seconds. `sweep.rs` uses each frame in turn;
//! all other positions are random, from a seed that is printed. Faults that kill nothing do not count as kills.
//!
//! A chain is one change (a first build, a new setting, …) and all runs that work on it. The first runs are interrupted, each a
//! bit later than the one before; the last one may finish. After each fault and after each chain, the test reads the hosts itself
//! instead of asking the program.

mod changes;
mod end_state;
mod faults;
mod history;
mod installation;
mod machine;
mod observation;
mod prediction;
mod report;
mod sweep;
mod wal;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::plan::goal::{Goal, RestoreRequest, RestoreSource};
use serde_json::Value;

use self::changes::{Change, KEYS};
use self::faults::{Fault, Kind, ssh_processes};
use self::history::{History, Restore};
use self::machine::Machine;
use self::prediction::Prediction;
use self::report::Report;
use crate::lab::{Image, Lab};
use crate::poll::until;
use crate::predicted;
use crate::tool::{Outcome, Running};
use crate::writer::Writer;
use world::sampling;
use world::seed::Seed;

const MEMBERS: [&str; 3] = ["node-1", "node-2", "node-3"];
/// Maximum number of faults in a chain. A first build gets at most a quarter of all kills.
const BUILD_FAULTS: usize = 10;
const CHANGE_FAULTS: usize = 6;
/// Maximum number of faults in one run, if it survives them.
const RUN_FAULTS: usize = 3;
/// Frames before there is a plan: connecting and observing.
const EARLY_FRAMES: usize = 12;
/// One in this many simple kills is compared with the predicted effects of the plan.
const PREDICT_ONE_IN: usize = 4;
/// Attempts of the last run of a chain, because hosts may still be booting.
const ATTEMPTS: usize = 5;
/// The test ends after this many failures.
const MAX_FAILURES: usize = 3;

#[test]
#[ignore = "needs root and Docker"]
fn torture() {
    let target_kills = std::env::var("KUBOARD_HA_KILLS").ok().map_or(20, |text| text.parse().unwrap());
    let lab = Lab::boot_on("torture", "10.99.34", Image::Full, Some("2G"), "three", |text| {
        changes::initial_inventory(&text)
    });
    let seed = Seed::from(sampling::seed());
    let mut torture = Torture {
        lab: &lab,
        initial_inventory: lab.inventory.text(),
        machine: Machine::fresh(&lab, 0),
        machines: 0,
        history: History::default(),
        bare: Facts::default(),
        report: Report::new(seed.number(), target_kills),
        seed,
        target_kills,
    };
    for cycle in 0.. {
        torture.cycle(cycle);
        if torture.report.kills() >= target_kills || torture.report.failures() >= MAX_FAILURES {
            break;
        }
    }
    leftovers(&lab);
    let report = torture.report;
    eprintln!("{}  full report: {}", report.text(), report.save().display());
    assert!(report.failures() == 0, "{}", report.text());
}

struct Torture<'l> {
    lab: &'l Lab,
    /// The inventory at the start of each cycle.
    initial_inventory: String,
    machine: Machine,
    machines: usize,
    history: History,
    /// The facts of the hosts before the first build.
    bare: Facts,
    report: Report,
    seed: Seed,
    target_kills: usize,
}

impl Torture<'_> {
    /// Makes new hosts, builds the cluster, and then makes all other changes in random order.
    fn cycle(&mut self, cycle: usize) {
        eprintln!("== cycle {}", cycle + 1);
        let lab = self.lab;
        if cycle > 0 {
            lab.renew();
        }
        // Every other cycle uses a bastion.
        let through = format!("ssh: {{ user: root, proxy_jump: root@{},", lab.address(MEMBERS[0]));
        let text = if cycle.is_multiple_of(2) {
            self.initial_inventory.replace("ssh: { user: root,", &through)
        } else {
            self.initial_inventory.clone()
        };
        lab.inventory.write(&text);
        self.history = History::default();
        self.switch_machine();
        self.bare = self.machine.facts(lab);
        let mut order = Change::LATER;
        self.seed.fork(1_000_000 + cycle).shuffle(&mut order);
        let sweep = (cycle == 0).then_some(Change::Swept);
        let changes = std::iter::once(Change::Build).chain(sweep).chain(order);
        for change in changes {
            if self.report.kills() >= self.target_kills {
                break;
            }
            let result = catch_unwind(AssertUnwindSafe(|| match change {
                Change::Swept => self.sweep(),
                _ => self.chain(change),
            }));
            if let Err(panic) = result {
                let why = panic.downcast_ref::<String>().cloned();
                let why = why.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
                eprintln!("{}", lab.evidence());
                self.report.add_failure(change, &why.unwrap_or_default());
                self.report.save();
                break;
            }
        }
        self.report.add_history(&self.history);
    }

    /// Makes a change, interrupts its runs, and lets the last one finish.
    fn chain(&mut self, change: Change) {
        eprintln!("-- {}", change.title());
        let lab = self.lab;
        let mut random = self.seed.fork(2_000_000 + self.report.fault_count());
        let writer = change.keeps_etcd_up().then(|| Writer::start(&lab.etcd(&MEMBERS), change.title()));
        let member = MEMBERS[random.below(MEMBERS.len())];
        change.apply(lab, &self.machine, member, &mut self.history);
        let quota =
            if change == Change::Build { BUILD_FAULTS.min(self.target_kills / 4) } else { CHANGE_FAULTS };
        let mut left = quota.min(self.target_kills - self.report.kills());
        while left > 0 {
            let faults = self.run(change, left);
            left -= faults;
            self.check_hosts();
            if faults == 0 {
                break;
            }
        }
        self.finish_chain(change, writer);
    }

    /// Lets the last run of a chain finish and checks the result.
    fn finish_chain(&mut self, change: Change, writer: Option<Writer>) {
        let (lab, started) = (self.lab, Instant::now());
        let mut attempts = ATTEMPTS;
        let last = loop {
            let last = self.start_up().finish();
            lab.record(&last);
            attempts -= 1;
            if attempts == 0 || !stopped_by_unknowns(&last) {
                break last.exits(0);
            }
            self.report.add_exit(last.code.unwrap_or_default());
            self.check_hosts();
        };
        self.report.add_success(change, started.elapsed());
        if let Some(writer) = writer {
            writer.finish();
        }
        self.check_end_state(&last);
    }

    /// The goal of the next run. Until the old cluster is gone, the user requests the restore again.
    fn goal(&self) -> Goal {
        if self.history.restore != Restore::Requested {
            return Goal::Converge;
        }
        let source = RestoreSource::Backup("newest".to_owned());
        Goal::Restore(Box::new(RestoreRequest { id: "torture".to_owned(), source, again: false }))
    }

    /// Starts the next run.
    fn start_up(&self) -> Running {
        let mut arguments = vec!["up", "-o", "json", "--yes"];
        if let Goal::Restore(_) = self.goal() {
            arguments.extend(["--restore", "newest"]);
        }
        self.machine.start(self.lab, &arguments)
    }

    /// Starts a run and injects faults. Returns their number.
    fn run(&mut self, change: Change, left: usize) -> usize {
        let lab = self.lab;
        let mut faults: Vec<Fault> = Vec::new();
        let hosts: Vec<String> = lab.hosts.keys().cloned().collect();
        let (mut random, mut fault) = self.next_fault();
        let early = random.below(8) == 0;
        let is_simple = !early && matches!(fault.kind, Kind::Killed | Kind::Moved);
        let prediction = (is_simple && random.below(PREDICT_ONE_IN) == 0).then(|| {
            self.wait_for_steps();
            Prediction::new(self.machine.facts(lab), &predicted::inventory(lab), &self.goal())
        });
        let mut kills = 0;
        let mut up = self.start_up();
        std::thread::scope(|scope| {
            // The current frame, the frame of the next fault, and the number of frames in the plan.
            let (mut current, mut total) = (0, 0);
            let mut target = if early { 1 + random.below(EARLY_FRAMES) } else { usize::MAX };
            while let Some(event) = up.next_event() {
                if !is_frame(&event) {
                    continue;
                }
                current += 1;
                if let Some(frames) = planned(&event) {
                    total = frames;
                    if target == usize::MAX && total > 0 {
                        target = current + 1 + random.below(2 * total / (left - faults.len() + 1));
                    }
                }
                if current < target {
                    continue;
                }
                kills += usize::from(fault.inject(lab, &mut up, scope));
                self.report.add_fault(change, &fault, current, total, &position(&event));
                faults.push(fault.clone());
                if fault.ends_run() || faults.len() == RUN_FAULTS.min(left) {
                    break;
                }
                (random, fault) = self.next_fault();
                fault = fault.without_overlap(&faults, &hosts);
                target = if total > 0 {
                    current + 1 + random.below(2 * total / (left - faults.len() + 1))
                } else {
                    usize::MAX
                };
            }
        });
        let outcome = up.finish();
        lab.record(&outcome);
        self.check_exit(&outcome, &faults);
        let up_alone = faults.last().is_some_and(|fault| !matches!(fault.kind, Kind::Power | Kind::Blackout));
        self.report.add_kills(kills + usize::from(outcome.code.is_none() && up_alone));
        for fault in &faults {
            fault.wait(lab);
        }
        if let Some(mut prediction) = prediction {
            // All events, also those after the fault.
            for event in outcome.stdout.lines().filter_map(|line| serde_json::from_str(line).ok()) {
                prediction.add_event(&event);
            }
            self.check_prediction(&prediction);
        }
        if faults.iter().any(|fault| fault.kind == Kind::Moved) {
            self.switch_machine();
        }
        faults.len()
    }

    /// Checks how a run ended: killed, stopped by a signal, successful, or with an error and a hint.
    fn check_exit(&mut self, outcome: &Outcome, faults: &[Fault]) {
        let killed = faults.iter().any(|fault| fault.ends_run() && fault.kind != Kind::Signal);
        let Some(code) = outcome.code else {
            assert!(killed, "up was killed, but not by this test\n{}", outcome.transcript());
            return;
        };
        let is_signal = |fault: &Fault| fault.kind == Kind::Signal;
        if code == 130 {
            assert!(
                faults.iter().any(is_signal),
                "up ended with 130 without a signal\n{}",
                outcome.transcript()
            );
            return;
        }
        self.report.add_exit(code);
        if code == 0 {
            return;
        }
        let end = outcome.last_event();
        // If there was an error before the signal, the exit code is that of the error.
        let is_expected = !faults.iter().all(is_signal) || stopped_by_unknowns(outcome);
        assert!(is_expected, "up ended with {code} without a fault\n{}", outcome.transcript());
        assert!(matches!(code, 4..=9), "up ended with {code}\n{}", outcome.transcript());
        let has_hint = |list: &str| {
            end[list].as_array().is_some_and(|list| list.iter().any(|one| one["hint"].is_string()))
        };
        let is_helpful = has_hint("findings")
            || has_hint("failures")
            || end["hints"].as_array().is_some_and(|hints| !hints.is_empty());
        assert!(is_helpful, "up printed no hint\n{}", outcome.transcript());
    }

    /// Waits until no step of a killed run is running.
    fn wait_for_steps(&self) {
        until("no step of a killed run is running", || {
            let observations = observation::observe(self.lab, "", false);
            let busy: Vec<&str> =
                observations.values().flat_map(|observation| observation.all("lease")).collect();
            if busy.is_empty() { Ok(()) } else { Err(busy.join("; ")) }
        });
    }

    /// Compares the predicted effects of an interrupted plan with the facts.
    fn check_prediction(&mut self, prediction: &Prediction) {
        self.wait_for_steps();
        match prediction.compare(&self.machine.facts(self.lab), &predicted::inventory(self.lab)) {
            Some(Ok(things)) => {
                let (plans, all) = self.report.predicted;
                self.report.predicted = (plans + 1, all + things);
            }
            Some(Err(why)) => panic!("{why}"),
            None => {}
        }
    }

    /// The next fault, and the random numbers that belong to it.
    fn next_fault(&self) -> (Seed, Fault) {
        let mut random = self.seed.fork(self.report.fault_count());
        let hosts: Vec<String> = self.lab.hosts.keys().cloned().collect();
        let fault = Fault::random(&mut random, &hosts);
        (random, fault)
    }

    /// The next run comes from another machine.
    fn switch_machine(&mut self) {
        self.machines += 1;
        self.machine = Machine::fresh(self.lab, self.machines);
    }

    /// Checks the hosts after a fault, and writes a key if etcd accepts it.
    fn check_hosts(&mut self) {
        let key = format!("{KEYS}{:04}", self.report.fault_count());
        let is_acknowledged = self.lab.etcd(&MEMBERS).put(&key, 0, Duration::from_millis(500)).is_ok();
        // A restore may undo this write.
        if is_acknowledged && self.history.restore == Restore::None {
            self.history.keys.push(key);
        }
        let expected_files = end_state::expected_files(&predicted::inventory(self.lab), &self.bare);
        let paths: BTreeSet<&str> = expected_files.keys().map(|(_, path)| path.as_str()).collect();
        let violations = self.history.observe(self.lab, &Vec::from_iter(paths).join(" "));
        assert!(violations.is_empty(), "after a fault:\n{}", violations.join("\n"));
    }

    /// Checks the result of a change, and that the next `up` changes nothing.
    fn check_end_state(&mut self, last: &Outcome) {
        let inventory = predicted::inventory(self.lab);
        let violations = end_state::violations(self.lab, &mut self.history, &inventory, &self.bare);
        assert!(violations.is_empty(), "{}\n{}", violations.join("\n"), last.transcript());
        let again = self.machine.start(self.lab, &["up", "-o", "json"]).finish().exits(0);
        assert_eq!(again.last_event()["result"], "unchanged", "{}", again.transcript());
    }
}

/// Whether an event counts as a frame. The number of all other events depends on timing.
fn is_frame(event: &Value) -> bool {
    let kind = event["kind"].as_str().unwrap_or_default();
    !kind.ends_with("-progressed") && kind != "step-waiting"
}

/// The number of frames of a plan, if this event announces one.
fn planned(event: &Value) -> Option<usize> {
    let count = |what: &str| usize::try_from(event[what].as_u64().unwrap()).unwrap();
    (event["kind"] == "planned").then(|| 2 * (count("steps") + count("jobs")))
}

/// The position of a run, for the report.
fn position(event: &Value) -> String {
    let words = ["kind", "job", "host", "step", "title"].map(|key| event[key].to_string().replace('"', ""));
    words.join(" ").replace("null", "").trim().to_owned()
}

/// Whether a run stopped only because something was unknown, for example because a host or Docker was still booting.
fn stopped_by_unknowns(outcome: &Outcome) -> bool {
    let findings = outcome.last_event()["findings"].clone();
    let all = findings.as_array().map(Vec::as_slice).unwrap_or_default();
    let has = |severity: &str| all.iter().any(|finding| finding["severity"] == severity);
    matches!(outcome.code, Some(4 | 5)) && has("unknown") && !has("blocked")
}

/// Runs leave connections open for the next run, but only for a short time.
fn leftovers(lab: &Lab) {
    until("no ssh of a killed run is left", || {
        let left: Vec<String> = ssh_processes(lab).into_iter().map(|(_, line)| line).collect();
        if left.is_empty() { Ok(()) } else { Err(left.join("\n")) }
    });
}
