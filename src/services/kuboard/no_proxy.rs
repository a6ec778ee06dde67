//! etcd's client obeys `HTTPS_PROXY`, so a replica with a proxy needs its etcd addresses in `NO_PROXY`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::store::wanted_endpoints;
use crate::inventory::Inventory;
use crate::inventory::model::EnvValue;
use crate::resource::Network;

const PROXIES: [&str; 4] = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"];
/// Go reads the second one only if the first is empty (golang.org/x/net/http/httpproxy).
const EXCEPTIONS: [&str; 2] = ["NO_PROXY", "no_proxy"];

/// The variable that Go reads, and the addresses of etcd that it lacks; `None` if there is no proxy, or nothing to add.
pub(super) fn missing(inventory: &Inventory) -> Option<(&'static str, String)> {
    let env = &inventory.kuboard.env;
    if !PROXIES.iter().any(|name| is_set(env, name)) {
        return None;
    }

    let name = EXCEPTIONS.into_iter().find(|name| is_set(env, name)).unwrap_or(EXCEPTIONS[0]);
    let listed = match env.get(name) {
        Some(EnvValue::Text(text)) => text.as_str(),
        _ => "",
    };
    let addresses = wanted_endpoints(inventory).into_iter().map(|endpoint| endpoint.ip());
    let missing: Vec<String> =
        addresses.filter(|address| !covers(listed, *address)).map(|address| address.to_string()).collect();
    (!missing.is_empty()).then(|| (name, missing.join(",")))
}

pub(super) fn is_set(env: &BTreeMap<String, EnvValue>, name: &str) -> bool {
    env.get(name).is_some_and(|value| !matches!(value, EnvValue::Text(text) if text.is_empty()))
}

fn covers(listed: &str, address: IpAddr) -> bool {
    let mut entries = listed.split(',').map(str::trim);
    entries.any(|entry| {
        entry == "*" || Network::parse(entry).is_some_and(|network| network.contains(&address.into()))
    })
}
