//! The services after the first `up`, checked without the program.

use super::{BALANCERS, MEMBERS, REPLICAS};
use crate::checks::{LOGIN, holders};
use crate::etcd::Etcd;
use crate::lab::Lab;
use crate::poll::LIMIT;
use crate::{net, pgwire};

/// Prints the environment of the running member.
const ENVIRON: &str = "tr '\\0' '\\n' </proc/$(systemctl show -p MainPID --value etcd)/environ";
pub fn etcd(lab: &Lab) {
    let mut leaders = Vec::new();
    for member in MEMBERS {
        Etcd::is_healthy(lab.address(member)).unwrap();
        let status = Etcd::status(lab.address(member)).unwrap();
        leaders.push(status["leader"].as_str().unwrap().to_owned());
        assert_eq!(status["version"], "3.5.6");

        let disk = lab.exec(member, "cat /etc/etcd.env");
        let live = lab.exec(member, ENVIRON);
        assert!(
            disk.contains("ETCD_INITIAL_CLUSTER_STATE=existing\n"),
            "{member} still has the state `new`:\n{disk}"
        );
        assert!(
            live.contains("ETCD_INITIAL_CLUSTER_STATE=new\n"),
            "{member} was restarted to change its state"
        );
        let unit = lab.exec(
            member,
            "systemctl show etcd -p NRestarts -p NeedDaemonReload -p UnitFileState -p User -p ActiveState; \
             cat /etc/systemd/system/etcd.service; stat -c '%U:%G %a' /var/lib/etcd /etc/etcd.env",
        );
        for word in [
            "NRestarts=0\n",
            "NeedDaemonReload=no\n",
            "UnitFileState=enabled\n",
            "User=etcd\n",
            "ActiveState=active\n",
            "\nAssertPathExistsGlob=|/var/lib/etcd/member/wal/*.wal\n",
            "\netcd:etcd 700\n",
        ] {
            assert!(unit.contains(word), "{member}: no {word:?} in\n{unit}");
        }
        let first_start = unit.lines().find_map(|line| line.strip_prefix("AssertPathExists=|")).unwrap();
        lab.exec(member, &format!("test ! -e {first_start}"));
        assert!(unit.contains(" 640\n"), "the mode of /etc/etcd.env must be 0640:\n{unit}");
    }
    leaders.dedup();
    assert_eq!(leaders.len(), 1, "members follow different leaders: {leaders:?}");
    lab.etcd(&MEMBERS).cluster_id();
    assert_eq!(
        lab.etcd(&MEMBERS).version("/kind/KuboardAuthUser/cluster/GLOBAL/admin"),
        1,
        "Kuboard must write its first keys once"
    );
}

pub fn questdb(lab: &Lab) {
    let address = lab.address("questdb");
    let password = lab.exec("questdb", "cat /var/lib/kuboard-ha/kuboard/secrets/questdb-password");
    assert!(password.len() >= 16, "a short password of {} characters", password.len());
    pgwire::query(address, &password, "select * from audit_events").unwrap();
    for wrong in ["quest", "", "wrong"] {
        pgwire::query(address, wrong, "select 1").expect_err("QuestDB accepts a wrong password");
    }
    for port in [9000, 9003, 9009] {
        assert!(!net::is_open(address, port), "{port} is open to the network");
    }
    let listeners = lab.exec("questdb", "ss -ltnH | awk '{ print $4 }'");
    let listens = |socket: &str| {
        listeners.lines().any(|line| line.trim_start_matches("[::ffff:").replace(']', "") == socket)
    };
    assert!(listens(&format!("{address}:8812")), "{listeners}");
    assert!(!listeners.contains(":9000"), "the console accepts SQL from every local user:\n{listeners}");
    let unit =
        lab.exec("questdb", "systemctl show questdb -p UnitFileState -p User -p NRestarts -p LimitNOFILE");
    for word in ["UnitFileState=enabled\n", "User=questdb\n", "NRestarts=0\n", "LimitNOFILE=1048576\n"] {
        assert!(unit.contains(word), "no {word:?} in\n{unit}");
    }
}

pub fn kuboard(lab: &Lab) {
    for replica in REPLICAS {
        let address = lab.address(replica);
        let answer = net::get(address, 80, "/kuboard-resources/version.json", LIMIT).unwrap();
        assert_eq!(answer.status, 200, "{replica}: {answer:?}");
        assert!(net::is_open(address, 10081), "{replica}: the agent port is closed");
        let label =
            lab.exec(replica, "docker inspect -f '{{index .Config.Labels \"kuboard-ha.config\"}}' kuboard");
        assert!(label.trim().len() > 8, "{replica} has no label: {label:?}");
    }
    let holders = holders(lab, &BALANCERS);
    assert_eq!(holders.len(), 1, "the floating address is held by {holders:?}");
    let login = net::get(&lab.floating(), 80, LOGIN, LIMIT).unwrap();
    assert_eq!(login.status, 302, "a login through the balancer: {login:?}");
    let page = net::get(&lab.floating(), 80, "/", LIMIT).unwrap();
    assert!(page.body.contains(&format!("http://{}", lab.floating())), "KUBOARD_ENDPOINT: {}", page.body);
    // The balancer must ignore X-Forwarded-For headers of the client.
    let forged = "-H 'X-Forwarded-For: 203.0.113.66' -H 'X-Forwarded-For: 203.0.113.67'";
    let page = lab.exec("etcd1", &format!("curl -fsS -m 120 {forged} http://{}/", lab.floating()));
    let row = format!("<tr><th>X-Forwarded-For</th><td>{}</td></tr>", lab.address("etcd1"));
    assert!(page.contains(&row) && !page.contains("203.0.113."), "{page}");
    let inside = format!("curl -fsS -m 120 http://{}/kuboard-resources/version.json", lab.floating());
    lab.exec("etcd1", &inside);
}
