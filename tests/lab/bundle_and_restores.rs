//! Three hosts that run every service. They start without the needed packages, and get their files from a bundle. Later, each
//! downloads them itself.

use std::time::Duration;

use crate::checks::{built, converged, holders, is_healthy, login_works};
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::poll::LIMIT;
use crate::sequences::{self, kill_at, replica_start};
use crate::wording::wording;
use crate::{cold, offline};

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];

#[test]
#[ignore = "needs root and Docker"]
fn three_bare_hosts_run_everything() {
    let mut lab = Lab::boot("bundle_and_restores", "10.99.22", Image::Bare, "three", |text| {
        without_java(&text) + "transfer: pull\n"
    });
    let cache = lab.file("cache");
    lab.set("XDG_CACHE_HOME", cache.to_str().unwrap());
    let mut course = Course::new(&lab);
    course.must("up installs and replaces a host from a bundle, without any package source", install);
    course.step("Kuboard and HAProxy share port 80 on each host", shared_port);
    course.step("a damaged copy of the data is no backup", damaged_copy);
    course.step("up changes no version without a backup", no_room);
    course.step("deleted data comes back from a backup, although the restore is interrupted", restore);
    course.step("secrets are rotated twice, although one run is killed", sequences::rotation);
    course.step("a host returns after a rotation and a restore", sequences::host_returns);
    course.step("a restore is refused while replicas could not start again", restore_without_audit_log);
    course.step("the data of a member with a full database is restored", sequences::full_database);
    course.step("all databases are damaged", sequences::damaged_databases);
    course.step("all hosts recover from a power failure without help", cold_boot);
    course.step(
        "a loss is accepted although a host has missed a restore",
        sequences::loss_after_a_missed_restore,
    );
    course.end();
}

/// The inventory with the QuestDB flavour that needs the distribution's Java. Its URL and digest are in comments of the
/// lab's inventory.
pub fn without_java(text: &str) -> String {
    let comment = |mark: &str| text.lines().find_map(|line| line.trim().strip_prefix(mark)).unwrap();
    let (url, digest) = (comment("# for flavour no-jre: "), comment("# with: "));
    let (before, questdb) = text.split_once("  flavour: rt\n").unwrap();
    let (questdb, after) = questdb.split_once("kuboard:\n").unwrap();
    assert!(questdb.contains("heap: 256MiB"), "{questdb}");
    let download = format!("{{ url: \"{url}\", sha256: {{ amd64: {digest}, arm64: {digest} }} }}");
    format!("{before}  flavour: no-jre\n  heap: 256MiB\n  download: {download}\nkuboard:\n{after}")
}

fn install(lab: &Lab) {
    for program in ["curl", "dockerd", "haproxy", "keepalived", "java", "iptables"] {
        lab.try_exec("node-1", &format!("command -v {program}"))
            .expect_err("the bare image must not have it");
    }
    let inventory = lab.inventory.text();
    offline::first_up(lab);
    // The hosts download another image themselves.
    lab.inventory.write(&inventory);
    lab.run(&["check"]).exits(0);
    built(lab);
    // The package for downloads is installed, and no partial download is left.
    for node in NODES {
        lab.exec(node, "dpkg -s curl >/dev/null && test ! -e /var/lib/kuboard-ha/kuboard/stage/*.part");
    }
}

fn shared_port(lab: &Lab) {
    login_works(&lab.floating(), 80);
    for node in NODES {
        login_works(lab.address(node), 80);
        let text = lab.exec(node, "ss -ltnpH 'sport = :80'");
        assert!(
            text.contains("haproxy") && text.contains(&format!("{}:80", lab.floating())),
            "{node}: {text}"
        );
        assert!(text.contains(&format!("{}:80", lab.address(node))), "{node}: {text}");
        for unit in ["etcd", "docker", "haproxy", "keepalived"] {
            assert_eq!(
                lab.exec(node, &format!("systemctl is-enabled {unit}")).trim(),
                "enabled",
                "{unit} on {node}"
            );
        }
    }
    assert_eq!(holders(lab, &NODES).len(), 1);
}

/// The names of all backups, the newest first.
fn backups(lab: &Lab) -> Vec<String> {
    let list = lab.run(&["backup", "--list", "-o", "json"]).exits(0).document();
    let names = list["backups"].as_array().unwrap().iter();
    names.map(|backup| backup["name"].as_str().unwrap().to_owned()).collect()
}

