//! The options of a session.

use std::time::Duration;

use crate::limits;
use crate::secret::Secret;

/// How to become root with sudo.
#[derive(Clone, Debug)]
pub struct Sudo {
    /// The password, which is sent only if sudo asks for it.
    pub password: Option<Secret<String>>,
}

/// The time limits for a quick host.
#[derive(Clone, Copy, Debug)]
pub struct Deadlines {
    /// Until sshd accepts the connection and sends its version, in whole seconds.
    pub accept: Duration,
    /// From there to the login, with key exchange, name lookups and PAM.
    pub login: Duration,
    /// From the login to the `hello` of a root shell, with start-up files and sudo.
    pub hello: Duration,
    /// For an answer, in addition to the time limit of the command itself.
    pub answer: Duration,
    /// For a write during which the host accepts no data.
    pub stall: Duration,
}

impl Default for Deadlines {
    fn default() -> Self {
        Self {
            accept: Duration::from_secs(10),
            login: Duration::from_secs(20),
            hello: limits::LOGIN,
            answer: Duration::from_secs(15),
            stall: Duration::from_secs(30),
        }
    }
}

/// The options of a session.
#[derive(Clone, Debug)]
pub struct SessionOptions {
    /// Use sudo if the login user is not root; `None` never uses it.
    pub sudo: Option<Sudo>,
    /// The cluster's name, `[a-z0-9-]`.
    pub cluster: String,
    /// The run's name, `[a-zA-Z0-9-]`.
    pub run: String,
    /// Who started the run and where, such as `alice on bastion-1`. Other runs show it when the host is locked.
    pub started_by: String,
    /// Shell functions for all scripts.
    pub runtime: String,
    /// The time limits.
    pub deadlines: Deadlines,
    /// How long a shell keeps the lease without receiving a request.
    pub watchdog: Duration,
    /// The directory of the state on hosts.
    pub state_root: String,
    /// The directory of temporary files on hosts: readable by root only and empty after a reboot.
    pub run_root: String,
    /// The shell that runs all scripts on the host.
    pub interpreter: String,
}

impl SessionOptions {
    /// The default options.
    pub fn new(cluster: &str, run: &str, runtime: &str) -> Self {
        Self {
            sudo: None,
            cluster: cluster.to_owned(),
            run: run.to_owned(),
            started_by: String::new(),
            runtime: runtime.to_owned(),
            deadlines: Deadlines::default(),
            watchdog: Duration::from_secs(30),
            state_root: "/var/lib/kuboard-ha".to_owned(),
            run_root: "/run/kuboard-ha".to_owned(),
            interpreter: "/bin/sh".to_owned(),
        }
    }

    pub(super) fn state(&self) -> String {
        format!("{}/{}", self.state_root, self.cluster)
    }
}
