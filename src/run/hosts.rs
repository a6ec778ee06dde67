//! Connects to the hosts of a cluster, observes them and applies plans.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::io::IsTerminal as _;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tokio::io::AsyncWrite;
use tokio::sync::Semaphore;

use super::Target;
use super::apply::{ApplyContext, ApplyOutcome, LeaseError, apply, lease};
use super::archives::{Archives, OpenFiles};
use super::converge::Cluster;
use super::history::OpenRecord;
use super::network;
use super::observe::{Gathered, gather};
use super::outcome::{RunError, RunErrorKind};
use crate::event::{Event, EventSink};
use crate::facts::history::is_current;
use crate::facts::{Facts, HostState};
use crate::host::cancel::Cancel;
use crate::host::fleet::{ConnectLimits, Fleet};
use crate::host::session::{Session, SessionOptions, Sudo};
use crate::host::ssh::askpass::Password;
use crate::host::ssh::{SshClient, SshTransport};
use crate::host::{HostError, HostErrorKind, Transport};
use crate::inventory::Inventory;
use crate::inventory::model::{SecretSource, Ssh};
use crate::plan::model::{Finding, Plan, Planning};
use crate::resource::HostName;
use crate::shell::RUNTIME;

/// The maximum number of parallel uploads. More would only share the same line.
const UPLOADS: usize = 8;

/// How the hosts are connected and observed.
#[derive(Clone)]
pub struct HostOptions {
    /// Parallel connections.
    pub parallel: usize,
    /// Hosts to leave out.
    pub without: Vec<HostName>,
    /// Ends the run.
    pub cancel: Cancel,
    /// How long to wait for hosts that do not answer.
    pub connect: ConnectLimits,
    /// How long observing one host may take. A host that takes longer counts as unreachable.
    pub observe: Option<ObserveLimits>,
    /// Whether to test connections that services will need.
    pub test_network: bool,
    /// Where events go.
    pub events: Arc<dyn EventSink>,
}

/// How long observing one host may take.
#[derive(Clone, Copy, Debug)]
pub struct ObserveLimits {
    /// If the other hosts answer fast.
    pub fast: Duration,
    /// If they do not: this machine may be the slow one.
    pub slow: Duration,
}

/// The hosts of a cluster and the open connections to them.
pub struct Hosts<'a> {
    target: Target<'a>,
    options: HostOptions,
    fleet: Fleet,
    sessions: BTreeMap<HostName, Session>,
    /// The record of this run, from its first change on.
    record: Option<OpenRecord>,
    /// Whether the last run applied another inventory.
    is_new_inventory: bool,
    /// Warnings about changes that this run has undone, which later observations no longer show.
    undone: Vec<Finding>,
    /// Archives of the plans that have no path.
    pub(crate) files: OpenFiles,
}

impl<'a> Hosts<'a> {
    /// Prepares the connections; none is open yet.
    pub fn new(target: Target<'a>, options: HostOptions) -> Self {
        let run = random_name();
        let client = SshClient::without_variables(secret_variables(target.inventory));
        let persist = default_persist();
        let members = target
            .inventory
            .hosts
            .iter()
            .filter(|(name, _)| !options.without.contains(name))
            .map(|(name, host)| {
                let login = target.secrets.logins.get(name).cloned().unwrap_or_default();
                let session = SessionOptions {
                    sudo: (host.ssh.user.as_deref() != Some("root"))
                        .then_some(Sudo { password: login.sudo_password }),
                    started_by: target.started_by.to_owned(),
                    ..SessionOptions::new(&target.inventory.cluster, &run, RUNTIME)
                };
                let password = login.password.map(Password::fetched_by_this_program);
                let settings = Ssh { persist: host.ssh.persist.or(persist), ..host.ssh.clone() };
                let ssh = SshTransport::new(name.clone(), settings, password, &client);
                (name.clone(), (Arc::new(ssh) as Arc<dyn Transport>, session))
            })
            .collect();
        options
            .events
            .emit(Event::RunStarted { run, hosts: target.inventory.hosts.keys().cloned().collect() });
        let fleet = Fleet::new(members, options.parallel).with(options.connect);
        let sessions = BTreeMap::new();
        Self {
            target,
            options,
            fleet,
            sessions,
            record: None,
            is_new_inventory: false,
            undone: Vec::new(),
            files: OpenFiles::new(),
        }
    }

    /// Ends the record of the run, if it changed something or applied another inventory. Returns the hosts without a complete record,
    /// and why. An interrupted run has no result, because its connections can only be closed.
    pub async fn record_result(&mut self, exit: u8, changed: usize) -> BTreeMap<HostName, String> {
        if exit == 0 && self.is_new_inventory {
            self.start_record().await;
        }
        match self.record.take() {
            Some(record) if !self.options.cancel.is_cancelled() => {
                record.end(&mut self.sessions, &self.target, exit, changed).await
            }
            _ => BTreeMap::new(),
        }
    }

