//! Seeded walks from one inventory to the next. Each round makes up to three edits, and may meet an accident. `KUBOARD_HA_SEED=N`
//! sets the seed of the first walk.

mod catalogue;
mod round;

use std::panic::catch_unwind;

use kuboard_ha::resource::HostName;
use kuboard_ha::run::RunResult;
use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{Value, json};
use world::sampling;

use super::rules::{Command, History};
use super::site::Site;
use catalogue::{Edit, Layout};
use round::{Operation, Round, Start, assert_settled, succeeds, write_inventory};

#[test]
fn any_inventory_follows_that_of_three_hosts() {
    walks(Layout::Together);
}

#[test]
fn any_inventory_follows_that_of_separate_hosts() {
    walks(Layout::Apart);
}

#[test]
fn former_members_return_to_a_restored_or_stopped_cluster() {
    let (three, one) = (Layout::Together.first(), with_one_member());
    let mut shrunk = built(&three);
    assert!(
        Round::without_accident(three.clone(), one.clone(), Start::Running, Operation::Up).play(&mut shrunk)
    );
    let mut restored = History::of(shrunk.site.clone());
    assert!(
        Round::without_accident(one.clone(), one.clone(), Start::Running, Operation::Restore)
            .play(&mut restored)
    );

    for (earlier, start) in
        [(&restored, Start::Down), (&restored, Start::Running), (&shrunk, Start::Uninstalled)]
    {
        let round = Round::without_accident(one.clone(), three.clone(), start, Operation::Up);
        assert!(round.play(&mut History::of(earlier.site.clone())), "{round}");
    }
}

#[test]
fn member_that_leaves_while_uninstalled_keeps_no_copies_of_secrets() {
    let (three, mut one) = (Layout::Together.first(), with_one_member());
    // The round restores a backup of this host.
    one["etcd"]["hosts"] = json!(["node-1"]);
    let mut history = built(&three);
    let backup_copies = |history: &History, host: &str| {
        let facts = history.site.world.observe();
        facts.host(&HostName::new(host)).unwrap().secrets.keys().filter(|id| id.is_copy()).count()
    };
    assert_eq!(backup_copies(&history, "node-2"), 4);

    assert!(Round::without_accident(three, one, Start::Uninstalled, Operation::Restore).play(&mut history));

    assert_eq!([backup_copies(&history, "node-1"), backup_copies(&history, "node-2")], [4, 0]);
}

#[test]
fn former_members_with_tls_return_to_a_cluster_without_it() {
    let (mut three, one) = (Layout::Together.first(), with_one_member());
    three["etcd"]["tls"] = "peers".into();
    let mut history = built(&three);

    for (before, after) in [(&three, &one), (&one, &three)] {
        let round = Round::without_accident(before.clone(), after.clone(), Start::Running, Operation::Up);
        assert!(round.play(&mut history), "{round}");
    }
}

#[test]
fn restore_stops_the_members_that_leave_with_it() {
    let (three, one) = (Layout::Together.first(), with_one_member());
    let mut history = built(&three);
    succeeds(&mut history, &Command::Backup);
    let backup = history.site.backups[&HostName::new("node-2")].last().unwrap().clone();

    write_inventory(&mut history, &one, &three);
    history.site.killed_at = Some("restore.end@node-3");
    assert_eq!(history.execute(&Command::Restore(backup)).result, RunResult::Interrupted);
    assert!(!history.site.world.has_quorum(&HostName::new("node-1")));

    write_inventory(&mut history, &three, &one);
    succeeds(&mut history, &Command::Up);
    assert_settled(&mut history);
}

#[test]
fn former_members_do_not_replace_all_present_ones() {
    let (three, one) = (Layout::Together.first(), with_one_member());
    let mut history = built(&three);
    assert!(Round::without_accident(three, one.clone(), Start::Running, Operation::Up).play(&mut history));

    let mut former = one.clone();
    former["etcd"]["hosts"] = json!(["node-1", "node-3", "node-4"]);
    write_inventory(&mut history, &former, &one);
    let finding = history.is_refused(&Command::Up, "etcd.served-before");
    assert!(finding.message.starts_with("The data of etcd is on node-2,"), "{}", finding.message);
}

