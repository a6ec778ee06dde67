//! Runs the real operations on simulated hosts through long random histories. `rules.rs` checks each event. `KUBOARD_HA_HISTORIES=N`
//! sets the number of histories for each setup, and `KUBOARD_HA_SEED=N` the seed of the first one.

#![expect(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test fails by panicking and prints its events"
)]

mod down;
mod edits;
mod exec;
mod pending_edits;
mod platform;
mod rules;
mod sequences;
mod site;
mod urgent;
mod ways_out;

use std::panic::catch_unwind;

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use world::sampling;

use rules::{Command, History, Setup};
use site::OLD;

const EVENTS: usize = 30;
/// A seed gives the same history only with the same kinds of events.
const WITHOUT_DOWN: u32 = 28;

#[test]
fn rules_hold_with_a_managed_etcd() {
    histories(Setup::Managed);
}

#[test]
fn rules_hold_with_tls() {
    histories(Setup::WithoutTls);
}

#[test]
fn rules_hold_with_an_external_etcd() {
    histories(Setup::External);
}

#[test]
fn rules_hold_with_etcd_alone() {
    histories(Setup::OnlyEtcd);
}

/// These seeds interrupt restores at points that few histories reach.
#[test]
fn rules_hold_in_rare_histories() {
    let only_etcd = [237, 494, 512, 12790].map(|seed| (Setup::OnlyEtcd, seed));
    let managed = [168, 10246, 10254, 10377, 10608, 12384].map(|seed| (Setup::Managed, seed));
    for (setup, seed) in sampling::subset("rare histories", 1, only_etcd.into_iter().chain(managed)) {
        Operator { kinds: WITHOUT_DOWN, ..Operator::new(setup, seed) }.work();
    }
}

fn histories(setup: Setup) {
    let first = sampling::seed();
    let count = sampling::count("KUBOARD_HA_HISTORIES", 1, 12);
    let seeds = (0..count).map(|index| first.wrapping_add(index));

    let failed: Vec<u64> =
        seeds.filter(|seed| catch_unwind(|| Operator::new(setup, *seed).work()).is_err()).take(5).collect();
    assert!(failed.is_empty(), "these values of KUBOARD_HA_SEED fail: {failed:?}");
}

/// Chooses the events of one history.
struct Operator {
    history: History,
    random: TestRng,
    commands: Vec<Command>,
    files: Vec<String>,
    /// Whether a host has returned, and no `up` has finished since.
    is_catching_up: bool,
    /// The number of kinds of events to choose from.
    kinds: u32,
}

impl Operator {
    fn new(setup: Setup, seed: u64) -> Self {
        let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let mut history = History::built(setup);
        history.note(&format!("{setup:?}, KUBOARD_HA_SEED={seed}"));
        Self { history, random, commands: Vec::new(), files: Vec::new(), is_catching_up: false, kinds: 33 }
    }

    fn work(mut self) {
        self.run(Command::Backup);
        for _ in 0..EVENTS {
            self.event();
            self.history.check_loss();
        }
        self.history.recovers();
    }

    fn event(&mut self) {
        let world = &self.history.site.world;
        let host = format!("node-{}", self.random.random_range(1..=world.inventory.hosts.len()));
        let is_complete = world.unreachable.is_empty();
        match self.random.random_range(0..self.kinds) {
            0..=4 => self.history.write(),
            5 => self.history.delete_everything(),
            6 | 7 => self.history.restart_replica(&host),
            8 => self.history.pass_a_month(),
            9 => self.files.extend(self.history.fetch()),
            // If two runs have no host in common, the second one cannot know what the first one did.
            10 | 11 if is_complete && !self.is_catching_up => self.history.leave_out(&host),
            10..=13 => {
                self.is_catching_up |= !is_complete && self.history.site.is_external();
                self.history.boot();
            }
            14 => self.run(Command::Backup),
            15..=17 | 30 => self.run(Command::Up),
            18 => self.run(Command::Rotate),
            19 => self.run(Command::Abandon),
            20 => self.run(Command::Accept),
            21 | 22 => {
                let earlier = self.random.random_range(0..self.commands.len());
                self.run(self.commands[earlier].clone());
            }
            28 => self.run(Command::Down),
            29 => self.run(Command::Uninstall),
            31 | 32 => self.history.random_exec(&mut self.random),
            _ => {
                let source = self.source(host);
                let again = self.random.random_ratio(1, 8);
                self.run(if again { Command::RestoreAgain(source) } else { Command::Restore(source) });
            }
        }
    }

    fn source(&mut self, host: String) -> String {
        let site = &self.history.site;
        let mut choices: Vec<String> = match self.random.random_range(0..6) {
            0 | 1 => site.saved.keys().cloned().collect(),
            2 => self.files.clone(),
            3 if !site.is_external() => vec![host],
            4 if !site.is_external() && site.has_kuboard() => vec![OLD.to_owned()],
            _ => Vec::new(),
        };
        if choices.is_empty() {
            "newest".to_owned()
        } else {
            choices.swap_remove(self.random.random_range(0..choices.len()))
        }
    }

    /// Runs a command. Some are killed, mostly in their first part.
    fn run(&mut self, command: Command) {
        let limit = [usize::MAX, usize::MAX, usize::MAX, 15, 35, 90][self.random.random_range(0..6)];
        self.history.site.steps_left = self.random.random_range(1..=limit);
        let outcome = self.history.run(&command);
        self.is_catching_up &= !outcome.is_success() || !command.converges();
        self.commands.push(command);
    }
}
