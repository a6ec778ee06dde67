//! Brings an etcd cluster into every known state and checks what `status` reports, what `up` repairs or refuses, and that no
//! acknowledged write is lost. The data of each member is on its own disk.

mod finding;
mod foreign;
mod machine;
mod member;
mod mount;
mod quorum;

use std::fmt::Write as _;
use std::sync::Mutex;

use serde_json::Value;

use crate::checks::{brief, is_healthy};
use crate::course::Course;
use crate::etcd::Etcd;
use crate::footprint::Footprint;
use crate::lab::{Image, Lab};
use crate::poll::until;
use crate::writer::Writer;

/// The members. The first host also runs Kuboard.
const MEMBERS: [&str; 3] = ["node-1", "node-2", "node-3"];
/// Hosts that have no service at first.
const SPARE: [(&str, &str); 1] = [("node-4", "10.99.31.14")];
/// The data directory of etcd, where its disk is mounted.
const DATA: &str = "/var/lib/etcd";
/// The line for this disk in `/etc/fstab`.
const DISK: &str = "/srv/disk /var/lib/etcd none bind 0 0";

/// All acknowledged writes so far.
static ACKNOWLEDGED: Mutex<Vec<String>> = Mutex::new(Vec::new());

#[test]
#[ignore = "needs root and Docker"]
fn states_of_etcd() {
    let lab = Lab::boot("etcd_states", "10.99.31", Image::Full, "three", |text| small(&text));
    for (host, address) in SPARE {
        lab.inventory.edit(&format!("  {host}: {address}\n"), "");
    }
    let mut course = Course::new(&lab);
    course.must("each member gets its own disk", disks);
    course.early("an etcd cluster built by hand is recognised and not changed", foreign::manual_cluster);
    course.must("the printed commands remove it, and `up` builds a new one", foreign::remove_manual_cluster);
    course.must("the first backup changes only its own files", first_backup);
    course.step("a member boots without its disk", mount::one);
    course.step("the disks of all members are not mounted", mount::all);
    course.step("two of three members are stopped", member::two_stopped);
    course.step("two of three members have a torn WAL record", crate::torn_wal::two_of_three);
    course.step("a data directory was copied from another cluster", foreign::data_of_other_cluster);
    course.step("a member formed a second cluster because of a wrong `new`", foreign::second_cluster);
    course.step("a wiped member started before `up` and lost its Raft log", member::wiped_and_restarted);
    course.step("the host of a member returns to a snapshot", member::returns_to_snapshot);
    course.step("a member was wiped", member::wiped);
    course.step("the log of a member was damaged", member::corrupt);
    course.step("the leader was wiped", member::leader_wiped);
    course.step("a learner gets no data from the leader", member::stalled_learner);
    course.step("the last member crashes after the others were removed", member::last_one_crashes);
    course.step("a member was added by hand and never started", member::added);
    course.step("a learner was started by hand and never promoted", member::learner);
    course.step("the other members are repaired while a host is down", machine::repair_without_host);
    course.step("a dead host is replaced by another", machine::replace_dead_host);
    course.step("a running host is replaced by the first one", machine::replace_running_host);
    course.step("two of three members lost their data", quorum::lost);
    course.step("the same, and the third one was started again", quorum::lost_and_restarted);
    course.step("the disk of a member is lost", mount::lost_disk);
    course.step("that member moves to a new disk", mount::faster_disk);
    course.step("Kuboard's data is deleted from etcd", quorum::emptied);
    course.step("a snapshot was restored on one member, with a local peer address", quorum::restored_alone);
    course.step("no acknowledged write is lost", nothing_lost);
    course.step("all data is lost, and a new cluster is built", quorum::new_cluster);
    course.end();
}

/// Three members, one replica, nothing else.
fn small(text: &str) -> String {
    let (machines, rest) = text.split_once("questdb:\n").unwrap();
    let (_, kuboard) = rest.split_once("kuboard:\n").unwrap();
    let (kuboard, _) = kuboard.split_once("load_balancer:\n").unwrap();
    let kuboard = kuboard.replace("[node-1, node-2, node-3]", "[node-1]\n  audit: disabled");
    let mut spare = String::new();
    for (host, address) in SPARE {
        let _ = writeln!(spare, "  {host}: {address}");
    }
    format!("{}kuboard:\n{kuboard}", machines.replace("etcd:\n", &format!("{spare}etcd:\n")))
}

