//! What `down` observes in addition, on every host: the inventory may no longer list a role that the host had.

use std::time::Duration;

use crate::facts::model::HostFacts;
use crate::facts::requests::{FactRequests, Probe};
use crate::inventory::Inventory;
use crate::services::{etcd, kuboard};
use crate::shell::Procedure;

const LIMIT: Duration = Duration::from_secs(4);

pub(crate) fn requests(inventory: &Inventory, requests: &mut FactRequests) {
    kuboard::docker_requests(inventory, requests);
    let text = concat!(include_str!("own_entries.sh"), include_str!("leftovers.sh"));
    let args =
        [("etcd_dir", inventory.etcd.data_dir.clone()), ("kuboard_dir", inventory.kuboard.data_dir.clone())];
    let procedure = Procedure::new("down.leftovers", text, args);
    requests.probes.push(Probe { procedure, limit: Some(LIMIT), parse: read });
    requests.probes.push(Probe {
        procedure: etcd::read_data_ids("down.etcd-data", inventory),
        limit: Some(LIMIT),
        parse: |output, facts| facts.leftovers.etcd = etcd::data_ids(output),
    });
}

fn read(output: &str, facts: &mut HostFacts) {
    let leftovers = &mut facts.leftovers;
    for line in output.lines() {
        match line.split_once(' ') {
            Some(("foreign", path)) => leftovers.foreign.push(path.to_owned()),
            Some(("container", name)) => leftovers.containers.push(name.to_owned()),
            _ => leftovers.has_lock |= line == "lock",
        }
    }
}
