//! After an interruption at any step, further runs of `up` converge, or stop with a finding that names the next command. No
//! run forms a second cluster, lets a member vote after losing its data, or loses data.
//!
//! The first tests interrupt a plan after each step and predict the facts with `effects`. The others run plans on simulated
//! hosts (`world/hosts.rs`) with power cuts in between.

use std::path::{Path, PathBuf};

use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::inventory::{Inventory, Service};
use kuboard_ha::internals::plan::goal::{Goal, Rotation};
use kuboard_ha::internals::plan::model::{Planning, Risk, Severity};
use kuboard_ha::internals::planner::lint::lint;
use kuboard_ha::internals::planner::plan;
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::secret::SecretId;
use kuboard_ha::internals::services::effects;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use world::events::apply_event;
use world::hosts::World;
use world::repairs::{all_members_healthy, repair_scenarios};
use world::sampling::{by_tier, seed_for, subset};

/// How many plans one `up` makes at most.
const ROUNDS: usize = 5;

fn samples() -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = std::fs::read_dir("tests/inventories")
        .into_iter()
        .flatten()
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| path.extension().is_some_and(|extension| extension == "yaml"))
        .collect();
    found.sort();
    assert!(found.len() >= 8, "sample inventories are missing: {found:?}");
    found
}

fn sample(name: &str) -> Inventory {
    world::inventory(&Path::new("tests/inventories").join(name))
}

/// Plans and applies until the plan is empty, in at most [`ROUNDS`] rounds.
fn converge(inventory: &Inventory, mut facts: Facts) -> Result<Facts, String> {
    for _ in 0..ROUNDS {
        let planning = plan(inventory, &facts, &Goal::Converge);
        if planning.is_blocked() {
            return Err(format!("blocked:\n{}", world::listing(&planning)));
        }
        if planning.plan.is_empty() {
            return Ok(facts);
        }
        facts = world::after(inventory, facts, &planning);
    }
    Err(format!(
        "not converged after {ROUNDS} rounds:\n{}",
        world::listing(&plan(inventory, &facts, &Goal::Converge))
    ))
}

#[test]
fn samples_converge_from_bare_hosts() {
    for path in samples() {
        let inventory = world::inventory(&path);
        let bare = world::bare(&inventory);
        let planning = plan(&inventory, &bare, &Goal::Converge);
        let violations = lint(&inventory, &bare, &planning);
        assert!(violations.is_empty(), "{}:\n{}", path.display(), violations.join("\n"));
        for host in Service::ALL.iter().flat_map(|service| service.hosts(&inventory)) {
            let is_planned = planning.plan.jobs.iter().any(|job| job.host == *host);
            assert!(is_planned, "{}, {host}: {}", path.display(), world::listing(&planning));
        }
        assert!(plan(&inventory, &world::running(&inventory), &Goal::Converge).plan.is_empty());
    }
}

#[test]
fn planning_is_deterministic() {
    for path in samples() {
        let inventory = world::inventory(&path);
        let bare = world::bare(&inventory);
        let bytes = || serde_json::to_vec(&plan(&inventory, &bare, &Goal::Converge)).unwrap();
        assert_eq!(bytes(), bytes(), "{}", path.display());
    }
}

#[test]
fn next_run_converges_after_an_interruption_at_any_step() {
    for name in ["two-balancers.yaml", "three-machines.yaml", "one-machine.yaml"] {
        let inventory = sample(name);
        let bare = world::bare(&inventory);
        let planning = plan(&inventory, &bare, &Goal::Converge);
        let steps: Vec<_> = planning
            .plan
            .jobs
            .iter()
            .flat_map(|job| job.steps.iter().map(move |step| (job.host.clone(), step.clone())))
            .collect();
        let chosen = subset(name, 3, 0..steps.len());

        let mut facts = bare;
        for (index, (host, step)) in steps.iter().enumerate() {
            effects(step, host, &inventory, &mut facts);
            if !chosen.contains(&index) {
                continue;
            }

            let cut = format!("{name} after step {} ({} on {host})", index + 1, step.resource);
            if let Err(why) = converge(&inventory, facts.clone()) {
                panic!("{cut}: {why}");
            }
        }
    }
}

