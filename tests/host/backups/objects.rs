//! Reading and restoring the objects in an external etcd.

use std::fs;

use super::site::{GIB, HOUR, Host, Kind, assert_fails};

#[test]
fn white_space_in_an_answer_does_not_matter() {
    let mut host = Host::new(Kind::Objects);
    host.fault = r#"respond() { gateway "$1" | sed 's/:/: /g; s/[{,]/&\n  /g'; }"#;
    let name = host.back_up_after(0);
    assert_eq!(fs::read_to_string(host.store().join(name).join("objects")).unwrap(), "L2tpbmQvYQ== YQ==\n");
}

#[test]
fn an_unreadable_answer_is_no_empty_backup() {
    let mut host = Host::new(Kind::Objects);
    for fault in [
        "respond() { :; }",
        "respond() { echo '{}'; }",
        "respond() { echo '200 <html>'; }",
        r#"respond() { gateway "$1" | sed 's/}.*/}/'; }"#,
        r#"respond() { gateway "$1" | sed s/count/Count/; }"#,
        r#"respond() { gateway "$1" | sed s/key/Key/; }"#,
        r#"respond() { gateway "$1" | sed 's/=/\\u003d/g'; }"#,
    ] {
        host.fault = fault;
        assert_fails(host.run(&[]), "the answer of etcd");
        assert!(host.backups().is_empty(), "{fault}");
    }
}

#[test]
fn a_restore_on_a_full_disk_deletes_no_backup() {
    let mut host = Host::new(Kind::Objects);
    let names = [HOUR; 4].map(|seconds| host.back_up_after(seconds));
    host.free = 15 * GIB;
    host.run(&["check", &names[0]]).unwrap();
    assert!(!host.shared("replaced").exists());
    host.remove_identity(&names[0]);
    host.run(&["restore", &names[0]]).unwrap();
    assert!(host.shared("replaced").exists());
    assert_eq!(host.backups(), names.into());
}

#[test]
fn a_restore_that_cannot_succeed_changes_nothing() {
    let mut host = Host::new(Kind::Objects);
    let name = host.back_up_after(0);
    host.fault =
        "respond() { case $1 in *Put*) echo 'curl: (22) error: 429'; false ;; *) gateway \"$1\" ;; esac; }";
    assert_refused(&host, &name, "etcd is full");
    host.free = 100;
    assert_refused(&host, &name, "not enough space");
    for (objects, reason) in [
        ("L2tpbmQvYQ== Yg==\n", "digest"),
        ("L3JlZ2lzdHJ5 YQ==\n", "not an object"),
        ("L2tpbmQvYQ== \n", "size"),
        ("", "no objects"),
    ] {
        fs::write(host.store().join(&name).join("objects"), objects).unwrap();
        assert_refused(&host, &name, reason);
    }
    assert_refused(&host, "20200101T000000Z-a", "there is no backup");
}

#[track_caller]
fn assert_refused(host: &Host, name: &str, reason: &str) {
    for command in ["check", "restore"] {
        assert_fails(host.run(&[command, name]), reason);
    }
    assert!(!host.shared("replaced").exists());
    assert_eq!(host.failure(), None);
}
