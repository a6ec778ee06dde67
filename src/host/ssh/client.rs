//! Describes what the hosts of a run share on this machine.

use crate::language::tr;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::process::Stdio;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::OnceCell;

use super::bastion::Bastions;
use super::persistent::PersistentSockets;

/// The SSH client of this machine: the connections to bastions, and those of earlier commands. Copies share them.
#[derive(Clone, Default)]
pub struct SshClient {
    pub(super) bastions: Bastions,
    configurations: Arc<Mutex<BTreeMap<Vec<OsString>, Configuration>>>,
    persistent: Arc<OnceLock<Option<PersistentSockets>>>,
    hidden: Arc<[String]>,
}

/// The output of `ssh -G`, or the reason why there is none.
type Configuration = Arc<OnceCell<Result<String, String>>>;

/// How long ssh may take to read its configuration, which can run programs.
const CONFIGURATION_LIMIT: Duration = Duration::from_secs(10);

impl SshClient {
    /// A client whose processes do not get these environment variables, because they contain secrets. An open
    /// connection outlives the command that needed them.
    pub fn without_variables(names: impl IntoIterator<Item = String>) -> Self {
        Self { hidden: names.into_iter().collect(), ..Self::default() }
    }

    /// The variables that ssh must not get.
    pub(super) fn hidden(&self) -> &[String] {
        &self.hidden
    }

    /// The sockets of connections that stay open; `None` if there is no private directory for them.
    pub(super) fn persistent(&self) -> Option<&PersistentSockets> {
        self.persistent.get_or_init(PersistentSockets::open).as_ref()
    }

    /// The settings that ssh would use with these arguments. Each is read once.
    pub(super) async fn configuration(&self, arguments: Vec<OsString>) -> Result<String, String> {
        let cell = {
            let mut known = self.configurations.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(known.entry(arguments.clone()).or_default())
        };
        cell.get_or_init(|| read_configuration(&arguments)).await.clone()
    }

    /// The key exchanges that the configuration allows, with sntrup last. `None` unless sntrup comes first.
    /// It costs 0.1 s of processor time, and its only advantage is that a quantum computer cannot decrypt recorded traffic.
    pub(super) async fn cheap_key_exchanges(&self, arguments: Vec<OsString>) -> Option<String> {
        let text = self.configuration(arguments).await.ok()?;
        let allowed = text.lines().find_map(|line| line.strip_prefix("kexalgorithms "))?;

        let mut algorithms: Vec<&str> = allowed.split(',').collect();
        algorithms.sort_by_key(|name| name.starts_with("sntrup"));
        allowed.starts_with("sntrup").then(|| algorithms.join(","))
    }
}

async fn read_configuration(arguments: &[OsString]) -> Result<String, String> {
    let mut ssh = Command::new("ssh");
    ssh.arg("-G").args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(CONFIGURATION_LIMIT, ssh.output())
        .await
        .map_err(|_| tr!("no answer within {} s", "{} 秒内没有响应", CONFIGURATION_LIMIT.as_secs()))?
        .map_err(|error| error.to_string())?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
    }
}
