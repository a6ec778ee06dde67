//! Seeded walks from one inventory to the next. Each round makes up to three edits, and may meet an accident. `KUBOARD_HA_SEED=N`
//! sets the seed of the first walk.

mod clusters;
mod round;

use std::panic::catch_unwind;

use kuboard_ha::internals::resource::HostName;
use kuboard_ha::internals::run::RunResult;
use serde_json::{Value, json};
use world::cache::Cache;
use world::edits::catalogue::{self, Values};
use world::edits::layout::Layout;
use world::edits::tree;
use world::edits::walk::{Fault, Operation, Start, Walk};
use world::sampling;

use super::rules::{Command, History};
use super::site::Site;
use clusters::{first, load};
use round::{Round, assert_settled, succeeds, write_inventory};

#[test]
fn any_inventory_follows_that_of_three_hosts() {
    walks(Layout::Together);
}

#[test]
fn any_inventory_follows_that_of_separate_hosts() {
    walks(Layout::Apart);
}

#[test]
fn former_members_return_to_a_restored_or_stopped_cluster() {
    let (three, one) = (first(Layout::Together), with_one_member());
    let mut shrunk = built(&three);
    assert!(
        Round::without_accident(three.clone(), one.clone(), Start::Running, Operation::Up).play(&mut shrunk)
    );
    let mut restored = History::of(shrunk.site.clone());
    assert!(
        Round::without_accident(one.clone(), one.clone(), Start::Running, Operation::Restore)
            .play(&mut restored)
    );

    // The former members keep the record of this uninstallation.
    let mut reinstalled = History::of(shrunk.site.clone());
    let round = Round::without_accident(one.clone(), one.clone(), Start::Uninstalled, Operation::Up);
    assert!(round.play(&mut reinstalled));

    for (earlier, start) in [
        (&restored, Start::Down),
        (&restored, Start::Running),
        (&shrunk, Start::Uninstalled),
        (&shrunk, Start::Broken(Fault::LostQuorum)),
        (&reinstalled, Start::Broken(Fault::LostQuorum)),
    ] {
        let round = Round::without_accident(one.clone(), three.clone(), start, Operation::Up);
        assert!(round.play(&mut History::of(earlier.site.clone())), "{round}");
    }
}

#[test]
fn member_that_leaves_while_uninstalled_keeps_no_copies_of_secrets() {
    let (three, mut one) = (first(Layout::Together), with_one_member());
    // The round restores a backup of this host.
    one["etcd"]["hosts"] = json!(["node-1"]);
    let mut history = built(&three);
    let backup_copies = |history: &History, host: &str| {
        let facts = history.site.world.observe();
        facts.host(&HostName::new(host)).unwrap().secrets.keys().filter(|id| id.is_copy()).count()
    };
    assert_eq!(backup_copies(&history, "node-2"), 5);

    assert!(Round::without_accident(three, one, Start::Uninstalled, Operation::Restore).play(&mut history));

    assert_eq!([backup_copies(&history, "node-1"), backup_copies(&history, "node-2")], [5, 0]);
}

#[test]
fn former_members_with_tls_return_to_a_cluster_without_it() {
    let (mut three, mut one) = (first(Layout::Together), with_one_member());
    (three["etcd"]["tls"], one["etcd"]["tls"]) = ("peers".into(), "none".into());
    let mut history = built(&three);

    for (before, after) in [(&three, &one), (&one, &three)] {
        let round = Round::without_accident(before.clone(), after.clone(), Start::Running, Operation::Up);
        assert!(round.play(&mut history), "{round}");
    }
}

#[test]
fn restore_stops_the_members_that_leave_with_it() {
    let (three, one) = (first(Layout::Together), with_one_member());
    let mut history = built(&three);
    succeeds(&mut history, &Command::Backup);
    let backup = history.site.backups[&HostName::new("node-2")].last().unwrap().clone();

    write_inventory(&mut history, &one, &three);
    history.site.killed_at = Some("restore.end@node-3");
    assert_eq!(history.execute(&Command::Restore(backup)).result, RunResult::Interrupted);
    assert!(!history.site.world.has_quorum(&HostName::new("node-1")));

    write_inventory(&mut history, &three, &one);
    succeeds(&mut history, &Command::Up);
    assert_settled(&mut history);
}

