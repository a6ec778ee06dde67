//! Two or three of three members lost their data.

use super::finding::{expect_blocked, explained};
use super::{DATA, MEMBERS, etcd, expect_verdict, members, start_writer, up_repairs};
use crate::checks::brief;
use crate::lab::Lab;
use crate::writer::Writer;

/// The last member runs without quorum.
pub fn lost(lab: &Lab) {
    continue_with_the_last(lab, "quorum-lost", "true");
}

/// The last member was started again without quorum, so it answers nothing.
pub fn lost_and_restarted(lab: &Lab) {
    continue_with_the_last(lab, "quorum-lost-again", "systemctl restart --no-block etcd");
}

/// The printed command restores the quorum without losing anything that the last member has.
fn continue_with_the_last(lab: &Lab, writes: &str, then: &str) {
    let before = start_writer(&etcd(lab), writes);
    let written = before.finish();
    // A follower learns only with the next heartbeat that the last write was committed.
    super::same_data(lab);
    let two = ["node-2", "node-3"].map(str::to_owned);
    lab.exec_all(&two, &format!("systemctl kill -s KILL etcd; systemctl stop etcd; rm -r {DATA}/member"));
    lab.exec("node-1", then);
    let status = expect_verdict(lab, "lost-quorum", 0);
    assert_eq!(status["verdict"], "down", "{}", brief(&status));
    let findings = expect_blocked(lab, &MEMBERS, &["--yes"]);
    assert_eq!((findings.len(), findings[0].code.as_str()), (1, "etcd.lost-quorum"), "{findings:?}");
    // The newest data comes first, then the backups.
    let first = findings[0].hint.lines().find(|line| line.contains("--restore"));
    assert!(first.is_some_and(|line| line.contains(" --restore node-1")), "{findings:?}");
    lab.run(&["up", "--restore", "node-1", "--yes"]).exits(0);
    let after = Writer::start(&etcd(lab), &format!("after-{writes}"));
    up_repairs(lab, &[], after);
    let lost = etcd(lab).missing(&format!("/kuboard-ha-lab/{writes}/"), &written.acknowledged);
    assert!(lost.is_empty(), "acknowledged writes are lost: {lost:?}");
}

/// All keys of a running cluster are deleted. `status` reports `down`, `up` changes nothing, and the command that it prints brings the
/// data back.
pub fn emptied(lab: &Lab) {
    let before = start_writer(&etcd(lab), "before-the-deletion");
    super::stop_writer(before);
    // A follower learns only with the next heartbeat that the last write was committed.
    super::same_data(lab);
    lab.run(&["backup"]).exits(0);
    lab.exec("node-1", "etcdctl del --prefix ''");
    let status = expect_verdict(lab, "emptied", 1);
    assert_eq!(status["verdict"], "down", "{}", brief(&status));
    let findings = expect_blocked(lab, &MEMBERS, &["--yes"]);
    assert_eq!((findings.len(), findings[0].code.as_str()), (1, "etcd.emptied"), "{findings:?}");
    lab.run(&["up", "--restore", "newest", "--yes"]).exits(0);
    let after = Writer::start(&etcd(lab), "after-the-restore");
    up_repairs(lab, &[], after);
    super::nothing_lost(lab);
}

/// A member was restored by hand without its peer address, so the others cannot join it. The printed commands correct this.
pub fn restored_alone(lab: &Lab) {
    super::same_data(lab);
    lab.exec("node-1", "etcdctl snapshot save /root/etcd.db");
    let two = ["node-2", "node-3"].map(str::to_owned);
    lab.exec(
        "node-1",
        &format!(
            "systemctl stop etcd; etcdutl snapshot restore /root/etcd.db --data-dir /root/alone; mv {DATA}/member \
             /root/before-alone; cp -r /root/alone/member {DATA}/; chown -R etcd: {DATA}/member; systemctl start etcd"
        ),
    );
    let split = expect_blocked(lab, &MEMBERS, &["--yes"]);
    assert_eq!(split[0].code, "etcd.split", "{split:?}");
    lab.exec_all(
        &two,
        split[0].commands("to keep cdf818194e3a8c32, run this on node-2 and node-3:\n  ", "\n"),
    );
    lab.exec("node-1", split[0].commands("\nand on node-1:\n  ", "\n"));
    let findings = expect_blocked(lab, &MEMBERS, &["--yes"]);
    assert_eq!((findings.len(), findings[0].code.as_str()), (1, "etcd.peer-address"), "{findings:?}");
    lab.exec("node-1", findings[0].commands("on node-1:\n  ", "\n"));
    let after = Writer::start(&etcd(lab), "joined-again");
    up_repairs(lab, &[], after);
    super::nothing_lost(lab);
}

/// All data is lost. With the commands of `kuboard-ha explain`, `up` builds a new cluster, which must have another
/// id than the old one.
pub fn new_cluster(lab: &Lab) {
    let old = cluster(lab);
    lab.exec_all(
        &members(),
        &format!("systemctl kill -s KILL etcd; systemctl stop etcd; rm -r {DATA}/member"),
    );
    let status = expect_verdict(lab, "data-missing", 0);
    assert_eq!(status["verdict"], "down", "{}", brief(&status));
    let findings = expect_blocked(lab, &MEMBERS, &["--yes"]);
    assert_eq!(findings.len(), 3, "{findings:?}");
    lab.exec("node-1", &explained("etcd.data-missing", "# and on each Kuboard host"));
    let forget = explained("etcd.data-missing", "To start over without a backup, on each member host");
    for finding in findings {
        assert_eq!(finding.code, "etcd.data-missing", "{finding:?}");
        lab.exec(&finding.host, &forget);
    }
    lab.up();
    super::in_sync(lab);
    assert!(
        etcd(lab).version("/kuboard-ha-lab/after-quorum-lost/000000") == 0,
        "the new cluster must be empty"
    );
    assert_ne!(old, cluster(lab), "with the same id, a member with an old disk could join");
}

/// The recorded cluster id.
pub fn cluster(lab: &Lab) -> String {
    lab.exec("node-1", "sed -n 's/^etcd cluster-id //p' /var/lib/kuboard-ha/kuboard/manifest")
}
