//! The effects of steps on Kuboard's facts.

use super::{audit_log, resolver, signs};
use crate::facts::health::TableFault;
use crate::facts::manifest::SIGNS;
use crate::facts::model::{Docker, Facts, Observed};
use crate::facts::probe::docker::ReplicaSetup;
use crate::facts::signs::SECOND_CHECK;
use crate::inventory::Inventory;
use crate::plan::model::{Action, Step, UnitChange};
use crate::resource::HostName;
use crate::secret::SecretId;
use crate::services::kuboard::adoption::ADOPT;
use crate::services::kuboard::docker_archive::CLIENT;
use crate::services::kuboard::names::{CONTAINER, DOCKER_PACKAGE, DOCKER_UNIT, NETWORK_OPTION};
use crate::services::kuboard::replica::STOP;
use crate::services::kuboard::requests::READY;

/// Applies the effects of a step.
pub fn effects(step: &Step, host: &HostName, inventory: &Inventory, facts: &mut Facts) {
    let Some(predicted) = facts.host_mut(host) else { return };

    match &step.action {
        Action::Package { names, .. }
            if names.iter().any(|name| name == DOCKER_PACKAGE)
                && predicted.docker == Observed::Known(None) =>
        {
            predicted.docker = Observed::Known(Some(Docker::default()));
            predicted.units.entry(DOCKER_UNIT.to_owned()).or_default().get_or_insert_default();
        }
        Action::Link { path, .. } if path == CLIENT && predicted.docker == Observed::Known(None) => {
            predicted.docker = Observed::Known(Some(Docker::default()));
        }
        Action::Unit { unit, change: UnitChange::Start, .. } if unit == DOCKER_UNIT => {
            if let Observed::Known(Some(docker)) = &mut predicted.docker {
                // The installed version is not known yet. A guard of the next job rejects older ones.
                docker.version.get_or_insert_with(|| "20.10.10".to_owned());
            }
        }

        Action::Call(call) if call.name == ADOPT => {
            let found =
                predicted.kuboard.as_ref().and_then(|kuboard| kuboard.by_hand.as_ref()?.agent_key.clone());
            predicted.secrets.extend(found.map(|print| (SecretId::new(SecretId::AGENT_KEY), print)));
        }
        Action::Call(call) if [STOP, super::pause::RESUME].contains(&call.name) => {
            if let Observed::Known(Some(docker)) = &mut predicted.docker
                && let Some(container) = docker.containers.get_mut(CONTAINER)
            {
                container.running = call.name != STOP;
                container.exit_code = (!container.running).then_some(0);
            }
            let kuboard = predicted.kuboard.get_or_insert_default();
            (kuboard.web, kuboard.agent) = (Observed::Known(false), Observed::Known(false));
        }
        Action::Call(call) if call.name == audit_log::TABLE => {
            predicted.manifest.insert(audit_log::HAD_TABLE.to_owned(), "yes".to_owned());
            predicted.health.audit_table.take_if(|fault| *fault == TableFault::Missing);
        }
        Action::Call(call) => super::shutdown::effects(call, predicted),

        Action::Container { spec, .. } => {
            let network = spec.options.iter().find_map(|option| option.strip_prefix(NETWORK_OPTION));
            let network = network.unwrap_or("bridge");
            predicted.capabilities.kuboard.replica = Some(ReplicaSetup {
                network: network.to_owned(),
                data_dir: inventory.kuboard.data_dir.clone(),
            });

            if let Observed::Known(Some(docker)) = &mut predicted.docker {
                let wanted = [inventory.kuboard.http_port, inventory.kuboard.agent_port];
                docker
                    .published
                    .retain(|published| published.container != CONTAINER || wanted.contains(&published.port));
            }
            resolver::take_servers(predicted);
            predicted.health.unreachable.clear();
            predicted.health.has_hidden_data = false;
            // Until the wait for it succeeds.
            let kuboard = predicted.kuboard.get_or_insert_default();
            (kuboard.web, kuboard.agent) = (Observed::Known(false), Observed::Known(false));
        }

        Action::Await(probe) if probe.name == READY => {
            if probe.args.get("is_second").is_some_and(|value| value == "true") {
                predicted
                    .manifest
                    .insert(SIGNS.to_owned(), format!("{} {SECOND_CHECK}", signs::expected(inventory)));
            }
            predicted.manifest.entry(SIGNS.to_owned()).or_insert_with(|| signs::expected(inventory));
            let kuboard = predicted.kuboard.get_or_insert_default();
            (kuboard.web, kuboard.agent) = (Observed::Known(true), Observed::Known(true));
            kuboard.login = kuboard.login.map(|_| true);
            kuboard.etcd = inventory.etcd.hosts.iter().map(|member| (member.clone(), true)).collect();
            kuboard.questdb = inventory.audit_log().map(|_| true);

            // A start creates the audit table, and the first one writes the users.
            let log =
                inventory.audit_log().and_then(|questdb| facts.host_mut(&questdb.host)?.questdb.as_mut());
            if let Some(questdb) = log {
                questdb.has_tables = true;
            }
            for member in &inventory.etcd.hosts {
                if let Some(etcd) = facts.host_mut(member).and_then(|predicted| predicted.etcd.as_mut()) {
                    etcd.users = Observed::Known(true);
                }
            }
        }
        _ => {}
    }
}
