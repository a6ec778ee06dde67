//! Power failure, first of a quorum, then of all hosts. Then all hosts boot again.

use std::time::Duration;

use super::{BALANCERS, MEMBERS};
use crate::checks::{brief, holders, is_healthy};
use crate::cold;
use crate::lab::Lab;

pub fn boot(lab: &Lab) {
    let id = lab.etcd(&MEMBERS).cluster_id();
    lab.hosts_do("kill", &["etcd2", "etcd3"]);
    let status = lab.status();
    assert_eq!(status["verdict"], "down", "two of three members are down: {}", brief(&status));
    assert!(status["reasons"].to_string().contains("quorum"), "{}", brief(&status));

    let rest: Vec<&str> =
        lab.hosts.keys().map(String::as_str).filter(|host| !["etcd2", "etcd3"].contains(host)).collect();
    lab.hosts_do("kill", &rest);
    let status = lab.status();
    assert_eq!(status["verdict"], "down", "all hosts are down: {}", brief(&status));
    let hosts = status["hosts"].as_object().unwrap();
    assert!(hosts.values().all(|host| host["reachable"] == false), "{}", status["hosts"]);
    let plain = lab.run(&["status", "-o", "plain"]).exits(0);
    plain.says("down");

    cold::start_all(lab, Duration::from_mins(1));
    let port = if lab.inventory.text().contains("port: 8080") { 8080 } else { 80 };
    cold::wait_for_login(&lab.floating(), port);
    lab.until_status("healthy after a cold boot", is_healthy);
    assert_eq!(holders(lab, &BALANCERS).len(), 1);
    assert_eq!(lab.etcd(&MEMBERS).cluster_id(), id, "the cluster id must not change");
    lab.up_changes_nothing();
}
