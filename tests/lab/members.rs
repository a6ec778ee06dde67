//! Members that lose their data.

use crate::etcd::Etcd;
use crate::lab::Lab;
use crate::load::{finish_up, kill_up, under_load};

pub fn wipe(lab: &Lab, host: &str) {
    lab.exec(host, "systemctl stop etcd; find /var/lib/etcd -mindepth 1 -delete");
}

pub fn replace(lab: &Lab, host: &str) {
    let status = || Etcd::status(lab.address(host)).unwrap();
    let before = status();
    under_load(lab, &format!("replace-{host}"), || {
        wipe(lab, host);
        kill_up(lab, "etcd.join", 1);
        finish_up(lab);
    });
    let after = status();
    assert_ne!(after["header"]["member_id"], before["header"]["member_id"]);
    assert_eq!(after["version"], before["version"]);
}
