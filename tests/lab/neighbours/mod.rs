//! Hosts that do other work: their files stay, their containers reach neither etcd nor QuestDB, and their administrator stays in.

pub mod acceptance;
pub mod files;
pub mod reach;
mod way_in;

use crate::checks::converged;
use crate::course::Course;
use crate::inventory::without_tls;
use crate::lab::{Image, Lab};

#[test]
#[ignore = "needs root and Docker"]
fn others_are_neither_harmed_nor_admitted() {
    // Without TLS, only the access lists protect etcd. TLS is turned on when they have been tested.
    let lab = Lab::boot("neighbours", "10.99.78", Image::Full, "three", |text| {
        without_tls(&text).replace("clients: [10.99.78.1]", "clients: [10.99.78.1, 10.99.78.97]")
            + "  forward: { 12379: [\"node-1:2379\"] }\nmonitoring: { from: [10.99.78.98] }\nbackup: { audit_log: true }\n"
    });
    files::plant(&lab, "before");
    acceptance::download_firewalls(&lab);

    let mut course = Course::new(&lab);
    course.early("a data directory with files of others is refused", files::shared_directories);
    course.must("Docker does not take the route to the administrator", way_in::bridge);
    course.must("up builds the cluster after the hints", |lab| {
        lab.up();
        assert!(
            !lab.status()["backups"].to_string().contains("20200913"),
            "the backup of another installation counts"
        );
        converged(lab);
    });
    course.step("up fails if no new login works", way_in::new_login);
    course.step("the table of ports in docs/security.md is true", reach::table);
    course.step("a slow stop of the filter leaves no rules", reach::slow_stop);
    course.step("the ports stay closed after flushed rules, a restart of Docker and a reboot", reach::lasts);
    course.step("a container is named before it loses access", reach::admitted_container);
    course.step("a public password of admin gets a warning", reach::public_password);
    course.step("with TLS, only root needs no certificate", reach::loopback);
    course.step(
        "etcd stays closed with both versions of cgroups, whatever the firewall does",
        acceptance::etcd_stays_closed,
    );
    course.step("the printed rules close the port of a replica", acceptance::direct_port_closes);
    files::scenarios(&mut course);
    course.end();
}

/// Runs the commands in the hints of the findings with this code, each on its host. Returns their number.
pub fn follow_hints(lab: &Lab, code: &str, exit: i32) -> usize {
    let check = lab.run(&["check", "-o", "json"]).exits(exit).document();
    let findings: Vec<_> =
        check["findings"].as_array().unwrap().iter().filter(|found| found["code"] == code).collect();

    for found in &findings {
        let commands: Vec<&str> =
            found["hint"].as_str().unwrap().lines().filter(|line| line.starts_with("  ")).collect();
        lab.exec(found["host"].as_str().unwrap(), &format!("set -e\n{}", commands.join("\n")));
    }
    findings.len()
}
