//! Common mistakes, and the hints that correct them. No command connects to a host.

use std::process::Command;

const HOST: &str =
    "cluster: kuboard\nhosts:\n  node-1: ADDRESS\netcd:\n  version: 3.5.33\n  hosts: [node-1]\n";

/// All output without line breaks and frames, for a command in a folder with this `inventory.yaml`.
fn printed(line: &str, inventory: &str) -> String {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    std::fs::write(folder.path().join("inventory.yaml"), inventory).expect("it can be written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_kuboard-ha"));
    // Without ssh, an attempt to connect would end with another message.
    let output =
        command.args(line.split(' ')).current_dir(&folder).env("PATH", "").output().expect("it starts");
    assert!(!output.status.success(), "{line}");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn wrong_words_get_the_right_command() {
    let inventory = HOST.replace("ADDRESS", "192.168.10.11");
    for (line, expected) in [
        ("plan --without node-1", "kuboard-ha up --dry-run --without HOST"),
        ("status --json", "kuboard-ha status -o json"),
        ("backup --list --json", "kuboard-ha backup -o json"),
        ("exec uptime", "kuboard-ha exec -- uptime"),
        ("exec df -k", "kuboard-ha exec -- df -k"),
        (
            "exec inventory.yaml --on node-1 ls -la /",
            "kuboard-ha exec inventory.yaml --on node-1 -- ls -la /",
        ),
        ("up --restore latest", "kuboard-ha up --restore newest"),
        ("up --restore last --dry-run", "kuboard-ha up --restore newest"),
        ("up --restore new", "kuboard-ha up --restore newest"),
        ("up --restore Newest", "kuboard-ha up --restore newest"),
        ("up --restore newset", "kuboard-ha up --restore newest"),
        ("up --restore node1", "did you mean node-1?"),
        ("up --restore yesterday", "yesterday is not a backup, a file or a reachable host"),
    ] {
        let text = printed(line, &inventory);
        assert!(text.contains(expected) && !text.contains("--yes"), "{line}: {text}");
    }
}

#[test]
fn wrong_files_get_the_right_value() {
    const CHECK: &str = "check --offline";
    let two = "cluster: k\nhosts: { a: 192.168.10.11, b: 192.168.10.12 }\netcd: { hosts: [a, b] }\n";
    let balancer =
        "cluster: k\nhosts: { a: 192.168.10.11 }\nload_balancer: { address: CHANGE, hosts: [a] }\n";
    let k0sctl =
        "apiVersion: k0sctl.k0sproject.io/v1beta1\nspec:\n  hosts:\n    - ssh: { address: 192.168.10.11 }\n";
    for (line, file, expected) in [
        ("check --offline --lang zh", two, "两者都不能容忍任何故障"),
        (
            CHECK,
            &HOST.replace("ADDRESS", "192.168.10.11:2222"),
            "{ address: 192.168.10.11, ssh: { port: 2222 } }",
        ),
        (
            CHECK,
            &HOST.replace("ADDRESS", "{ address: '[fd00::1]:22' }"),
            "{ address: fd00::1, ssh: { port: 22 } }",
        ),
        (CHECK, &HOST.replace("ADDRESS", "CHANGE"), "replace CHANGE with the IP address of this host"),
        (CHECK, balancer, "replace CHANGE with an unused address in the hosts' network"),
        ("init ./inventory.yaml", k0sctl, "this is a k0sctl file, which `init` cannot read"),
        (
            "init ./inventory.yaml",
            "apiVersion: apps.sealos.io/v1beta1\nspec: { hosts: [] }\n",
            "a sealos file",
        ),
    ] {
        let text = printed(line, file);
        assert!(text.contains(expected), "{line}: {text}");
    }
}
