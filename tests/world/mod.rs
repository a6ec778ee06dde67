//! A model of hosts for tests that need none. This file predicts facts with the `effects` of steps; `hosts.rs` simulates
//! disks, processes and clusters.

#![expect(clippy::missing_panics_doc, reason = "only tests use it, and they fail by panicking")]

pub mod backup_scripts;
pub mod cache;
pub mod cases;
pub mod cpu;
pub mod danger;
pub mod edits;
pub mod etcd;
pub mod events;
mod exposure;
mod faults;
pub mod filters;
pub mod hosts;
pub mod language;
mod logins;
mod observe;
pub mod pending;
pub mod places;
mod processes;
pub mod released;
pub mod repairs;
pub mod sampling;
pub mod schema;
pub mod seed;
pub mod settings;
mod tls;
pub mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use kuboard_ha::internals::facts::packages::PackageFacts;
use kuboard_ha::internals::facts::service::{BalancerFacts, EtcdFacts, KuboardFacts, QuestdbFacts};
use kuboard_ha::internals::facts::{
    Active, Address, DirectoryFact, Docker, Facts, HostFacts, HostState, Mount, Observed, System, UnitState,
};
use kuboard_ha::internals::inventory::Inventory;
use kuboard_ha::internals::inventory::model::Packages;
use kuboard_ha::internals::plan::goal::Goal;
use kuboard_ha::internals::plan::model::{Planning, Severity};
use kuboard_ha::internals::resource::{Arch, HostName};
use kuboard_ha::internals::secret::{Fingerprint, SecretId};
use kuboard_ha::internals::services;
use kuboard_ha::internals::services::effects;

/// Loads an inventory; panics if it is invalid.
pub fn inventory(path: &Path) -> Inventory {
    changed_inventory(path, &serde_json::Value::Null)
}

/// Loads an inventory with a merge patch applied.
pub fn changed_inventory(path: &Path, change: &serde_json::Value) -> Inventory {
    // JSON is YAML.
    let text = if change.is_null() { text_of(path) } else { changed_tree(path, change).to_string() };
    load(&text, path.parent().unwrap_or(Path::new(".")))
        .unwrap_or_else(|problems| panic!("{}: {problems}", path.display()))
}

/// The keys of an inventory with a merge patch applied.
pub fn changed_tree(path: &Path, change: &serde_json::Value) -> serde_json::Value {
    let mut tree =
        serde_saphyr::from_str(&text_of(path)).unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    merge(&mut tree, change);
    tree
}

fn text_of(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
}

/// Loads the text of an inventory whose files are in `folder`.
pub fn load(text: &str, folder: &Path) -> Result<Inventory, String> {
    let read = |path: &Path| std::fs::read_to_string(path).map_err(|why| why.to_string());
    kuboard_ha::internals::inventory::load(
        text,
        &kuboard_ha::internals::inventory::Context { folder, home: None, read: &read },
    )
    .map(|loaded| loaded.inventory)
    .map_err(|problems| format!("{problems:#?}"))
}

/// Facts of freshly installed Debian 12 hosts. Docker, HAProxy and Keepalived are installed only where the inventory
/// expects them.
pub fn bare(inventory: &Inventory) -> Facts {
    static FACTS: cache::Cache<Facts> = cache::Cache::empty();
    FACTS.get(inventory, || bare_hosts(inventory))
}

fn bare_hosts(inventory: &Inventory) -> Facts {
    let hosts = inventory
        .hosts
        .keys()
        .map(|name| (name.clone(), HostState::Reached(Box::new(bare_host(inventory, name)))))
        .collect();
    let supplied = inventory
        .supplied_secrets()
        .keys()
        .map(|id: &SecretId| (id.clone(), Fingerprint::observed("5a5a5a5a5a5a5a5a")))
        .collect();
    Facts { hosts, supplied, ..Facts::default() }
}

