//! The files and processes of hosts, to prove that nothing was changed.

use std::collections::BTreeMap;

use crate::lab::Lab;
use crate::processes::{self, Processes};

/// Every file with its mode, owner, size and change time. Files of etcd change all the time, so only their mode and owner count. A timer
/// takes backups at any time. They and their records do not count, nor does the change time of the cluster's directory.
const SCRIPT: &str = r"find /etc /opt /usr/local /root /var/lib/kuboard-ha /var/lib/etcd -printf '%p %y %m %U:%G %s %C@\n' 2>/dev/null |
    sed -E 's,^((/var/lib/etcd[^ ]*|/var/lib/kuboard-ha/[^/ ]*) . [0-7]+ [0-9:]+) .*,\1,' |
    grep -v -e '\.tmp ' -e /backups -e /backup-state -e '/backup-id ' | sort";

/// Files and processes of some hosts.
#[derive(Debug, PartialEq)]
pub struct Footprint {
    files: BTreeMap<String, String>,
    processes: Processes,
}

impl Footprint {
    /// The state of these hosts, which must be running.
    pub fn of(lab: &Lab, hosts: &[&str]) -> Self {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        Self { files: lab.exec_all(&hosts, SCRIPT), processes: processes::processes_on(lab, &hosts) }
    }

    /// Fails the test if something changed.
    #[track_caller]
    pub fn assert_unchanged(&self, lab: &Lab) {
        let hosts: Vec<&str> = self.files.keys().map(String::as_str).collect();
        let now = Self::of(lab, &hosts);
        for (host, before) in &self.files {
            let (before, after): (Vec<&str>, Vec<&str>) =
                (before.lines().collect(), now.files[host].lines().collect());
            let removed: Vec<_> = before.iter().filter(|line| !after.contains(line)).collect();
            let added: Vec<_> = after.iter().filter(|line| !before.contains(line)).collect();
            assert!(removed.is_empty() && added.is_empty(), "{host} was changed: -{removed:#?} +{added:#?}");
        }
        assert_eq!(self.processes, now.processes, "processes");
    }
}
