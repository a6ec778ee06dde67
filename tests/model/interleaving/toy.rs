//! A toy [`Environment`] that is small enough to visit every interleaving of two runs. Each host is a counter that steps
//! raise to 2 on the first host and to 1 on the others, in the order of the hosts. A step fails the test if the counter is
//! not the one that its plan was made for.

use std::collections::HashSet;
use std::collections::hash_map::DefaultHasher;
use std::hash::{Hash as _, Hasher as _};
use std::rc::Rc;

use super::shells::Fault;
use super::simulation::{Environment, Move, SimJob, SimPlan, Simulation, StepKind, StepResult};

/// The final counter of a host.
fn goal(host: usize) -> u8 {
    if host == 0 { 2 } else { 1 }
}

#[derive(Clone, Hash, Debug)]
pub struct Toy {
    pub counters: Vec<u8>,
    off: Vec<bool>,
}

impl Toy {
    pub fn new(hosts: usize) -> Self {
        Self { counters: vec![0; hosts], off: vec![false; hosts] }
    }
}

impl Environment for Toy {
    type Seen = u8;
    /// The counter that the first step of each job expects.
    type Plan = Vec<u8>;

    fn hosts(&self) -> usize {
        self.counters.len()
    }

    fn observe(&self, host: usize) -> Option<u8> {
        (!self.off[host]).then_some(self.counters[host])
    }

    fn plan(&self, observed: &[Option<u8>]) -> Rc<SimPlan<Vec<u8>>> {
        let blocked = observed.iter().any(Option::is_none);
        let (mut jobs, mut source): (Vec<SimJob>, Vec<u8>) = (Vec::new(), Vec::new());
        for (host, counter) in observed.iter().enumerate().filter_map(|(host, seen)| Some((host, (*seen)?))) {
            if counter < goal(host) {
                let after = (0..jobs.len()).collect();
                let steps = vec![StepKind::Shell; usize::from(goal(host) - counter)];
                jobs.push(SimJob { host, after, steps });
                source.push(counter);
            }
        }
        Rc::new(SimPlan { blocked, is_first_part: false, only_waits: false, jobs, source })
    }

    fn preconditions_hold(&mut self, _: &SimPlan<Vec<u8>>, _: usize) -> bool {
        true
    }

    fn step(&mut self, plan: &SimPlan<Vec<u8>>, job: usize, step: usize) -> Result<StepResult, String> {
        let host = plan.jobs[job].host;
        let expected = usize::from(plan.source[job]) + step;
        if usize::from(self.counters[host]) != expected {
            return Err(format!("host {host} is at {}, but a step expects {expected}", self.counters[host]));
        }
        self.counters[host] += 1;
        Ok(StepResult::Done)
    }

    fn power(&mut self, host: usize, on: bool) {
        self.off[host] = !on;
    }

    fn is_on(&self, host: usize) -> bool {
        !self.off[host]
    }
}

/// The size of the visited state space.
#[derive(Debug)]
pub struct Visited {
    pub states: usize,
    pub moves: usize,
}

/// Visits every state that the runs can reach, with each fault at any time and at most once. Returns an error if a rule is
/// violated.
pub fn visit(start: &Simulation<Toy>, faults: &[Fault]) -> Result<Visited, String> {
    let mut visited = Visited { states: 0, moves: 0 };
    let mut known = HashSet::new();
    let mut open = vec![(start.clone(), faults.to_vec())];
    let mut moves = Vec::new();
    while let Some((simulation, faults)) = open.pop() {
        if !known.insert(key(&simulation, &faults)) {
            continue;
        }
        visited.states += 1;
        let mut executed = 0;
        for run in 0..simulation.runs.len() {
            simulation.moves(run, &mut moves);
            // Observations of different hosts are independent, so only one order of them is visited.
            let observes = |step: &Move| matches!(step, Move::ReadHolder(..) | Move::Observe(..));
            let first = moves.iter().copied().find(|step| matches!(step, Move::ReadHolder(..)));
            let first = first.or_else(|| moves.iter().copied().find(observes));
            moves.retain(|step| !observes(step) || Some(*step) == first);
            for step in &moves {
                let mut next = simulation.clone();
                next.execute(*step).map_err(|why| format!("{step:?}: {why}"))?;
                open.push((next, faults.clone()));
                executed += 1;
            }
        }
        for (index, fault) in faults.iter().enumerate() {
            let mut next = simulation.clone();
            if next.inject(*fault).map_err(|why| format!("{fault:?}: {why}"))? {
                let mut rest = faults.clone();
                rest.remove(index);
                open.push((next, rest));
            }
        }
        visited.moves += executed;
        if executed == 0 && (0..simulation.runs.len()).any(|run| simulation.outcome(run).is_none()) {
            return Err(format!(
                "deadlock: {:?} {:?} {:?}",
                simulation.runs, simulation.hosts, simulation.shells
            ));
        }
        if executed == 0 && simulation.hosts.iter().any(|host| host.lease.is_some()) {
            return Err(format!(
                "a lease is held after all runs have ended: {:?} {:?}",
                simulation.hosts, simulation.shells
            ));
        }
    }
    Ok(visited)
}

/// A key that is equal for states with the same future. It ignores shell numbers and shells that have ended.
fn key(simulation: &Simulation<Toy>, faults: &[Fault]) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&simulation.environment, faults).hash(&mut hasher);
    for host in &simulation.hosts {
        let lease = host.lease.map(|shell| &simulation.shells[shell]);
        (&host.holder, host.disk_full, host.edits, lease).hash(&mut hasher);
    }
    for run in &simulation.runs {
        (run.id, &run.phase, &run.edits_seen, run.round, run.idle_rounds, run.completed).hash(&mut hasher);
        for shell in run.shells.iter().map(|shell| shell.map(|shell| &simulation.shells[shell])) {
            shell.hash(&mut hasher);
        }
    }
    let known: Vec<usize> =
        simulation.runs.iter().flat_map(|run| run.shells.iter().flatten().copied()).collect();
    let orphans = simulation
        .shells
        .iter()
        .enumerate()
        .filter(|(number, shell)| !shell.has_ended() && !known.contains(number));
    orphans.map(|(_, shell)| shell).collect::<Vec<_>>().hash(&mut hasher);
    hasher.finish()
}
