//! Runs the scenarios of a lab in order. If one fails, it prints evidence, repairs the cluster and continues, so that one
//! run reports all failures.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use crate::lab::Lab;

/// The scenarios of one lab.
pub struct Course<'a> {
    lab: &'a Lab,
    started: Instant,
    /// The name of each failed scenario, with its message.
    failures: Vec<String>,
    from: Option<String>,
}

impl<'a> Course<'a> {
    pub fn new(lab: &'a Lab) -> Self {
        let from = std::env::var("KUBOARD_HA_LAB_FROM").ok();
        Self { lab, started: Instant::now(), failures: Vec::new(), from }
    }

    /// Runs a scenario that later ones depend on. If it fails, the test ends.
    pub fn must(&mut self, name: &str, scenario: impl FnOnce(&Lab)) {
        let failures = self.failures.len();
        self.run_scenario(name, scenario, false);
        if self.failures.len() > failures {
            self.conclude();
        }
    }

    /// Runs a scenario before the cluster exists. If it fails, there is nothing to repair.
    pub fn early(&mut self, name: &str, scenario: impl FnOnce(&Lab)) {
        self.run_scenario(name, scenario, false);
    }

    /// Runs a scenario on a working cluster. If it fails, the cluster is repaired.
    pub fn step(&mut self, name: &str, scenario: impl FnOnce(&Lab)) {
        self.run_scenario(name, scenario, true);
    }

    fn run_scenario(&mut self, name: &str, scenario: impl FnOnce(&Lab), recover: bool) {
        if let Some(from) = &self.from {
            if !name.contains(from.as_str()) {
                eprintln!("SKIPPED by KUBOARD_HA_LAB_FROM: {name}");
                return;
            }
            self.from = None;
        }
        let started = Instant::now();
        eprintln!("== {name}");
        let Err(panic) = catch_unwind(AssertUnwindSafe(|| scenario(self.lab))) else {
            eprintln!("   ok: {name} ({:.1} s)", started.elapsed().as_secs_f64());
            return;
        };
        self.failures.push(format!("{name}: {}", summary(&*panic)));
        eprintln!("   FAILED: {name} ({:.1} s)\n{}", started.elapsed().as_secs_f64(), self.lab.evidence());
        let repair = || {
            self.lab.revive();
            self.lab.up();
        };
        if recover && let Err(panic) = catch_unwind(AssertUnwindSafe(repair)) {
            self.failures.push(format!("the repair after it: {}", summary(&*panic)));
            eprintln!("{}", self.lab.evidence());
            self.conclude();
        }
    }

    /// Fails the test if a scenario failed.
    pub fn end(self) {
        if let Some(from) = &self.from {
            panic!("no scenario has `{from}` in its name");
        }
        self.conclude();
    }

    fn conclude(&self) {
        eprintln!("== total: {:.0} s", self.started.elapsed().as_secs_f64());
        assert!(self.failures.is_empty(), "failed: {}", self.failures.join("\nfailed: "));
    }
}

/// The message of a panic on one short line. Its start says what was expected, and its end has the last output of a command.
fn summary(panic: &(dyn Any + Send)) -> String {
    const KEPT: usize = 150;
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let message = formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
    let line: Vec<char> = message.split_whitespace().collect::<Vec<_>>().join(" ").chars().collect();
    if line.len() <= 2 * KEPT {
        return String::from_iter(line);
    }
    format!("{} ... {}", String::from_iter(&line[..KEPT]), String::from_iter(&line[line.len() - KEPT..]))
}

#[test]
fn summary_has_the_start_and_the_end_of_a_message() {
    assert_eq!(summary(&"no  token\n"), "no token");
    let long = summary(&format!("up must end with 0\n{}etcd1: 磁盘已满\n", "progress\n".repeat(100)));
    assert!(long.starts_with("up must end with 0 progress") && long.ends_with(" etcd1: 磁盘已满"), "{long}");
    assert_eq!(long.chars().count(), 305);
}
