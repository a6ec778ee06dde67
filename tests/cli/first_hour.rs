//! The first mistakes of a new user, in both languages.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use console::measure_text_width;
use regex::Regex;

/// A folder with the inventory of the README, and an `ssh` that never connects.
struct Folder(tempfile::TempDir);

fn readme_inventory() -> &'static str {
    include_str!("../../README.md").split("```yaml\n").nth(1).unwrap().split("```").next().unwrap()
}

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write("inventory.yaml", readme_inventory());
        folder.write("ssh", "#!/bin/sh\nfor host; do :; done\ncat \"$host.log\" >&2 2>/dev/null || cat ssh.log >&2\nexit 255\n");
        fs::set_permissions(folder.0.path().join("ssh"), fs::Permissions::from_mode(0o755)).unwrap();
        folder
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Both streams, in the order of a terminal with 80 columns.
    #[track_caller]
    fn run(&self, arguments: &str, exit: i32) -> String {
        let script = format!("PATH=$PWD:$PATH COLUMNS=80 XDG_CACHE_HOME=$PWD \"$0\" {arguments} 2>&1");
        let mut command = Command::new("sh");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_kuboard-ha")]).current_dir(self.0.path());
        let output = command.stdin(Stdio::null()).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(exit), "{arguments}\n{printed}");
        printed
    }
}

#[track_caller]
fn assert_chinese(text: &str) {
    let prose = Regex::new("`[^`]*`").unwrap().replace_all(text, "");
    let english = Regex::new(r"\b(the|is|are|not|cannot|has|of|to|and|or|write|help:|hint:) ").unwrap();
    assert_eq!(english.find(&prose).map(|word| word.as_str()), None, "{text}");
}

#[track_caller]
fn assert_one_screen(text: &str, last: &str) {
    let rows: usize = text.lines().map(|line| measure_text_width(line).div_ceil(80).max(1)).sum();
    // After a refused key, waiting is the least likely remedy, so it follows the command.
    let ending = text.lines().rfind(|line| !line.contains("--wait 10m")).unwrap();
    assert!(rows < 24 && ending.trim_start().starts_with(last), "{rows} rows:\n{text}");
}

const FAILURES: [(&str, &str); 3] = [
    (
        "debug1: Offering public key: /k/id ED25519 SHA256:x\nPermission denied (publickey,password).",
        "ssh-copy-id ",
    ),
    ("debug1: Server host key: ssh-ed25519 SHA256:x\nHost key verification failed.", "ssh -o Strict"),
    ("ssh: connect to host h port 22: Connection timed out", "ssh -v "),
];

#[test]
fn failed_login_is_one_finding_that_ends_with_a_command() {
    let folder = Folder::new();
    // `status` asks Kuboard's address itself, unless SSH uses other addresses than the hosts have.
    let hosts = Regex::new(r"(?m)^(  node-\d): [\d.]+(\.\d+)").unwrap();
    folder.write(
        "inventory.yaml",
        &hosts.replace_all(readme_inventory(), "$1: { address: 192.168.10$2, ssh: { host: 127.0.0$2 } }"),
    );
    for (log, last) in FAILURES {
        folder.write("ssh.log", log);
        for command in
            ["check", "plan", "up", "status --check", "backup --list", "down -y", "logs", "exec -y -- true"]
        {
            // Its verdict follows the hint.
            let last = if command.starts_with("status") { "kuboard " } else { last };
            let english = folder.run(command, 4);
            assert_one_screen(&english, last);
            assert!(english.contains("Cannot log in to 3 of 3 hosts"), "{english}");
            let chinese = folder.run(&format!("--lang zh {command}"), 4);
            assert_one_screen(&chinese, last);
            assert_chinese(&chinese);
        }
        let json = folder.run("check -o json --lang zh", 4);
        assert!(
            json.is_ascii() && json.matches("host.unreachable").count() == 3 && json.contains("etcd."),
            "{json}"
        );
    }
}

