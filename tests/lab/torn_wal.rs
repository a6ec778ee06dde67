//! The write-ahead log of etcd 3.5.6 ends inside a record. A lab host loses no unsynced data in a power cut, so the test edits the file.

use serde_json::Value;

use crate::checks::is_healthy;
use crate::lab::Lab;
use crate::poll::until;

const WAL: &str = "/var/lib/etcd/member/wal";

/// Two kinds of damage that cause the same error are refused. A torn record is repaired.
pub fn single_member(lab: &Lab) {
    let host = "node-1";
    lab.exec(host, "etcdctl put /torn/older kept && etcdctl put /torn/single kept");
    until("the database has the key", || {
        lab.try_exec(host, "grep -q /torn/single /var/lib/etcd/member/snap/db")
    });
    let log = Log::after_kill(lab, host);
    lab.exec(host, &format!("cp {} /root/whole.wal", log.file));

    let older = log.frame_with(lab, "/torn/older");
    let wrong_length = format!(
        "truncate -s {} $file; printf '\\177' | dd of=$file bs=1 seek={} conv=notrunc status=none",
        log.end(),
        older + 2
    );
    for damage in [wrong_length, format!("truncate -s {} $file", older + 24)] {
        let digest = log.edit(lab, &damage);

        let failed = lab.run(&["up", "-o", "json"]).exits(6).last_event();
        assert_eq!(failed["failures"][0]["cause"]["code"], "etcd.corrupt-wal", "{failed:#}");
        assert_eq!(log.edit(lab, "systemctl stop etcd"), digest, "the file must not change");
        log.edit(lab, "cat /root/whole.wal >$file");
    }

    // The member is stopped, so only its start shows the damage.
    let torn = log.tear(lab);
    lab.run(&["up"]).exits(0);

    log.assert_repaired(lab, &torn, "/torn/single");
    lab.until_status("healthy", is_healthy);
}

/// Only the two damaged members have the last write, and they keep restarting as after a boot.
pub fn two_of_three(lab: &Lab) {
    lab.exec("node-1", "systemctl stop etcd");
    until("the key is written", || lab.try_exec("node-2", "etcdctl put /torn/two kept"));
    let logs = ["node-2", "node-3"].map(|host| Log::after_kill(lab, host));
    let torn = logs.each_ref().map(|log| log.tear(lab));
    lab.exec_all(&["node-1", "node-2", "node-3"].map(str::to_owned), "systemctl start --no-block etcd");
    lab.until_status("two torn logs", |status| torn_members(status) == 2);

    lab.run(&["up"]).exits(0);

    for (log, torn) in logs.iter().zip(&torn) {
        log.assert_repaired(lab, torn, "/torn/two");
    }
    lab.until_status("healthy", is_healthy);
}

fn torn_members(status: &Value) -> usize {
    let members = status["etcd"]["members"].as_array().into_iter().flatten();
    members.filter(|member| member["why"].as_str().is_some_and(|why| why.contains("torn"))).count()
}

/// The newest file of a stopped member.
struct Log {
    host: &'static str,
    file: String,
    /// The offset of each frame, and of the end of the last one.
    frames: Vec<u64>,
}

impl Log {
    fn after_kill(lab: &Lab, host: &'static str) -> Self {
        lab.exec(host, "systemctl kill -s KILL etcd; systemctl stop etcd");
        let file = lab.exec(host, &format!("ls {WAL}/*.wal | tail -n 1")).trim().to_owned();

        // Each line has 8 bytes. The first number of a frame is its length without the padding.
        let walk =
            "NR > next_frame { print (NR - 1) * 8; if (!$1) exit; next_frame = NR + int(($1 + 7) / 8) }";
        let offsets = lab.exec(host, &format!("od -An -v -tu4 -w8 {file} | awk '{walk}'"));
        Self { host, file, frames: offsets.lines().map(|line| line.parse().unwrap()).collect() }
    }

    fn end(&self) -> u64 {
        *self.frames.last().unwrap()
    }

    fn frame_with(&self, lab: &Lab, key: &str) -> u64 {
        let found = lab.exec(self.host, &format!("grep -abo {key} {} | tail -n 1 | cut -d: -f1", self.file));
        let position: u64 = found.trim().parse().unwrap();
        *self.frames.iter().rfind(|frame| **frame < position).unwrap()
    }

    /// Runs a script with `$file`, and returns the digest of the file afterwards.
    fn edit(&self, lab: &Lab, script: &str) -> String {
        lab.exec(self.host, &format!("file={}; {script}; sha256sum <$file", self.file))
    }

    /// Appends the first 32 bytes of a record with the size of an earlier one.
    fn tear(&self, lab: &Lab) -> String {
        let start =
            format!("dd if=$file bs=8 skip={} count=4 status=none", self.frame_with(lab, "/torn/") / 8);
        self.edit(lab, &format!("truncate -s {} $file; {start} >>$file", self.end()))
    }

    #[track_caller]
    fn assert_repaired(&self, lab: &Lab, torn: &str, key: &str) {
        assert_eq!(lab.exec(self.host, &format!("etcdctl get --print-value-only {key}")).trim(), "kept");
        assert_eq!(lab.exec(self.host, &format!("cat {}.torn-* | sha256sum", self.file)), torn);
    }
}
