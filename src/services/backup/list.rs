//! The backups on all hosts.

use crate::facts::Facts;
use crate::facts::backup::Backup;
use crate::facts::lineage::NEWEST;
use crate::inventory::Inventory;
use crate::plan::manual;
use crate::resource::HostName;

/// The folder of the backups on each etcd host.
pub fn folder(inventory: &Inventory) -> String {
    format!("{}/backups", manual::state(inventory))
}

/// The backup with this name, or the youngest one with users, and its host. A restore chooses by identity instead.
pub fn find(facts: &Facts, source: &str) -> Option<(HostName, Backup)> {
    let is_wanted = |(_, backup): &(HostName, Backup)| {
        if source == NEWEST { backup.users > 0 } else { backup.name == source }
    };
    all(facts).into_iter().find(is_wanted)
}

/// All backups with their hosts, the newest first.
pub fn all(facts: &Facts) -> Vec<(HostName, Backup)> {
    let of_host = |host: &HostName| {
        let backups = facts.host(host).map(|observed| observed.backups.backups.clone()).unwrap_or_default();
        backups.into_iter().map(|backup| (host.clone(), backup)).collect::<Vec<_>>()
    };
    let mut all: Vec<(HostName, Backup)> = facts.hosts.keys().flat_map(of_host).collect();
    all.sort_by_key(|(_, backup)| backup.age);
    all
}
