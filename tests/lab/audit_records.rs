//! The audit log keeps every record that QuestDB has acknowledged, with default settings. QuestDB begins and ends on node-1.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::backups::{KEY_FILE, encryption};
use crate::checks::{LOGIN, converged, is_healthy};
use crate::course::Course;
use crate::lab::Lab;
use crate::load::{finish_up, kill_up};
use crate::off_site::OBSCURED;
use crate::poll::{LIMIT, until};
use crate::{net, pgwire};

const RECORDS: &str = "select 1 from audit_events where event = 'acknowledged'";

pub fn scenarios(course: &mut Course<'_>) {
    course.must(
        "records arrive again after a full disk, and strict auditing refuses users meanwhile",
        full_disk,
    );
    course.must("QuestDB moves there and back, although a run is killed", moves);
    course.must("a damaged table is restored", restores);
    course.step("the hint about a lost host names the off-site copy that restores the records", lost_host);
}

fn query(lab: &Lab, host: &str, text: &str) -> Result<usize, String> {
    let password = lab.exec("node-3", "cat /var/lib/kuboard-ha/kuboard/secrets/questdb-password");
    pgwire::query(lab.address(host), password.trim(), text)
}

fn records(lab: &Lab, host: &str) -> usize {
    until("QuestDB counts the records", || query(lab, host, RECORDS))
}

