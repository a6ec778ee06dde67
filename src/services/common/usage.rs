//! Whether Kuboard has been used, and what etcd must then contain.

use super::names::{ENV_FILE, SERVED};
use crate::facts::Facts;
use crate::facts::lineage::DataHistory;
use crate::inventory::Inventory;
use crate::inventory::model::EnvValue;
use crate::resource::HostName;

/// Observed hosts with a replica that has worked, so its data is in etcd.
pub fn hosts_that_served<'i>(inventory: &'i Inventory, facts: &Facts) -> Vec<&'i HostName> {
    let served =
        |host: &&HostName| facts.host(host).is_some_and(|observed| observed.manifest.contains_key(SERVED));
    inventory.hosts.keys().filter(served).collect()
}

/// Whether Kuboard stores its users in etcd. With other login types, there may be none.
pub fn stores_users(inventory: &Inventory) -> bool {
    login_type(inventory) == "default"
}

/// The keys that a backup counts as users: all objects, if Kuboard does not store its users.
pub fn users_prefix(inventory: &Inventory) -> &'static str {
    if stores_users(inventory) { "/kind/KuboardAuthUser/" } else { "/kind/" }
}

/// What happened to the data of the cluster.
pub(crate) fn data_history<'f>(inventory: &'f Inventory, facts: &'f Facts) -> DataHistory<'f> {
    DataHistory::of(inventory, facts, users_prefix(inventory))
}

/// Whether etcd must contain users: Kuboard has worked, and its login type does not change.
pub fn users_are_expected(inventory: &Inventory, facts: &Facts) -> bool {
    !hosts_that_served(inventory, facts).is_empty() && !changes_login_type(inventory, facts)
}

/// Who checks passwords: `default` for Kuboard itself, or a service such as `ldap`.
pub fn login_type(inventory: &Inventory) -> &str {
    match inventory.kuboard.env.get("KUBOARD_LOGIN_TYPE") {
        Some(EnvValue::Text(kind)) => kind,
        _ => "default",
    }
}

/// Whether a replica still runs with another login type than the inventory.
pub fn changes_login_type(inventory: &Inventory, facts: &Facts) -> bool {
    let texts = inventory.kuboard.hosts.iter().filter_map(|host| facts.host(host)?.own_text(ENV_FILE));
    let found = |text: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix("KUBOARD_LOGIN_TYPE="));
        line.unwrap_or("default") != login_type(inventory)
    };
    texts.into_iter().any(found)
}
