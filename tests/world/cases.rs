//! Turns the files in `plan_cases/` into worlds. `tests/plan_cases.rs` documents the keys of their heads.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use kuboard_ha::internals::digest::Sha256Digest;
use kuboard_ha::internals::facts::Facts;
use kuboard_ha::internals::facts::backup::Backup;
use kuboard_ha::internals::inventory::Inventory;
use kuboard_ha::internals::plan::goal::{BackupArchive, Goal, RestoreRequest, RestoreSource, Rotation};
use kuboard_ha::internals::resource::{Artifact, HostName};
use kuboard_ha::internals::run::operations::down::{self, DownOptions};
use kuboard_ha::internals::secret::{Fingerprint, SecretId};
use serde_json::Value;

use super::cache::Cache;
use super::events::apply_event;
use super::hosts::World;
use super::{changed_inventory, merge, text_of};

/// The line between the head of a case and its plan.
pub const SEPARATOR: &str = "\n---\n";

pub fn named(name: &str) -> PathBuf {
    format!("tests/plan_cases/{name}.case").into()
}

pub fn name(path: &Path) -> &str {
    path.file_stem().and_then(OsStr::to_str).expect("a case has a name")
}

/// Every case, including the first run of each sample inventory.
pub fn all() -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir("tests/plan_cases").unwrap_or_else(|why| panic!("tests/plan_cases: {why}"));
    let files = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let mut found: Vec<PathBuf> = files.filter(|path| path.extension() == Some("case".as_ref())).collect();
    found.sort_by(|left, right| name(left).cmp(name(right)));
    found
}

/// The head of a case and its expected plan. A new case may have only a head.
pub fn head_and_plan(path: &Path) -> (String, String) {
    let text = text_of(path);
    let (head, plan) = text.split_once(SEPARATOR).unwrap_or((text.trim_end(), ""));
    (head.to_owned(), plan.to_owned())
}

/// The keys in the head of a case.
pub fn read(path: &Path) -> Value {
    static HEADS: Cache<Value> = Cache::empty();
    HEADS.get(path, || {
        let (head, _) = head_and_plan(path);
        serde_saphyr::from_str(&head).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
    })
}

/// The world of a case, before its `patch` is applied to the facts.
pub fn world(path: &Path) -> World {
    static WORLDS: Cache<World> = Cache::empty();
    WORLDS.get(path, || world_after_events(path))
}

fn world_after_events(path: &Path) -> World {
    let case = read(path);
    let sample = |key: &str| Some(inventory_file(case[key].as_str()?));
    let file = sample("inventory").unwrap_or_else(|| panic!("{} lacks \"inventory\"", path.display()));
    let inventory = changed_inventory(&file, &case["with"]);
    let mut world = match case["base"].as_str() {
        Some("bare") => World::bare(&inventory),
        Some("running") => {
            let before = changed_inventory(&sample("was").unwrap_or(file), &case["was-with"]);
            let mut world = World::running(&before);
            world.set_inventory(&inventory);
            world
        }
        other => panic!("{}: \"base\" is bare or running, not {other:?}", path.display()),
    };
    for event in case["events"].as_array().into_iter().flatten() {
        apply_event(&mut world, event.as_str().unwrap_or_else(|| panic!("{event} is not a string")));
    }
    world
}

fn inventory_file(name: &str) -> PathBuf {
    Path::new("tests/inventories").join(name)
}

/// Writes the last inventory of a case to `target`, with absolute paths of the files that it names.
pub fn save_inventory(path: &Path, target: &Path) {
    let case = read(path);
    let events = case["events"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let edit = events.filter_map(|event| event.strip_prefix("inventory ")?.split_once(' ')).next_back();
    let (name, patch) = match edit {
        Some((name, patch)) => (name, serde_json::from_str(patch).expect("the patch is JSON")),
        None => (case["inventory"].as_str().expect("a case has an inventory"), case["with"].clone()),
    };

    let file = inventory_file(name);
    let mut tree = super::changed_tree(&file, &if patch.is_null() { serde_json::json!({}) } else { patch });
    make_paths_absolute(&mut tree, file.parent().expect("a file is in a folder"));
    std::fs::write(target, tree.to_string()).expect("the folder is writable");
}

fn make_paths_absolute(tree: &mut Value, folder: &Path) {
    match tree {
        Value::String(text) if folder.join(&text).is_file() => {
            *text = std::path::absolute(folder.join(&text)).expect("it is not empty").display().to_string();
        }
        Value::Object(keys) => keys.values_mut().for_each(|value| make_paths_absolute(value, folder)),
        _ => {}
    }
}

pub fn goal(path: &Path) -> Goal {
    let case = read(path);
    let id = "5eed".to_owned();
    match case["goal"].as_str() {
        None => Goal::Converge,
        Some("rotate-secrets") => Goal::RotateSecrets(Rotation { id, agent_key: false }),
        Some("rotate-agent-key") => Goal::RotateSecrets(Rotation { id, agent_key: true }),
        Some("adopt") => Goal::Adopt,
        Some("abandon-restore") => Goal::AbandonRestore,
        Some("accept-data-loss") => Goal::AcceptDataLoss,
        Some("back-up") => Goal::BackUp,
        Some(extent @ ("down" | "uninstall" | "delete-data")) => {
            let inventory = world(path).inventory;
            let delete_data = (extent == "delete-data").then_some(inventory.cluster.as_str());
            let options = DownOptions { uninstall: extent == "uninstall", delete_data, started_by: "a user" };
            down::phase(&inventory, &options).expect("the name is that of the cluster").goal
        }
        Some("prepare") => Goal::Prepare { beside: case["beside"].as_str().map(HostName::new) },
        Some(goal) => match goal.strip_prefix("restore ") {
            Some(source) => {
                let source = match (archive(&case["archive"]), case["member"].as_str()) {
                    (Some(archive), _) => RestoreSource::File(archive),
                    (None, Some(host)) => {
                        RestoreSource::Member { host: HostName::new(host), backup: Some(source.to_owned()) }
                    }
                    (None, None) => RestoreSource::Backup(source.to_owned()),
                };
                Goal::Restore(Box::new(RestoreRequest { id, source, again: false }))
            }
            None => panic!("{}: {goal}", path.display()),
        },
    }
}

/// The backup in a file: `"archive"` has its description.
fn archive(case: &Value) -> Option<BackupArchive> {
    let backup: Backup = serde_json::from_value(case.clone()).ok()?;
    let (product, version) = ("backup".to_owned(), backup.name.clone());
    let sha256 = Sha256Digest::of(b"");
    let artifact = Artifact { product, version, source: "/backup.tar".to_owned(), sha256 };
    let secret = (SecretId::new(SecretId::AGENT_KEY), Fingerprint::observed("0a0a0a0a0a0a0a0a"));
    let agents = Some(["http://10.99.17.20".to_owned()].into());
    Some(BackupArchive { artifact, backup, secrets: [secret].into(), agents, audit_log: None })
}

/// The inventory of a case, and its facts with its `patch` applied.
pub fn facts(path: &Path) -> (Inventory, Facts) {
    let world = world(path);
    let mut value = serde_json::to_value(world.observe()).expect("facts are JSON");
    let patch = &read(path)["patch"];
    if !patch.is_null() {
        merge(&mut value, patch);
    }
    (world.inventory, serde_json::from_value(value).expect("patched facts are valid"))
}
