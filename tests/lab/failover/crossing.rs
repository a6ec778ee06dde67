//! Measures each cell of `cells.rs`, on several clusters side by side.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use super::cells::{Cell, Effect, Host, Layout, Packets};
use super::users::Users;
use super::{PATIENCE, lead_on};
use crate::checks::login;
use crate::inventory::without_tls;
use crate::lab::{Image, Lab};
use crate::load::NODES;
use crate::poll::until;

/// The name and the network of each cluster.
const CLUSTERS: [(Layout, &str, &str); 8] = [
    (Layout::Shared, "failover/shared1", "10.99.81"),
    (Layout::Shared, "failover/shared2", "10.99.82"),
    (Layout::Shared, "failover/shared3", "10.99.83"),
    (Layout::Shared, "failover/shared4", "10.99.84"),
    (Layout::Apart, "failover/apart1", "10.99.85"),
    (Layout::Apart, "failover/apart2", "10.99.86"),
    (Layout::Apart, "failover/apart3", "10.99.87"),
    (Layout::Apart, "failover/apart4", "10.99.88"),
];
/// The promises, in seconds: for any fault, for one on etcd's leader, and for a holder that loses packets.
const FAILOVER: f64 = 20.0;
const WITH_ELECTION: f64 = 30.0;
const HAND_OVER: f64 = 60.0;
/// How long a result must last.
const PROOF: f64 = 10.0;
/// 2 % of the logins in the 40 s after the limit.
const TOLERATED: usize = 4;
const COLUMNS: &str = "layout,host,direction,packets,effect,failed,last_s,late,moved_s,holders,result";

struct Outcome {
    cell: Cell,
    /// When each failed login was sent, in seconds after the fault began.
    failed: Vec<f64>,
    /// Since when another host has been the only holder.
    moved: Option<f64>,
    holders: usize,
}

impl Outcome {
    fn limit(&self) -> f64 {
        if self.cell.hits_leader() { WITH_ELECTION } else { FAILOVER }
    }

    fn late_failures(&self) -> usize {
        self.failed.iter().filter(|sent| **sent > self.limit()).count()
    }

    fn is_met(&self) -> bool {
        match (self.cell.effect, self.cell.host) {
            (Effect::Lost, Host::Holder) => self.moved.is_some(),
            (Effect::Lost, _) => self.late_failures() <= TOLERATED,
            _ => self.late_failures() == 0,
        }
    }

    /// The limits that `docs/availability.md` states. A holder that loses only adverts keeps the address, which must cost as little as on
    /// a standby. And logins fail for as long as a leader that loses packets stays the leader.
    fn is_known_limit(&self) -> bool {
        self.cell.effect == Effect::Lost
            && match self.cell.packets {
                Packets::Vrrp => self.late_failures() <= TOLERATED,
                Packets::Ip => self.cell.hits_leader() && self.cell.host != Host::Holder,
                Packets::Firewall | Packets::PublicPort => false,
            }
    }

    fn result(&self) -> &'static str {
        if self.is_met() {
            "met"
        } else if self.is_known_limit() {
            "known limit"
        } else {
            "missed"
        }
    }

    fn is_clear(&self, now: f64) -> bool {
        match (self.cell.effect, self.cell.host) {
            (Effect::Lost, Host::Holder) => now > self.moved.map_or(HAND_OVER, |moved| moved + PROOF),
            (Effect::Lost, _) => {
                let late = now - self.limit();
                late > 40.0 || !self.is_met() || (late > 20.0 && self.late_failures() == 0)
            }
            _ => now > self.limit() + PROOF || !self.is_met(),
        }
    }

    fn row(&self) -> String {
        let seconds = |time: Option<f64>| time.map_or_else(String::new, |time| format!("{time:.1}"));
        format!(
            "{},{},{},{},{},{},{}",
            self.cell.to_string().replace(' ', ","),
            self.failed.len(),
            seconds(self.failed.last().copied()),
            self.late_failures(),
            seconds(self.moved),
            self.holders,
            self.result()
        )
    }
}

