//! The effects of steps on the facts about the proxy.

use super::BRIDGE;
use super::files::member_name;
use super::plan::CREATE;
use super::requests::READY;
use crate::facts::model::{Address, Facts, Observed};
use crate::facts::service::EtcdProxyFacts;
use crate::inventory::Inventory;
use crate::inventory::ports::ETCD_PROXY_ADDRESS;
use crate::plan::model::{Action, Step};
use crate::resource::HostName;
use crate::services::common::names::PROXY_PREFIX;

/// Applies the effects of a step.
pub fn effects(step: &Step, host: &HostName, inventory: &Inventory, facts: &mut Facts) {
    let Some(observed) = facts.host_mut(host) else { return };
    match &step.action {
        Action::Call(call) if call.name == CREATE => {
            let interface = BRIDGE.to_owned();
            observed.addresses.push(Address { interface, ip: ETCD_PROXY_ADDRESS, prefix: PROXY_PREFIX });
        }
        Action::Await(probe) if probe.name == READY => {
            let members =
                inventory.etcd_endpoints().iter().map(|endpoint| (member_name(endpoint), None)).collect();
            observed.etcd_proxy = Some(EtcdProxyFacts { members: Observed::Known(members) });
        }
        _ => {}
    }
}
