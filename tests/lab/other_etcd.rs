//! Another installer has replaced a member with its own etcd. This ends a lab, because it leaves no cluster.

use serde_json::{Value, json};

use crate::lab::Lab;

const HOST: &str = "node-3";
/// Differs if the other etcd is stopped or restarted, or if one of its files changes.
const STATE: &str = "systemctl show -p ActiveState,InvocationID etcd; sha256sum /etc/etcd.env /etc/systemd/system/etcd.service; \
                     ls /srv/other-etcd/data/member";

pub fn is_left_alone(lab: &Lab) {
    lab.exec(HOST, include_str!("other_etcd.sh"));
    let before = lab.exec(HOST, STATE);
    let inventory = lab.inventory.text();

    refusal(lab, &["down", "--yes"]);
    refusal(lab, &["down", "--uninstall", "--yes"]);
    lab.inventory.change(&json!({ "etcd": { "hosts": ["node-1"] } }));
    refusal(lab, &["up", "--yes"]);
    refusal(lab, &["up", "--yes", "--restore", "newest"]);
    lab.inventory.write(&inventory);
    let finding = refusal(lab, &["down", "--delete-data", "kuboard"]);
    assert_eq!(lab.exec(HOST, STATE), before);

    let hint = finding["hint"].as_str().unwrap();
    lab.exec(HOST, hint.lines().find(|line| line.starts_with("  ")).unwrap());
    lab.inventory.change(&json!({ "etcd": { "hosts": ["node-1"] } }));
    lab.run(&["up", "--yes"]).exits(0);
    assert_eq!(lab.exec(HOST, STATE), before);

    lab.run(&["down", "--delete-data", "kuboard"]).exits(0);
    assert_eq!(lab.exec(HOST, STATE), before);
}

#[track_caller]
fn refusal(lab: &Lab, command: &[&str]) -> Value {
    let outcome = lab.run(&[command, &["-o", "json"]].concat()).exits(5).last_event();
    assert_eq!(outcome["changed"], 0, "{outcome:#}");

    let mut findings = outcome["findings"].as_array().unwrap().iter();
    let finding = findings.find(|finding| finding["code"] == "etcd.other-cluster" && finding["host"] == HOST);
    finding.unwrap_or_else(|| panic!("{outcome:#}")).clone()
}
