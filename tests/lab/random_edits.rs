//! Seeded walks from one inventory to the next. Each round makes up to three edits, and may meet an accident.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde_json::Value;
use world::edits::catalogue::{self, Edit};
use world::edits::layout::Layout;
use world::edits::tree::{self, patched};
use world::edits::walk::{Accident, Operation, Round, Start, Walk, pick};
use world::sampling;

use crate::edits::faults::Breakage;
use crate::edits::outcomes::{assert_succeeded, listed_refusal};
use crate::edits::site::Site;
use crate::edits::traces::Traces;
use crate::edits::{hosts, outages};
use crate::sequences::back_up;
use crate::tool::Outcome;

#[test]
#[ignore = "needs root and Docker"]
fn three_hosts_a() {
    walk_with_seeds("random_edits/a", "10.99.103", Layout::Together, 0..4);
}

#[test]
#[ignore = "needs root and Docker"]
fn three_hosts_b() {
    walk_with_seeds("random_edits/b", "10.99.104", Layout::Together, 4..8);
}

#[test]
#[ignore = "needs root and Docker"]
fn separate_hosts() {
    walk_with_seeds("random_edits/separate", "10.99.105", Layout::Apart, 8..10);
}

/// Each walk has the seed `KUBOARD_HA_SEED` plus its number. `KUBOARD_HA_LAB_WALKS` selects other numbers, separated by commas.
fn walk_with_seeds(name: &'static str, network: &'static str, layout: Layout, numbers: std::ops::Range<u64>) {
    let numbers: Vec<u64> = match std::env::var("KUBOARD_HA_LAB_WALKS") {
        Ok(list) => list.split(',').map(|number| number.parse().unwrap()).collect(),
        Err(_) => numbers.collect(),
    };
    let (lab, mut values) = hosts::boot(name, network, layout);
    // Many clusters run with `tls: none`, so some walks start from there.
    if name.ends_with("/a") {
        lab.inventory.turn_tls_off();
        values.other_tls = "all";
    }
    let site = Site::of(&lab);
    // A walk draws again if edits conflict, so it would never apply one that is invalid by itself.
    for edit in catalogue::everyday(layout, &values) {
        assert_eq!(problems(&site, &patched(&site.first, &edit.patch)), None, "{}", edit.name);
    }
    site.build();
    if name.ends_with("/a") {
        outages::replica_is_replaced(&site);
    }

    let mut counts = BTreeMap::new();
    let mut failed = Vec::new();
    for number in numbers {
        let seed = sampling::seed() + number;
        let walk = Walk::new(site.first.clone(), layout, &values, seed);
        let mut player = Player { site: &site, walk, counts: &mut counts };
        if catch_unwind(AssertUnwindSafe(|| player.run(seed))).is_err() {
            eprintln!("   FAILED: walk {number}\n{}", site.lab.evidence());
            failed.push(number);
            site.recover();
        }
    }
    eprintln!("== {counts:#?}");
    assert!(failed.is_empty(), "these walks failed with KUBOARD_HA_SEED={}: {failed:?}", sampling::seed());
}

/// Why an inventory is invalid.
fn problems(site: &Site, inventory: &Value) -> Option<String> {
    world::load(&tree::text(inventory, inventory), &site.lab.file("")).err()
}

/// Plays a walk on the hosts of a lab.
struct Player<'w> {
    site: &'w Site<'w>,
    walk: Walk,
    /// How often each kind of round has happened.
    counts: &'w mut BTreeMap<String, usize>,
}