#[test]
fn first_run_in_which_one_job_fails_leaves_nothing_to_confirm() {
    let inventory = sample("three-machines.yaml");
    let bare = world::bare(&inventory);
    let jobs = plan(&inventory, &bare, &Goal::Converge).plan.jobs;

    for failed in subset("failed jobs", 12, &jobs) {
        let (mut facts, mut left_out) = (bare.clone(), vec![&failed.id]);
        for job in &jobs {
            if job.id == failed.id || job.after.iter().any(|before| left_out.contains(&before)) {
                left_out.push(&job.id);
            } else {
                for step in &job.steps {
                    effects(step, &job.host, &inventory, &mut facts);
                }
            }
        }

        let next = plan(&inventory, &facts, &Goal::Converge);
        assert!(next.plan.risk() < Risk::Replace, "without {}:\n{}", failed.id, world::listing(&next));
    }
}

#[test]
fn next_run_finishes_an_interrupted_rotation_of_secrets() {
    let inventory = sample("two-balancers.yaml");
    let mut world = World::running(&inventory);
    let before = world.observe();
    let goal = Goal::RotateSecrets(Rotation { id: "5eed".to_owned(), agent_key: true });
    let planning = plan(&inventory, &before, &goal);
    let steps = planning.plan.jobs.iter().flat_map(|job| job.steps.iter().map(move |step| (&job.host, step)));
    let values = |facts: &Facts, id: &str| -> std::collections::BTreeSet<String> {
        let hosts = inventory.kuboard.hosts.iter().filter_map(|host| facts.host(host));
        hosts.map(|observed| observed.secrets[&SecretId::new(id)].as_str().to_owned()).collect()
    };
    let rotated = [SecretId::SSO_SECRET, SecretId::QUESTDB_PASSWORD, SecretId::AGENT_KEY];
    let last_step = planning.plan.step_count() - 1;
    let chosen = subset("rotation", 2, 0..last_step);

    let mut last = before.clone();
    for (index, (host, step)) in steps.enumerate() {
        world.step(host, step).unwrap();
        if index != last_step && !chosen.contains(&index) {
            continue;
        }

        let mut next = world.clone();
        for _ in 0..ROUNDS {
            let planning = plan(&inventory, &next.observe(), &Goal::Converge);
            assert!(!planning.is_blocked(), "{} on {host}:\n{}", step.resource, world::listing(&planning));
            if planning.plan.is_empty() {
                break;
            }
            for job in &planning.plan.jobs {
                job.steps.iter().for_each(|step| next.step(&job.host, step).unwrap());
            }
        }
        last = next.observe();
        assert!(plan(&inventory, &last, &Goal::Converge).plan.is_empty(), "{} on {host}", step.resource);
        for id in rotated {
            assert_eq!(values(&last, id).len(), 1, "{id} differs after {} on {host}", step.resource);
        }
        let is_started =
            |host| last.host(host).unwrap().manifest.values().any(|value| value.ends_with(" started"));
        assert!(!inventory.hosts.keys().any(is_started));
    }
    for id in rotated {
        assert_ne!(values(&last, id), values(&before, id), "{id} was not replaced");
    }
}

/// One interrupted `up`, with the power cuts after it.
#[derive(Clone, Debug)]
struct Round {
    /// Seed for the order of jobs.
    order: u64,
    /// How many steps run.
    steps: usize,
    /// Hosts that lose power afterwards, one bit per host.
    cut: u16,
    /// Which of these boot again before the next round, one bit per host.
    boot: u16,
    /// Whether members can form a quorum before the power cut.
    settled: bool,
}

fn rounds(steps: usize) -> impl Strategy<Value = Vec<Round>> {
    let some = prop_oneof![Just(0), Just(u16::MAX), any::<u16>(), any::<u16>()];
    let round = (any::<u64>(), 0..steps, some, any::<u16>(), any::<bool>());
    vec(round.prop_map(|(order, steps, cut, boot, settled)| Round { order, steps, cut, boot, settled }), 1..4)
}

/// Repeatable random numbers (xorshift).
fn seeded_choice(seed: u64) -> impl FnMut(usize) -> usize {
    let mut state = seed | 1;
    move |below| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        usize::try_from(state % below as u64).unwrap_or(0)
    }
}

fn hosts_by_bits(inventory: &Inventory, bits: u16) -> Vec<HostName> {
    let hosts = inventory.hosts.keys().enumerate();
    hosts.filter(|(place, _)| bits >> (place % 16) & 1 == 1).map(|(_, host)| host.clone()).collect()
}

/// Observes and plans. Every finding that stops `up` must have a hint.
fn observe_and_plan(world: &World) -> Planning {
    let planning = plan(&world.inventory, &world.observe(), &Goal::Converge);
    for finding in &planning.findings {
        let stops = matches!(finding.severity, Severity::Blocked | Severity::Unknown);
        assert!(!stops || finding.hint.is_some(), "no hint: {finding:?}");
    }
    planning
}

