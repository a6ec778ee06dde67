//! Boots the hosts for edits, and provides what the edits name: ports, addresses, files and digests.

use std::fmt::Write as _;
use std::process::Command;

use world::edits::catalogue::Values;
use world::edits::layout::Layout;

use crate::docker_archive::ARCH;
use crate::lab::{Image, Lab};
use crate::{backups, net};

/// Boots the hosts of a layout and its spare hosts. The inventory has the README's release of etcd.
pub fn boot(name: &'static str, network: &'static str, layout: Layout) -> (Lab, Values) {
    let mut hosts = "\nhosts:\n".to_owned();
    for (host, number) in layout.spares() {
        let _ = writeln!(hosts, "  {host}: {network}.{number}");
    }
    let lab = Lab::boot(name, network, Image::Full, layout.topology(), |text| {
        text.replacen("\nhosts:\n", &hosts, 1)
    });
    prepare(&lab, lab.hosts.keys());

    let values = values(&lab, network);
    lab.inventory.upgrade_etcd();
    (lab, values)
}

pub fn prepare<'h>(lab: &Lab, hosts: impl IntoIterator<Item = &'h String>) {
    lab.exec_all(hosts, include_str!("prepare.sh"));
}

/// Writes the files that edits name, and collects the digests.
fn values(lab: &Lab, network: &str) -> Values {
    let mut script = Command::new("sh");
    script.args(["-c", include_str!("files.sh"), "files.sh", network]).current_dir(lab.file(""));
    let written = script.output().unwrap();
    assert!(written.status.success(), "{written:?}");

    let digests = String::from_utf8(net::download(&lab.mirror(), 80, "/SHA256SUMS")).unwrap();
    let digest_of = |name: &str| digests.lines().find(|line| line.contains(name)).unwrap()[..64].to_owned();
    Values {
        arch: ARCH,
        other_address: 30,
        other_tls: "none",
        certificate: "site.pem",
        network: network.to_owned(),
        etcd_3_5_6_digest: digest_of(&format!("etcd-v3.5.6-linux-{ARCH}")),
        etcd_3_5_digest: lab.inventory.newest_etcd().1,
        etcd_3_6: lab.inventory.etcd_3_6(),
        questdb_without_java_digest: digest_of("no-jre"),
        next_image_digest: String::from_utf8(written.stdout).unwrap().trim().to_owned(),
        recipient: backups::recipient(),
    }
}
