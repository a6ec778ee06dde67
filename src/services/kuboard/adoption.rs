//! Takes over replicas that a user started with the `docker run` command of Kuboard's manual. They keep running until the rolling update
//! replaces them one after another.

use std::collections::BTreeSet;

use crate::facts::manifest::file_entry;
use crate::facts::service::ManualReplica;
use crate::inventory::Inventory;
use crate::inventory::model::EnvValue;
use crate::limits;
use crate::plan::adoption::ADOPTED;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Finding, JobId, Reason, Risk, Severity};
use crate::plan::way_out::WayOut;
use crate::resource::{HostName, ResourceId};
use crate::secret::{Fingerprint, Secret, SecretId};
use crate::services::Service;
use crate::services::kuboard::content::{agent_endpoints, etcd_endpoints};
use crate::services::kuboard::names::{CONTAINER, ENV_FILE, REPLACED, SERVED, folder_key};
use crate::services::kuboard::plan::STAGE;
use crate::shell::{Procedure, TITLE};

/// The name of the step that takes a container over.
pub const ADOPT: &str = "kuboard.adopt";
/// Every installation has this agent key unless its file existed before the first start.
const PUBLIC_KEY: &str = "32b7d6572c6255211b4eec9009e4a816";

/// Settings of the manual with values that are replaced, or that only the first start reads.
const REPLACED_SETTINGS: [&str; 4] = [
    "KUBOARD_SSO_CLIENT_SECRET",
    "KUBOARD_QUEST_DB_URI",
    "KUBOARD_DISABLE_AUDIT",
    "KUBOARD_ADMIN_DERAULT_PASSWORD",
];

/// The hosts with a container that a user created. Reports why one cannot be taken over.
pub fn by_hand(builder: &mut PlanBuilder<'_>) -> Vec<HostName> {
    let observed = builder.observed;
    let mut found = Vec::new();
    for host in &builder.inventory.kuboard.hosts {
        let Some(facts) = observed.host(host) else { continue };
        let container = facts.docker.known().and_then(|docker| docker.as_ref()?.containers.get(CONTAINER));
        let is_foreign = container.is_some_and(|container| container.config.is_none());
        if !is_foreign || facts.manifest.contains_key(&Service::Kuboard.adopted()) {
            continue;
        }
        found.push(host.clone());
        if builder.inventory.uses_etcd_proxy() {
            let message = "`up --adopt` cannot turn on `etcd.tls: all` while it takes over the replicas.";
            let hint = format!(
                "adopt first, and turn TLS on afterwards. For now, {}",
                WayOut::set("etcd.tls", "none")
            );
            builder.find(Finding::on(host, Severity::Blocked, "kuboard.cannot-adopt", message).hint(hint));
            continue;
        }
        let replica = facts.kuboard.as_ref().and_then(|kuboard| kuboard.by_hand.as_ref());
        if replica.is_some_and(|replica| replica.publishes_udp) {
            builder.find(udp_agents(host));
        }
        let why = match replica {
            Some(replica) => refusal(builder.inventory, replica),
            None => Some("Docker did not print its settings".to_owned()),
        };
        if let Some(why) = why {
            let message = format!("`up --adopt` cannot take over the container {CONTAINER}: {why}.");
            let hint = "agents and users depend on these settings, so the inventory must match them:\n  docker inspect kuboard";
            builder.find(Finding::on(host, Severity::Blocked, "kuboard.cannot-adopt", message).hint(hint));
        }
    }
    found
}

/// Reports an old container that publishes its agent port for UDP. Kuboard offered this protocol for imports before v3.1.2.0.
pub(crate) fn udp_agents(host: &HostName) -> Finding {
    let message = "The present Kuboard also accepts agents over UDP, but the new replicas accept only TCP. Clusters that were imported \
                   before Kuboard v3.1.2.0 may use UDP and lose their connection.";
    let hint =
        "if you have such a cluster, import it again on Kuboard's web page. Later imports need nothing";
    Finding::on(host, Severity::Warning, "kubernetes.udp-agents", message).hint(hint)
}

