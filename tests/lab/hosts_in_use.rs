//! Five members of etcd 3.6. Two of their hosts run everything else, behind TLS. The login user needs sudo, and each host downloads its
//! files itself. The hosts were in use before (`used_hosts.rs`).

use crate::checks::{self, LOGIN, built, converged, holders, is_healthy};
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::poison::{Poison, Watch, private_words};
use crate::poll::until;
use crate::writer::Writer;
use crate::{argv, used_hosts};

const MEMBERS: [&str; 5] = ["etcd1", "etcd2", "etcd3", "etcd4", "etcd5"];

#[test]
#[ignore = "needs root and Docker"]
fn five_members_with_sudo_and_tls() {
    let lab = Lab::boot("hosts_in_use", "10.99.24", Image::Full, "five", |text| {
        let removed = ["  questdb: ", "  kuboard-1: ", "  kuboard-2: "];
        let lines = text
            .split_inclusive('\n')
            .filter(|line| !removed.iter().any(|removed| line.starts_with(removed)));
        let text = used_hosts::inventory(&lines.collect::<String>());
        text.replace("user: root,", "user: ops,")
            .replace("host: questdb", "host: etcd4")
            .replace(
                "[kuboard-1, kuboard-2]\n  image:",
                "[etcd4, etcd5]\n  url: https://10.99.24.20\n  image:",
            )
            .replace("[kuboard-1, kuboard-2]", "[etcd4, etcd5]")
            + "  tls: { certificate: server.pem, key: { file: server.key } }\ntransfer: pull\n"
    });
    lab.inventory.use_etcd_3_6();
    let mut course = Course::new(&lab);
    course.must("create a certificate", certificate);
    course.must("check prints the commands for closed directories", used_hosts::check_prints_the_commands);
    course.early("proxy ARP of the gateway does not make the address taken", used_hosts::proxy_arp);
    course.early("a known machine makes the address taken until it leaves", used_hosts::known_machine);
    course.must("up builds the cluster", build);
    course.step(
        "links and Docker's settings hinder neither replicas nor backups",
        used_hosts::replicas_and_backups_work,
    );
    course.step(
        "a balancer recovers from crashes, and up writes its deleted file",
        used_hosts::balancer_crashes,
    );
    course.step("all services crash and wait for a late address", used_hosts::address_comes_late);
    course.step("two of five members fail during writes, and their disks come late", two_die);
    course.must("down deletes the data behind links and on mounts", used_hosts::deleted);
    course.end();
}

fn certificate(lab: &Lab) {
    let script = "cd /run && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 \
         -subj /CN=10.99.24.20 -addext subjectAltName=IP:10.99.24.20 -keyout k.pem -out c.pem 2>/dev/null && cat";
    std::fs::write(lab.file("server.pem"), lab.exec("etcd1", &format!("{script} c.pem"))).unwrap();
    std::fs::write(lab.file("server.key"), lab.exec("etcd1", "cat /run/k.pem")).unwrap();
}

fn build(lab: &Lab) {
    let key = std::fs::read_to_string(lab.file("server.key")).unwrap();
    let words = private_words(&key);
    lab.exec("etcd1", "rm /run/k.pem");
    let watch = Watch::start(&words);
    argv::watch(lab, &MEMBERS);
    built(lab);
    lab.run(&["plan", "--diff", "-o", "plain"]).exits(0);
    for host in ["etcd4", "etcd5"] {
        lab.run(&["plan", "--script", host]).exits(0);
    }
    Poison::new(&words).assert_not_leaked(lab, &MEMBERS, &watch);
    assert_eq!(holders(lab, &["etcd4", "etcd5"]).len(), 1);
    // A busy machine can delay the answer of a member.
    lab.until_status("two members can fail", |status| status["etcd"]["quorum"]["can_lose"] == 2);
    let secure = &format!(
        "curl -fsS -m 120 --cacert /run/c.pem -o /dev/null -w '%{{http_code}}' 'https://10.99.24.20{LOGIN}'"
    );
    assert_eq!(lab.exec("etcd1", secure).trim(), "302");
    // Plain HTTP reaches no replica, and the balancer redirects it to HTTPS.
    assert!(!crate::net::is_open(lab.address("etcd4"), 80));
    let clear = "curl -fsS -m 120 -o /dev/null -w '%{http_code} %{redirect_url}' http://10.99.24.20/sso/auth";
    let answer = lab.exec("etcd1", clear);
    assert!(answer.starts_with("302 https://10.99.24.20/"), "{answer}");
    let line = words[0];
    for host in ["etcd4", "etcd5"] {
        assert!(!checks::private_files(lab, [&host.to_owned()], line).is_empty(), "no key on {host}");
    }
    let elsewhere = ["etcd1", "etcd2", "etcd3"].map(str::to_owned);
    // Each has the copy for backups, and its timer may have taken the first backup.
    let mut files = checks::private_files(lab, &elsewhere, line);
    files.retain(|file| !file.contains("/backups/"));
    assert_eq!(files.len(), elsewhere.len(), "{files:?}");
}

fn two_die(lab: &Lab) {
    let etcd = lab.etcd(&MEMBERS);
    let writer = Writer::start(&etcd, "two-die");
    lab.hosts_do("kill", &["etcd1", "etcd2"]);
    // During the election, no member is healthy.
    let status = lab.until_status("three of five members have quorum", |status| {
        status["etcd"]["verdict"] == "formed" && status["etcd"]["quorum"]["healthy"] == 3
    });
    assert_eq!((&status["verdict"], &status["etcd"]["quorum"]["can_lose"]), (&"degraded".into(), &0.into()));
    lab.hosts_do("start", &["etcd1", "etcd2"]);
    used_hosts::disks_come_late(lab);
    for member in ["etcd1", "etcd2"] {
        until("the member rejoins", || crate::etcd::Etcd::is_healthy(lab.address(member)));
    }
    writer.finish();
    lab.until_status("healthy", is_healthy);
    converged(lab);
}