    async fn start_record(&mut self) {
        if self.record.is_none()
            && let Some(command) = self.target.goal.command()
        {
            self.record = Some(OpenRecord::start(&mut self.sessions, &self.target, command).await);
        }
    }

    /// Writes a folder of a host to `into`, as a tar archive.
    pub async fn download(
        &mut self,
        host: &HostName,
        folder: &str,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<(), HostError> {
        let mut session = self.fleet.open(host, self.options.events.as_ref()).await?;
        session.send_folder(folder, into).await?;
        session.close().await
    }

    /// Observes one host within the limits of the command.
    async fn observe_in_time(&self, name: &HostName, session: Option<Session>) -> ObservedHost {
        let Some(limits) = self.options.observe else {
            return self.observe_host(name, session).await;
        };
        let mut observation = std::pin::pin!(self.observe_host(name, session));
        if let Ok(observed) = tokio::time::timeout(limits.fast, &mut observation).await {
            return observed;
        }
        let mut limit = limits.fast;
        if self.fleet.is_slow() {
            limit = limits.slow;
            if let Ok(observed) =
                tokio::time::timeout(limits.slow.saturating_sub(limits.fast), &mut observation).await
            {
                return observed;
            }
        }
        let error = HostError::new(
            HostErrorKind::Silent,
            format!("it answers, but observing it took longer than {} s", limit.as_secs()),
        );
        self.unreachable(name, error)
    }

    /// Reports a host that could not be observed.
    fn unreachable(&self, name: &HostName, error: HostError) -> ObservedHost {
        self.options.events.emit(Event::unreachable(name, &error.message));
        ObservedHost::nothing(error)
    }

    /// Observes one host over its open session, or a new one.
    async fn observe_host(&self, name: &HostName, open: Option<Session>) -> ObservedHost {
        let events = self.options.events.as_ref();
        if let Some(mut session) = open
            && let Ok(gathered) = gather(&mut session, &self.target).await
        {
            // Shows that the network works, but not how fast logins are.
            self.fleet.answered(Duration::ZERO);
            return self.observed(name, session, gathered);
        }
        let mut session = match self.fleet.open(name, events).await {
            Ok(session) => session,
            Err(error) => return ObservedHost::nothing(error),
        };
        match gather(&mut session, &self.target).await {
            Ok(gathered) => self.observed(name, session, gathered),
            Err(error) => self.unreachable(name, error),
        }
    }

    /// Reports a host that was observed.
    fn observed(&self, name: &HostName, session: Session, gathered: Gathered) -> ObservedHost {
        let Gathered { facts, elapsed, parts } = gathered;
        self.options.events.emit(Event::HostGathered { host: name.clone(), elapsed, parts });
        ObservedHost { session: Some(session), state: HostState::Reached(Box::new(facts)) }
    }
}

/// One observed host.
struct ObservedHost {
    session: Option<Session>,
    state: HostState,
}

impl ObservedHost {
    fn nothing(error: HostError) -> Self {
        let answered = error.kind.may_be_up();
        Self {
            session: None,
            state: HostState::Unreachable { why: error.message, answered, hint: error.hint },
        }
    }
}

/// How long connections stay open if the inventory does not say it: a person is likely to run another command soon.
fn default_persist() -> Option<Duration> {
    let has_terminal = std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
    has_terminal.then_some(Duration::from_secs(60))
}

/// The environment variables that contain secrets.
fn secret_variables(inventory: &Inventory) -> Vec<String> {
    let logins = inventory.hosts.values().flat_map(|host| [&host.ssh.password, &host.ssh.sudo_password]);
    let sources = inventory.supplied_secrets().into_values().chain(logins.flatten());
    let variables = sources.filter_map(|source| match source {
        SecretSource::Env(name) => Some(name.clone()),
        SecretSource::File(_) => None,
    });
    variables.collect()
}

/// A random name, for example for a run: eight hexadecimal digits.
pub fn random_name() -> String {
    let random = RandomState::new().hash_one(std::time::SystemTime::now());
    format!("{:08x}", random & 0xffff_ffff)
}

/// This user and this machine, shown to others who find a host locked: `alice on bastion-1`.
pub fn started_by() -> String {
    let output_of = |program: &str, flag: &str| {
        let output = Command::new(program).arg(flag).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
        (!text.is_empty()).then_some(text)
    };
    // Under sudo, `id` would say root.
    let user =
        std::env::var("SUDO_USER").ok().filter(|user| !user.is_empty()).or_else(|| output_of("id", "-un"));
    let machine = output_of("uname", "-n");
    format!(
        "{} on {}",
        user.unwrap_or_else(|| "someone".into()),
        machine.unwrap_or_else(|| "a machine".into())
    )
}

impl Cluster for Hosts<'_> {
    async fn observe(&mut self) -> Facts {
        let mut open = std::mem::take(&mut self.sessions);
        let names: Vec<HostName> = self.fleet.names().cloned().collect();
        let observations = names.into_iter().map(|name| {
            let session = open.remove(&name);
            let this = &*self;
            async move {
                let observation = this.observe_in_time(&name, session).await;
                (name, observation)
            }
        });
        let observations: Vec<_> = observations.collect();
        let observed: Vec<_> =
            stream::iter(observations).buffer_unordered(self.options.parallel).collect().await;
        let supplied = self.target.secrets.fingerprints(&self.target.inventory.cluster);
        let mut facts = Facts { supplied, ..Facts::default() };
        facts.leave_out(&self.options.without);
        for (name, observation) in observed {
            facts.hosts.insert(name.clone(), observation.state);
            if let Some(session) = observation.session {
                self.sessions.insert(name, session);
            }
        }
        if self.options.test_network {
            facts.connections = network::test(&mut self.sessions, self.target.inventory, &facts).await;
        }
        if self.record.is_none() {
            self.undone = self.target.undone_changes(&facts);
            self.is_new_inventory = !is_current(&facts);
        }
        facts
    }

