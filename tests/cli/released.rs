//! Today's version reads the files that the released version wrote (`tests/released/fixtures`).

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::io::Read as _;
use std::process::Command;

use kuboard_ha::facts::history;
use kuboard_ha::facts::model::HostFacts;
use kuboard_ha::facts::probe::files;
use serde_json::Value;
use world::released::{FIXTURES, assert_events_keep_fields, assert_keeps_fields, fixture, json};

/// The saved facts of the hosts in a state.
fn facts(state: &str) -> String {
    let file = fs::File::open(format!("{FIXTURES}/{state}/facts.json.gz")).unwrap();
    let mut text = String::new();
    flate2::read::GzDecoder::new(file).read_to_string(&mut text).unwrap();
    text
}

/// The sorted names in a folder of the fixtures.
fn names(folder: &str, ending: &str) -> Vec<String> {
    let entries = fs::read_dir(format!("{FIXTURES}/{folder}")).unwrap();
    let all = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = all.filter(|name| name.ends_with(ending)).collect();
    names.sort();
    names
}

/// Runs the program in the folder of the fixtures, with an `ssh` that always fails.
fn run(arguments: &[&str], code: i32) -> String {
    let programs = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("/bin/false", programs.path().join("ssh")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"));
    command.env_clear().env("PATH", format!("{}:/usr/bin:/bin", programs.path().display()));
    let output = command.args(arguments).current_dir(FIXTURES).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The JSON output of a command for the hosts in a state.
fn document(state: &str, arguments: &[&str]) -> Value {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, facts(state)).unwrap();
    json(&run(&[arguments, &["-o", "json", "--facts", file.path().to_str().unwrap()]].concat(), 0))
}

/// The steps of a plan, each with its job.
fn steps(plan: &Value) -> impl Iterator<Item = (&Value, &Value)> {
    let jobs = plan["jobs"].as_array().unwrap().iter();
    jobs.flat_map(|job| job["steps"].as_array().unwrap().iter().map(move |step| (job, step)))
}

fn restores_etcd(plan: &Value) -> bool {
    steps(plan).any(|(job, _)| job["id"].as_str().unwrap().starts_with("etcd.restore@"))
}

#[test]
fn manifests_are_read_as_before() {
    for state in ["running", "interrupted-restore", "interrupted-rotation"] {
        let facts: kuboard_ha::facts::Facts = serde_json::from_str(&facts(state)).unwrap();
        assert_eq!(facts.hosts.len(), 3);
        for host in facts.hosts.keys() {
            let text = fixture(&format!("{state}/{host}.manifest"));
            let manifest = files::manifest(&text.lines().collect::<Vec<_>>());
            // Saved facts have the same keys, but mask the digests in the values.
            assert!(manifest.keys().eq(facts.host(host).unwrap().manifest.keys()), "{state}, {host}");
            for (key, value) in manifest {
                assert!(text.contains(&format!("{key} {value}\n")), "{state}, {host}: {key}");
            }
        }
    }
}

#[test]
fn history_is_read() {
    let records: String =
        names("history", ".json").iter().map(|name| fixture(&format!("history/{name}"))).collect();
    let mut facts = HostFacts::default();
    (history::probe("").parse)(&records, &mut facts);
    let [first, second] = &facts.history.runs[..] else { panic!("{:?}", facts.history) };
    assert_eq!(first.started_by, "root on laptop");
    assert_eq!(first.result.as_ref().unwrap().exit, 0);
    assert_eq!(second.changes[0].after.as_deref(), Some("50000"));
}

#[test]
fn running_cluster_keeps_its_data_and_secrets() {
    assert_eq!(document("running", &["status"])["etcd"]["quorum"]["healthy"], 3);
    let secrets = facts("running");
    for (_, step) in steps(&document("running", &["plan"])) {
        assert!(step["risk"] == "none" || step["risk"] == "restart", "{step}");
        let secret = step["resource"].as_str().unwrap().strip_prefix("secret:");
        assert!(secret.is_none_or(|id| !secrets.contains(&format!("\"{id}\":"))), "{step}");
    }
}

#[test]
fn interrupted_restore_is_continued() {
    let plan = document("interrupted-restore", &["plan"]);
    assert!(restores_etcd(&plan), "{plan:#}");
}

#[test]
fn interrupted_rotation_is_continued() {
    let plan = document("interrupted-rotation", &["plan"]);
    let changes = steps(&plan).filter(|(_, step)| step["resource"] == "secret:sso-secret");
    let hosts: Vec<&Value> = changes.map(|(job, _)| &job["host"]).collect();
    assert_eq!(hosts, ["node-2", "node-3"], "only node-1 has the new value: {plan:#}");
}

#[test]
fn plain_and_encrypted_backups_can_be_restored() {
    for ending in [".tar", ".tar.age"] {
        let file = &names("", ending)[0];
        assert_eq!(
            run(&["backup", "--inventory", file, "--identity", "test-key.txt"], 0),
            fixture("inventory.yaml")
        );
        let plan = document("running", &["up", "--restore", file, "--identity", "test-key.txt"]);
        assert!(restores_etcd(&plan), "{file}: {plan:#}");
    }
}

#[test]
fn json_documents_keep_their_fields() {
    for (name, list, arguments) in [
        ("status.json", "/etcd/members", &["status"][..]),
        ("history.json", "/runs", &["status", "--history"]),
        ("check.json", "/findings", &["check"]),
        ("backups.json", "/backups", &["backup", "--list"]),
        ("plan.json", "/jobs", &["up", "--dry-run", "--restore", "newest"]),
    ] {
        let today = document("running", arguments);
        assert!(today.pointer(&format!("{list}/0")).is_some(), "{name}: {list} is empty");
        assert_keeps_fields(name, &json(&fixture(name)), &today);
    }
}

/// The lab with six hosts checks the events that need a host.
#[test]
fn events_keep_their_fields() {
    assert_events_keep_fields(&run(&["up", "-o", "json"], 4), &["run-started", "host-connecting", "outcome"]);
}

/// Runs the script for off-site copies with an rclone that lists one released name and an earlier copy of this
/// installation, at a time when no copy is due.
#[test]
fn names_of_off_site_copies_are_recognised() {
    let names = fixture("off-site-names.txt");
    assert!(names.contains(".no-users.") && names.contains(".audit-log."), "{names}");
    let setup = r#"mkdir secrets && : >secrets/rclone-config
        echo 'backup installation 1a2b3c4d' >manifest
        own=kuboard-20261225T040000Z-node-1_1a2b3c4d_g0_l2_r2_b1.snapshot.tar.age
        printf '#!/bin/sh\necho "1;%s"\necho "1;%s"\n' "$own" "$NAME" >rclone && chmod +x rclone && PATH=$PWD:$PATH
        date() { command date -u -d '2026-12-25 08:00' "$@"; }"#;
    let script = fs::read_to_string("tests/golden/backup/copy.sh").unwrap();
    let script = format!("{setup}\n{}", script.replace("/var/lib/kuboard-ha/kuboard", "$PWD"));
    for name in names.lines() {
        let state = tempfile::tempdir().unwrap();
        let output =
            Command::new("sh").args(["-c", &script]).env("NAME", name).current_dir(&state).output().unwrap();
        assert!(output.status.success(), "{name}: {output:?}");
        let newest = fs::read_to_string(state.path().join("backups/copy-newest")).unwrap_or_default();
        assert_eq!(newest.contains(name), !name.contains(".audit-log."), "{name}: {newest}");
    }
}