#[test]
fn three_causes_fit_on_one_screen() {
    let folder = Folder::new();
    for ((log, _), number) in FAILURES.into_iter().zip(1..) {
        folder.write(&format!("192.168.10.1{number}.log"), log);
    }
    let printed = folder.run("up", 4);
    assert_one_screen(&printed, "ssh");
    assert_eq!(printed.matches("1 of 3 hosts").count(), 3);
}

#[test]
fn unchanged_starter_gets_its_lines_named() {
    let folder = Folder::new();
    folder.write("ssh.log", FAILURES[2].0);
    folder.write("inventory.yaml", &folder.run("init", 0));
    for (command, exit) in [("check --offline", 0), ("up", 4)] {
        assert!(folder.run(command, exit).contains("example addresses: 22, 23, 24, 27"));
    }
}

#[test]
fn common_mistakes_and_failed_downloads_are_chinese() {
    let folder = Folder::new();
    for (right, wrong) in [
        ("cluster: ", "cluster："),
        ("etcd:", "ectd:"),
        ("node-2, node-3]", "node-2]"),
        ("host: node-1", "host: node1"),
        ("10.13", "10.12"),
        ("10.13", "10.300"),
        ("10.10", "10.11"),
        ("user: root", "password: secret"),
        ("3.5.33", "v3.5.33"),
        ("cluster: kuboard", "kuboard.url: x"),
    ] {
        folder.write("inventory.yaml", &readme_inventory().replace(right, wrong));
        assert_chinese(&folder.run("check --offline --lang zh", 3));
    }
    let etcd = "etcd: { hosts: [a], download: { url: http://127.0.0.1:1/etcd.tar.gz } }";
    folder.write("inventory.yaml", &format!("cluster: a\nhosts: {{ a: 10.0.0.1 }}\n{etcd}\n"));
    assert_chinese(&folder.run("bundle --to b.tar --lang zh", 8));
}

#[test]
fn words_of_other_tools_get_a_tip_that_overwrites_nothing() {
    let folder = Folder::new();
    for (typed, exit, tip) in [
        ("apply", 2, "kuboard-ha up\n"),
        ("deploy x", 2, "kuboard-ha up\n"),
        ("restart", 2, "docker restart kuboard"),
        ("destroy", 2, "down --uninstall"),
        ("restore", 2, "up --restore newest"),
        ("up -f x", 2, "as a plain argument"),
        ("logs etcd", 3, "--on etcd"),
        ("backup list", 3, "--list"),
        ("backup restore", 3, "kuboard-ha up --restore newest"),
        ("up other.yaml", 3, "check the path"),
        ("init .", 2, "init ./inventory.yaml"),
    ] {
        let printed = folder.run(typed, exit);
        assert!(printed.contains(tip) && !printed.contains('>'), "{printed}");
    }
}

#[test]
fn init_reads_variables_with_the_precedence_of_ansible() {
    let folder = Folder::new();
    let hosts = "m1 ansible_host=10.4.0.1 kube_apiserver_port=1\nm2 ansible_host=10.4.0.2 kube_apiserver_port=2\nm3 ansible_host=10.4.0.3";
    folder.write(
        "hosts.ini",
        &format!("[kube_control_plane]\n{hosts}\n[lb]\nlb.example.com\n[all:vars]\nansible_user=old\n"),
    );
    folder.write("group_vars/all/all.yml", "ansible_user: ops\nkube_apiserver_port: 9\nloadbalancer_apiserver: { address: 10.4.0.100, port: 9443 }\n");
    folder.write("group_vars/all/vault", "$ANSIBLE_VAULT;1.1;AES256\n6162\n");
    folder.write("group_vars/k8s_cluster.yml", "kube_apiserver_port: 3\n");
    folder.write("host_vars/m1", "kube_apiserver_port: 11\n");
    let printed = folder.run("init hosts.ini", 0);
    for expected in [
        "user: ops",
        "address: 10.4.0.100",
        "9443: [10.4.0.1:11, 10.4.0.2:2, 10.4.0.3:3]",
        "all/vault",
        "address: CHANGE",
        "host: lb.example.com",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}