pub fn run() {
    let chosen = super::chosen();
    let mut cells = [Layout::Shared, Layout::Apart].map(Cell::all).concat();
    cells.retain(|cell| chosen.is_match(&cell.to_string()));
    assert!(!cells.is_empty(), "no cell matches {chosen}");

    // One after another, because a first `up` needs both cores.
    let mut labs = Vec::new();
    for (index, (layout, name, network)) in CLUSTERS.into_iter().enumerate() {
        if cells.iter().filter(|cell| cell.layout == layout).count() > index % 4 {
            labs.push((layout, cluster(layout, name, network)));
        }
    }

    let queue = Mutex::new(cells);
    let work = |layout: Layout, lab: &Lab| {
        let next = || {
            let mut cells = queue.lock().unwrap();
            let index = cells.iter().position(|cell| cell.layout == layout)?;
            Some(cells.remove(index))
        };
        std::iter::from_fn(next).map(|cell| measure(lab, cell)).collect::<Vec<_>>()
    };
    let outcomes: Vec<Outcome> = thread::scope(|scope| {
        let runs: Vec<_> = labs.iter().map(|(layout, lab)| scope.spawn(|| work(*layout, lab))).collect();
        runs.into_iter().flat_map(|run| run.join().unwrap()).collect()
    });

    let mut rows: Vec<String> = outcomes.iter().map(Outcome::row).collect();
    rows.sort();
    let table = format!("{COLUMNS}\n{}\n", rows.join("\n"));
    eprint!("{table}");
    if chosen.as_str().is_empty() {
        std::fs::write("benches/failover.csv", table).unwrap();
    }

    let missed = outcomes.iter().filter(|outcome| outcome.result() == "missed").count();
    assert_eq!(missed, 0, "of {} cells", outcomes.len());
}

/// A small cluster, so that eight of them fit on two cores. It has no TLS, like the one that the published figures describe.
fn cluster(layout: Layout, name: &'static str, network: &'static str) -> Lab {
    let topology = if layout == Layout::Shared { "three" } else { "eight" };
    let lab = Lab::boot(name, network, Image::Full, topology, |text| {
        super::without_audit_log(&without_tls(&text).replace(", etcd2, etcd3", ""))
            .replace(&format!("  etcd2: {network}.12\n  etcd3: {network}.13\n"), "")
    });
    lab.up();
    lab
}

fn measure(lab: &Lab, cell: Cell) -> Outcome {
    let (holder, host) = cell.hosts();
    if cell.layout == Layout::Shared {
        for member in NODES {
            until("the member works", || lab.try_exec(member, "etcdctl endpoint health"));
        }
        lead_on(lab, &NODES, if cell.hits_leader() { host } else { NODES[0] });
        lab.exec_all(lab.hosts.keys(), "systemctl restart kuboard-etcd-watch; docker restart -t 0 kuboard");
    }
    until("logins work", || (0..3).try_for_each(|_| login(&lab.floating(), PATIENCE).map(drop)));
    super::start_balancers(lab, cell.layout.balancers(), holder);

    let routes: Vec<_> =
        cell.layout.balancers().iter().map(|host| (*host, lab.network_file(host, "fib_trie"))).collect();
    let local = format!("-- {}\n", lab.floating());
    let holders = || {
        let holding =
            routes.iter().filter(|(_, file)| std::fs::read_to_string(file).unwrap().contains(&local));
        holding.map(|(host, _)| *host).collect::<Vec<_>>()
    };

    let mut outcome = Outcome { cell, failed: Vec::new(), moved: None, holders: 1 };
    cell.begin(lab, host);
    let begun = Instant::now();
    let seconds = |failed: Vec<Instant>| failed.iter().map(|sent| (*sent - begun).as_secs_f64()).collect();
    let failed = Users::log_in_during(lab, |users| {
        while !outcome.is_clear(begun.elapsed().as_secs_f64()) {
            thread::sleep(Duration::from_millis(500));
            outcome.failed = seconds(users.failed());
            let now = holders();
            let has_moved = now.len() == 1 && now != [holder];
            outcome.moved = has_moved.then(|| outcome.moved.unwrap_or(begun.elapsed().as_secs_f64()));
            outcome.holders = now.len();
        }
    });
    Cell::end(lab, host);

    outcome.failed = seconds(failed);
    eprintln!("== {} {}: {:.1?}", outcome.row(), lab.floating(), outcome.failed);
    outcome
}

#[test]
fn only_the_limits_of_the_manual_are_excused() {
    let excused = |cell: &Cell| {
        Outcome { cell: *cell, failed: vec![45.0; 20], moved: None, holders: 1 }.result() != "missed"
    };
    let cells = [Layout::Shared, Layout::Apart].map(Cell::all).concat();
    let names: Vec<String> = cells.into_iter().filter(excused).map(|cell| cell.to_string()).collect();

    assert_eq!(names, ["Shared Higher Both Ip Lost", "Shared Lower Both Ip Lost"]);
}
