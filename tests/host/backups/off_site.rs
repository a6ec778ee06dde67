//! Off-site copies. The lab tests them with SFTP and S3.

use std::fs;

use super::site::{DAY, FOREIGN, HOUR, Host, Kind, Names, OWN, assert_fails};

const REAL_PROGRAMS: &str = "unset -f rclone age env timeout";
const PASSWORD: &str = "poison-password";

fn copy_after(host: &mut Host, seconds: i64) -> String {
    let name = host.back_up_after(seconds);
    host.copy().unwrap();
    name
}

#[test]
fn copies_of_another_installation_are_reported_but_not_counted_or_deleted() {
    let mut host = Host::new(Kind::Objects);
    let mut drill = host.neighbour("drill", FOREIGN);
    let first = copy_after(&mut host, 0);
    let foreign = copy_after(&mut drill, 100 * DAY);
    assert_eq!(drill.facts().foreign_copy, None);
    let second = copy_after(&mut host, 100 * DAY + HOUR);
    assert_eq!(host.copied(), [first, foreign, second].into());
    assert_eq!(host.facts().foreign_copy.unwrap().age, 3600);
    host.now += 2 * DAY;
    assert_eq!(host.facts().foreign_copy, None);
}

#[test]
fn a_run_with_a_wrong_clock_deletes_nothing_and_stops_no_copy() {
    for kind in [Kind::Objects, Kind::AuditLog] {
        let mut host = Host::new(kind);
        let names: Names = [1, 1, 1, 1, 60, -59].map(|days| copy_after(&mut host, days * DAY)).into();
        // Of the audit log, a host keeps only the backups that no later one contains, and the newest three.
        assert_eq!(host.backups().len(), if kind == Kind::AuditLog { 4 } else { names.len() });
        assert_eq!(host.copied(), names);
        let future = host.facts().future;
        assert!(
            future.len() == 2 && future.iter().all(|name| name.contains(names.last().unwrap())),
            "{future:?}"
        );
    }
}

#[test]
fn storage_may_forbid_deleting() {
    let mut host = Host::new(Kind::Objects);
    host.fault = "remove() { false; }";
    let names = [50 * DAY; 4].map(|seconds| copy_after(&mut host, seconds));
    assert_eq!(host.copied(), names.into());
    assert_eq!((host.copies().len(), host.facts().copy_failure), (4, None));
}

#[test]
fn a_partial_upload_is_no_copy() {
    let mut host = Host::new(Kind::Objects);
    host.back_up_after(0);
    host.fault = r#"store() { head -c 100 "$1" >"$2"; false; }"#;
    assert_fails(host.copy(), "cannot copy");
    host.fault = "";
    let name = copy_after(&mut host, 60);
    assert_eq!(host.copied(), [name].into());
}

#[test]
fn copies_of_earlier_versions_are_shown_and_never_deleted() {
    let mut host = Host::new(Kind::Objects);
    let old = host.back_up_after(-HOUR);
    host.remove_identity(&old);
    let files = ["kuboard-20240229T000000Z-a.tar.age", "kuboard-20261217T115900Z-a.tar.age"];
    for file in files {
        fs::write(host.shared("copies").join(file), "").unwrap();
    }
    host.now += HOUR;
    host.copy().unwrap();
    assert_eq!(host.facts().newest_copy.unwrap().age, 60);
    let names = [50 * DAY; 3].map(|seconds| copy_after(&mut host, seconds));
    let newest = host.facts().newest_copy.unwrap();
    assert!(
        newest.age == 0 && newest.name.contains(&format!("{}_{OWN}_g0_l2_r14_b", names[2])),
        "{newest:?}"
    );
    assert!(files.iter().all(|file| host.copies().contains(*file)));
}

#[test]
fn newest_copy_of_format_2_is_known_until_the_next_copy() {
    let mut host = Host::new(Kind::Objects);
    let report = format!("{} s3:bucket/kuboard/kuboard-20261217T120000Z-a.tar.age\n", host.now);
    fs::create_dir_all(host.store()).unwrap();
    fs::write(host.store().join("copy-newest"), report).unwrap();

    host.back_up_after(60);
    assert_eq!(host.facts().newest_copy.map(|copy| copy.age), Some(60));

    host.copy().unwrap();
    assert_eq!(host.facts().newest_copy.map(|copy| copy.age), Some(0));
}

#[test]
#[ignore = "needs rclone and age"]
fn one_host_copies_and_another_takes_over() {
    let mut a = Host::new(Kind::Objects);
    a.fault = REAL_PROGRAMS;
    let mut b = a.neighbour("b", OWN);
    let mut expected = Names::from([copy_after(&mut a, 0), copy_after(&mut b, 6 * HOUR)]);
    let skipped = copy_after(&mut a, 8 * HOUR);
    assert_eq!(a.copied(), expected);
    a.copy_with(&["now"]).unwrap();
    expected.insert(skipped);
    assert_eq!(a.copied(), expected);
}

#[test]
#[ignore = "needs rclone and age"]
fn the_last_copy_with_users_is_never_deleted() {
    let mut host = Host::new(Kind::Objects);
    host.fault = REAL_PROGRAMS;
    copy_after(&mut host, 0);
    let mut expected = Names::from([copy_after(&mut host, DAY)]);
    host.lineage = 0;
    expected.extend([50 * DAY; 3].map(|seconds| copy_after(&mut host, seconds)));
    assert_eq!(host.copied(), expected);
    assert!(host.copies().last().unwrap().ends_with(".no-users.tar.age"));
}

#[test]
#[ignore = "needs rclone and age"]
fn failures_are_recorded_without_passwords() {
    let mut host = Host::new(Kind::Objects);
    host.fault = REAL_PROGRAMS;
    host.back_up_after(0);
    // The port is reserved, but refuses connections.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    let config = host.state("secrets/rclone-config");
    let storage = format!(
        "[s3]\ntype = s3\naccess_key_id = lab\nendpoint = http://{address}/{PASSWORD}\nsecret_access_key = {PASSWORD}\n"
    );
    fs::write(&config, storage).unwrap();
    let error = host.copy().unwrap_err();
    assert!(error.contains("connection refused") && !error.contains(PASSWORD), "{error}");
    assert!(error.starts_with(&host.facts().copy_failure.unwrap().reason));
    fs::write(&config, "[s3]\ntype = local\n").unwrap();
    host.copy().unwrap();
    assert_eq!(host.facts().copy_failure, None);
}
