//! Commands claim nothing about hosts that they have not read.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

#[test]
fn no_command_reports_on_hosts_that_did_not_answer() {
    let folder = tempfile::tempdir().unwrap();
    let ssh = folder.path().join("ssh");
    fs::write(
        &ssh,
        "#!/bin/sh\necho 'ssh: connect to host node port 22: Connection refused' >&2\nexit 255\n",
    )
    .unwrap();
    fs::set_permissions(ssh, fs::Permissions::from_mode(0o755)).unwrap();
    fs::copy("tests/inventories/three-machines.yaml", folder.path().join("inventory.yaml")).unwrap();
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    // Each command retries its logins for some seconds, so all start at once.
    let started =
        ["plan", "backup", "backup --list", "status --history", "down --yes", "logs"].map(|words| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"));
            command.args(words.split(' ')).env("PATH", &path).current_dir(folder.path());
            (
                words,
                command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap(),
            )
        });

    for (words, process) in started {
        let output = process.wait_with_output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap().to_lowercase();
        assert_eq!(output.status.code(), Some(4), "{words}: {printed}");
        for claim in ["quorum", "no backup", "no run", "nothing to do", "stopped on"] {
            assert!(!printed.contains(claim), "{words}: {printed}");
        }
    }
}

#[test]
fn quoted_command_with_an_equals_sign_is_refused() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"));
    command
        .args(["exec", "tests/inventories/three-machines.yaml", "--yes", "--", "sysctl -w a=1"])
        .env("PATH", "");
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8(output.stderr).unwrap().contains("sh -c"));
}
