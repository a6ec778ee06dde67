//! Which etcd the replicas use now.

use crate::facts::Facts;
use crate::facts::model::HostFacts;
use crate::inventory::Inventory;
use crate::services::etcd_proxy;
use crate::services::kuboard::names::ENV_FILE;

/// The addresses of the etcd that all replicas use, if the inventory names another one.
pub(crate) fn other_store(inventory: &Inventory, facts: &Facts) -> Option<String> {
    let replicas = inventory.kuboard.hosts.iter().filter_map(|host| facts.host(host));
    let used =
        replicas.filter_map(|observed| Some(other_store_of(inventory, observed, endpoints(observed)?)));
    used.collect::<Option<Vec<String>>>()?.pop()
}

fn endpoints(observed: &HostFacts) -> Option<&str> {
    observed.own_text(ENV_FILE)?.lines().find_map(|line| line.strip_prefix("KUBOARD_ETCD_ENDPOINTS="))
}

fn other_store_of(inventory: &Inventory, observed: &HostFacts, endpoints: &str) -> Option<String> {
    if (endpoints == etcd_proxy::endpoint()) != inventory.external_etcd.is_some() {
        return Some(endpoints.to_owned());
    }
    let mut wanted = inventory.external_etcd.as_ref()?.endpoints.iter().map(etcd_proxy::member_name);
    let used = observed.etcd_proxy.as_ref()?.members.known()?;
    let shares_a_member = wanted.any(|member| used.contains_key(&member));
    (!shares_a_member).then(|| used.keys().map(String::as_str).collect::<Vec<_>>().join(","))
}