#[test]
fn first_backup_gets_its_off_site_copy_in_the_same_run() {
    let (three, mut one) = (Layout::Together.first(), with_one_member());
    let mut history = built(&three);
    let (_, copies) = catalogue::settings().into_iter().find(|(name, _)| *name == "off-site copies").unwrap();
    world::merge(&mut one, &copies);

    assert!(Round::without_accident(three, one, Start::Running, Operation::Up).play(&mut history));
    assert_eq!(history.site.copies.len(), 1);
}

#[test]
fn first_outgoing_rules_of_a_host_wait_until_its_replica_has_left() {
    let (mut before, mut after) = (Layout::Together.first(), Layout::Together.first());
    before["kuboard"]["hosts"] = json!(["node-1", "node-2"]);
    after["kuboard"]["hosts"] = json!(["node-3"]);

    // Both replicas start again, and all hosts but node-2 get their rules.
    let mut history = built(&before);
    succeeds(&mut history, &Command::Uninstall);
    history.kill_at("access.outgoing@node-2", &Command::Up);
    history.leave_out("node-2");
    succeeds(&mut history, &Command::Up);
    history.boot();

    write_inventory(&mut history, &after, &before);
    succeeds(&mut history, &Command::Up);
    assert_settled(&mut history);
}

fn with_one_member() -> Value {
    let mut tree = Layout::Together.first();
    tree["etcd"]["hosts"] = json!(["node-2"]);
    tree
}

fn built(tree: &Value) -> History {
    let mut history = History::of(Site::bare(&catalogue::load(tree, tree).unwrap()));
    history.site.observes_as_up = true;
    succeeds(&mut history, &Command::Up);
    history
}

fn walks(layout: Layout) {
    let first = sampling::seed();
    let count = sampling::count("KUBOARD_HA_MODEL_WALKS", 1, 12);
    let seeds = (0..count).map(|index| first.wrapping_add(index));

    let failed: Vec<u64> =
        seeds.filter(|seed| catch_unwind(|| Walk::new(layout, *seed).run()).is_err()).collect();
    assert!(failed.is_empty(), "these values of KUBOARD_HA_SEED fail: {failed:?}");
}

struct Walk {
    history: History,
    random: TestRng,
    first: Value,
    /// Each edit comes from one of these groups.
    groups: [Vec<Edit>; 3],
    /// The edits that the running cluster has, the oldest first.
    applied: Vec<Edit>,
}

impl Walk {
    fn new(layout: Layout, seed: u64) -> Self {
        let first = layout.first();
        let mut history = built(&first);
        history.note(&format!("{layout:?}, KUBOARD_HA_SEED={seed}"));

        Self {
            history,
            random: TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)),
            first,
            groups: [layout.moves(), catalogue::connections(), catalogue::settings()],
            applied: Vec::new(),
        }
    }

    fn run(mut self) {
        for _ in 0..sampling::count("KUBOARD_HA_MODEL_ROUNDS", 4, 15) {
            let next = self.draw_edits();
            let (before, after) = (self.tree(&self.applied), self.tree(&next));
            let round = Round::draw(&mut self.random, before, after);
            self.history.note(&format!("== {:?} -> {:?}: {round}", names(&self.applied), names(&next)));

            if round.play(&mut self.history) {
                self.applied = next;
            }
        }
    }

    fn tree(&self, edits: &[Edit]) -> Value {
        let mut tree = self.first.clone();
        for (_, patch) in edits {
            world::merge(&mut tree, patch);
        }
        tree
    }

    /// The edits of the next inventory, which is valid and differs from the present one.
    fn draw_edits(&mut self) -> Vec<Edit> {
        loop {
            let mut next = self.applied.clone();
            for _ in 0..self.random.random_range(1..=3) {
                self.draw_edit(&mut next);
            }

            let tree = self.tree(&next);
            if tree != self.tree(&self.applied) && catalogue::load(&tree, &tree).is_ok() {
                return next;
            }
        }
    }

    /// Undoes one edit, or adds one in place of those with the same keys. The more edits there are, the likelier one is undone.
    fn draw_edit(&mut self, edits: &mut Vec<Edit>) {
        let undone = self.random.random_range(0..8);
        if undone < edits.len() {
            edits.remove(undone);
            return;
        }

        let group = &self.groups[[0, 0, 1, 2][self.random.random_range(0..4)]];
        let (name, patch) = group[self.random.random_range(0..group.len())].clone();
        edits.retain(|(_, earlier)| !catalogue::overlap(earlier, &patch));
        edits.push((name, patch));
    }
}

fn names(edits: &[Edit]) -> Vec<&'static str> {
    edits.iter().map(|(name, _)| *name).collect()
}
