//! Random histories with wrong clocks, full disks, lost data, restores and a second installation.
//!
//! The model knows the true order of the backups. The scripts see only clocks and revisions.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use world::sampling;

use super::site::{DAY, FOR_ETCD, FOREIGN, GIB, HOUR, Host, Kind, Names, OWN, assert_fails};

#[derive(Clone, Debug)]
enum Event {
    /// The service runs on a host, `after` seconds after the last run.
    Run {
        host: usize,
        after: i64,
        clock_error: i64,
        free: u64,
    },
    DeleteData,
    Initialise,
    Restore(Index),
}

/// The hosts before this one belong to the first installation.
const DRILL: usize = 2;

fn event(kind: Kind) -> impl Strategy<Value = Event> {
    let needed = if kind == Kind::Objects { 1024 } else { 65536 };
    let host = select(vec![0, 0, 0, 0, 1, DRILL]);
    let after = select(vec![HOUR, 6 * HOUR, 6 * HOUR, DAY, 9 * DAY, 40 * DAY]);
    let clock_error = prop_oneof![5 => Just(0), 1 => DAY..400 * DAY, 1 => -400 * DAY..-DAY];
    let free = prop_oneof![
        5 => Just(50 * GIB),
        1 => Just(18 * GIB),
        3 => FOR_ETCD + needed - 80..FOR_ETCD + needed,
    ];
    let run = (host, after, clock_error, free).prop_map(|(host, after, clock_error, free)| Event::Run {
        host,
        after,
        clock_error,
        free,
    });
    prop_oneof![
        20 => run,
        1 => Just(Event::DeleteData),
        2 => Just(Event::Initialise),
        1 => any::<Index>().prop_map(Event::Restore),
    ]
}

#[derive(Clone)]
struct Data {
    generation: u64,
    lineage: u64,
    revision: u64,
}

#[derive(Clone)]
struct Taken {
    name: String,
    clock: i64,
    data: Data,
}

/// Everything that was ever stored on a host, or off-site by an installation, in the true order.
#[derive(Default)]
struct Stored(Vec<Taken>);

impl Stored {
    fn assert_floor(&self, deleted: &Names, in_use: &Names, clock: i64) {
        let with_data = self.0.iter().filter(|taken| taken.data.lineage > 0);
        let last: BTreeMap<_, _> =
            with_data.map(|taken| ((taken.data.generation, taken.data.lineage), &taken.name)).collect();
        for name in deleted {
            let position = self.0.iter().position(|taken| taken.name == *name);
            let position = position.unwrap_or_else(|| panic!("{name} belongs to another installation"));
            assert!(position + 3 < self.0.len(), "{name} is one of the newest three");
            assert!(last.values().all(|last| *last != name), "{name} is the last of its lineage");
            assert!(!in_use.contains(name), "{name} is the source of a restore");
            assert!(self.0[position].clock <= clock, "{name} is from the future");
        }
    }

    /// A backup does not expire before three others are a day newer, whatever the clock says.
    fn assert_expired(&self, deleted: &Names) {
        assert!(deleted.len() <= 3, "one run deleted {deleted:?}");
        for old in self.0.iter().filter(|taken| deleted.contains(&taken.name)) {
            let newer = self.0.iter().filter(|taken| taken.clock >= old.clock + DAY);
            assert!(newer.count() >= 3, "{} expired early", old.name);
        }
    }
}

struct World {
    hosts: [Host; 3],
    now: i64,
    data: Data,
    local: [Stored; 3],
    off_site: [Stored; 2],
    in_use: Names,
}

impl World {
    fn new(kind: Kind) -> Self {
        let host = Host::new(kind);
        Self {
            now: host.now,
            hosts: [host.clone(), host.neighbour("b", OWN), host.neighbour("drill", FOREIGN)],
            data: Data { generation: 0, lineage: 2, revision: 2 },
            local: Default::default(),
            off_site: Default::default(),
            in_use: Names::new(),
        }
    }

    fn apply(&mut self, event: &Event) {
        self.data.revision += 1;
        // Only one host of an installation has the audit log, and operations do not replace it.
        let is_audit_log = self.hosts[0].kind == Kind::AuditLog;
        match *event {
            Event::Run { host, after, clock_error, free } => {
                self.now += after;
                self.run(if is_audit_log && host != DRILL { 0 } else { host }, self.now + clock_error, free);
            }
            Event::DeleteData => self.data.lineage = 0,
            Event::Initialise | Event::Restore(_) if is_audit_log => self.data.lineage = 2,
            Event::Initialise => self.data.lineage = self.data.revision,
            Event::Restore(index) => self.restore(index),
        }
    }

    fn restore(&mut self, index: Index) {
        if self.local[0].0.is_empty() {
            return;
        }
        let source = index.get(&self.local[0].0);
        let generation = self.data.generation + 1;
        self.data = Data { generation, ..source.data };
        self.in_use.insert(source.name.clone());
        for host in &self.hosts {
            host.record(&format!(
                "operation restore:{generation} id {generation} done backup={}",
                source.name
            ));
        }
    }

    fn run(&mut self, index: usize, clock: i64, free: u64) {
        let host = &mut self.hosts[index];
        (host.now, host.free) = (clock, free);
        (host.lineage, host.revision) = (self.data.lineage, self.data.revision);
        let before = host.backups();
        let result = host.run(&[]);
        assert_eq!(host.failure().is_some(), result.is_err());
        let after = host.backups();
        if result.is_err() {
            assert_fails(result, "not enough space");
            assert!(free < GIB, "the backup would have fitted");
            assert_eq!(after, before, "a backup that failed has deleted others");
            return;
        }
        let taken = Taken { name: (&after - &before).pop_first().unwrap(), clock, data: self.data.clone() };
        let deleted = &before - &after;
        self.local[index].0.push(taken.clone());
        self.local[index].assert_floor(&deleted, &self.in_use, clock);
        if self.hosts[0].kind != Kind::AuditLog && [18 * GIB, 50 * GIB].contains(&free) {
            self.local[index].assert_expired(&deleted);
        }
        self.copy(index, taken);
    }

    fn copy(&mut self, index: usize, taken: Taken) {
        let host = &self.hosts[index];
        let stored = &mut self.off_site[usize::from(index == DRILL)];
        let before = host.copied();
        host.copy().unwrap();
        let after = host.copied();
        if after.contains(&taken.name) {
            stored.0.push(taken);
        }
        let deleted = &before - &after;
        stored.assert_floor(&deleted, &self.in_use, host.now);
        stored.assert_expired(&deleted);
        let recent = host.now - 6 * HOUR..host.now + HOUR;
        let has_recent =
            stored.0.iter().any(|copy| recent.contains(&copy.clock) && after.contains(&copy.name));
        assert!(has_recent, "the installation has no recent off-site copy");
    }
}

fn check(kind: Kind) {
    let length: usize = sampling::by_tier(10, 30);
    let config = ProptestConfig {
        cases: sampling::count("KUBOARD_HA_SCRIPT_HISTORIES", 1, 1),
        rng_seed: RngSeed::Fixed(sampling::seed_for(kind as u8)),
        max_shrink_time: 20_000,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    proptest!(config, |(events in prop::collection::vec(event(kind), length))| {
        let mut world = World::new(kind);
        for event in &events {
            world.apply(event);
        }
    });
}

#[test]
fn snapshots_keep_their_floor() {
    check(Kind::Snapshot);
}

#[test]
fn objects_keep_their_floor() {
    check(Kind::Objects);
}

#[test]
fn audit_logs_keep_their_floor() {
    check(Kind::AuditLog);
}
