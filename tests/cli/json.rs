//! With `-o json`, each command prints JSON, however it ends.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Stdio};

use serde_json::Value;

const COMMANDS: &str = "check, check --offline, check --bundle ssh, plan, plan --script node-1, plan --bundle ssh, up, up --dry-run, \
    up --restore newest, up --restore newest --dry-run, down --yes, down --dry-run, status, status --check, status --history, logs, backup, \
    backup --list, backup --to copies, exec --yes -- true, exec --dry-run -- true, explain, explain port.taken, init, init node-1, schema, \
    completions bash, man";

#[test]
fn every_command_prints_json_for_every_ending() {
    let folder = tempfile::tempdir().unwrap();
    crate::executable::script(
        &folder.path().join("ssh"),
        "echo 'No user exists for uid 4711' >&2; exit 255\n",
    );
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    let valid = fs::read_to_string("tests/inventories/three-machines.yaml").unwrap();
    let no_secret = valid.replace("\nkuboard:\n", "\nkuboard:\n  admin_password: { file: missing }\n");

    let mut codes = BTreeSet::new();
    for (inventory, more) in
        [(valid.as_str(), None), (&no_secret, None), ("cluster: [", Some("bundle --to new.tar"))]
    {
        fs::write(folder.path().join("inventory.yaml"), inventory).unwrap();
        for words in COMMANDS.split(", ").chain(more) {
            let mut command = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"));
            command.args(["-o", "json"]).args(words.split(' ')).env("PATH", &path).current_dir(folder.path());
            let output = command.stdin(Stdio::null()).output().unwrap();

            let documents: Result<Vec<Value>, _> =
                serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect();
            let last =
                documents.ok().and_then(|mut all| all.pop()).unwrap_or_else(|| panic!("{words}: {output:?}"));
            let code = output.status.code().unwrap();
            assert!(last["kind"].is_null() || last["exit"] == code, "{words}: {last}");
            codes.insert(code);
        }
    }
    assert!(codes.is_superset(&[0, 3, 4, 8].into()), "{codes:?}");
}
