//! Applies events to a site, and checks after each one what users may rely on.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::OnceLock;

use kuboard_ha::internals::facts::backup::BackupReason;
use kuboard_ha::internals::plan::goal::{Goal, Rotation};
use kuboard_ha::internals::plan::model::Finding;
use kuboard_ha::internals::planner::plan;
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::run::operations::down::{self, DownOptions};
use kuboard_ha::internals::run::operations::restore::{self, RestoreOptions};
use kuboard_ha::internals::run::operations::{Phase, backup};
use kuboard_ha::internals::run::{Outcome, RunResult};
use kuboard_ha::internals::secret::{Fingerprint, SecretId};
use kuboard_ha::internals::services::backup::members;
use kuboard_ha::internals::status::{Status, Verdict, status};
use serde_json::json;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use super::site::{OLD, Site, Store};

#[derive(Clone, Copy, Debug)]
pub enum Setup {
    Managed,
    External,
    OnlyEtcd,
    /// The default of the inventory, which many clusters still have.
    WithoutTls,
}

impl Setup {
    pub fn bare(self) -> Site {
        let (file, patch) = match self {
            Self::Managed => ("three-machines", json!({})),
            Self::WithoutTls => ("three-machines", json!({ "etcd": { "tls": "none" } })),
            Self::External => ("shared-etcd", json!({ "questdb": null, "kuboard": { "audit": "disabled" } })),
            Self::OnlyEtcd => {
                ("three-machines", json!({ "questdb": null, "kuboard": null, "load_balancer": null }))
            }
        };
        Site::bare(&world::changed_inventory(Path::new(&format!("tests/inventories/{file}.yaml")), &patch))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    Up,
    Backup,
    Restore(String),
    RestoreAgain(String),
    Rotate,
    Abandon,
    Accept,
    Down,
    Uninstall,
    Delete,
}

impl Command {
    /// Whether the hosts match the inventory after it has succeeded.
    pub fn converges(&self) -> bool {
        !matches!(self, Self::Backup | Self::Down | Self::Uninstall | Self::Delete)
    }
}

type Users = BTreeSet<String>;

/// A site, and what its operator knows.
pub struct History {
    pub site: Site,
    runtime: Runtime,
    folder: TempDir,
    pub log: String,
    /// Whether the data was deleted, and nobody has restored or accepted anything since.
    is_lost: bool,
    /// The administrators that Kuboard created after that loss.
    after_loss: Users,
    /// Whether a restore may be unfinished.
    may_continue: bool,
    /// The sources that successful commands have restored.
    restored: BTreeSet<String>,
    /// Backups from before the last successful restore, except its source.
    replaced: BTreeSet<String>,
    /// Values that a successful rotation has replaced.
    retired: BTreeSet<Fingerprint>,
}

/// Prints the events if a rule is violated.
impl Drop for History {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log);
        }
    }
}

impl History {
    pub fn of(site: Site) -> Self {
        Self {
            site,
            runtime: Builder::new_current_thread().build().unwrap(),
            folder: TempDir::new().unwrap(),
            log: String::new(),
            is_lost: false,
            after_loss: Users::new(),
            may_continue: false,
            restored: BTreeSet::new(),
            replaced: BTreeSet::new(),
            retired: BTreeSet::new(),
        }
    }

    /// A running cluster with some data.
    pub fn built(setup: Setup) -> Self {
        static SITES: [OnceLock<Site>; 4] = [const { OnceLock::new() }; 4];
        let site = SITES[setup as usize].get_or_init(|| {
            let mut history = Self::of(setup.bare());
            history.succeeds(&Command::Up);
            history.write();
            history.site.clone()
        });
        Self::of(site.clone())
    }

    pub fn note(&mut self, text: &str) {
        let _ = writeln!(self.log, "{text}");
    }

    /// The users in etcd; `None` without quorum.
    pub fn users(&mut self) -> Option<Users> {
        self.site.store().map(|store| Store::names(store))
    }

    pub fn write(&mut self) {
        self.site.settle();
        let name = format!("user-{}", self.site.now);
        if (self.site.serves() || !self.site.has_kuboard())
            && let Some(store) = self.site.store()
        {
            store.put(&name);
            self.note(&format!("write {name}"));
        }
    }