/// Why the inventory does not describe this replica.
fn refusal(inventory: &Inventory, replica: &ManualReplica) -> Option<String> {
    let kuboard = &inventory.kuboard;
    let value = |name: &str| replica.environment.get(name).map_or("", String::as_str);
    let endpoint = value("KUBOARD_ENDPOINT");
    if endpoint != kuboard.url {
        return Some(format!(
            "its KUBOARD_ENDPOINT is {endpoint}, but the inventory results in {}. Set kuboard.url to {endpoint}",
            kuboard.url
        ));
    }
    let port = value("KUBOARD_AGENT_SERVER_TCP_PORT");
    if !port.is_empty() && port != kuboard.agent_port.to_string() {
        return Some(format!(
            "its port for agents is {port}, but kuboard.agent_port is {}",
            kuboard.agent_port
        ));
    }
    for (name, wanted) in [
        ("KUBOARD_AGENT_ENDPOINT", agent_endpoints(inventory)),
        ("KUBOARD_ETCD_ENDPOINTS", etcd_endpoints(inventory)),
    ] {
        let found: BTreeSet<&str> = value(name).split(',').map(str::trim).collect();
        if found != wanted.iter().map(String::as_str).collect() {
            return Some(format!(
                "its {name} is {}, but the inventory results in {}",
                value(name),
                wanted.join(",")
            ));
        }
    }
    let is_known = |name: &&String| {
        name.starts_with("KUBOARD_AGENT_")
            || ["KUBOARD_ENDPOINT", "KUBOARD_ETCD_ENDPOINTS"].contains(&name.as_str())
            || REPLACED_SETTINGS.contains(&name.as_str())
            || kuboard.env.contains_key(*name)
    };
    if let Some(name) = replica.environment.keys().find(|name| !is_known(name)) {
        return Some(format!("it has the setting {name}. Add it to kuboard.env"));
    }
    for (name, found) in &replica.environment {
        if matches!(kuboard.env.get(name), Some(EnvValue::Text(wanted)) if wanted != found) {
            return Some(format!("its {name} has another value than in kuboard.env"));
        }
    }
    replica.agent_key.is_none().then(|| "its agent key is not 32 letters and digits".to_owned())
}

/// Adds the job that makes a running container one of kuboard-ha, with its agent key.
pub fn adopt(builder: &mut PlanBuilder<'_>, host: &HostName, after: &[JobId]) -> JobId {
    let key_file = folder_key(builder.inventory);
    let mut job = builder.job("kuboard.adopt", STAGE, host);
    job.after(after);
    let facts = job.host().and_then(|observed| observed.kuboard.as_ref());
    let works = facts.is_some_and(|kuboard| kuboard.web.known() == Some(&true));
    let has_key_file = facts.is_some_and(|kuboard| kuboard.folder_key);
    let copy = format!("{ENV_FILE}.before-kuboard-ha");
    let args = [
        ("container", CONTAINER.to_owned()),
        ("copy", copy.clone()),
        ("key", SecretId::AGENT_KEY.to_owned()),
        (
            TITLE,
            format!(
                "take over the container {CONTAINER} with its agent key, and keep its settings in {copy}"
            ),
        ),
    ];
    let adopt = Procedure::new(ADOPT, concat!(include_str!("manual_key.sh"), include_str!("adopt.sh")), args);
    let reason = Reason::Needed("a user created it".to_owned());
    job.call(ResourceId::new("container", CONTAINER), adopt, reason, Risk::Replace, limits::UNIT);
    if has_key_file {
        job.record(&file_entry(&key_file), ADOPTED);
    }
    job.record(SERVED, if works { "yes" } else { REPLACED });
    job.record(&Service::Kuboard.adopted(), "yes");
    job.done()
}

/// Warns if the agents use the key of Kuboard's image, which anyone can read.
pub fn public_key(builder: &mut PlanBuilder<'_>) {
    let id = SecretId::new(SecretId::AGENT_KEY);
    let public = Fingerprint::of(&builder.inventory.cluster, &id, &Secret::new(PUBLIC_KEY.to_owned()));
    let hosts = builder.inventory.kuboard.hosts.iter();
    let is_public = |host: &HostName| {
        builder.facts.host(host).is_some_and(|facts| facts.secrets.get(&id) == Some(&public))
    };
    if !hosts.clone().any(is_public) {
        return;
    }
    let message = "The agents of imported clusters use the key of Kuboard's image, which is public. Anyone who reaches the agent port can \
                   pose as a cluster.";
    let hint = "replace it at a time when you can apply the YAML of the agents again:\n  kuboard-ha up --rotate-secrets=agent-key";
    builder.find(Finding::cluster(Severity::Warning, "kuboard.public-agent-key", message).hint(hint));
}