fn disks(lab: &Lab) {
    let script = format!(
        "mkdir -p /srv/disk {DATA} && echo '{DISK}' >>/etc/fstab && systemctl daemon-reload && mount -a"
    );
    lab.exec_all(lab.hosts.keys(), &script);
}

/// A timer can start it while a later scenario compares footprints.
fn first_backup(lab: &Lab) {
    let before = Footprint::of(lab, &["node-1"]);
    lab.exec("node-1", "systemctl start kuboard-ha-backup");
    before.assert_unchanged(lab);
}

/// No acknowledged write of the whole test is lost.
fn nothing_lost(lab: &Lab) {
    let acknowledged = ACKNOWLEDGED.lock().unwrap();
    let lost = etcd(lab).missing("/kuboard-ha-lab/", &acknowledged);
    assert!(
        lost.is_empty(),
        "{} of {} acknowledged writes are lost: {lost:?}",
        lost.len(),
        acknowledged.len()
    );
    eprintln!("  {} acknowledged writes, none lost", acknowledged.len());
}

/// A client for the members.
fn etcd(lab: &Lab) -> Etcd {
    lab.etcd(&MEMBERS)
}

fn members() -> Vec<String> {
    MEMBERS.map(str::to_owned).to_vec()
}

/// `up` succeeds, no acknowledged write is lost, the cluster is healthy, and all members have the same data.
#[track_caller]
fn up_repairs(lab: &Lab, flags: &[&str], writer: Writer) {
    let mut arguments = vec!["up", "-o", "plain"];
    arguments.extend(flags);
    lab.run(&arguments).exits(0);
    stop_writer(writer);
    in_sync(lab);
}

/// Starts a writer and waits for its first writes. Otherwise a scenario might break the quorum before anything is written.
fn start_writer(etcd: &Etcd, name: &str) -> Writer {
    let writer = Writer::start(etcd, name);
    writer.writes(20);
    writer
}

/// Stops a writer and keeps its acknowledged writes for [`nothing_lost`].
#[track_caller]
fn stop_writer(writer: Writer) {
    ACKNOWLEDGED.lock().unwrap().extend(writer.finish().acknowledged);
}

/// The cluster is healthy, and all members have the same data.
#[track_caller]
fn in_sync(lab: &Lab) {
    lab.until_status("healthy", is_healthy);
    same_data(lab);
}

/// All members report the same hash of their data. Nothing may be written at the same time.
#[track_caller]
fn same_data(lab: &Lab) {
    let text = lab.inventory.text();
    let members: Vec<&str> =
        lab.hosts.keys().map(String::as_str).filter(|host| text.contains(*host)).collect();
    until("every member holds the same data", || {
        let mut hashes = Vec::new();
        for member in &members {
            let text = lab.try_exec(member, "etcdctl endpoint hashkv -w json")?;
            let answer: Value = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
            hashes.push(answer[0]["HashKV"]["hash"].as_u64().ok_or(text)?);
        }
        if hashes.iter().all(|hash| *hash == hashes[0]) { Ok(()) } else { Err(format!("{hashes:?}")) }
    });
}

/// Waits until `status` reports this verdict for etcd. `can_lose`: how many more members may fail.
#[track_caller]
fn expect_verdict(lab: &Lab, verdict: &str, can_lose: u64) -> Value {
    // The remaining members may need an election first, and until then they have no quorum.
    let status = lab.until_status(verdict, |status| {
        status["etcd"]["verdict"] == verdict && !status["etcd"]["quorum"]["can_lose"].is_null()
    });
    assert_eq!(status["etcd"]["quorum"]["can_lose"], can_lose, "{}", brief(&status));
    status
}

/// `status` must give this reason why a member is not healthy.
#[track_caller]
fn expect_reason(status: &Value, member: &str, words: &str) {
    let all = status["etcd"]["members"].as_array().unwrap();
    let row = all.iter().find(|row| row["name"] == member).unwrap_or_else(|| panic!("no {member}: {all:?}"));
    assert!(row["why"].as_str().is_some_and(|why| why.contains(words)), "no `{words}` for {member}: {row}");
    // Only a learner can be healthy and still have a reason.
    assert!(row["healthy"] != true || row["learner"] == true, "{row}");
}