impl Player<'_> {
    fn count(&mut self, what: String) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn running(&self) -> Value {
        self.walk.inventory(&self.walk.applied)
    }

    /// Plays the rounds and returns to the first inventory, which must leave no traces.
    fn run(&mut self, seed: u64) {
        let site = self.site;
        let traces = Traces::of(site.lab);
        for index in 1..=sampling::count("KUBOARD_HA_LAB_ROUNDS", 15, 15) {
            let (round, next) = self.walk.draw(|inventory| problems(site, inventory).is_none());
            eprintln!("== seed {seed}, round {index}: {}; {round:?}", self.walk.changes(&next));
            site.add_user(&self.running(), &format!("user-{seed}-{index}"));
            self.play(&round, next);
            self.count("rounds".to_owned());
        }

        eprintln!("== seed {seed}, the way back: {}", self.walk.changes(&[]));
        let last = self.running();
        let stored_keys = site.stored_keys(&last);
        site.write(&site.first, &last);
        assert_succeeded(&site.up(&last, &site.first, &[]));
        site.assert_arrived(&site.first, &stored_keys);
        if let Some(difference) = traces.difference(&Traces::of(site.lab)) {
            panic!("the walk has left traces:\n{difference}");
        }
    }

    fn play(&mut self, round: &Round, next: Vec<Edit>) {
        let site = self.site;
        let (before, after) = (self.running(), self.walk.inventory(&next));
        let stored_keys = site.stored_keys(&before);
        // Every inventory keeps a member of each other one.
        let staying = tree::hosts(&after, "etcd");
        let source =
            tree::hosts(&before, "etcd").into_iter().find(|member| staying.contains(member)).unwrap();
        let options = self.options(round.operation, &before, &source);
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let start = self.begin(round, &before, &source);
        let breakage = Breakage::cause(site.lab, round, &before);

        site.write(&after, &before);
        let (outcome, accident) = if start == Start::Running && round.accident.is_none() {
            (site.up(&before, &after, &options), None)
        } else {
            self.meet(round, &breakage, &options, [&before, &after])
        };
        self.count(format!("start: {start:?}"));
        self.count(format!("operation: {:?}", round.operation));
        self.count(format!("accident: {accident:?}"));

        // An interrupted rotation continues by itself. An interrupted restore may not have begun, so the user asks for it again.
        let repeated = if round.operation == Operation::Restore { &options[..] } else { &[] };
        match accident {
            Some(Accident::Undone) => {
                breakage.delete_kept_edits();
                site.write(&before, &after);
                assert_succeeded(&self.up(repeated));
            }
            Some(Accident::Killed | Accident::PowerCut) => {
                assert_succeeded(&self.up(repeated));
                self.walk.applied = next;
            }
            _ if outcome.code == Some(0) => self.walk.applied = next,
            _ => {
                for code in listed_refusal(&outcome) {
                    eprintln!("  refused: {code}");
                    self.count(format!("refused: {code}"));
                }
                site.write(&before, &before);
                assert_succeeded(&self.up(repeated));
            }
        }
        breakage.delete_kept_edits();
        site.assert_arrived(&self.running(), &stored_keys);
    }

    /// Runs `up` as a pipeline does. It waits for the steps of a killed run.
    fn up(&self, options: &[&str]) -> Outcome {
        self.site.lab.run(&[&["up", "--yes", "--wait", "4m", "-o", "json"], options].concat())
    }

    /// The options of `up`. For a restore, it takes the backup on `source` and then stores a key that the restore must remove.
    fn options(&self, operation: Operation, running: &Value, source: &str) -> Vec<String> {
        match operation {
            Operation::Up => Vec::new(),
            Operation::RotateSecrets => vec!["--rotate-secrets".to_owned()],
            Operation::Restore => {
                let backup = back_up(self.site.lab, source);
                self.site.add_user(running, "after-the-backup");
                vec!["--restore".to_owned(), backup]
            }
        }
    }

    /// Returns the start that has happened. A machine is not replaced if it has the only copy of the data or of the backup to restore.
    fn begin(&self, round: &Round, running: &Value, source: &str) -> Start {
        let lab = self.site.lab;
        match round.start {
            Start::Running | Start::Broken(_) => {}
            Start::Down => assert_succeeded(&lab.run(&["down", "--yes", "-o", "json"])),
            Start::Uninstalled => assert_succeeded(&lab.run(&["down", "--uninstall", "--yes", "-o", "json"])),
            Start::ReplacedMachine => {
                let members = tree::hosts(running, "etcd");
                let host = pick(tree::hosts_with_a_role(running), round.victim).unwrap();
                if host == source && (members.len() == 1 || round.operation == Operation::Restore) {
                    return Start::Running;
                }
                eprintln!("  {host} is replaced");
                lab.hosts_do("rm", &[&host]);
                lab.boot_all();
                hosts::prepare(lab, [&host]);
            }
        }
        round.start
    }

    /// Runs `up` into the accident of a round. There is none if the run ends earlier, or if no other member can lead.
    fn meet(
        &self,
        round: &Round,
        breakage: &Breakage,
        options: &[&str],
        [before, after]: [&Value; 2],
    ) -> (Outcome, Option<Accident>) {
        let lab = self.site.lab;
        let hosts = &tree::hosts_with_a_role(before) | &tree::hosts_with_a_role(after);
        let mut run = lab.start(&[&["up", "--yes", "--wait", "4m", "-o", "json"], options].concat());
        let mut steps_left = None;
        let mut happened = None;
        while let Some(event) = run.next_event() {
            if event["kind"] == "planned" && steps_left.is_none() {
                let steps = usize::try_from(event["steps"].as_u64().unwrap()).unwrap();
                steps_left = Some(steps * round.percent / 100);
                breakage.let_logins_recover();
            }
            let Some(accident) = round.accident else { continue };
            let Some(left) = steps_left.as_mut().filter(|_| event["kind"] == "step-started") else {
                continue;
            };
            if *left > 0 {
                *left -= 1;
                continue;
            }

            match accident {
                Accident::Killed | Accident::Undone => run.kill(),
                Accident::PowerCut => self.cut_power(pick(&hosts, round.casualty).unwrap()),
                Accident::NewLeader if self.move_leader(&hosts, round.casualty) => {}
                Accident::NewLeader => continue,
            }
            eprintln!("  {accident:?} at step {} of {}", event["step"], event["job"]);
            happened = Some(accident);
            break;
        }
        let outcome = run.finish();
        lab.record(&outcome);
        (outcome, happened)
    }

    fn cut_power(&self, host: &str) {
        eprintln!("  {host} loses power");
        for action in ["kill", "start", "wait"] {
            self.site.lab.hosts_do(action, &[host]);
        }
    }

    /// Whether the leader has passed its role to another voter.
    fn move_leader(&self, hosts: &BTreeSet<String>, choice: usize) -> bool {
        let script = format!("set -- {choice}\n{}", include_str!("move_leader.sh"));
        self.site.lab.exec_all(hosts, &script).values().any(|printed| printed.contains("transferred"))
    }
}
