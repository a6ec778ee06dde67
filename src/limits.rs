//! The time limits for work on hosts.

use std::time::Duration;

/// A service answers one request. With quorum, etcd needs milliseconds; without it, `/health` blocks for 15 s.
pub(crate) const ANSWER: Duration = Duration::from_secs(2);
/// A program answers a probe.
pub(crate) const PROBE: Duration = Duration::from_secs(4);
/// A fault that may be momentary ends. HAProxy needs 3 s to use a replica again.
pub(crate) const CHECK: Duration = Duration::from_secs(10);
/// A script that only reads, such as an observation.
pub(crate) const READ: Duration = Duration::from_secs(20);
/// A precondition, or a step that writes a file or asks a service. HAProxy's first checks take 11 s at most.
pub(crate) const QUICK: Duration = Duration::from_secs(30);
/// A service that runs recovers. Kuboard's server starts within 20 s, and tests etcd every 15 s.
pub(crate) const RECOVERY: Duration = Duration::from_secs(50);
/// A small service starts or stops, or etcd elects a leader.
pub(crate) const UNIT: Duration = Duration::from_mins(1);
/// etcd, QuestDB, Docker or a container starts.
pub(crate) const START: Duration = Duration::from_mins(2);
/// A new service works, or one stops that saves its data first. Kuboard's image sleeps for 18 s, and systemd gives a unit 90 s to stop.
pub(crate) const READY: Duration = Duration::from_mins(5);
/// Packages are installed, or an archive or etcd's database is unpacked.
pub(crate) const INSTALL: Duration = Duration::from_mins(10);
/// A download, or work on all data of etcd, which may be 8 GiB.
pub(crate) const DATA: Duration = Duration::from_mins(30);
/// A copy of the audit log, which may be 100 GiB, or an off-site copy.
pub(crate) const COPY: Duration = Duration::from_hours(1);