fn bare_host(inventory: &Inventory, name: &HostName) -> HostFacts {
    let requests = services::requests(inventory, name);
    let disk = Mount {
        point: "/".to_owned(),
        uuid: Some("b0071e55-0000-4000-8000-000000000001".to_owned()),
        device: None,
        kind: "ext4".to_owned(),
        options: BTreeSet::from(["rw".to_owned(), "relatime".to_owned()]),
        free: 50 << 30,
        free_inodes: Some(1_000_000),
    };
    let serves = |hosts: &[HostName]| hosts.contains(name);
    let engine = inventory.kuboard.docker == Packages::Present && serves(&inventory.kuboard.hosts);
    let present = inventory
        .load_balancer
        .as_ref()
        .is_some_and(|balancer| balancer.packages == Packages::Present && serves(&balancer.hosts));
    HostFacts {
        system: System {
            os: "debian".to_owned(),
            os_version: "12".to_owned(),
            machine: "x86_64".to_owned(),
            arch: Some(Arch::Amd64),
            systemd: Some(252),
            kernel: "6.1.0".to_owned(),
            memory: 4 << 30,
            root: true,
            package_manager: Some("apt-get".to_owned()),
            tools: ["bash", "tar", "gzip", "sha256sum", "timeout", "flock", "ip", "ss", "findmnt"]
                .map(str::to_owned)
                .into(),
            ..System::default()
        },
        addresses: vec![Address { interface: "eth0".to_owned(), ip: inventory.address(name), prefix: 24 }],
        mounts: requests.paths.iter().map(|path| (path.clone(), disk.clone())).collect(),
        packages: PackageFacts {
            installed: requests
                .packages
                .iter()
                .map(|package| {
                    let there = present && ["haproxy", "keepalived"].contains(&package.as_str());
                    (package.clone(), there.then(|| "1".to_owned()))
                })
                .collect(),
            ..PackageFacts::default()
        },
        files: requests.files.keys().map(|path| (path.clone(), Observed::Known(None))).collect(),
        links: requests.links.iter().map(|path| (path.clone(), None)).collect(),
        directories: requests.directories.iter().map(|path| (path.clone(), None::<DirectoryFact>)).collect(),
        installs: requests.installs.iter().map(|path| (path.clone(), None)).collect(),
        users: requests.users.iter().map(|user| (user.clone(), false)).collect(),
        units: requests
            .units
            .keys()
            .map(|unit| {
                let state = UnitState { active: Active::Active, enabled: true, ..UnitState::default() };
                (unit.clone(), (engine && unit == "docker.service").then_some(state))
            })
            .collect(),
        sysctls: requests.sysctls.iter().map(|name| (name.clone(), "0".to_owned())).collect(),
        docker: Observed::Known(
            engine.then(|| Docker { version: Some("20.10.24+dfsg1".to_owned()), ..Docker::default() }),
        ),
        etcd: serves(&inventory.etcd.hosts).then(|| EtcdFacts {
            running: Observed::Known(None),
            peers: Observed::Known(None),
            status: Observed::Known(None),
            health: Observed::Known(Err("nothing listens on 2379".to_owned())),
            members: Observed::Unknown("nothing listens on 2379".to_owned()),
            ..EtcdFacts::default()
        }),
        questdb: inventory
            .questdb
            .as_ref()
            .is_some_and(|questdb| questdb.host == *name)
            .then(|| QuestdbFacts { login: Observed::Known(false), ..QuestdbFacts::default() }),
        kuboard: serves(&inventory.kuboard.hosts).then(|| KuboardFacts {
            web: Observed::Known(false),
            agent: Observed::Known(false),
            ..KuboardFacts::default()
        }),
        balancer: inventory.load_balancer.as_ref().filter(|balancer| serves(&balancer.hosts)).map(|_| {
            BalancerFacts {
                healthy: Observed::Known(false),
                answers: Observed::Known(false),
                interface: Some("eth0".to_owned()),
                adverts: Observed::Known(Vec::new()),
                ..BalancerFacts::default()
            }
        }),
        ..HostFacts::default()
    }
}

/// The facts after every step of the plan, as `effects` predicts them.
pub fn after(inventory: &Inventory, mut facts: Facts, planning: &Planning) -> Facts {
    for job in &planning.plan.jobs {
        for step in &job.steps {
            effects(step, &job.host, inventory, &mut facts);
        }
    }
    facts
}