/// Checks the rules of the model, and that no host lost data.
fn check_invariants(world: &World, before: &World) -> Result<(), String> {
    if let Some(violation) = world.violations().first() {
        return Err(violation.clone());
    }
    for (host, (cluster, index)) in before.data() {
        if !world.still_has_data(&host, &cluster, index) {
            let now = world.data().remove(&host);
            return Err(format!("the data of {host} was {cluster} {index} and is {now:?}"));
        }
    }
    Ok(())
}

fn run_rounds(world: &mut World, rounds: &[Round]) -> Result<(), String> {
    for round in rounds {
        let before = world.clone();
        let planning = observe_and_plan(world);
        if !planning.is_blocked() {
            world.run_interleaved(&planning, round.steps, &mut seeded_choice(round.order));
        }
        if round.settled {
            world.pass_time();
        }
        for host in hosts_by_bits(&world.inventory, round.cut) {
            world.power_cut(&host);
        }
        for host in hosts_by_bits(&world.inventory, round.cut & round.boot) {
            world.boot(&host);
        }
        world.pass_time();
        check_invariants(world, &before)?;
    }
    Ok(())
}

/// Boots all hosts and runs `up`. Returns the planning that blocked it, or `None` if it converged.
fn run_to_end(world: &mut World) -> Result<Option<Planning>, String> {
    for host in world.inventory.hosts.keys().cloned().collect::<Vec<_>>() {
        world.boot(&host);
    }
    world.pass_time();
    for _ in 0..ROUNDS {
        let before = world.clone();
        let planning = observe_and_plan(world);
        if planning.is_blocked() {
            return Ok(Some(planning));
        }
        if planning.plan.is_empty() {
            return Ok(None);
        }
        world.run_interleaved(&planning, usize::MAX, &mut seeded_choice(7));
        world.pass_time();
        check_invariants(world, &before)?;
    }
    Err(format!("not converged after {ROUNDS} rounds:\n{}", world::listing(&observe_and_plan(world))))
}

fn must_converge(world: &mut World) -> Result<(), String> {
    match run_to_end(world)? {
        None => Ok(()),
        Some(planning) => Err(format!("blocked:\n{}", world::listing(&planning))),
    }
}

fn check(name: &str, cases: u32, start: &World, then: impl Fn(&mut World) -> Result<(), String>) {
    let steps = observe_and_plan(start).plan.step_count() + 1;
    let rng_seed = RngSeed::Fixed(seed_for(name));
    let config =
        Config { cases, rng_seed, failure_persistence: None, max_shrink_iters: 200, ..Config::default() };
    let outcome = TestRunner::new(config).run(&rounds(steps), |rounds| {
        let mut world = start.clone();
        run_rounds(&mut world, &rounds)
            .and_then(|()| then(&mut world))
            .map_err(|why| TestCaseError::fail(format!("{name}: {why}")))
    });
    if let Err(why) = outcome {
        panic!("{why}");
    }
}

#[test]
fn first_run_recovers_from_power_cuts() {
    for name in ["two-balancers.yaml", "three-machines.yaml", "one-machine.yaml"] {
        check(name, by_tier(1, 24), &World::bare(&sample(name)), must_converge);
    }
}

#[test]
fn rolling_update_recovers_from_power_cuts() {
    let patch = serde_json::json!({
        "etcd": { "settings": { "ETCD_SNAPSHOT_COUNT": "20000" } },
        "kuboard": { "image": "eipwork/kuboard:v3.5.2.8" },
    });
    for name in ["two-balancers.yaml", "three-machines.yaml", "one-machine.yaml"] {
        let mut world = World::running(&sample(name));
        world.set_inventory(&world::changed_inventory(&Path::new("tests/inventories").join(name), &patch));
        check(name, by_tier(1, 16), &world, must_converge);
    }
}

