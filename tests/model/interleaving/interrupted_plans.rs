//! Interrupts the plans of `plan_cases/` after their steps. The same command must then end like a run without interruption.
//! `KUBOARD_HA_INTERRUPTIONS=N` sets the number of interruptions for each plan, and `KUBOARD_HA_CASE=TEXT` selects cases by name.
//! Cases with a `patch` on the facts have no simulated hosts; there `effects` predicts the facts.

use std::path::{Path, PathBuf};

use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::facts::backup::Backup;
use kuboard_ha::internals::inventory::Inventory;
use kuboard_ha::internals::plan::goal::{Goal, Rotation};
use kuboard_ha::internals::plan::model::{Action, Planning, Step};
use kuboard_ha::internals::planner::plan;
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::services::effects;
use serde_json::json;
use world::{cases, sampling};

use super::model::Model;
use super::simulation::{Outcome, Simulation};

/// How many plans one `up` makes at most.
const ROUNDS: usize = 5;

#[test]
fn next_run_finishes_interrupted_plans_of_up() {
    let paths = sampling::subset("up", 16, selected_cases());
    let interruptions = interrupt_cases(&paths, |_| Goal::Converge);

    assert_enough(interruptions, 100);
}

#[test]
fn next_run_finishes_interrupted_plans_of_other_goals() {
    let with_goal = selected_cases().filter(|path| cases::goal(path) != Goal::Converge);
    let interruptions = interrupt_cases(&sampling::subset("goals", 2, with_goal), cases::goal);

    assert_enough(interruptions, 10);
}

fn selected_cases() -> impl Iterator<Item = PathBuf> {
    cases::all().into_iter().filter(|path| sampling::is_selected(cases::name(path)))
}

fn assert_enough(interruptions: usize, floor_of_all_cases: usize) {
    let floor = if sampling::selection().is_some() { 0 } else { floor_of_all_cases };

    // A sample can consist of blocked and empty plans.
    assert!(!sampling::is_full() || interruptions > floor, "{interruptions} interruptions");
}

/// Returns the number of interruptions.
fn interrupt_cases(paths: &[PathBuf], goal: fn(&Path) -> Goal) -> usize {
    let results = sampling::in_parallel(paths, |path| {
        let result = if cases::read(path)["patch"].is_null() {
            interrupt(path, Model::new(cases::world(path)), &goal(path))
        } else {
            let (inventory, facts) = cases::facts(path);
            interrupt(path, Prediction { inventory, facts }, &goal(path))
        };
        result.map_err(|why| format!("{}: {why}", path.display()))
    });

    let errors: Vec<String> = results.iter().filter_map(|result| result.clone().err()).collect();
    assert!(errors.is_empty(), "{}", errors.join("\n\n"));

    let interruptions = results.into_iter().flatten().sum();
    eprintln!("{interruptions} interruptions in {} cases", paths.len());
    interruptions
}

/// Interrupts the plan of one case. Returns the number of interruptions.
fn interrupt(path: &Path, mut hosts: impl Hosts, goal: &Goal) -> Result<usize, String> {
    let next_goal = repeated(goal);
    let (expected, after) = hosts.run(&next_goal)?;
    if expected == Outcome::NotConverged {
        return Err(format!("not converged:\n{}", world::listing(&after.planning(&next_goal))));
    }

    let planning = hosts.planning(goal);
    if planning.is_blocked() {
        assert_eq!(expected, Outcome::Blocked, "{}", path.display());
        return Ok(0);
    }

    // A restart may cost the quorum only while logins fail anyway. Once room is made, it waits for the missing member.
    let lacks_margin = planning.findings.iter().any(|finding| finding.code == "etcd.no-margin");
    let mut allowed = vec![expected];

    let count = sampling::count("KUBOARD_HA_INTERRUPTIONS", 2, usize::MAX);
    let chosen = sampling::choose(path, count, 0..planning.plan.step_count());
    for (index, (job, step)) in planning.plan.steps().enumerate() {
        let at = format!("step {}, {} of {}", index + 1, step.resource, job.id);
        // The jobs are in an order in which every wait succeeds at once.
        hosts.apply(&job.host, step).map_err(|why| format!("{at}: {why}"))?;
        if lacks_margin && job.id.to_string().starts_with("etcd.make-room@") {
            allowed.push(Outcome::Blocked);
        }
        if !chosen.contains(&index) {
            continue;
        }

        hosts.must_end(&next_goal, &allowed).map_err(|why| format!("interrupted after {at}: {why}"))?;
        if next_goal != Goal::Converge {
            // A plain `up` may ask for the interrupted command instead.
            let result = hosts.must_end(&Goal::Converge, &[Outcome::Converged, Outcome::Blocked]);
            result.map_err(|why| format!("plain `up` after {at}: {why}"))?;
        }
    }
    Ok(chosen.len())
}

