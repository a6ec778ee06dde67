//! Everything that was observed on the hosts since they were new, and rules that must hold at any time, even during a step.

use std::collections::{BTreeMap, BTreeSet};

use super::observation::{Observation, observe};
use super::wal;
use crate::lab::Lab;

/// Progress of a restore, as the hosts have recorded it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Restore {
    /// There is none, or it has finished.
    #[default]
    None,
    /// No host has recorded it.
    Requested,
    /// A plain `up` continues it.
    Begun,
}

#[derive(Debug, Default)]
pub struct History {
    /// The cluster ids of all data directories and running members.
    clusters: BTreeSet<u64>,
    /// Data directories by host and inode, with their last known path.
    data: BTreeMap<(String, u64), String>,
    /// Digests of each file by host and path, both observed and recorded ones.
    contents: BTreeMap<(String, String), BTreeSet<String>>,
    /// The ids of clusters that a restore replaced. Only data that was set aside may belong to them.
    replaced: BTreeSet<u64>,
    /// The restore that the test requested.
    pub restore: Restore,
    /// The ids of earlier restores.
    finished_restores: BTreeSet<String>,
    /// Keys that etcd acknowledged and must still have at the end of a change.
    pub keys: Vec<String>,
    /// Keys that a restore must remove.
    pub undone: Vec<String>,
    /// Number of observations of single hosts.
    pub observations: usize,
    /// Number of comparisons.
    pub checks: usize,
}

impl History {
    /// Observes the hosts and returns all violations. `paths`: the files that plans write.
    pub fn observe(&mut self, lab: &Lab, paths: &str) -> Vec<String> {
        let observations = observe(lab, paths, false);
        self.violations(&observations)
    }

    /// All violations in these observations.
    pub fn violations(&mut self, observations: &BTreeMap<String, Observation>) -> Vec<String> {
        let mut violations = Vec::new();
        self.one_cluster(observations, &mut violations);
        for (host, observation) in observations {
            self.observations += 1;
            self.data_stays(host, observation, &mut violations);
            self.files_are_whole(host, observation, &mut violations);
            self.private(host, observation, &mut violations);
        }
        violations
    }

    /// Forgets the data of a host that the test itself deleted.
    pub fn forget_data(&mut self, lost: &str) {
        self.data.retain(|(host, _), path| host != lost || !path.starts_with("/var/lib/etcd"));
    }

    /// The test has taken a backup, deleted all keys and written this one. Now it requests a restore.
    pub fn request_restore(&mut self, later: String) {
        self.restore = Restore::Requested;
        self.undone.push(later);
    }

    /// Adds the cluster id of a running member.
    pub fn add_cluster(&mut self, id: u64) {
        self.clusters.insert(id);
    }

    /// The ids of all clusters; there must be only one.
    pub fn clusters(&self) -> Vec<String> {
        self.clusters.iter().map(|id| format!("{id:x}")).collect()
    }

    /// All data belongs to one cluster, except what was set aside by a restore.
    fn one_cluster(&mut self, observations: &BTreeMap<String, Observation>, violations: &mut Vec<String>) {
        let is_restoring = self.restore != Restore::None;
        self.follow_restore(observations);
        if is_restoring {
            self.replaced.append(&mut self.clusters);
        }
        for (host, observation) in observations {
            for (path, hex) in observation.named("wal") {
                self.checks += 1;
                // A log that is still being created has no metadata yet.
                let Some(id) = wal::cluster(hex) else { continue };
                let is_aside = path.contains("/aside-");
                if is_aside && (is_restoring || self.replaced.contains(&id)) {
                    self.replaced.insert(id);
                    continue;
                }
                self.clusters.insert(id);
                if self.clusters.len() > 1 {
                    let clusters = self.clusters();
                    violations.push(format!("{host}: {path} belongs to a second cluster: {clusters:?}"));
                }
            }
        }
    }

    /// Reads the progress of the restore from the hosts. Their records start with `ID SEQUENCE STATE`.
    fn follow_restore(&mut self, observations: &BTreeMap<String, Observation>) {
        let entries: Vec<(&str, &str)> = observations
            .values()
            .flat_map(|observation| observation.named("restore"))
            .filter(|(id, _)| !self.finished_restores.contains(*id))
            .collect();
        let is_finished = |(_, rest): &(&str, &str)| rest.split(' ').nth(1) == Some("done");
        // While the old cluster can serve again, a plain `up` may abandon the restore.
        let mut clusters = observations.values().flat_map(|observation| observation.all("cluster"));
        let has_old_cluster = clusters.any(|cluster| entries.iter().any(|(_, rest)| rest.contains(cluster)));
        if entries.iter().any(is_finished) {
            self.restore = Restore::None;
        } else if !entries.is_empty() && !has_old_cluster {
            self.restore = Restore::Begun;
        }
        if self.restore == Restore::None {
            self.finished_restores.extend(entries.iter().map(|(id, _)| (*id).to_owned()));
        }
    }

    /// A data directory must not disappear: it stays in its place or is set aside.
    fn data_stays(&mut self, host: &str, observation: &Observation, violations: &mut Vec<String>) {
        let observed: BTreeMap<u64, &str> = observation
            .all("inode")
            .filter_map(|rest| rest.split_once(' '))
            .filter_map(|(inode, path)| Some((inode.parse().ok()?, path)))
            .collect();
        for ((_, inode), path) in self.data.iter().filter(|((owner, _), _)| owner == host) {
            self.checks += 1;
            if !observed.contains_key(inode) {
                violations
                    .push(format!("{host}: the data directory {path} disappeared, found: {observed:?}"));
            }
        }
        self.data
            .extend(observed.into_iter().map(|(inode, path)| ((host.to_owned(), inode), path.to_owned())));
    }

    /// Each file must have its recorded content or its earlier content.
    fn files_are_whole(&mut self, host: &str, observation: &Observation, violations: &mut Vec<String>) {
        let (files, recorded) = (observation.named("file"), observation.named("recorded"));
        for (path, entry) in &recorded {
            let sum = entry.split(' ').nth(1).unwrap_or_default();
            if sum.len() != 64 {
                violations.push(format!("{host}: the manifest has an incomplete line for {path}: {entry}"));
            }
            self.contents.entry((host.to_owned(), (*path).to_owned())).or_default().insert(sum.to_owned());
        }
        for torn in observation.all("torn") {
            violations.push(format!("{host}: the manifest has an unknown line: {torn}"));
        }
        // While a step runs, a file may be written, recorded and written again between two observations.
        let step_runs = observation.all("lease").next().is_some();
        for (path, entry) in files {
            let sum = entry.split(' ').next().unwrap_or_default();
            let known = self.contents.entry((host.to_owned(), path.to_owned())).or_default();
            let is_ours = recorded.contains_key(path);
            self.checks += 1;
            if is_ours && !step_runs && !known.contains(sum) {
                violations.push(format!("{host}: {path} has content that was never recorded ({sum})"));
            }
            known.insert(sum.to_owned());
        }
    }

    /// Secrets and backups are readable only for root.
    fn private(&mut self, host: &str, observation: &Observation, violations: &mut Vec<String>) {
        for (path, entry) in observation.named("folder") {
            self.checks += 1;
            if entry != "700 root" {
                violations.push(format!("{host}: other users may read {path}: {entry}"));
            }
        }
        for (path, entry) in observation.named("private") {
            self.checks += 1;
            if !entry.starts_with("600 root ") {
                violations
                    .push(format!("{host}: other users may read {path}: {}", &entry[..8.min(entry.len())]));
            }
        }
    }
}
