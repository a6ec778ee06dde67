//! Seeded walks from one inventory to the next. Each round makes up to three edits, and may meet an accident.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde_json::Value;
use world::sampling;

use crate::edits::catalogue::{self, Edit, Values};
use crate::edits::layout::Layout;
use crate::edits::outcomes::{assert_succeeded, listed_refusal};
use crate::edits::site::Site;
use crate::edits::traces::Traces;
use crate::edits::{hosts, keys, patched, tree};
use crate::seed::Seed;
use crate::sequences::back_up;
use crate::tool::Outcome;

const ROUNDS: usize = 15;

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
    let (lab, values) = hosts::boot(name, network, layout);
    let site = Site::of(&lab);
    // A walk draws again if edits conflict, so it would never apply one that is invalid by itself.
    for edit in catalogue::everyday(layout, &values) {
        assert_eq!(problems(&site, &patched(&site.first, &edit.patch)), None, "{}", edit.name);
    }
    site.build();

    let mut counts = BTreeMap::new();
    let mut failed = Vec::new();
    for number in numbers {
        let mut walk = Walk::new(&site, layout, &values, sampling::seed() + number, &mut counts);
        if catch_unwind(AssertUnwindSafe(|| walk.run())).is_err() {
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

/// What happens before the edits are applied.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Start {
    Running,
    Down,
    Uninstalled,
    ReplacedMachine,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Operation {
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

#[derive(Debug)]
struct Round {
    start: Start,
    operation: Operation,
    accident: Option<Accident>,
    /// The part of the first plan's steps that start before the accident.
    percent: usize,
    /// Selects the replaced machine, and the host of the accident.
    victims: [usize; 2],
}

impl Round {
    fn draw(seed: &mut Seed) -> Self {
        let start = match seed.below(12) {
            0 => Start::Down,
            1 => Start::Uninstalled,
            2 => Start::ReplacedMachine,
            _ => Start::Running,
        };
        let operation = match seed.below(10) {
            0 => Operation::Restore,
            1 => Operation::RotateSecrets,
            _ => Operation::Up,
        };
        let accidents = [Accident::Killed, Accident::Undone, Accident::PowerCut, Accident::NewLeader];
        let accident = accidents.get(seed.below(2 * accidents.len())).copied();

        Self {
            start,
            operation,
            accident,
            percent: seed.below(100),
            victims: [seed.below(60), seed.below(60)],
        }
    }
}

struct Walk<'w> {
    site: &'w Site<'w>,
    seed: Seed,
    moves: Vec<Edit>,
    everyday: Vec<Edit>,
    /// The edits that the running cluster has, the oldest first.
    applied: Vec<Edit>,
    /// How often each kind of round has happened.
    counts: &'w mut BTreeMap<String, usize>,
}

impl<'w> Walk<'w> {
    fn new(
        site: &'w Site,
        layout: Layout,
        values: &Values,
        seed: u64,
        counts: &'w mut BTreeMap<String, usize>,
    ) -> Self {
        let (moves, everyday) = (catalogue::moves(layout), catalogue::everyday(layout, values));
        Self { site, seed: Seed::from(seed), moves, everyday, applied: Vec::new(), counts }
    }

    fn count(&mut self, what: String) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn inventory(&self, edits: &[Edit]) -> Value {
        edits.iter().fold(self.site.first.clone(), |inventory, edit| patched(&inventory, &edit.patch))
    }

    /// Plays the rounds and returns to the first inventory, which must leave no traces.
    fn run(&mut self) {
        let site = self.site;
        let number = self.seed.number();
        let traces = Traces::of(site.lab);
        for index in 1..=ROUNDS {
            let (next, round) = (self.draw_edits(), Round::draw(&mut self.seed));
            eprintln!("== seed {number}, round {index}: {}; {round:?}", changes(&self.applied, &next));
            site.add_user(&self.inventory(&self.applied), &format!("user-{number}-{index}"));
            self.play(&round, next);
            self.count("rounds".to_owned());
        }

        eprintln!("== seed {number}, the way back: {}", changes(&self.applied, &[]));
        let last = self.inventory(&self.applied);
        let stored_keys = site.stored_keys(&last);
        site.write(&site.first, &last);
        assert_succeeded(&site.up(&last, &site.first, &[]));
        site.assert_arrived(&site.first, &stored_keys);
        if let Some(difference) = traces.difference(&Traces::of(site.lab)) {
            panic!("the walk has left traces:\n{difference}");
        }
    }

    /// The edits of the next inventory, which is valid and differs from the present one.
    fn draw_edits(&mut self) -> Vec<Edit> {
        loop {
            let mut next = self.applied.clone();
            for _ in 0..=self.seed.below(3) {
                self.draw_edit(&mut next);
            }

            let inventory = self.inventory(&next);
            if problems(self.site, &inventory).is_none() && inventory != self.inventory(&self.applied) {
                return next;
            }
        }
    }

    /// Undoes one edit, or adds one in place of those with the same keys. The more edits there are, the likelier one is undone.
    fn draw_edit(&mut self, edits: &mut Vec<Edit>) {
        let undone = self.seed.below(8);
        if undone < edits.len() {
            edits.remove(undone);
            return;
        }

        let choice = if self.seed.below(3) == 0 { &self.moves } else { &self.everyday };
        let edit = choice[self.seed.below(choice.len())].clone();
        edits.retain(|earlier| !overlap(earlier, &edit));
        edits.push(edit);
    }

    fn play(&mut self, round: &Round, next: Vec<Edit>) {
        let site = self.site;
        let (before, after) = (self.inventory(&self.applied), self.inventory(&next));
        let stored_keys = site.stored_keys(&before);
        // Every inventory keeps a member of each other one.
        let staying = tree::hosts(&after, "etcd");
        let source =
            tree::hosts(&before, "etcd").into_iter().find(|member| staying.contains(member)).unwrap();
        let options = self.options(round.operation, &before, &source);
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let start = self.begin(round, &before, &source);

        site.write(&after, &before);
        let (outcome, accident) = match round.accident {
            Some(accident) => self.meet(accident, round, &options, [&before, &after]),
            None if start == Start::Running => (site.up(&before, &after, &options), None),
            None => (self.up(&options), None),
        };
        self.count(format!("start: {start:?}"));
        self.count(format!("operation: {:?}", round.operation));
        self.count(format!("accident: {accident:?}"));

        // An interrupted rotation continues by itself. An interrupted restore may not have begun, so the user asks for it again.
        let repeated = if round.operation == Operation::Restore { &options[..] } else { &[] };
        match accident {
            Some(Accident::Undone) => {
                site.write(&before, &after);
                assert_succeeded(&self.up(repeated));
            }
            Some(Accident::Killed | Accident::PowerCut) => {
                assert_succeeded(&self.up(repeated));
                self.applied = next;
            }
            _ if outcome.code == Some(0) => self.applied = next,
            _ => {
                for code in listed_refusal(&outcome) {
                    eprintln!("  refused: {code}");
                    self.count(format!("refused: {code}"));
                }
                site.write(&before, &before);
                assert_succeeded(&self.up(repeated));
            }
        }
        site.assert_arrived(&self.inventory(&self.applied), &stored_keys);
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
            Start::Running => {}
            Start::Down => assert_succeeded(&lab.run(&["down", "--yes", "-o", "json"])),
            Start::Uninstalled => assert_succeeded(&lab.run(&["down", "--uninstall", "--yes", "-o", "json"])),
            Start::ReplacedMachine => {
                let members = tree::hosts(running, "etcd");
                let host = pick(tree::hosts_with_a_role(running), round.victims[0]);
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

    /// Runs `up` into an accident. There is none if the run ends earlier, or if no other member can lead.
    fn meet(
        &self,
        accident: Accident,
        round: &Round,
        options: &[&str],
        [before, after]: [&Value; 2],
    ) -> (Outcome, Option<Accident>) {
        let lab = self.site.lab;
        let hosts = &tree::hosts_with_a_role(before) | &tree::hosts_with_a_role(after);
        let mut run = lab.start(&[&["up", "--yes", "-o", "json"], options].concat());
        let mut steps_left = None;
        let mut happened = None;
        while let Some(event) = run.next_event() {
            if event["kind"] == "planned" && steps_left.is_none() {
                let steps = usize::try_from(event["steps"].as_u64().unwrap()).unwrap();
                steps_left = Some(steps * round.percent / 100);
            }
            let Some(left) = steps_left.as_mut().filter(|_| event["kind"] == "step-started") else {
                continue;
            };
            if *left > 0 {
                *left -= 1;
                continue;
            }

            match accident {
                Accident::Killed | Accident::Undone => run.kill(),
                Accident::PowerCut => self.cut_power(&pick(hosts.clone(), round.victims[1])),
                Accident::NewLeader if self.move_leader(&hosts, round.victims[1]) => {}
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

fn pick(hosts: impl IntoIterator<Item = String>, choice: usize) -> String {
    let hosts: Vec<String> = hosts.into_iter().collect();
    hosts[choice % hosts.len()].clone()
}

/// Whether two edits set the same key, or one removes the section of the other.
fn overlap(first: &Edit, second: &Edit) -> bool {
    let (first, second) = (keys::leaves(&first.patch), keys::leaves(&second.patch));
    first.keys().any(|one| second.keys().any(|other| one.starts_with(other) || other.starts_with(one)))
}

fn changes(before: &[Edit], after: &[Edit]) -> String {
    let lacks = |edits: &[Edit], edit: &Edit| edits.iter().all(|other| other.name != edit.name);
    let undone = before.iter().filter(|edit| lacks(after, edit)).map(|edit| format!("-{}", edit.name));
    let kept = after.iter().filter(|edit| !lacks(before, edit)).map(|edit| format!("={}", edit.name));
    let added = after.iter().filter(|edit| lacks(before, edit)).map(|edit| format!("+{}", edit.name));

    undone.chain(added).chain(kept).collect::<Vec<_>>().join(", ")
}