    fn plan(&self, facts: &Facts) -> Planning {
        let mut planning = self.target.plan(facts);
        if self.record.is_some() {
            planning.findings.extend(self.undone.iter().cloned());
            planning.findings.sort();
            planning.findings.dedup();
        }
        planning
    }

    async fn apply(&mut self, plan: &Plan) -> Result<ApplyOutcome, RunError> {
        let options = self.options.clone();
        let events = options.events.as_ref();
        match lease(&mut self.sessions, events, &options.cancel).await {
            Ok(false) => {}
            // The plan was made from outdated facts.
            Ok(true) => return Ok(ApplyOutcome { other_run: true, ..ApplyOutcome::default() }),
            Err(errors) => {
                self.sessions.clear();
                return not_leased(errors, events);
            }
        }
        if !plan.only_waits() {
            self.start_record().await;
        }
        let context = ApplyContext {
            fleet: &self.fleet,
            inventory: self.target.inventory,
            artifacts: &Archives::here()?.with_open(self.files.clone()),
            secrets: &self.target.secrets.supplied,
            uploads: &Semaphore::new(UPLOADS),
            sink: events,
            cancel: &options.cancel,
        };
        Ok(apply(plan, &mut self.sessions, &context).await)
    }
}

/// If only connections were lost, the run observes the hosts again. Other errors end it.
fn not_leased(errors: Vec<LeaseError>, events: &dyn EventSink) -> Result<ApplyOutcome, RunError> {
    if errors.iter().any(|error| matches!(error, LeaseError::Cancelled { .. })) {
        return Ok(ApplyOutcome { interrupted: true, ..ApplyOutcome::default() });
    }
    let mut disconnected = BTreeMap::new();
    for error in &errors {
        if let LeaseError::Host { host, source } = error
            && source.kind.is_retryable()
        {
            events.emit(Event::unreachable(host, &source.message));
            disconnected.insert(host.clone(), source.clone());
        }
    }
    if disconnected.len() == errors.len() {
        return Ok(ApplyOutcome { disconnected, ..ApplyOutcome::default() });
    }
    Err(RunErrorKind::Leases(errors).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Silent;

    fn error(host: &str, kind: HostErrorKind) -> LeaseError {
        let source = HostError::new(kind, format!("{host} is gone"));
        LeaseError::Host { host: HostName::new(host), source }
    }

    #[test]
    fn hosts_that_disconnect_while_locking_are_observed_again() {
        let errors =
            vec![error("a", HostErrorKind::Disconnected), error("b", HostErrorKind::ConnectionClosed)];
        let outcome = not_leased(errors, &Silent).unwrap();
        assert_eq!(outcome.disconnected.keys().map(HostName::as_str).collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn other_lease_errors_end_the_run() {
        let locked = || LeaseError::Locked { host: HostName::new("b"), holder: "alice on bastion-1".into() };
        assert!(not_leased(vec![locked(), error("a", HostErrorKind::Disconnected)], &Silent).is_err());
        assert!(not_leased(vec![error("c", HostErrorKind::Broken)], &Silent).is_err());
        let stop = LeaseError::Cancelled { host: HostName::new("a") };
        assert!(not_leased(vec![locked(), stop], &Silent).unwrap().interrupted);
    }
}