fn damaged_copy(lab: &Lab) {
    lab.run(&["backup"]).exits(0);
    let before = backups(lab);
    assert!(NODES.iter().all(|node| before.iter().any(|name| name.ends_with(node))), "{before:?}");
    // Changes one byte of the copy before etcdutl reads it.
    let shim = "cp /opt/kuboard-ha/etcd/current/etcdutl /run/etcdutl
printf '%s\\n' '#!/bin/sh' '[ \"$2\" != restore ] || printf x | dd of=\"$3\" bs=1 seek=9000 conv=notrunc 2>/dev/null' \
    'exec /run/etcdutl \"$@\"' >/run/shim
chmod 755 /run/shim
mount --bind /run/shim /opt/kuboard-ha/etcd/current/etcdutl";
    lab.exec("node-2", shim);
    lab.run(&["backup"]).exits(6).says(wording("the copy of the data is damaged"));
    lab.exec("node-2", "umount /opt/kuboard-ha/etcd/current/etcdutl");
    let damaged = backups(lab).into_iter().filter(|name| name.ends_with("node-2") && !before.contains(name));
    assert_eq!(damaged.count(), 0);
    let status = lab.run_json(&["status", "--check"]).exits(10).document();
    assert!(status["backups"]["failure"].to_string().contains("node-2"), "{}", status["backups"]);
    lab.run(&["backup"]).exits(0);
}

/// Without a backup, no version changes.
fn no_room(lab: &Lab) {
    let folder = "/var/lib/kuboard-ha/kuboard/backups";
    lab.exec_all(lab.hosts.keys(), &format!("mount -t tmpfs -o size=4m none {folder}"));
    // As the timer would.
    lab.exec("node-3", "systemctl start --no-block kuboard-ha-backup.service");
    let inventory = lab.inventory.text();
    lab.inventory.upgrade_etcd();
    let versions = || lab.exec_all(lab.hosts.keys(), "etcd --version");
    let before = versions();
    lab.run(&["up"]).exits(5).says(wording("not enough space in /var/lib/kuboard-ha/kuboard/backups"));
    assert_eq!(versions(), before);
    lab.inventory.write(&inventory);
    lab.exec_all(lab.hosts.keys(), &format!("umount {folder}"));
    // systemd only repeats its own backups, not the one that `up` tried.
    lab.run(&["backup"]).exits(0);
    built(lab);
}

/// Someone deletes everything, and the next backups are empty. Then the restore is killed when the other members have no data.
fn restore(lab: &Lab) {
    const USER: &str = "/kind/KuboardAuthUser/cluster/GLOBAL/somebody";
    let etcd = lab.etcd(&NODES);
    etcd.put(USER, 0, LIMIT).unwrap();
    lab.run(&["backup"]).exits(0);
    lab.exec("node-1", "etcdctl del --prefix ''");
    lab.run(&["backup"]).exits(0);
    lab.run(&["up"]).exits(5).advises_up("--restore newest");
    kill_at(lab, &["up", "--restore", "newest", "--yes"], "etcd.restore");
    lab.run(&["up", "--yes"]).exits(0);
    assert_eq!(etcd.version(USER), 1, "the user is back");
    converged(lab);
    cold::wait_for_login(&lab.floating(), 80);
}

fn restore_without_audit_log(lab: &Lab) {
    lab.run(&["backup"]).exits(0);
    let started = replica_start(lab, "node-2");
    lab.exec("node-1", "systemctl stop questdb");
    let refused = lab.run_json(&["up", "--restore", "newest", "--yes", "--without", "node-1"]).exits(5);
    refused.finds("kuboard.audit-log-down").changes_nothing();
    assert_eq!(replica_start(lab, "node-2"), started);
    built(lab);
}

fn cold_boot(lab: &Lab) {
    lab.hosts_do("kill", &NODES);
    assert_eq!(lab.status()["verdict"], "down");
    cold::start_all(lab, Duration::from_secs(15));
    cold::wait_for_login(&lab.floating(), 80);
    lab.until_status("healthy after a cold boot", is_healthy);
    shared_port(lab);
    converged(lab);
}
