//! The manual's six hosts and two balancers: built, observed, changed, damaged, and booted after a power failure.

pub mod again;
mod change;
mod cold;
mod faults;
mod fresh;
mod logins;
mod secrets;
mod services;
mod strict_audit;

use crate::course::Course;
use crate::failover::cells::Layout;
use crate::failover::holder;
use crate::inventory::without_tls;
use crate::lab::{Image, Lab};
use crate::predicted;

/// The members.
const MEMBERS: [&str; 3] = ["etcd1", "etcd2", "etcd3"];
/// The replicas' hosts.
const REPLICAS: [&str; 2] = ["kuboard-1", "kuboard-2"];
/// The balancers.
const BALANCERS: [&str; 2] = ["lb-1", "lb-2"];

#[test]
#[ignore = "needs root and Docker"]
fn eight_hosts() {
    // This is the cluster of Kuboard's manual, which has no TLS.
    let lab = Lab::boot("separate_hosts", "10.99.20", Image::Full, "eight", |text| without_tls(&text));
    let mut course = Course::new(&lab);
    course.must("check reports that bare hosts are ready, and changes nothing", fresh::check);
    course.early("plan gives a reason for every step", fresh::plan);
    course.early("plan prints a configuration for the user's own balancer", fresh::external_balancer);
    course.early("a foreign file and a port that is in use block up", fresh::foreign);
    course.early("the facts of the bare hosts are saved", predicted::before);
    course.must("up builds the cluster", fresh::up);
    course.step("the hosts match the predicted effects of the plan", predicted::matches_hosts);
    course.step("etcd has formed a cluster without a restart", services::etcd);
    course.step("QuestDB requires its password and does not expose its console", services::questdb);
    course.step("the replicas and the floating address answer", services::kuboard);
    course.step("secrets are only where they are needed", secrets::only_where_needed);
    course.step("a second up changes nothing, with one connection and one command per host", again::up);
    course.step("status is healthy", again::status);
    course.step("status reports a host that hangs", faults::paused);
    course.step("logins work although the host of a follower is silent", faults::silent_follower);
    // Before the cells: they restart HAProxy, and then the time of its file already shows the drift.
    course.step(
        "HAProxy is reloaded if it runs with its previous configuration",
        logins::previous_configuration,
    );
    holder::sample(&mut course, Layout::Apart);
    course.step("the host of a member fails during writes, and the member rejoins", faults::member);
    course
        .step("a terminal stays open while etcd loses its leader and its quorum", logins::terminal_survives);
    course.step("a replica that cannot reach etcd gets no new connections", logins::cut_off_replica);
    course.step("a changed floating address answers before the old one is removed", logins::changed_address);
    course.step("a removed balancer behind a firewall blocks up", logins::hidden_balancer);
    course.step("a changed etcd setting restarts one member after the other", change::etcd_setting);
    course.step(
        "up finishes a run that was killed between a file and its restart",
        change::killed_before_restart,
    );
    course.step("stopped members are started again, not created again", faults::stopped);
    course.step("missing data blocks up", faults::data_missing);
    course.step("a changed heap restarts only QuestDB", change::heap);
    course.step("requests are refused while a strict audit log is down", strict_audit::refuses);
    course.step("a changed port restarts the balancers and the replicas", change::port);
    course.step("all hosts recover from a power failure without help", cold::boot);
    course.end();
}