/// Without quorum, a plan may restart all members at once. Here the members have quorum again before the first step.
#[test]
fn plan_made_during_an_election_does_not_restart_healthy_members() {
    let patch = serde_json::json!({ "etcd": { "settings": { "ETCD_SNAPSHOT_COUNT": "20000" } } });
    let file = Path::new("tests/inventories").join("three-machines.yaml");
    let mut world = World::running(&world::inventory(&file));
    world.set_inventory(&world::changed_inventory(&file, &patch));
    let lose_quorum = |world: &mut World| {
        world.etcd.values_mut().filter_map(|etcd| etcd.process.as_mut()).for_each(|process| {
            process.had_quorum = false;
        });
    };
    lose_quorum(&mut world);
    let planning = observe_and_plan(&world);
    assert!(!planning.is_blocked(), "{}", world::listing(&planning));
    let members = world.inventory.etcd.hosts.clone();
    let running = |world: &World| -> Vec<_> {
        members.iter().map(|host| world.etcd[host].process.as_ref().unwrap().running.clone()).collect()
    };
    let before = running(&world);
    world.run_interleaved(&planning, usize::MAX, &mut seeded_choice(7));
    assert_eq!(running(&world), before, "a member was restarted:\n{}", world::listing(&planning));
    assert!(members.iter().all(|host| world.has_quorum(host)));
    must_converge(&mut world).unwrap();
    assert_ne!(running(&world), before);
}

#[test]
fn next_run_converges_after_a_power_cut_of_all_hosts_at_any_step() {
    let inventory = sample("three-machines.yaml");
    let bare = World::bare(&inventory);
    let planning = observe_and_plan(&bare);
    for steps in subset("all hosts", 4, 0..planning.plan.step_count()) {
        let mut world = bare.clone();
        world.run(&planning, steps).unwrap();
        for host in inventory.hosts.keys() {
            world.power_cut(host);
        }
        if let Err(why) = must_converge(&mut world) {
            panic!("after {steps} steps: {why}");
        }
    }
}

#[test]
fn next_run_converges_or_gives_a_hint_after_a_member_lost_its_data() {
    for name in ["three-machines.yaml", "two-balancers.yaml"] {
        let inventory = sample(name);
        let victim = inventory.etcd.hosts[1].clone();
        check(name, by_tier(1, 14), &World::bare(&inventory), |world| {
            for host in inventory.hosts.keys() {
                world.boot(host);
            }
            world.pass_time();
            apply_event(world, &format!("wipe {victim}"));
            run_to_end(world).map(drop)
        });
    }
}

#[test]
fn next_run_finishes_an_interrupted_repair() {
    for (name, start) in repair_scenarios() {
        let planning = observe_and_plan(&start);
        assert!(!planning.is_blocked(), "{name}:\n{}", world::listing(&planning));
        for steps in subset(name, 1, 0..=planning.plan.step_count()) {
            for power in subset((name, steps), 1, [false, true]) {
                let mut world = start.clone();
                // A precondition that no longer holds also ends the run.
                let _ = world.run(&planning, steps);
                let before = world.clone();
                if power {
                    for host in world.inventory.hosts.keys().cloned().collect::<Vec<_>>() {
                        world.power_cut(&host);
                    }
                }
                let ended = must_converge(&mut world).and_then(|()| check_invariants(&world, &before));
                if let Err(why) = ended.and_then(|()| all_members_healthy(&world)) {
                    panic!("{name}, after {steps} steps, power cut: {power}: {why}");
                }
            }
        }
    }
}

#[test]
fn repairs_recover_from_power_cuts() {
    for (name, start) in subset("power cuts", 3, repair_scenarios()) {
        check(name, by_tier(1, 12), &start, |world| {
            must_converge(world).and_then(|()| all_members_healthy(world))
        });
    }
}

#[test]
fn cluster_that_lost_all_data_is_not_bootstrapped_again() {
    let inventory = sample("three-machines.yaml");
    let mut world = World::running(&inventory);
    apply_event(&mut world, "power-cut all");
    apply_event(&mut world, "wipe all");
    let blocked = run_to_end(&mut world).unwrap().expect("a finding that blocks");
    assert!(blocked.findings.iter().any(|finding| finding.code == "etcd.data-missing"), "{blocked:?}");
    assert!(world.data().is_empty());
}

/// The tests above rely on the model to report violations.
#[test]
fn model_reports_violations() {
    let inventory = sample("three-machines.yaml");
    let mut world = World::bare(&inventory);
    apply_event(&mut world, "run-killed-before etcd.settle@node-1 write-file file:/etc/etcd.env");
    apply_event(&mut world, "power-cut all");
    apply_event(&mut world, "wipe node-2");
    apply_event(&mut world, "boot node-2");
    apply_event(&mut world, "boot node-1 node-3");
    assert!(
        world.violations()[0].contains("node-2 lost its data and votes again"),
        "{:?}",
        world.violations()
    );

    let mut world = World::running(&inventory);
    apply_event(&mut world, "replace node-1 node-2 node-3");
    apply_event(&mut world, "run");
    assert!(world.violations()[0].contains("more than one cluster"), "{:?}", world.violations());
}
