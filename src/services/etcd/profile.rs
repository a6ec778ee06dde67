//! Describes what a member runs on its host and what it needs there.

use super::config::quota;
use super::{ENV_FILE, HOME, UNIT, USER};
use crate::inventory::ports::ports_of;
use crate::inventory::{Inventory, Service};
use crate::profile::{Endpoint, Folder, Profile};
use crate::resource::HostName;
use crate::services::common::{MIB, state_folder};

/// The profile of the member on `host`.
pub fn profile(inventory: &Inventory, host: &HostName) -> Profile {
    let etcd = &inventory.etcd;
    let data = Folder {
        path: etcd.data_dir.clone(),
        needs: 512 * MIB,
        grows_to: quota(inventory),
        data: true,
        synced: true,
        programs: false,
    };
    let programs = Folder {
        path: HOME.to_owned(),
        needs: 150 * MIB,
        grows_to: 150 * MIB,
        programs: true,
        ..Folder::default()
    };

    let peer = |other: &HostName| Endpoint {
        host: other.clone(),
        address: inventory.address(other),
        port: etcd.peer_port,
    };

    Profile {
        title: Service::Etcd.title(),
        process: "etcd",
        user: USER,
        units: vec![UNIT.to_owned()],
        container: None,
        configuration: ENV_FILE,
        folders: vec![data, programs, state_folder(100 * MIB)],
        ports: ports_of(Service::Etcd, inventory, host),
        memory: 256 * MIB,
        needs: etcd.hosts.iter().filter(|other| *other != host).map(peer).collect(),
    }
}
