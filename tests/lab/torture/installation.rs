//! Power cuts and full disks while dpkg works on a bare host, and the states of a host in which it cannot work.

use std::fs;

use crate::checks::healthy;
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::poll::until;
use crate::tool::Running;
use crate::{closed_network, docker_archive};

const HOST: &str = "node-1";
/// Lines of dpkg's status. They leave a runtime without its package, a client without its unit, and units that cannot start.
const MOMENTS: [&str; 5] = [
    "containerd: half-installed",
    "docker.io: unpacked",
    "docker.io: half-installed",
    "haproxy: half-configured",
    "docker.io: half-configured",
];

#[test]
#[ignore = "needs root and Docker"]
fn with_package_sources() {
    let lab = Lab::boot_on("torture/sources", "10.99.35", Image::Bare, Some("3G"), "one", |text| text);
    let mut course = Course::new(&lab);
    course.early("check names a package that somebody has left broken", foreign_damage);
    course.early("check blocks if dpkg cannot run scripts, or the packages will not fit", unsuitable_disks);
    course.early("check names the unit files that keep Docker from starting", leftover_units);
    interruptions(&mut course, |_| {});
    course.end();
}

#[test]
#[ignore = "needs root and Docker"]
fn with_a_bundle() {
    let lab = Lab::boot_on("torture/bundle", "10.99.38", Image::Bare, Some("3G"), "one", |text| text);
    let mut course = Course::new(&lab);
    course.must("the inventory names a bundle that was packed again", |lab| {
        make_bundle(lab);
        closed_network::close(lab, HOST);
        foreign_damage(lab);
    });
    interruptions(&mut course, |lab| closed_network::close(lab, HOST));
    course.early("later runs need the bundle only to install, and name it", second_day);
    course.end();
}

/// `make torture` cuts the power at all moments. `after_boot` prepares the host after each of its starts.
fn interruptions(course: &mut Course<'_>, after_boot: fn(&Lab)) {
    let cuts = std::env::var("KUBOARD_HA_CUTS").map_or(1, |text| text.parse().unwrap());
    for moment in &MOMENTS[..cuts] {
        course.early(&format!("one up finishes after a power cut at {moment}"), |lab| {
            let up = stopped_at(lab, moment, after_boot);
            lab.hosts_do("kill", &[HOST]);
            assert_ne!(up.finish().code, Some(0));
            lab.hosts_do("start", &[HOST]);
            lab.hosts_do("wait", &[HOST]);
            after_boot(lab);
            is_finished_by_one_up(lab);
        });
    }

    course.early("one up finishes after a full disk", |lab| {
        let up = stopped_at(lab, MOMENTS[0], after_boot);
        lab.hosts_do("fill", &[HOST]);
        lab.exec(HOST, "kill -CONT $(pidof dpkg)");
        let failed = up.finish().exits(6);
        failed.finds("disk.full").says("No space left on device");
        assert!(!failed.has_said(r"\x0d") && !failed.has_said("Reading database"), "{}", failed.transcript());
        lab.hosts_do("free", &[HOST]);
        is_finished_by_one_up(lab);
    });
}

/// Starts the first `up` on a new host, and returns when dpkg has stopped at this line of its status.
fn stopped_at(lab: &Lab, moment: &str, after_boot: fn(&Lab)) -> Running {
    lab.renew();
    after_boot(lab);
    let script = include_str!("stop_dpkg.sh");
    lab.exec(
        HOST,
        &format!(
            "cat >/root/stop-dpkg <<'END'\n{script}END
             chmod +x /root/stop-dpkg && echo 'status: {moment}' >/run/stop-at
             echo 'status-logger=exec /root/stop-dpkg' >/etc/dpkg/dpkg.cfg.d/stop"
        ),
    );

    let up = lab.start(&["up", "-o", "plain"]);
    until("dpkg has stopped", || lab.try_exec(HOST, "test -e /run/stopped"));
    up
}

fn is_finished_by_one_up(lab: &Lab) {
    assert_ne!(lab.exec(HOST, "dpkg --audit 2>&1; true"), "", "the fault came too late");
    lab.up();
    healthy(lab);

    assert_eq!(lab.exec(HOST, "dpkg --audit && ls /var/lib/dpkg/updates"), "");
    assert_eq!(lab.exec(HOST, "dpkg -S $(command -v docker)"), "docker.io: /usr/bin/docker\n");
    assert_eq!(
        lab.exec(HOST, "systemctl is-active haproxy; systemctl is-enabled haproxy; true"),
        "inactive\ndisabled\n"
    );
    lab.exec(HOST, "test ! -e /opt/kuboard-ha/docker && test ! -e /var/lib/kuboard-ha/kuboard/transaction");
}