    pub fn delete_everything(&mut self) {
        let is_known = self.site.serves() && self.site.has_kuboard() && !self.may_continue;
        if let Some(store) = self.site.store() {
            store.clear();
            self.is_lost |= is_known;
            self.restored.retain(|source| source == OLD);
            self.note("delete everything");
        }
    }

    pub fn restart_replica(&mut self, host: &str) {
        self.note(&format!("restart the replica on {host}"));
        self.site.start_replica(&HostName::new(host));
    }

    /// Cuts the power of a host. Commands then leave it out.
    pub fn leave_out(&mut self, host: &str) {
        self.note(&format!("{host} is down"));
        self.site.world.power_cut(&HostName::new(host));
        self.site.settle();
    }

    pub fn boot(&mut self) {
        for host in self.site.world.unreachable.clone().keys() {
            self.note(&format!("{host} returns"));
            self.site.world.boot(host);
            if self.site.runs_replica(host) {
                self.site.start_replica(host);
            }
        }
        self.site.settle();
    }

    /// The timers take backups and prune, on hosts that can read etcd.
    pub fn pass_a_month(&mut self) {
        self.note("a month passes");
        for _ in 0..3 {
            self.site.now += 10 * 86_400;
            for host in members(&self.site.world.inventory).to_vec() {
                if self.site.take(&host, "scheduled", None).is_ok() {
                    self.site.prune(&host);
                }
            }
        }
    }

    /// `backup --to`; returns the file.
    pub fn fetch(&mut self) -> Option<String> {
        let inventory = self.site.world.inventory.clone();
        let fetching = backup::fetch(&mut self.site, &inventory, "newest", self.folder.path(), true);
        let fetched = self.runtime.block_on(fetching).ok()?;
        self.check_newest(&fetched.name);
        Some(fetched.path.display().to_string())
    }

    pub fn status(&self) -> Status {
        let inventory = &self.site.world.inventory;
        let facts = self.site.observe_cluster();
        status(inventory, &facts, &plan(inventory, &facts, &Goal::Converge))
    }

    pub fn succeeds(&mut self, command: &Command) -> Outcome {
        let outcome = self.run(command);
        assert!(
            outcome.is_success(),
            "{command:?}: {:?}\n{}",
            outcome.result,
            world::listing(&outcome.planning)
        );
        outcome
    }

    /// Runs a command that a finding must end before any change.
    pub fn is_refused(&mut self, command: &Command, code: &str) -> Finding {
        let outcome = self.run(command);
        assert_eq!((outcome.result, &self.site.jobs[..]), (RunResult::Blocked, &[][..]));
        let found = outcome.planning.findings.iter().find(|finding| finding.blocks() && finding.code == code);
        found.unwrap_or_else(|| panic!("no {code}:\n{}", world::listing(&outcome.planning))).clone()
    }

    /// Runs a command until this job starts.
    pub fn kill_at(&mut self, job: &'static str, command: &Command) {
        self.site.killed_at = Some(job);
        assert_eq!(self.run(command).result, RunResult::Interrupted);
    }

    pub fn run(&mut self, command: &Command) -> Outcome {
        let before = self.users();
        let served = self.site.serves();
        let backups: BTreeSet<String> = self.site.saved.keys().cloned().collect();
        let secrets = self.secrets();
        let outcome = self.execute(command);

        assert_eq!(self.site.world.violations(), &[] as &[String]);
        assert_ne!(outcome.result, RunResult::NotConverged, "{}", world::listing(&outcome.planning));
        assert!(self.site.failure.is_none() || *command == Command::Backup, "a step failed");
        let has_stopped = self.site.jobs.iter().any(|job| job.starts_with("restore.begin"));
        // A member without quorum cannot tell beforehand that its data was deleted.
        let is_from_member = matches!(command, Command::Restore(source) | Command::RestoreAgain(source) if source.starts_with("node-"));
        let is_empty = before.as_ref().is_none_or(|users| is_from_member && users.is_empty())
            && self.users().is_some_and(|users| users.is_empty());
        assert!(
            !has_stopped || outcome.result != RunResult::Blocked || is_empty,
            "a restore was refused halfway"
        );
        let may_replace = match command {
            Command::Restore(source) if source == OLD && self.restored.contains(OLD) => {
                self.may_continue && !served
            }
            Command::Restore(source) => !self.restored.contains(source) || !served || self.may_continue,
            Command::RestoreAgain(_) => true,
            Command::Backup | Command::Abandon | Command::Down | Command::Uninstall | Command::Delete => {
                false
            }
            Command::Up | Command::Rotate | Command::Accept => self.may_continue && !served,
        };
        assert!(may_replace || !has_stopped, "the command must not replace the data");
        self.check_data(before.as_ref(), has_stopped, &outcome);
        self.learn(command, &outcome, backups);
        if outcome.is_success() && matches!(command, Command::Down | Command::Uninstall) {
            self.check_stopped(before.as_ref());
        }
        if outcome.is_success() && command.converges() {
            let status = status(&self.site.world.inventory, &self.site.observe_cluster(), &outcome.planning);
            assert!(status.stopped.is_none(), "the cluster still counts as stopped");
            if *command == Command::Rotate {
                self.retired.extend(secrets);
            }
            assert!(self.secrets().is_disjoint(&self.retired), "a rotated secret is in use");
        }
        outcome
    }

