//! Hosts behind firewalls: `check` finds the blocked connections by testing them, and its commands open them.

use crate::checks::{built, converged};
use crate::course::Course;
use crate::down::{self, Content};
use crate::lab::{Image, Lab};
use crate::poll::until;

/// Each with the commands that install and enable it, with only SSH open.
const FIREWALLS: [(&str, &str, &str); 3] = [
    ("node-1", "ufw", "ufw allow ssh && ufw --force enable"),
    ("node-2", "firewalld", "systemctl enable --now firewalld"),
    (
        "node-3",
        "nftables",
        "printf '%s\\n' 'flush ruleset' 'table inet filter {' 'chain input {' 'type filter hook input priority 0; policy drop;' \
         'iif lo accept' 'ct state established,related accept' 'tcp dport 22 accept' '}' '}' >/etc/nftables.conf
         systemctl enable --now nftables && systemctl restart nftables",
    ),
];

#[test]
#[ignore = "needs root and Docker"]
fn firewalls_are_found_by_connecting() {
    let lab = Lab::boot("firewalls_and_down", "10.99.34", Image::Full, "three", |text| text);
    let mut course = Course::new(&lab);
    course.must("check names the blocked connections of three firewalls", blocked);
    let fresh = Content::of(&lab);
    course.must("up builds the cluster behind them", |lab| {
        built(lab);
        converged(lab);
    });
    course.must("down stops the cluster for good, although it is killed and a host is down", down::stop);
    course.must("up brings the same cluster back after down --uninstall", down::uninstall);
    course.must("down --delete-data leaves fresh hosts", |lab| down::delete(lab, &fresh));
    course.end();
}

fn blocked(lab: &Lab) {
    std::thread::scope(|scope| {
        for (host, package, enable) in FIREWALLS {
            scope.spawn(move || {
                let install = format!(
                    "apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends {package}"
                );
                lab.exec(host, &format!("{install} >/dev/null && {enable}"));
            });
        }
    });
    let check = lab.run(&["check", "-o", "json"]).exits(5).document();
    let findings: Vec<_> = check["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|found| found["code"] == "firewall.ports")
        .collect();
    assert_eq!(findings.len(), 3, "{check:#}");
    for (host, package, _) in FIREWALLS {
        let found = findings.iter().find(|found| found["host"] == host).unwrap();
        let message = found["message"].as_str().unwrap();
        for words in [package, "port 80 from anywhere", "port 2379 from", "port 2380 from", "VRRP"] {
            assert!(message.contains(words), "{host}: {message}");
        }
        let hint = found["hint"].as_str().unwrap();
        crate::firewalls::follow(lab, host, hint);
    }
    leave_test(lab, "node-1");
    lab.run(&["check"]).exits(0);
}

/// Leaves what a run leaves if it is killed during its connection test.
fn leave_test(lab: &Lab, host: &str) {
    let test = format!(
        "ln -sf /usr/bin/systemd-socket-activate /run/kuboard-ha-test
         systemd-run -q /run/kuboard-ha-test --accept -l {}:2379 /bin/true",
        lab.address(host)
    );
    lab.exec(host, &test);
    until("the test listens", || {
        let sockets = lab.exec(host, "ss -ltnpH 'sport = :2379'");
        if sockets.contains("kuboard-ha-test") { Ok(()) } else { Err(sockets) }
    });
}