/// Runs `change` while a writer adds records wherever QuestDB accepts them. `change` gets a function that waits for the next record.
fn while_writing(lab: &Lab, (from, to): (&str, &str), change: impl FnOnce(&dyn Fn())) {
    let before = records(lab, from);
    let password = lab.exec(from, "cat /var/lib/kuboard-ha/kuboard/secrets/questdb-password");
    let (acknowledged, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let last_error = Mutex::new(String::new());
    let write = || {
        while !is_over.load(Ordering::SeqCst) {
            for host in [from, to] {
                let insert = "insert into audit_events values (systimestamp(), 'acknowledged')";
                match pgwire::query(lab.address(host), password.trim(), insert) {
                    Ok(_) => drop(acknowledged.fetch_add(1, Ordering::SeqCst)),
                    Err(error) => *last_error.lock().unwrap() = error,
                }
            }
            thread::sleep(Duration::from_millis(100));
        }
    };
    let next_record = || {
        let so_far = acknowledged.load(Ordering::SeqCst);
        let has_grown = || acknowledged.load(Ordering::SeqCst) > so_far;
        until("a record arrives", || {
            has_grown().then_some(()).ok_or_else(|| last_error.lock().unwrap().clone())
        });
    };

    thread::scope(|scope| {
        scope.spawn(write);
        let _stop = StopOnDrop(&is_over);
        next_record();
        change(&next_record);
        next_record();
    });
    let (acknowledged, stored) = (acknowledged.into_inner(), records(lab, to) - before);
    eprintln!("  {acknowledged} records were acknowledged, and {stored} are stored");
    assert!(stored >= acknowledged);
}

struct StopOnDrop<'f>(&'f AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

fn until_users_get(lab: &Lab, wanted: u16) {
    until("the answer to a login", || {
        let answer = net::get(&lab.floating(), 80, LOGIN, LIMIT)?;
        if answer.status == wanted { Ok(()) } else { Err(format!("{answer:?}")) }
    });
}

fn full_disk(lab: &Lab) {
    lab.inventory.edit("\nkuboard:\n", "\nkuboard:\n  audit: strict\n");
    finish_up(lab);
    converged(lab);

    while_writing(lab, ("node-1", "node-1"), |next_record| {
        // Only QuestDB's folder is full, so etcd keeps working. After the start, QuestDB must open the table anew.
        lab.exec(
            "node-1",
            "systemctl stop questdb && cd /var/lib && cp -a questdb questdb.kept && mount -t tmpfs -o size=200m,mode=750 small questdb &&
            cp -a questdb.kept/. questdb && systemctl start questdb",
        );
        next_record();
        until_users_get(lab, 302);
        lab.exec("node-1", "cat /dev/zero >/var/lib/questdb/filler; true");
        until_users_get(lab, 503);
        assert_ne!(lab.status()["verdict"], "healthy");
        let _ = query(
            lab,
            "node-1",
            "insert into audit_events values (dateadd('d', -1, now()), 'new partition')",
        );

        lab.exec("node-1", "rm /var/lib/questdb/filler");
        until_users_get(lab, 302);
        next_record();
        lab.exec(
            "node-1",
            "systemctl stop questdb && cd /var/lib && rm -r questdb.kept && cp -a questdb questdb.kept && umount questdb &&
            rm -r questdb/db && mv questdb.kept/db questdb/ && rm -r questdb.kept && systemctl start questdb",
        );
    });
    lab.until_status("healthy with the free space", is_healthy);
    lab.inventory.edit("\n  audit: strict\n", "\n");
    finish_up(lab);
}

fn moves(lab: &Lab) {
    while_writing(lab, ("node-1", "node-2"), |next_record| {
        lab.inventory.edit("  host: node-1\n", "  host: node-2\n");
        lab.run(&["up"]).exits(5).says("questdb.moves");
        kill_up(lab, "questdb.receive", 1);
        next_record();
        finish_up(lab);
    });
    converged(lab);

    while_writing(lab, ("node-2", "node-1"), |_| {
        lab.inventory.edit("  host: node-2\n", "  host: node-1\n");
        finish_up(lab);
    });
    converged(lab);
}

fn restores(lab: &Lab) {
    let saved = records(lab, "node-1");
    lab.run(&["backup"]).exits(0);
    lab.exec(
        "node-1",
        "systemctl stop questdb && cd /var/lib/questdb/db/audit_events && head -c $(stat -c %s _meta) /dev/zero >/root/zeros &&
        cat /root/zeros >_meta && systemctl start questdb",
    );
    lab.until_status("the table is damaged", |status| {
        status["findings"].to_string().contains("questdb.audit-table")
    });

    lab.run(&["up", "--yes", "--restore", "audit-log/newest"]).exits(0);
    assert_eq!(records(lab, "node-1"), saved);
    converged(lab);

    // The unit stays active for a moment after each backup, and `start` would do nothing then.
    for _ in 0..4 {
        lab.exec("node-1", "systemctl restart kuboard-ha-audit-log");
    }
    let count = "grep -lx \"lineage $(stat -c %W /var/lib/questdb/db)\" /var/lib/kuboard-ha/kuboard/backups/audit-log/*/info | wc -l";
    assert_eq!(lab.exec("node-1", count).trim(), "3");
}

fn lost_host(lab: &Lab) {
    let saved = records(lab, "node-1");
    let storage =
        format!("[nas]\ntype = sftp\nhost = {}\nuser = pw\npass = {OBSCURED}\n", lab.address("node-3"));
    std::fs::write(lab.file("rclone.conf"), storage).unwrap();
    let copy_to = "  copy_to: { rclone: \"nas:copies\", config: { file: rclone.conf } }\n";
    lab.inventory.write(&(lab.inventory.text() + &encryption() + copy_to));
    finish_up(lab);
    let name = lab.exec("node-3", "ls /home/pw/copies | grep audit-log").trim().to_owned();

    lab.hosts_do("kill", &["node-1"]);
    let status = lab.status();
    let mut findings = status["findings"].as_array().unwrap().iter();
    let lost = findings.find(|finding| finding["code"] == "questdb.not-recording");
    let hint = lost.and_then(|finding| finding["hint"].as_str()).unwrap_or_else(|| panic!("{status:#}"));
    assert!(hint.contains(&format!("--restore {name}")), "{hint}");

    let copy = lab.file(&name);
    let bytes = lab.exec("node-3", &format!("base64 -w 0 /home/pw/copies/{name}"));
    std::fs::write(&copy, STANDARD.decode(bytes.trim()).unwrap()).unwrap();
    lab.inventory.edit("host: node-1", "host: node-2");
    let copy = copy.to_str().unwrap();
    lab.run(&["up", "--yes", "--restore", copy, "--identity", KEY_FILE, "--without", "node-1"]).exits(0);
    assert_eq!(records(lab, "node-2"), saved);

    lab.hosts_do("start", &["node-1"]);
    let connect = format!("timeout 2 bash -c ': >/dev/tcp/{}/8812'", lab.address("node-2"));
    lab.exec("node-3", &connect);
    assert!(lab.try_exec("node-1", &connect).is_err(), "its packet rules do not protect the new QuestDB");
    finish_up(lab);
    lab.exec("node-1", &connect);
    converged(lab);
    assert_eq!(records(lab, "node-2"), saved, "the old host must not bring back its own log");
}