    /// Runs a command without checking the rules.
    pub fn execute(&mut self, command: &Command) -> Outcome {
        let site = &mut self.site;
        site.jobs.clear();
        site.restored = None;
        site.failure = None;
        let inventory = site.world.inventory.clone();
        let ending = self.runtime.block_on(async {
            let goal = match command {
                Command::Backup => return backup::take(site, &inventory).await,
                Command::Restore(source) | Command::RestoreAgain(source) => {
                    let again = matches!(command, Command::RestoreAgain(_));
                    let options = RestoreOptions { source, identity: None, yes: site.yes, again };
                    return restore::run(site, &inventory, &options).await;
                }
                Command::Down | Command::Uninstall | Command::Delete => {
                    let options = DownOptions {
                        uninstall: *command == Command::Uninstall,
                        delete_data: (*command == Command::Delete).then_some(&inventory.cluster),
                        started_by: "ana on laptop",
                    };
                    return down::phase(&inventory, &options)?.finish(site).await;
                }
                Command::Up => Goal::Converge,
                Command::Rotate => {
                    Goal::RotateSecrets(Rotation { id: site.now.to_string(), agent_key: true })
                }
                Command::Abandon => Goal::AbandonRestore,
                Command::Accept => Goal::AcceptDataLoss,
            };
            Phase::new(&inventory, goal).finish(site).await
        });
        let outcome = ending.unwrap().outcome;
        site.steps_left = usize::MAX;
        site.killed_at = None;
        site.world.finish_starts();
        site.settle();
        let blockers = outcome.planning.findings.iter().filter(|finding| finding.blocks());
        let line = format!(
            "{command:?}: {:?} {:?}, last job {:?}, restored {:?}, failure {:?}",
            outcome.result,
            blockers.map(|finding| &finding.code).collect::<Vec<_>>(),
            site.jobs.last(),
            site.restored,
            site.failure
        );
        self.note(&line);
        outcome
    }

    /// Users vanish only in a restore, and then a backup has all of them.
    fn check_data(&mut self, before: Option<&Users>, has_stopped: bool, outcome: &Outcome) {
        let after = self.users();
        if let Some(name) = self.site.restored.as_ref().filter(|_| outcome.is_success())
        // Kuboard adds its administrator to an empty one.
        && !self.site.saved[name].store.users.is_empty()
        {
            assert_eq!(after, Some(self.site.saved[name].store.names()), "etcd must have the data of {name}");
        }
        let Some(before) = before else { return };
        let after = after.or_else(|| self.status().stopped.and(self.site.stored_users()));
        if has_stopped {
            let mut kept = self.site.backups.values().flatten();
            assert!(
                kept.any(|name| self.site.saved[name].store.names() == *before),
                "no backup has the replaced data"
            );
        } else {
            assert!(after.is_some_and(|after| after.is_superset(before)), "users are lost");
        }
    }

