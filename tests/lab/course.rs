//! Runs the scenarios of a lab in order. If one fails, it prints evidence, repairs the cluster and continues, so that one
//! run reports all failures.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use crate::lab::Lab;
use crate::retry::is_too_slow;

/// The scenarios of one lab.
pub struct Course<'a> {
    lab: &'a Lab,
    started: Instant,
    failures: Vec<String>,
    /// How many of the failures were only too slow.
    slow: usize,
    from: Option<String>,
}

impl<'a> Course<'a> {
    pub fn new(lab: &'a Lab) -> Self {
        let from = std::env::var("KUBOARD_HA_LAB_FROM").ok();
        Self { lab, started: Instant::now(), failures: Vec::new(), slow: 0, from }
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
        self.slow += usize::from(is_too_slow(&*panic));
        self.failures.push(name.to_owned());
        eprintln!("   FAILED: {name} ({:.1} s)\n{}", started.elapsed().as_secs_f64(), self.lab.evidence());
        let repair = || {
            self.lab.revive();
            self.lab.up();
        };
        if recover && catch_unwind(AssertUnwindSafe(repair)).is_err() {
            self.failures.push(format!("repair after: {name}"));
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
        if self.slow > 0 && self.slow == self.failures.len() {
            self.lab.retry_permit().grant();
        }
        assert!(self.failures.is_empty(), "failed: {}", self.failures.join("; "));
    }
}
