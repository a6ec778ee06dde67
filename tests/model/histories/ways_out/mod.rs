//! No dead end: in each state and after each edit, a command succeeds, or it is refused before any change. Following the hints then leads
//! to a healthy cluster with all data.
//!
//! `KUBOARD_HA_CASES=N` sets the size of the sample, and `KUBOARD_HA_CASE=TEXT` selects the cases with this text in their name.

mod cases;
mod hints;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};

use kuboard_ha::internals::plan::model::Finding;
use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::run::{Outcome, RunResult};
use kuboard_ha::internals::status::Verdict;
use serde_json::Value;
use world::places::rename_key;
use world::sampling;

use super::rules::{Command, History};
use super::site::Site;
use cases::{CLUSTERS, EDITS, Edit, REQUESTS, Request, STATES, State};
use hints::{Advice, advice};

/// How many commands may follow the first one.
const COMMANDS: usize = 3;
/// These warn that Kuboard would continue without its data.
const HEEDED: &[&str] = &["etcd.exchanged", "questdb.begins-empty"];
/// These refuse a request that has no source or no spare host. The operator then only runs `up`.
const NOT_POSSIBLE: [&str; 3] = ["backup.not-found", "backup.unusable", "exec.not-spare"];

#[derive(Clone, Copy, Debug)]
struct Case(&'static str, State, Edit, Request);

#[test]
fn every_hint_leads_out() {
    let all = CLUSTERS.into_iter().flat_map(|cluster| STATES.map(|state| (cluster, state)));
    let all = all.flat_map(|(cluster, state)| EDITS.map(|edit| (cluster, state, edit)));
    let all =
        all.flat_map(|(cluster, state, edit)| REQUESTS.map(|request| Case(cluster, state, edit, request)));
    let selected = all.filter(|case| sampling::is_selected(&format!("{case:?}")));

    check(&sampling::choose("ways out", sampling::count("KUBOARD_HA_CASES", 16, usize::MAX), selected));
}

#[test]
fn stopped_and_uninstalled_clusters_have_a_way_out() {
    let (stopped, uninstalled) = (State::After(Request::Down), State::After(Request::Uninstall));
    check(&[
        Case(CLUSTERS[0], uninstalled, Edit::PeerPort, Request::Up),
        Case(CLUSTERS[0], uninstalled, Edit::Network, Request::Up),
        Case(CLUSTERS[0], uninstalled, Edit::None, Request::RestoreFile),
        Case(CLUSTERS[0], stopped, Edit::MemberCount, Request::Up),
        Case(CLUSTERS[1], stopped, Edit::MemberCount, Request::Up),
        Case(CLUSTERS[0], State::HalfStopped, Edit::None, Request::Down),
        Case(CLUSTERS[3], stopped, Edit::None, Request::Uninstall),
    ]);
}

#[test]
fn hint_does_not_leave_out_the_host_that_it_brings_back() {
    check(
        &[Request::Up, Request::Exec]
            .map(|request| Case(CLUSTERS[0], State::HostDown, Edit::Setting, request)),
    );
}

#[test]
fn change_that_needs_all_members_is_refused_before_it_begins() {
    check(&[Edit::Version, Edit::Tls].map(|edit| Case(CLUSTERS[0], State::HostDown, edit, Request::Up)));
}

#[test]
fn second_address_in_the_inventory_cuts_off_no_replica() {
    check(
        &[State::Running, State::HalfStopped]
            .map(|state| Case("one member", state, Edit::Addresses, Request::Up)),
    );
}

#[test]
fn half_replaced_member_follows_to_another_network() {
    let state = State::KilledChange(Edit::ReplacedMember, "etcd.remove");
    check(&[Case("three members", state, Edit::Network, Request::Up)]);
}

#[test]
fn urgent_restore_starts_no_member_before_all_hosts_have_packet_rules() {
    let state = State::Killed(Request::Uninstall, "down.files@node-2");
    check(
        &[Request::RestoreNewest, Request::RestoreFile]
            .map(|request| Case(CLUSTERS[2], state, Edit::Version, request)),
    );
}

/// The hints lead through an `up` that leaves out a running host.
#[test]
fn new_server_does_not_admit_a_left_out_host() {
    check(&[Case(CLUSTERS[0], State::HostDown, Edit::QuestdbHost, Request::Exec)]);
}

fn check(cases: &[Case]) {
    let results = sampling::in_parallel(cases, |case| {
        let mut operator = prepared(case.0, case.1)?;
        let result = catch_unwind(AssertUnwindSafe(|| operator.work(*case)))
            .unwrap_or(Some(Err("panic".to_owned())))?;
        if let Err(why) = &result {
            eprintln!("DEAD END {case:?}: {why}\n{}", operator.history.log);
        }
        Some(result.is_ok())
    });

    let results: Vec<bool> = results.into_iter().flatten().collect();
    let failed = results.iter().filter(|has_passed| !**has_passed).count();
    eprintln!("{} cases", results.len());
    assert!(failed == 0 && !results.is_empty(), "{failed} of {} cases fail", results.len());
}

/// Computes the value for each key once.
fn once<T: Clone>(all: &Memory<T>, key: String, compute: impl FnOnce() -> T) -> T {
    let cell = all.lock().unwrap().entry(key).or_default().clone();
    cell.get_or_init(compute).clone()
}

type Memory<T> = Mutex<BTreeMap<String, Arc<OnceLock<T>>>>;

/// `None` if the cluster has no such state.
fn prepared(cluster: &str, state: State) -> Option<Operator> {
    static BUILT: Memory<Operator> = Mutex::new(BTreeMap::new());
    static ENTERED: Memory<Option<Operator>> = Mutex::new(BTreeMap::new());
    once(&ENTERED, format!("{cluster} {state:?}"), || {
        let mut operator = once(&BUILT, cluster.to_owned(), || Operator::new(cases::inventory(cluster)));
        operator.enter(state).then_some(operator)
    })
}

/// A cluster, its inventory, and what must not be lost.
struct Operator {
    history: History,
    tree: Value,
    /// The inventory before the edit of the case.
    earlier: Value,
    users: BTreeSet<String>,
    /// The content of a file from `backup --to`.
    file: Vec<u8>,
    /// Whether the operator has asked for older data. The newer data must then be in a backup.
    has_restored: bool,
    /// Whether node-3 was down during a restore. If that has turned TLS on, its replica works only after the next `up`.
    has_missed_restore: bool,
}

impl Clone for Operator {
    fn clone(&self) -> Self {
        let history = History::of(self.history.site.clone());
        Self {
            history,
            tree: self.tree.clone(),
            earlier: self.earlier.clone(),
            users: self.users.clone(),
            file: self.file.clone(),
            ..*self
        }
    }
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

impl Operator {
    /// A running cluster with a user that its backups lack.
    fn new(tree: Value) -> Self {
        let mut history = History::of(Site::bare(&world::load(&tree.to_string(), Path::new(".")).unwrap()));
        history.site.heeds = HEEDED;
        history.succeeds(&Command::Up);
        history.succeeds(&Command::Backup);
        let file = std::fs::read(history.fetch().unwrap()).unwrap();

        let mut operator = Self {
            history,
            tree,
            earlier: Value::Null,
            users: BTreeSet::new(),
            file,
            has_restored: false,
            has_missed_restore: false,
        };
        operator.write();
        operator
    }

    fn write(&mut self) {
        self.history.write();
        self.users = self.history.users().unwrap();
    }

    fn set(&mut self, patch: &Value) -> Result<(), String> {
        world::merge(&mut self.tree, patch);
        self.history.site.world.set_inventory(&world::load(&self.tree.to_string(), Path::new("."))?);
        Ok(())
    }

    fn rename(&mut self, old: &str, new: &str) {
        let tree = self.tree.take().to_string().replace(old, new);
        let (old, new) = (HostName::new(old), HostName::new(new));
        self.history.site.world.rename(&old, &new);
        rename_key(&mut self.history.site.backups, &old, &new);
        self.set(&serde_json::from_str(&tree).unwrap()).unwrap();
    }

    fn request(&mut self, request: Request) -> Outcome {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, &self.file).unwrap();

        let command = match request {
            Request::Exec => return self.history.roll(),
            Request::Up => Command::Up,
            Request::RestoreNewest => Command::Restore("newest".to_owned()),
            Request::RestoreFile => Command::Restore(file.path().display().to_string()),
            Request::RestoreMember => {
                Command::Restore(self.history.site.world.inventory.etcd.hosts[0].to_string())
            }
            Request::Backup => Command::Backup,
            Request::Down => Command::Down,
            Request::Uninstall => Command::Uninstall,
            Request::Delete => Command::Delete,
            Request::Rotate => Command::Rotate,
        };
        let outcome = self.history.execute(&command);
        self.has_missed_restore = self.history.site.restored.is_some() && !outcome.facts.without.is_empty();
        self.has_restored |=
            matches!(request, Request::RestoreNewest | Request::RestoreFile) && outcome.changed > 0;
        outcome
    }

    /// `None` if the cluster has no such key or no such source.
    fn work(&mut self, Case(cluster, state, edit, request): Case) -> Option<Result<(), String>> {
        static ENDINGS: Memory<Result<(), String>> = Mutex::new(BTreeMap::new());
        self.earlier = self.tree.clone();
        let mut unedited = self.clone();
        self.edit(edit).then_some(())?;
        let fits = match request {
            Request::RestoreMember => !self.history.site.is_external(),
            Request::RestoreFile => self.history.site.is_external() == unedited.history.site.is_external(),
            _ => true,
        };
        fits.then_some(())?;

        let outcome = self.request(request);
        Some(self.judge(&outcome).and_then(|advice| {
            let Some(advice) = advice else {
                self.check_success(request, &outcome, &mut unedited)?;
                return self.follow(Advice::Run(Command::Up, Vec::new()));
            };

            // A refusal changes nothing, so many cases continue alike.
            let mut put_back = || unedited.follow(Advice::Run(Command::Up, Vec::new()));
            once(&ENDINGS, format!("{cluster} {state:?}"), &mut put_back)
                .map_err(|why| format!("with the old inventory: {why}"))?;
            once(&ENDINGS, format!("{cluster} {state:?} {edit:?} {advice:?}"), || self.follow(advice))
        }))
    }

    /// The way out of a refusal; `None` after a success.
    fn judge(&mut self, outcome: &Outcome) -> Result<Option<Advice>, String> {
        let site = &self.history.site;
        let mut violations = site.world.violations().iter();
        let is_expected = |violation: &str| {
            self.has_missed_restore && violation.starts_with("the replica on node-3 cannot")
        };
        if let Some(why) = violations.find(|violation| !is_expected(violation)).or(site.failure.as_ref()) {
            return Err(why.clone());
        }
        if outcome.is_success() {
            return Ok(None);
        }

        let is_shown = |finding: &&Finding| finding.blocks() || HEEDED.contains(&finding.code.as_str());
        let refusal = outcome.planning.findings.iter().find(is_shown);
        let Some(Finding { code, hint, .. }) = refusal.filter(|_| outcome.result != RunResult::NotConverged)
        else {
            self.history.note(&world::listing(&outcome.planning));
            return Err(format!("{:?}", outcome.result));
        };
        let was_urgent = outcome.planning.findings.iter().any(|finding| finding.code == "plan.only-repair");
        require(site.jobs.is_empty() || was_urgent, &format!("{code} comes after changes"))?;

        let mut arguments = vec!["up"];
        arguments.extend(outcome.facts.without.iter().flat_map(|host| ["--without", host.as_str()]));
        let hint = &kuboard_ha::internals::cli::printed_hint(&arguments, hint.as_deref().unwrap_or_default());
        let mut missing = site.world.unreachable.keys().chain(&outcome.facts.without);
        let needs_host = missing.any(|host| hint.contains(&format!("{host} reachable")));
        self.history.note(hint);
        let gives_up = needs_host || NOT_POSSIBLE.contains(&code.as_str());
        let advice = advice(hint).or(gives_up.then_some(Advice::Run(Command::Up, Vec::new())));
        advice.map(Some).ok_or(format!("{code} shows no way out"))
    }

    /// Checks what a successful command has promised.
    fn check_success(
        &mut self,
        request: Request,
        outcome: &Outcome,
        before: &mut Self,
    ) -> Result<(), String> {
        let site = &self.history.site;
        let hosts = || outcome.facts.hosts.keys().filter_map(|host| outcome.facts.host(host));
        let mut replicas = outcome.facts.hosts.keys();
        let has_everything =
            |name: &String| self.has_restored || site.saved[name].store.names() == self.users;

        match request {
            _ if !site.world.has_its_name() => require(
                outcome.planning.findings.iter().any(|finding| finding.code == "host.other-cluster"),
                "no warning about the name",
            ),
            Request::Backup => {
                require(site.saved.len() > before.history.site.saved.len(), "no backup was taken")
            }
            Request::Down | Request::Uninstall => {
                require(!replicas.any(|host| site.runs_replica(host)), "a replica still runs")?;
                let is_promised =
                    hosts().any(|observed| observed.manifest.contains_key("backup before-stop"));
                let is_copied =
                    request == Request::Uninstall && site.world.inventory.backup.copy_to.is_some();
                require(
                    !is_promised || site.saved.keys().any(has_everything),
                    "the last backup lacks users",
                )?;
                require(
                    !is_promised || !is_copied || site.copies.iter().any(has_everything),
                    "the copy lacks users",
                )
            }
            Request::Delete => {
                if !site.world.unreachable.is_empty() {
                    self.history.boot();
                    require(self.request(request).is_success(), "the deletion cannot be finished")?;
                }
                self.users.clear();
                require(self.history.site.world.data().is_empty(), "data of etcd is left")
            }
            _ => Ok(()),
        }
    }

    /// Brings all hosts back, and follows the hints.
    fn follow(&mut self, mut advice: Advice) -> Result<(), String> {
        let world = &mut self.history.site.world;
        world.unreachable.clone().keys().for_each(|host| world.boot(host));

        let mut command = Command::Up;
        for _ in 0..COMMANDS {
            let refused = std::mem::replace(&mut command, Command::Up);
            match advice {
                Advice::SetAndRepeat(patch) => {
                    self.set(&patch)?;
                    command = refused;
                }
                Advice::Set(patch) => self.set(&patch)?,
                Advice::PutBack(key) => {
                    let pointer = format!("/{}", key.replace('.', "/"));
                    *self.tree.pointer_mut(&pointer).unwrap() =
                        self.earlier.pointer(&pointer).unwrap().clone();
                    self.set(&serde_json::json!({}))?;
                }
                Advice::Rename(new, old) => self.rename(&new, &old),
                Advice::Run(advised, without) => {
                    (command, self.history.site.without_ssh) = (advised, without);
                }
            }

            let outcome = self.history.execute(&command);
            self.history.site.without_ssh.clear();
            match self.judge(&outcome)? {
                Some(next) => advice = next,
                None if !outcome.facts.without.is_empty() => advice = Advice::Run(Command::Up, Vec::new()),
                None => return self.check_end(),
            }
        }
        Err(format!("{COMMANDS} commands are not enough"))
    }

    fn check_end(&mut self) -> Result<(), String> {
        let status = self.history.status();
        require(status.verdict == Verdict::Healthy, &format!("not healthy: {:?}", status.reasons))?;

        let is_complete = self.history.users().is_some_and(|users| users.is_superset(&self.users));
        let is_saved = self.history.site.has_kept(&self.users);
        require(is_complete || self.has_restored && is_saved, "users are lost")
    }
}
