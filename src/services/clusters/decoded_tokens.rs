//! Clusters that an earlier version imported with decoded tokens. Kuboard's own installer stores them in Base64.

use std::collections::BTreeSet;

use super::entry;
use crate::facts::Facts;
use crate::inventory::Inventory;
use crate::plan::builder::PlanBuilder;
use crate::plan::manual;
use crate::plan::model::{Finding, Severity};
use crate::resource::HostName;

pub(crate) const DECODED_TOKENS: &str = "kubernetes.decoded-tokens";

/// The names of these clusters. Those from the web page are left out, because Kuboard chose the form of their tokens.
pub(crate) fn with_decoded_tokens<'f>(inventory: &Inventory, facts: &'f Facts) -> BTreeSet<&'f String> {
    let members = inventory.etcd.hosts.iter().filter_map(|host| facts.host(host)?.etcd.as_ref());
    members
        .flat_map(|etcd| etcd.clusters.iter().filter(|name| etcd.decoded_tokens.contains(*name)))
        .filter(|name| {
            inventory.clusters.contains_key(*name) || !importers(inventory, facts, name).is_empty()
        })
        .collect()
}

/// The hosts with a record of the import.
fn importers<'i>(inventory: &'i Inventory, facts: &Facts, name: &str) -> Vec<&'i str> {
    let has_record = |host: &&HostName| {
        facts.host(host).is_some_and(|observed| observed.manifest.contains_key(&entry(name)))
    };
    inventory.hosts.keys().filter(has_record).map(HostName::as_str).collect()
}

pub(super) fn report(builder: &mut PlanBuilder<'_>) {
    for name in with_decoded_tokens(builder.inventory, builder.observed) {
        let message = format!(
            "An earlier kuboard-ha imported {name} with decoded tokens. Kuboard's own installer stores them in Base64, so Kuboard \
             probably cannot open this cluster."
        );
        let hint = import_again(builder.inventory, builder.observed, name);
        builder.find(Finding::cluster(Severity::Warning, DECODED_TOKENS, message).hint(hint));
    }
}

/// The import file changes no object that exists, so these commands delete the imported ones. Permissions are other objects.
fn import_again(inventory: &Inventory, facts: &Facts, name: &str) -> String {
    let delete = format!("etcdctl --endpoints=127.0.0.1:{} del --prefix", inventory.etcd.client_port);
    let mut lines = vec![
        "to import it again, run `kuboard-ha backup`, then this on one etcd host:".to_owned(),
        format!("  {delete} /kind/KubernetesClusterToken/cluster/{name}/"),
        format!("  {delete} /kind/KubernetesCluster/cluster/{name}/"),
    ];
    let importers = importers(inventory, facts, name);
    if !importers.is_empty() {
        lines.push(format!("and this on {}:", importers.join(" and ")));
        lines.push(format!("  {}", manual::forget(inventory, &[&entry(name)])));
    }
    if !inventory.clusters.contains_key(name) {
        lines.push(format!("add clusters.{name} to the inventory again"));
    }
    lines.push("then run `kuboard-ha up`".to_owned());
    lines.join("\n")
}