/// The findings that block `check`, as pairs of code and hint.
fn blockers(lab: &Lab) -> Vec<(String, String)> {
    let check = lab.run_json(&["check"]).exits(5).document();
    let blocked =
        check["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] == "blocked");
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    blocked.map(|finding| (text(&finding["code"]), text(&finding["hint"]))).collect()
}

/// `check` has only this block, and the last command of its hint removes it.
fn hint_repairs(lab: &Lab, code: &str) {
    let found = blockers(lab);
    assert!(found.len() == 1 && found[0].0 == code, "{found:?}");
    lab.exec(HOST, found[0].1.lines().last().unwrap());
}

fn foreign_damage(lab: &Lab) {
    lab.exec(
        HOST,
        "mkdir -p /root/lonely/DEBIAN && printf '%s\\n' 'Package: lonely' 'Version: 1' 'Architecture: all' 'Depends: absent' \
         'Maintainer: none' 'Description: none' >/root/lonely/DEBIAN/control && dpkg-deb -b /root/lonely && ! dpkg -i /root/lonely.deb",
    );
    lab.run_json(&["up"]).exits(5).finds("package.database").changes_nothing();
    hint_repairs(lab, "package.database");

    // A package that is held, or removed without its configuration, is in order.
    lab.exec(HOST, "apt-mark hold hostname");
    assert!(!lab.run(&["check"]).exits(0).has_found("docker.archive"));
}

fn unsuitable_disks(lab: &Lab) {
    lab.exec(HOST, "mount --bind /var/lib/dpkg /var/lib/dpkg && mount -o remount,bind,noexec /var/lib/dpkg");
    assert_eq!(blockers(lab)[0].0, "disk.noexec");
    lab.exec(HOST, "umount /var/lib/dpkg");

    let small = "cp -a /var/lib/dpkg /root/ && mount -t tmpfs -o size=30m none /var/lib/dpkg && cp -a /root/dpkg /var/lib/";
    lab.exec(HOST, small);
    assert_eq!(blockers(lab)[0].0, "disk.full");
    lab.exec(HOST, "umount /var/lib/dpkg");
}

fn leftover_units(lab: &Lab) {
    let write = |file: &str, line: &str| {
        let path = format!("/etc/systemd/system/{file}");
        lab.exec(HOST, &format!("mkdir -p $(dirname {path}) && printf '[Service]\\n{line}\\n' >{path}"));
    };

    write("docker.service", "ExecStart=/opt/kube/bin/dockerd");
    hint_repairs(lab, "unit.leftover");
    write("containerd.service.d/old.conf", "EnvironmentFile=/opt/kube/containerd.env");
    hint_repairs(lab, "unit.leftover");
    lab.exec(HOST, "systemctl mask docker.socket");
    hint_repairs(lab, "unit.masked");

    // The package brings this program, and the file is optional.
    write(
        "docker.service.d/own.conf",
        "ExecStart=\\nExecStart=/usr/sbin/dockerd -H fd://\\nEnvironmentFile=-/opt/none",
    );
    lab.run(&["check"]).exits(0);
}

fn make_bundle(lab: &Lab) {
    docker_archive::add(lab);
    let (made, unpacked) = (lab.file("made.tar"), lab.file("unpacked"));
    let make =
        ["bundle", "--to", made.to_str().unwrap(), "--arch", docker_archive::ARCH, "--packages-from", HOST];
    let document = lab.run_json(&make).exits(0).document();
    let contents = document["package_sets"][0]["contents"].as_array().unwrap();
    assert!(["age", "rclone"].iter().all(|name| contents.iter().any(|package| package["name"] == *name)));

    tar::Archive::new(fs::File::open(&made).unwrap()).unpack(&unpacked).unwrap();
    let mut again = tar::Builder::new(fs::File::create(lab.file("kuboard.tar")).unwrap());
    again.append_dir_all("unpacked", &unpacked).unwrap();
    again.finish().unwrap();
    lab.inventory.write(&(lab.inventory.text() + "bundle: kuboard.tar\n"));
}

fn second_day(lab: &Lab) {
    let (file, elsewhere) = (lab.file("kuboard.tar"), lab.file("elsewhere.tar"));
    fs::rename(&file, &elsewhere).unwrap();
    lab.up_changes_nothing();
    lab.exec(HOST, "dpkg --purge haproxy");
    lab.run_json(&["up"]).exits(8).finds("bundle.unusable").changes_nothing();
    fs::rename(&elsewhere, &file).unwrap();

    lab.inventory.edit("bundle: kuboard.tar\n", "");
    let option = format!("--bundle {}", file.display());
    lab.run(&["status"]).says(&option);
    let found = blockers(lab);
    assert!(found.len() == 1 && found[0].0 == "bundle.needed", "{found:?}");
    assert!(found[0].1.contains(&option) && found[0].1.contains("--packages-from"), "{found:?}");

    lab.run(&["up", "--bundle", file.to_str().unwrap()]).exits(0);
    healthy(lab);
}
