//! Builds clusters with each mode of the stand-in, in which a belief about Kuboard's image is false.

use std::time::Duration;

use serde_json::{Value, json};

use crate::checks::{converged, is_healthy, login_works};
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::poll::LIMIT;
use crate::tool::Outcome;
use crate::wording::wording;
use crate::{https, net};

/// Each mode, with the words of its warning.
const MODES: [(&str, &[&str]); 7] = [
    ("version-redirects", &["version.json answers 303"]),
    ("all-html", &["version.json answers with an HTML page", "healthz answers 200", "auth answers 200"]),
    ("health-fails", &["healthz answers 500"]),
    ("login-page", &["healthz answers 404", "auth answers 200"]),
    ("other-key", &["any key under /kind/KuboardAuthUser/"]),
    ("other-table", &["healthz answers 404", "found: user_actions"]),
    (
        "only-manual",
        &["version.json answers 404", "healthz answers 404", "auth answers 404", "any key", "found: none"],
    ),
];

#[test]
#[ignore = "needs root and Docker"]
fn no_guess_costs_the_site() {
    let lab = Lab::boot("image_modes/first", "10.99.106", Image::Full, "three", |text| text);
    let mut course = Course::new(&lab);
    for (number, (mode, words)) in MODES.into_iter().enumerate() {
        course.early(mode, |lab| {
            if number > 0 {
                lab.renew();
            }
            first_run(lab, mode, words);
        });
    }
    course.early("without any sign, a replica that cannot connect to etcd fails the run", |lab| {
        // This is the address of its proxy to etcd.
        lab.exec(
            "node-2",
            "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' kuboard) ip route add prohibit 169.254.79.1",
        );
        lab.run(&["up"]).exits(6).finds("kuboard.unreachable-neighbour").says("169.254.79.1");
    });
    course.must("new hosts for the default HTTPS", Lab::renew);
    https::scenarios(&mut course);
    course.end();
}

#[test]
#[ignore = "needs root and Docker"]
fn slow_start_is_awaited() {
    let lab = Lab::boot("image_modes/slow", "10.99.107", Image::Full, "one", |text| {
        text + "load_balancer: { address: 10.99.107.20, hosts: [node-1] }\n"
    });
    first_run(&lab, "slow-start", &[]);

    lab.exec("node-1", "docker restart kuboard");
    up(&lab, &[]).exits(0);
}

#[test]
#[ignore = "needs root and Docker"]
fn shown_signs_are_required() {
    let lab = Lab::boot("image_modes/changes", "10.99.108", Image::Full, "three", |text| text);
    let mut course = Course::new(&lab);
    course.must("an image that must write its configuration needs `hardening: off`", |lab| {
        set_mode(lab, "writes-config");
        lab.run(&["up"]).exits(6).says("kuboard.hardening: off");
        assert_backups_are_scheduled(lab);

        lab.inventory.change(&json!({ "kuboard": { "hardening": "off" } }));
        lab.up();
        converged(lab);
    });
    course.must("hardening returns, after a killed run and with a host down", hardening_returns);
    for mode in ["version-redirects", "other-table", "no-login"] {
        course.early(&format!("a change to {mode} stops at the first replica"), |lab| {
            set_mode(lab, mode);
            lab.run(&["up"]).exits(6).finds("kuboard.lost-sign");
            assert_eq!(replicas_with(lab, mode), 1);
            assert_eq!(lab.status()["verdict"], "degraded");
            login_works(lab.address("node-3"), 80);
        });
    }
    course.must("`accept` lets an image lose a sign", |lab| {
        set_mode(lab, "version-redirects");
        lab.inventory.change(&json!({ "accept": ["kuboard.lost-sign"] }));
        lab.up().says("inventory.lifted-block");

        lab.inventory.change(&json!({ "accept": null }));
        converged(lab);
    });
    course.end();
}

fn hardening_returns(lab: &Lab) {
    lab.inventory.change(&json!({ "kuboard": { "hardening": null, "env": null } }));
    let mut run = lab.start(&["up", "-o", "json"]);
    while let Some(event) = run.next_event() {
        if event["kind"] == "job-started" && event["job"] == "kuboard.run@node-2" {
            run.kill();
        }
    }
    assert_eq!(run.finish().code, None);

    lab.hosts_do("kill", &["node-3"]);
    lab.run(&["up", "--yes", "--wait", "4m", "--without", "node-3"]).exits(0);
    lab.revive();
    lab.up();
    converged(lab);
    assert_eq!(replicas_with(lab, "no-new-privileges"), 3);
}

fn set_mode(lab: &Lab, mode: &str) {
    lab.inventory.change(&json!({ "kuboard": { "env": { "STANDIN_MODE": mode } } }));
}

fn replicas_with(lab: &Lab, setting: &str) -> usize {
    lab.exec_all(lab.hosts.keys(), "docker inspect kuboard")
        .values()
        .filter(|text| text.contains(setting))
        .count()
}

fn assert_backups_are_scheduled(lab: &Lab) {
    lab.exec_all(lab.hosts.keys(), "systemctl is-active kuboard-ha-backup.timer");
}

fn up(lab: &Lab, options: &[&str]) -> Outcome {
    let outcome = lab.start(&[&["up"], options].concat()).within(Duration::from_mins(15)).finish();
    lab.record(&outcome);
    outcome
}

fn first_run(lab: &Lab, mode: &str, words: &[&str]) {
    set_mode(lab, mode);
    let built = up(lab, &[]).exits(0);
    for blame in ["ingress", "firewall.ports", wording("cannot write to etcd")] {
        assert!(!built.has_said(blame), "{blame}: {}", built.transcript());
    }
    let page = net::get(&lab.floating(), 80, "/", LIMIT).unwrap();
    assert!(page.status == 200 && page.body.contains("STAND-IN"), "{page:?}");
    assert_backups_are_scheduled(lab);
    lab.up_changes_nothing();

    let status = lab.until_status("healthy", is_healthy);
    let findings = status["findings"].as_array().unwrap().iter();
    let warnings: Vec<&Value> =
        findings.filter(|finding| finding["code"] == "kuboard.missing-sign").collect();
    assert_eq!(warnings.len(), usize::from(!words.is_empty()), "{warnings:?}");
    for word in words {
        built.says(word);
        assert!(warnings[0]["message"].as_str().unwrap().contains(word), "{word}: {warnings:?}");
    }
    eprintln!("| {mode} | 0 after {:.0} s | {} | {} |", built.seconds, page.status, status["verdict"]);

    lab.exec("node-1", "etcdctl put /mark saved && systemctl start kuboard-ha-backup.service");
    lab.exec_all(lab.hosts.keys(), "systemctl stop kuboard-ha-backup.timer kuboard-ha-backup.service");
    lab.exec("node-1", "etcdctl put /mark later");
    up(lab, &["--restore", "newest", "--yes"]).exits(0);
    assert_eq!(lab.exec("node-1", "etcdctl get --print-value-only /mark").trim(), "saved");
}