#[test]
fn host_of_an_undone_replacement_gets_rules_for_the_member_that_returns() {
    let (before, mut after) = (first(Layout::Together), first(Layout::Together));
    after["etcd"]["hosts"] = json!(["node-1", "node-2", "node-4"]);
    let mut history = built(&before);
    succeeds(&mut history, &Command::Backup);
    let restore = Command::Restore(history.site.backups[&HostName::new("node-1")].last().unwrap().clone());
    succeeds(&mut history, &Command::Uninstall);

    write_inventory(&mut history, &after, &before);
    history.kill_at("etcd.stop@node-2", &restore);

    write_inventory(&mut history, &before, &after);
    succeeds(&mut history, &restore);
    assert_settled(&mut history);
}

#[test]
fn former_members_do_not_replace_all_present_ones() {
    let (three, one) = (first(Layout::Together), with_one_member());
    let mut history = built(&three);
    assert!(Round::without_accident(three, one.clone(), Start::Running, Operation::Up).play(&mut history));

    let mut former = one.clone();
    former["etcd"]["hosts"] = json!(["node-1", "node-3", "node-4"]);
    write_inventory(&mut history, &former, &one);
    let finding = history.is_refused(&Command::Up, "etcd.served-before");
    assert!(finding.message.starts_with("The etcd data is on node-2,"), "{}", finding.message);
}

#[test]
fn first_backup_gets_its_off_site_copy_in_the_same_run() {
    let (three, mut one) = (first(Layout::Together), with_one_member());
    let mut history = built(&three);
    let edits = catalogue::everyday(Layout::Together, &Values::simulated());
    world::merge(&mut one, &edits.iter().find(|edit| edit.name == "off-site copies").unwrap().patch);

    assert!(Round::without_accident(three, one, Start::Running, Operation::Up).play(&mut history));
    assert_eq!(history.site.copies.len(), 1);
}

#[test]
fn first_outgoing_rules_of_a_host_wait_until_its_replica_has_left() {
    let (mut before, mut after) = (first(Layout::Together), first(Layout::Together));
    before["kuboard"]["hosts"] = json!(["node-1", "node-2"]);
    after["kuboard"]["hosts"] = json!(["node-3"]);

    // As after a run of 1.4 that was killed.
    let mut history = built(&before);
    let unit = "kuboard-ha-outgoing.service";
    for event in [
        format!("stop {unit}"),
        format!("delete /etc/systemd/system/{unit}"),
        "delete /etc/kuboard-ha-outgoing.sh".to_owned(),
    ] {
        world::events::apply_event(&mut history.site.world, &format!("{event} node-2"));
    }

    write_inventory(&mut history, &after, &before);
    succeeds(&mut history, &Command::Up);
    assert_settled(&mut history);
}

#[test]
fn replica_is_replaced_during_each_outage() {
    let (before, mut after) = (first(Layout::Together), first(Layout::Together));
    after["kuboard"]["hosts"] = json!(["node-2", "node-3", "node-4"]);
    let running = built(&before);

    for fault in [Fault::FailingLogins, Fault::LostQuorum, Fault::StoppedDocker, Fault::EditedFile] {
        let round =
            Round::without_accident(before.clone(), after.clone(), Start::Broken(fault), Operation::Up);
        assert!(round.play(&mut History::of(running.site.clone())), "{round}");
    }
}

#[test]
fn edited_files_block_nothing_after_an_uninstallation_or_a_lost_role() {
    let (before, mut after) = (first(Layout::Together), first(Layout::Together));
    for section in ["etcd", "kuboard", "load_balancer"] {
        after[section]["hosts"] = json!(["node-2", "node-3", "node-4"]);
    }
    after["questdb"]["host"] = "node-2".into();
    let running = built(&before);

    for start in [Start::Running, Start::Uninstalled] {
        let mut history = History::of(running.site.clone());
        let mut there = Round::without_accident(before.clone(), after.clone(), start, Operation::Up);
        there.drawn.part = 1;
        let back = Round::without_accident(after.clone(), before.clone(), Start::Running, Operation::Up);
        assert!(there.play(&mut history) && back.play(&mut history), "{start:?}");
    }
}

#[test]
fn members_leave_a_cluster_without_quorum_in_two_runs() {
    let (three, one) = (first(Layout::Together), with_one_member());
    let running = built(&three);

    for victim in 0..3 {
        let start = Start::Broken(Fault::LostQuorum);
        let mut round = Round::without_accident(three.clone(), one.clone(), start, Operation::Up);
        round.drawn.victim = victim;
        assert!(round.play(&mut History::of(running.site.clone())), "{victim}");
    }
}

