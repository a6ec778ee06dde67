//! Draws the rounds of a walk: up to three edits, what precedes them, and an accident.

use serde_json::Value;

use super::catalogue::{self, Edit, Values};
use super::layout::Layout;
use super::tree::{self, patched};
use crate::seed::Seed;

/// What happens before the edits are applied.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Start {
    Running,
    Down,
    Uninstalled,
    ReplacedMachine,
    Broken(Fault),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    /// On one replica or on all. It ends by itself after the first plan was made.
    FailingLogins,
    /// Most members are stopped.
    LostQuorum,
    StoppedService,
    /// A service is stopped, and its unit or container is deleted.
    DeletedService,
    StoppedDocker,
    /// Somebody has edited a file of ours, and its service has read the edit.
    EditedFile,
    DeletedFile,
}

const FAULTS: [Fault; 9] = [
    Fault::FailingLogins,
    Fault::FailingLogins,
    Fault::LostQuorum,
    Fault::StoppedService,
    Fault::DeletedService,
    Fault::StoppedDocker,
    Fault::EditedFile,
    Fault::EditedFile,
    Fault::DeletedFile,
];

/// The line that a hand edit adds to a file.
pub const HAND_EDIT: &str = "# by hand";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operation {
    Up,
    Restore,
    RotateSecrets,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Accident {
    Killed,
    /// The run is killed, and the next one has the earlier inventory.
    Undone,
    PowerCut,
    NewLeader,
}

#[derive(Clone, Copy, Debug)]
pub struct Round {
    pub start: Start,
    pub operation: Operation,
    pub accident: Option<Accident>,
    /// The part of the steps that run before the accident.
    pub percent: usize,
    /// Selects the host that is replaced or broken.
    pub victim: usize,
    /// Selects the broken service or file there.
    pub part: usize,
    /// Selects the leader at the start.
    pub leader: usize,
    /// Selects the host of the accident.
    pub casualty: usize,
}

impl Round {
    pub fn without_accident(start: Start, operation: Operation) -> Self {
        Self { start, operation, accident: None, percent: 0, victim: 0, part: 0, leader: 0, casualty: 0 }
    }

    /// The hosts that have the fault of this round, in a cluster with the inventory `running`.
    pub fn victims(&self, running: &Value) -> Vec<String> {
        let Start::Broken(fault) = self.start else { return Vec::new() };
        let (members, replicas) = (tree::hosts(running, "etcd"), tree::hosts(running, "kuboard"));
        match fault {
            Fault::FailingLogins if self.part.is_multiple_of(2) => replicas,
            Fault::FailingLogins | Fault::StoppedDocker => Vec::from_iter(pick(replicas, self.victim)),
            Fault::LostQuorum => {
                let stopped = members.iter().cycle().skip(self.victim % members.len());
                stopped.take(members.len() / 2 + 1).cloned().collect()
            }
            _ => Vec::from_iter(pick(tree::hosts_with_a_role(running), self.victim)),
        }
    }

    /// With `KUBOARD_HA_WALKS_BEGIN=broken`, each round begins with a fault.
    fn draw(seed: &mut Seed) -> Self {
        let broken = Start::Broken(FAULTS[seed.below(FAULTS.len())]);
        let is_always_broken = std::env::var("KUBOARD_HA_WALKS_BEGIN").is_ok_and(|start| start == "broken");
        let start = match seed.below(12) {
            _ if is_always_broken => broken,
            0 => Start::Down,
            1 => Start::Uninstalled,
            2 => Start::ReplacedMachine,
            3..=7 => broken,
            _ => Start::Running,
        };
        let operation = match seed.below(10) {
            0 => Operation::Restore,
            1 => Operation::RotateSecrets,
            _ => Operation::Up,
        };
        let accident = match seed.below(10) {
            0 => Some(Accident::Killed),
            1..=3 => Some(Accident::Undone),
            4 => Some(Accident::PowerCut),
            5 => Some(Accident::NewLeader),
            _ => None,
        };

        let [victim, part, leader, casualty] = [(); 4].map(|()| seed.below(1 << 20));
        Self { start, operation, accident, percent: seed.below(100), victim, part, leader, casualty }
    }
}

pub struct Walk {
    seed: Seed,
    first: Value,
    /// Each edit comes from one of these groups.
    groups: [Vec<Edit>; 3],
    /// The edits that the running cluster has, the oldest first.
    pub applied: Vec<Edit>,
}

impl Walk {
    pub fn new(first: Value, layout: Layout, values: &Values, seed: u64) -> Self {
        let groups =
            [catalogue::moves(layout), catalogue::connections(values), catalogue::everyday(layout, values)];
        Self { seed: Seed::from(seed), first, groups, applied: Vec::new() }
    }

    pub fn inventory(&self, edits: &[Edit]) -> Value {
        edits.iter().fold(self.first.clone(), |inventory, edit| patched(&inventory, &edit.patch))
    }

    /// The next round, and the edits of its inventory. That inventory `is_valid`, and differs from the present one.
    pub fn draw(&mut self, is_valid: impl Fn(&Value) -> bool) -> (Round, Vec<Edit>) {
        let present = self.inventory(&self.applied);
        loop {
            let mut next = self.applied.clone();
            for _ in 0..=self.seed.below(3) {
                self.draw_edit(&mut next);
            }

            let inventory = self.inventory(&next);
            if inventory != present && is_valid(&inventory) {
                return (Round::draw(&mut self.seed), next);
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

        let group = &self.groups[[0, 0, 1, 2, 2][self.seed.below(5)]];
        let edit = group[self.seed.below(group.len())].clone();
        edits.retain(|earlier| !overlap(&earlier.patch, &edit.patch));
        edits.push(edit);
    }

    /// The names of the undone, the added and the kept edits.
    pub fn changes(&self, next: &[Edit]) -> String {
        let lacks = |edits: &[Edit], edit: &Edit| edits.iter().all(|other| other.name != edit.name);
        let before = &self.applied;
        let undone = before.iter().filter(|edit| lacks(next, edit)).map(|edit| format!("-{}", edit.name));
        let added = next.iter().filter(|edit| lacks(before, edit)).map(|edit| format!("+{}", edit.name));
        let kept = next.iter().filter(|edit| !lacks(before, edit)).map(|edit| format!("={}", edit.name));

        undone.chain(added).chain(kept).collect::<Vec<_>>().join(", ")
    }
}

/// Whether two patches set the same key, or one removes a section of the other.
fn overlap(first: &Value, second: &Value) -> bool {
    let (Some(first), Some(second)) = (first.as_object(), second.as_object()) else { return true };
    first.iter().any(|(key, one)| second.get(key).is_some_and(|other| overlap(one, other)))
}

/// One of these things; `None` if there are none.
pub fn pick<T>(things: impl IntoIterator<Item = T>, choice: usize) -> Option<T> {
    let things: Vec<T> = things.into_iter().collect();
    let index = choice.checked_rem(things.len())?;
    things.into_iter().nth(index)
}
