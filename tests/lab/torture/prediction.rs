//! Predicts the effects of the steps that ran in an interrupted plan, and compares them with the facts gathered afterwards.

use std::collections::{BTreeMap, BTreeSet};

use kuboard_ha::internals::facts::{Facts, HostState};
use kuboard_ha::internals::inventory::Inventory;
use kuboard_ha::internals::plan::goal::Goal;
use kuboard_ha::internals::plan::model::{Job, Plan};
use kuboard_ha::internals::planner::plan;
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::services::effects;
use serde_json::Value;

use crate::predicted::summary;

/// The first plan of a run, and the steps of it that ran.
pub struct Prediction {
    before: Facts,
    plan: Plan,
    finished: BTreeSet<(String, u64)>,
    /// Jobs that started.
    started: BTreeSet<String>,
    /// Whether the run made the same plan, and no step failed.
    is_same_plan: bool,
}

impl Prediction {
    /// Plans with the facts from just before the run.
    pub fn new(before: Facts, inventory: &Inventory, goal: &Goal) -> Self {
        let plan = plan(inventory, &before, goal).plan;
        Self { before, plan, finished: BTreeSet::new(), started: BTreeSet::new(), is_same_plan: true }
    }

    /// Adds an event of the run.
    pub fn add_event(&mut self, event: &Value) {
        let job = event["job"].as_str().unwrap_or_default().to_owned();
        match event["kind"].as_str().unwrap_or_default() {
            "planned" => {
                let steps = event["steps"].as_u64() == Some(self.plan.step_count() as u64);
                self.is_same_plan = self.is_same_plan && steps && event["round"] == 1;
            }
            "job-started" | "step-started" => {
                self.started.insert(job);
            }
            "step-finished" => {
                self.finished.insert((job, event["step"].as_u64().unwrap_or_default()));
            }
            "step-failed" => self.is_same_plan = false,
            _ => {}
        }
    }

    /// Returns the number of compared things, or the differences. `None` if the run cannot be compared.
    pub fn compare(&self, after: &Facts, inventory: &Inventory) -> Option<Result<usize, String>> {
        if !self.is_same_plan {
            return None;
        }
        let mut predicted = self.before.clone();
        for job in &self.plan.jobs {
            for (_, step) in job.steps.iter().enumerate().filter(|(number, _)| self.is_finished(job, *number))
            {
                effects(step, &job.host, inventory, &mut predicted);
            }
        }
        let mut things = 0;
        for (host, state) in &after.hosts {
            let HostState::Reached(observed) = state else { return None };
            let observed = normalize(summary(observed));
            things += observed.len();
            let differences = self.closest(host, &predicted, inventory, &observed);
            if !differences.is_empty() {
                return Some(Err(format!("{host}, after an interrupted plan: {}", differences.join("; "))));
            }
        }
        Some(Ok(things))
    }

    /// The differences that no further steps explain. A host finishes the current step, and continues with the next ones until it notices
    /// that the connection is closed. One request can hold several jobs, so it may reach a job whose start the run has not reported.
    fn closest(
        &self,
        host: &HostName,
        predicted: &Facts,
        inventory: &Inventory,
        observed: &BTreeMap<String, String>,
    ) -> Vec<String> {
        let (mut reachable, mut open) = (self.started.clone(), Vec::new());
        for job in self.plan.jobs.iter().filter(|job| job.host == *host) {
            if job.after.iter().all(|before| reachable.contains(before.as_str())) {
                reachable.insert(job.id.to_string());
            }
            if reachable.contains(job.id.as_str()) {
                let done = (0..job.steps.len()).take_while(|number| self.is_finished(job, *number)).count();
                open.push(&job.steps[done..]);
            }
        }
        let differences_after = |counts: &[usize]| {
            let mut facts = predicted.clone();
            for step in open.iter().zip(counts).flat_map(|(steps, count)| &steps[..*count]) {
                effects(step, host, inventory, &mut facts);
            }
            differences(&normalize(summary(facts.host(host).unwrap())), observed)
        };

        // There are too many combinations, so each job in turn gets the number of steps that fits best. Jobs can change the same thing,
        // hence the second pass.
        let mut counts = vec![0; open.len()];
        for index in (0..open.len()).chain(0..open.len()) {
            if differences_after(&counts).is_empty() {
                break;
            }
            let best = (0..=open[index].len()).rev().min_by_key(|count| {
                counts[index] = *count;
                differences_after(&counts).len()
            });
            counts[index] = best.unwrap();
        }
        differences_after(&counts)
    }

    fn is_finished(&self, job: &Job, step: usize) -> bool {
        self.finished.contains(&(job.id.to_string(), step as u64))
    }
}

/// Treats a starting unit as started, and leaves out the drains, which a balancer ends by itself when the run is gone.
fn normalize(mut summary: BTreeMap<String, String>) -> BTreeMap<String, String> {
    summary.retain(|thing, _| !thing.starts_with("manifest drained "));
    summary.into_iter().map(|(thing, words)| (thing, words.replace("Activating", "Active"))).collect()
}

fn differences(predicted: &BTreeMap<String, String>, observed: &BTreeMap<String, String>) -> Vec<String> {
    let things: BTreeSet<&String> = predicted.keys().chain(observed.keys()).collect();
    let differs = things.into_iter().filter(|thing| predicted.get(*thing) != observed.get(*thing));
    differs
        .map(|thing| {
            format!("{thing}: predicted {:?}, observed {:?}", predicted.get(thing), observed.get(thing))
        })
        .collect()
}