/// The goal of the run that follows an interrupted one.
fn repeated(goal: &Goal) -> Goal {
    let mut next = goal.clone();
    match &mut next {
        // Each run generates its own id.
        Goal::Restore(request) => "f00d".clone_into(&mut request.id),
        Goal::RotateSecrets(Rotation { id, .. }) => "f00d".clone_into(id),
        // A backup is never continued, and its plan is never empty.
        Goal::BackUp => return Goal::Converge,
        _ => {}
    }
    next
}

/// Simulated or predicted hosts.
trait Hosts: Sized {
    fn planning(&self, goal: &Goal) -> Planning;

    fn apply(&mut self, host: &HostName, step: &Step) -> Result<(), String>;

    /// Runs a command to its end on a copy of the hosts.
    fn run(&self, goal: &Goal) -> Result<(Outcome, Self), String>;

    fn must_end(&self, goal: &Goal, allowed: &[Outcome]) -> Result<(), String> {
        let (outcome, after) = self.run(goal)?;
        if allowed.contains(&outcome) {
            return Ok(());
        }
        Err(format!("{outcome:?}, not {allowed:?}\n{}", world::listing(&after.planning(goal))))
    }
}

impl Hosts for Model {
    fn planning(&self, goal: &Goal) -> Planning {
        plan(&self.world.inventory, &self.world.observe(), goal)
    }

    fn apply(&mut self, host: &HostName, step: &Step) -> Result<(), String> {
        let world = self.world_mut();
        world.step(host, step)?;
        world.host_mut(host).backups.backups.extend(named_backup(step));
        Ok(())
    }

    fn run(&self, goal: &Goal) -> Result<(Outcome, Self), String> {
        let mut simulation = Simulation::new(self.with_goal(goal));
        let outcome = super::run_alone(&mut simulation)?;
        Ok((outcome, simulation.environment))
    }
}

/// The backup that a step of a restore takes. The next run needs it, and a `World` does not store backups.
fn named_backup(step: &Step) -> Option<Backup> {
    let arguments = match &step.action {
        Action::Call(call) if call.name == "backup.take" => &call.args["arguments"],
        _ => return None,
    };
    // The arguments are `take REASON NAME`.
    let name = arguments.split(' ').nth(2)?;

    let backup = json!({ "name": name, "age": 0, "revision": 1, "bytes": 1, "users": 1, "clusters": 0 });
    Some(serde_json::from_value(backup).expect("all required fields are there"))
}

/// Facts that change as `effects` predicts.
#[derive(Clone)]
struct Prediction {
    inventory: Inventory,
    facts: Facts,
}

impl Hosts for Prediction {
    fn planning(&self, goal: &Goal) -> Planning {
        plan(&self.inventory, &self.facts, goal)
    }

    fn apply(&mut self, host: &HostName, step: &Step) -> Result<(), String> {
        effects(step, host, &self.inventory, &mut self.facts);
        Ok(())
    }

    fn run(&self, goal: &Goal) -> Result<(Outcome, Self), String> {
        let mut hosts = self.clone();
        for _ in 0..ROUNDS {
            let planning = hosts.planning(goal);
            if planning.is_blocked() {
                return Ok((Outcome::Blocked, hosts));
            }
            if planning.plan.is_empty() {
                return Ok((Outcome::Converged, hosts));
            }
            hosts.facts = world::after(&hosts.inventory, hosts.facts, &planning);
        }
        Ok((Outcome::NotConverged, hosts))
    }
}