#[test]
fn key_of_an_undone_edit_is_not_copied_for_the_backups() {
    let (plain, edits) =
        (first(Layout::Together), catalogue::everyday(Layout::Together, &Values::simulated()));
    let https = tree::patched(&plain, &edits.iter().find(|edit| edit.name == "HTTPS").unwrap().patch);
    let mut history = built(&plain);

    write_inventory(&mut history, &https, &plain);
    history.kill_at("backup.install", &Command::Up);
    write_inventory(&mut history, &plain, &https);

    succeeds(&mut history, &Command::Up);
    assert_settled(&mut history);
}

#[test]
fn former_member_keeps_copying_its_audit_log() {
    let mut edits = catalogue::everyday(Layout::Together, &Values::simulated());
    edits.retain(|edit| ["off-site copies", "another schedule of backups"].contains(&edit.name));
    let [three, one] = [first(Layout::Together), with_one_member()]
        .map(|start| edits.iter().fold(start, |inventory, edit| tree::patched(&inventory, &edit.patch)));
    let mut history = built(&three);

    write_inventory(&mut history, &one, &three);
    succeeds(&mut history, &Command::Up);

    assert!(!history.site.jobs.iter().any(|job| job == "secret.rclone-config@node-1"), "{}", history.log);
    assert_settled(&mut history);
}

#[test]
fn replicas_change_their_port_although_a_killed_run_has_not_reloaded_haproxy() {
    for (layout, balancer) in [(Layout::Together, "node-1"), (Layout::Apart, "lb-1")] {
        let (before, mut after) = (first(layout), first(layout));
        after["kuboard"]["http_port"] = 8080.into();
        let mut history = built(&before);

        write_inventory(&mut history, &after, &before);
        let kill = format!("run-killed-before balancer.haproxy@{balancer} unit unit:haproxy.service");
        world::events::apply_event(&mut history.site.world, &kill);

        succeeds(&mut history, &Command::Up);
        assert_settled(&mut history);
    }
}

#[test]
fn deleted_etcd_watch_is_forgotten_when_the_proxy_replaces_it() {
    let (mut before, mut after) = (first(Layout::Together), first(Layout::Together));
    before["etcd"]["tls"] = "none".into();
    after["etcd"]["tls"] = "all".into();

    for file in ["/etc/systemd/system/kuboard-etcd-watch.service", "/usr/local/libexec/kuboard-etcd-watch"] {
        let mut history = built(&before);
        world::events::apply_event(&mut history.site.world, &format!("delete {file} node-2"));

        write_inventory(&mut history, &after, &before);
        succeeds(&mut history, &Command::Up);
        assert_settled(&mut history);
    }
}

fn with_one_member() -> Value {
    let mut tree = first(Layout::Together);
    tree["etcd"]["hosts"] = json!(["node-2"]);
    tree
}

fn built(tree: &Value) -> History {
    static SITES: Cache<Site> = Cache::empty();
    History::of(SITES.get(tree, || {
        let mut history = History::of(Site::bare(&load(tree, tree).unwrap()));
        history.site.observes_as_up = true;
        succeeds(&mut history, &Command::Up);
        history.site.clone()
    }))
}

fn walks(layout: Layout) {
    let first = sampling::seed();
    let count = sampling::count("KUBOARD_HA_MODEL_WALKS", 1, 12);
    let seeds = (0..count).map(|index| first.wrapping_add(index));

    let failed: Vec<u64> = seeds.filter(|seed| catch_unwind(|| walk(layout, *seed)).is_err()).collect();
    assert!(failed.is_empty(), "these values of KUBOARD_HA_SEED fail: {failed:?}");
}

fn walk(layout: Layout, seed: u64) {
    let mut history = built(&first(layout));
    history.note(&format!("{layout:?}, KUBOARD_HA_SEED={seed}"));
    let mut walk = Walk::new(first(layout), layout, &Values::simulated(), seed);

    for _ in 0..sampling::count("KUBOARD_HA_MODEL_ROUNDS", 4, 15) {
        let (drawn, next) = walk.draw(|tree| load(tree, tree).is_ok());
        let round = Round { before: walk.inventory(&walk.applied), after: walk.inventory(&next), drawn };
        history.note(&format!("== {}: {round}", walk.changes(&next)));

        if round.play(&mut history) {
            walk.applied = next;
        }
    }
}
