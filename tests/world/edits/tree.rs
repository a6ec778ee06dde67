//! Reads an inventory that is a tree of JSON values.

use std::collections::BTreeSet;

use serde_json::Value;

/// The hosts of the service in a section.
pub fn hosts(inventory: &Value, section: &str) -> Vec<String> {
    let listed = inventory[section]["hosts"].as_array().into_iter().flatten();
    let all = listed.chain(inventory[section].get("host"));

    all.map(|host| host.as_str().expect("a name").to_owned()).collect()
}

pub fn hosts_with_a_role(inventory: &Value) -> BTreeSet<String> {
    let sections = ["etcd", "questdb", "kuboard", "load_balancer"];
    sections.into_iter().flat_map(|section| hosts(inventory, section)).collect()
}

pub fn address(inventory: &Value, host: &str) -> String {
    inventory["hosts"][host]["address"].as_str().expect("an address").to_owned()
}

/// The text of an inventory that lists only the hosts with a role in it or in `earlier`. The manual removes a host in these two steps.
pub fn text(inventory: &Value, earlier: &Value) -> String {
    let listed = &hosts_with_a_role(inventory) | &hosts_with_a_role(earlier);
    let mut inventory = inventory.clone();
    inventory["hosts"].as_object_mut().expect("a map").retain(|host, _| listed.contains(host));

    format!("{inventory:#}")
}

pub fn patched(inventory: &Value, patch: &Value) -> Value {
    let mut edited = inventory.clone();
    crate::merge(&mut edited, patch);
    edited
}
