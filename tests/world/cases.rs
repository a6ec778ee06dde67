//! Turns the folders of `plan_cases/` into worlds. `tests/plan_cases.rs` documents the keys of `case.json`.

use std::path::{Path, PathBuf};

use kuboard_ha::facts::Facts;
use kuboard_ha::facts::service::Backup;
use kuboard_ha::inventory::Inventory;
use kuboard_ha::plan::goal::{BackupArchive, Goal, Rotation};
use kuboard_ha::resource::{Artifact, HostName, Sha256Digest};
use kuboard_ha::run::operations::down::{self, DownOptions};
use kuboard_ha::secret::{Fingerprint, SecretId};
use serde_json::Value;

use super::events::apply_event;
use super::hosts::World;
use super::{changed_inventory, merge};

/// The `case.json` of every case, including the first run of each sample inventory.
pub fn all() -> Vec<PathBuf> {
    let folders =
        std::fs::read_dir("tests/plan_cases").unwrap_or_else(|why| panic!("tests/plan_cases: {why}"));
    let files = folders.filter_map(|entry| Some(entry.ok()?.path().join("case.json")));
    let mut found: Vec<PathBuf> = files.filter(|path| path.is_file()).collect();
    found.sort();
    found
}

/// The content of a `case.json`.
pub fn read(path: &Path) -> Value {
    let text = std::fs::read_to_string(path).unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    serde_json::from_str(&text).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
}

/// The world of a case, before its `patch` is applied to the facts.
pub fn world(path: &Path) -> World {
    let case = read(path);
    let named = |key: &str| Some(inventory_file(path, case[key].as_str()?));
    let file = named("inventory").unwrap_or_else(|| panic!("{} lacks \"inventory\"", path.display()));
    let inventory = changed_inventory(&file, &case["with"]);
    let mut world = match case["base"].as_str() {
        Some("bare") => World::bare(&inventory),
        Some("running") => {
            let before = changed_inventory(&named("was").unwrap_or(file), &case["was-with"]);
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

fn inventory_file(case: &Path, name: &str) -> PathBuf {
    let own = case.with_file_name(name);
    if own.exists() { own } else { Path::new("tests/inventories").join(name) }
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

    let file = inventory_file(path, name);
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

/// What the plan of a case is for: `"goal": "rotate-secrets"`, `rotate-agent-key`, `adopt`, `back-up`, `abandon-restore`,
/// `accept-data-loss`, `down`, `uninstall`, `delete-data`, `prepare` or `restore SOURCE`.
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
                let member = case["member"].as_str().map(HostName::new);
                Goal::Restore { id, source: source.to_owned(), member, archive: archive(&case["archive"]) }
            }
            None => panic!("{}: {goal}", path.display()),
        },
    }
}

/// The backup in a file: `"archive"` has its description.
fn archive(case: &Value) -> Option<Box<BackupArchive>> {
    let backup: Backup = serde_json::from_value(case.clone()).ok()?;
    let (product, version) = ("backup".to_owned(), backup.name.clone());
    let sha256 = Sha256Digest::of(b"");
    let artifact = Artifact { product, version, source: "/backup.tar".to_owned(), sha256 };
    let secret = (SecretId::new(SecretId::AGENT_KEY), Fingerprint::observed("0a0a0a0a0a0a0a0a"));
    let agents = Some(["http://10.99.17.20".to_owned()].into());
    Some(Box::new(BackupArchive { artifact, backup, secrets: [secret].into(), agents, audit_log: None }))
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
