//! Describes what QuestDB runs on its host, and what it needs there.

use super::names::{UNIT, UNIT_FILE, USER};
use crate::inventory::ports::ports_of;
use crate::inventory::{Inventory, Service};
use crate::profile::{Folder, Profile};
use crate::resource::HostName;
use crate::services::common::{GIB, MIB, state_folder};

/// The profile of QuestDB on `host`.
pub fn profile(inventory: &Inventory, host: &HostName) -> Profile {
    // QuestDB unpacks its native library into the data directory and loads it from there.
    let data = inventory.questdb.as_ref().map(|questdb| Folder {
        path: questdb.data_dir.clone(),
        needs: 512 * MIB,
        grows_to: 10 * GIB,
        data: true,
        synced: true,
        programs: true,
    });
    let programs = Folder {
        path: "/opt/kuboard-ha/questdb".to_owned(),
        needs: 250 * MIB,
        grows_to: 250 * MIB,
        programs: true,
        ..Folder::default()
    };
    Profile {
        title: Service::Questdb.title(),
        // The others serve the health page: the listener, and its child for a moment.
        process: "java systemd-socket- (activate",
        user: USER,
        units: vec![UNIT.to_owned()],
        container: None,
        configuration: UNIT_FILE,
        folders: data.into_iter().chain([programs, state_folder(150 * MIB)]).collect(),
        ports: ports_of(Service::Questdb, inventory, host),
        memory: inventory.questdb.as_ref().map_or(0, |questdb| questdb.heap + questdb.heap / 4),
        needs: Vec::new(),
    }
}