    /// Nothing runs on the hosts that were stopped, also after a boot. Working data has a backup.
    fn check_stopped(&mut self, before: Option<&Users>) {
        let mut rebooted = self.site.clone();
        let world = &self.site.world;
        for host in world.inventory.hosts.keys().filter(|host| !world.unreachable.contains_key(host)) {
            rebooted.world.power_cut(host);
            rebooted.world.boot(host);
            for site in [&self.site, &rebooted] {
                let units = site.world.facts.host(host).unwrap().units.keys();
                let mut running = units.filter(|unit| site.world.is_active(host, unit));
                let service = running.find(|unit| {
                    !["docker.service", "kuboard-ha-disks.service", "kuboard-ha-outgoing.service"]
                        .contains(&unit.as_str())
                });
                assert!(service.is_none() && !site.runs_replica(host), "{host} runs {service:?}");
            }
        }
        let status = self.status();
        assert_eq!((status.verdict, &status.stopped.unwrap().by[..]), (Verdict::Down, "ana on laptop"));
        if let Some(before) =
            before.filter(|_| self.site.jobs.iter().any(|job| job.starts_with("backup.last")))
        {
            let newest = self.site.saved.values().max_by_key(|saved| saved.taken).unwrap();
            assert!(newest.store.names().is_superset(before), "the last backup lacks users");
        }
    }

    fn learn(&mut self, command: &Command, outcome: &Outcome, backups: BTreeSet<String>) {
        let has_run = |start: &str| self.site.jobs.iter().any(|job| job.starts_with(start));
        if let (Some(name), Command::Restore(source)) = (&self.site.restored, command)
            && source == "newest"
        {
            self.check_newest(name);
        }
        if has_run("restore.begin") || has_run("backup.accept") {
            self.is_lost = false;
            self.after_loss.clear();
            self.replaced.clear();
            self.may_continue = true;
        }
        if !outcome.is_success() || !command.converges() {
            return;
        }
        self.may_continue &= !self.site.world.unreachable.is_empty();
        if let Some(name) = &self.site.restored {
            self.replaced = backups;
            self.replaced.remove(name);
            if let Command::Restore(source) = command
                && source != "newest"
            {
                self.restored.insert(source.clone());
            }
        }
    }

    fn check_newest(&self, name: &str) {
        let saved = &self.site.saved[name];
        let reason = saved.backup.identity.as_ref().map(|identity| identity.reason);
        let manifests =
            self.site.world.facts.hosts.keys().filter_map(|host| self.site.world.facts.host(host));
        let was_source = manifests
            .flat_map(|host| host.manifest.values())
            .any(|value| value.contains(&format!("backup={name}")));
        assert!(reason != Some(BackupReason::BeforeRestore) || was_source, "{name} is a replaced state");
        assert!(!self.replaced.contains(name), "{name} is from before the last restore");
        assert!(
            !saved.store.users.is_empty() && saved.store.names().is_disjoint(&self.after_loss),
            "{name} is from after the loss"
        );
    }

    /// Lost data stays visible.
    pub fn check_loss(&mut self) {
        let Some(users) = self.users().filter(|_| self.is_lost) else { return };
        self.after_loss.extend(users);
        let status = self.status();
        let is_named = status
            .findings
            .iter()
            .any(|finding| ["etcd.data-lost", "etcd.emptied"].contains(&finding.code.as_str()));
        assert!(
            is_named && status.verdict != Verdict::Healthy,
            "status hides the loss: {:?}",
            status.reasons
        );
    }

    /// The values of the secrets that a rotation replaces, on all hosts that run.
    pub fn secrets(&self) -> BTreeSet<Fingerprint> {
        let world = &self.site.world;
        let hosts = world.facts.hosts.keys().filter(|host| !world.unreachable.contains_key(host));
        let secrets = hosts.filter_map(|host| world.facts.host(host)).flat_map(|observed| &observed.secrets);
        let rotated = [SecretId::SSO_SECRET, SecretId::QUESTDB_PASSWORD, SecretId::AGENT_KEY];
        secrets
            .filter(|(id, _)| rotated.contains(&id.original().as_str()))
            .map(|(_, print)| print.clone())
            .collect()
    }

    /// When all hosts are back, `up` is enough. Only lost data needs a decision.
    pub fn recovers(&mut self) {
        self.boot();
        let outcome = self.run(&Command::Up);
        let has = |code: &str| outcome.planning.findings.iter().any(|finding| finding.code == code);
        if has("etcd.data-lost") || has("etcd.emptied") {
            self.succeeds(&Command::Accept);
        } else if has("backup.unusable") {
            self.succeeds(&Command::RestoreAgain("newest".to_owned()));
        }
        self.succeeds(&Command::Backup);
        let status = self.status();
        assert_eq!(status.verdict, Verdict::Healthy, "{:?}", status.reasons);
    }
}