/// The facts after `up`, as `effects` predicts them.
pub fn running(inventory: &Inventory) -> Facts {
    static FACTS: cache::Cache<Facts> = cache::Cache::empty();
    FACTS.get(inventory, || predict_first_run(inventory))
}

fn predict_first_run(inventory: &Inventory) -> Facts {
    let facts = bare(inventory);
    let planning = kuboard_ha::internals::planner::plan(inventory, &facts, &Goal::Converge);
    assert!(!planning.is_blocked(), "bare hosts are blocked: {:#?}", planning.findings);
    let facts = after(inventory, facts, &planning);
    let again = kuboard_ha::internals::planner::plan(inventory, &facts, &Goal::Converge);
    assert!(again.plan.is_empty(), "the second plan is not empty:\n{}", listing(&again));
    facts
}

/// A plan and its findings as text, with one line per job and step.
pub fn listing(planning: &Planning) -> String {
    let mut text = String::new();
    for finding in &planning.findings {
        let host = finding.host.as_ref().map(|host| format!(" {host}")).unwrap_or_default();
        let _ = writeln!(text, "{:?} {}{host}: {}", finding.severity, finding.code, finding.message);
        if let Some(hint) = &finding.hint {
            // A hint can be a complete configuration, which has its own golden file.
            let lines = hint.lines().count();
            let long = finding.severity == Severity::Note && lines > 8;
            let shown: Vec<&str> = hint.lines().take(if long { 1 } else { lines }).collect();
            let more = if long { " …" } else { "" };
            let _ = writeln!(text, "  hint: {}{more}", shown.join("\n        "));
        }
    }
    for job in &planning.plan.jobs {
        let after: Vec<&str> =
            job.after.iter().map(kuboard_ha::internals::plan::model::JobId::as_str).collect();
        let after = if after.is_empty() { String::new() } else { format!(" after {}", after.join(" ")) };
        let _ = writeln!(text, "{}{after}", job.id);
        for guard in &job.guards {
            let _ = writeln!(text, "  precondition {}", guard.title);
        }
        for step in &job.steps {
            let action = serde_json::to_value(&step.action).unwrap_or_default();
            let action = action["do"].as_str().unwrap_or_default().to_owned();
            let risk = match step.risk {
                kuboard_ha::internals::plan::model::Risk::None => String::new(),
                risk => format!(" [{risk:?}]"),
            };
            let _ = writeln!(text, "  {action} {}: {}{risk}", step.resource, step.reason);
        }
    }
    if planning.plan.is_empty() {
        text += "nothing to do\n";
    }
    text
}

/// A JSON merge patch (RFC 7396).
pub fn merge(target: &mut serde_json::Value, patch: &serde_json::Value) {
    let serde_json::Value::Object(changes) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = serde_json::Value::Object(serde_json::Map::new());
    }
    for (name, change) in changes {
        if change.is_null() {
            target.as_object_mut().map(|object| object.remove(name));
        } else {
            merge(&mut target[name], change);
        }
    }
}

/// Adds the facts that only the new inventory asks for, as on a bare host.
fn add_missing_facts(observed: &mut HostFacts, new: &HostFacts) {
    fn each<V: Clone>(old: &mut BTreeMap<String, V>, new: &BTreeMap<String, V>) {
        for (key, value) in new {
            old.entry(key.clone()).or_insert_with(|| value.clone());
        }
    }
    each(&mut observed.mounts, &new.mounts);
    each(&mut observed.packages.installed, &new.packages.installed);
    each(&mut observed.files, &new.files);
    each(&mut observed.links, &new.links);
    each(&mut observed.directories, &new.directories);
    each(&mut observed.installs, &new.installs);
    each(&mut observed.users, &new.users);
    each(&mut observed.units, &new.units);
    each(&mut observed.sysctls, &new.sysctls);
    observed.etcd = observed.etcd.take().or_else(|| new.etcd.clone());
    observed.questdb = observed.questdb.take().or_else(|| new.questdb.clone());
    observed.kuboard = observed.kuboard.take().or_else(|| new.kuboard.clone());
    observed.balancer = observed.balancer.take().or_else(|| new.balancer.clone());
    if observed.docker == Observed::Known(None) {
        observed.docker = new.docker.clone();
    }
}
