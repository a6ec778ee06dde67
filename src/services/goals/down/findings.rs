//! What the user must know before `down`, and what other commands say about a stopped cluster.

use super::DownPlanner;
use crate::codes::HOST_UNREACHABLE;
use crate::facts::Facts;
use crate::facts::HostState;
use crate::facts::model::HostFacts;
use crate::facts::operations::{Journal, OperationKind};
use crate::facts::shutdown::Shutdown;
use crate::plan::builder::PlanBuilder;
use crate::plan::goal::DownExtent;
use crate::plan::manual;
use crate::plan::model::{Finding, Severity};
use crate::resource::HostName;
use crate::services::{backup, etcd, kuboard};

const STOPPED: &str = "down.stopped";

impl DownPlanner<'_, '_> {
    pub(super) fn report(&mut self) {
        let facts = self.builder.observed;
        let mut findings: Vec<Finding> =
            facts.hosts.keys().filter_map(|host| self.unreachable(host)).collect();
        findings.extend(self.hosts.iter().flat_map(|host| self.about_host(host)));
        // A running member with another address looks like an unfinished change.
        findings.extend(self.unfinished().filter(|_| !etcd::report_changes(self.builder, etcd::Fixed::All)));
        findings.extend(self.missing_hosts());
        if !self.builder.busy().is_empty() {
            findings.extend([self.forwarded_ports(), self.no_backup(), self.remains()].into_iter().flatten());
        }
        for finding in findings {
            self.builder.find(finding);
        }
    }

    /// The other hosts are still stopped, because a dead host is a common reason for `down`.
    fn unreachable(&self, host: &HostName) -> Option<Finding> {
        let facts = self.builder.observed;
        let HostState::Unreachable { why, hint, .. } = facts.hosts.get(host)? else { return None };
        let is_any_reached = facts.hosts.keys().any(|host| facts.host(host).is_some());
        let severity = if is_any_reached { Severity::Warning } else { Severity::Unknown };
        let left = match self.extent {
            DownExtent::Stop => "Its services may still run, and start at its next boot",
            DownExtent::Uninstall => "Its services stay installed, and start at its next boot",
            DownExtent::DeleteData => "It keeps its services, data, secrets and backups",
        };
        let message = format!("This host is unreachable: {why}. {left}.");
        let again = "when it is back, run the same command again";
        let hint = hint.as_ref().map_or_else(|| again.to_owned(), |hint| format!("{hint}\n{again}"));
        Some(Finding::on(host, severity, HOST_UNREACHABLE, message).hint(hint))
    }

    /// An adoption leaves services that are not ours yet. A restore decides by the running replicas whether it continues.
    fn unfinished(&self) -> Option<Finding> {
        let (inventory, facts) = (self.builder.inventory, self.builder.observed);
        let is_restoring = Journal::of(inventory, facts).unfinished().is_some();
        let operation = if self.hosts.iter().filter_map(|host| facts.host(host)).any(HostFacts::is_adopting) {
            "An adoption"
        } else if self.extent == DownExtent::DeleteData {
            return None;
        } else if is_restoring {
            "A restore"
        } else if etcd::has_unsettled_members(inventory, facts) {
            "A change of the etcd members"
        } else {
            return None;
        };
        let message =
            format!("{operation} is unfinished, and `up` could not continue it safely after `down`.");
        let finding = Finding::cluster(Severity::Blocked, "down.unfinished-operation", message);
        Some(finding.hint("run `kuboard-ha up` first, then the same command again"))
    }

    /// Hosts that the cluster has and this inventory lacks. A deletion would also delete the only list of them.
    fn missing_hosts(&self) -> Option<Finding> {
        let (inventory, facts) = (self.builder.inventory, self.builder.observed);
        let reached = self.hosts.iter().filter_map(|host| Some((host, facts.host(host)?)));
        let (witness, observed) =
            reached.rev().max_by_key(|(_, observed)| observed.history.runs.last().map(|run| &run.started))?;

        let applied = observed.capabilities.files.ownership.applied_hosts.iter();
        let missing: Vec<&str> = applied
            .filter(|(name, address)| {
                inventory.hosts.iter().all(|(other, host)| other != *name && host.address != **address)
            })
            .map(|(name, _)| name.as_str())
            .collect();
        if missing.is_empty() {
            return None;
        }

        let severity =
            if self.extent == DownExtent::DeleteData { Severity::Blocked } else { Severity::Warning };
        let message = format!(
            "This inventory lacks hosts of the cluster: {}. They would keep their services and secrets.",
            missing.join(", ")
        );
        let hint = format!(
            "add them to `hosts`, even if they are gone. To see the inventory that was applied last, on {witness}:\n  cat {}/inventory.yaml",
            manual::state(inventory)
        );
        Some(Finding::cluster(severity, "down.missing-hosts", message).hint(hint))
    }

    fn about_host(&self, host: &HostName) -> Vec<Finding> {
        let Some(observed) = self.builder.observed.host(host) else { return Vec::new() };
        let mut findings = Vec::new();
        if self.extent >= DownExtent::Uninstall && kuboard::keeps_docker(observed) {
            let message = format!(
                "kuboard-ha installed Docker here, and leaves it for these containers: {}.",
                observed.leftovers.containers.join(", ")
            );
            let finding = Finding::on(host, Severity::Warning, "down.kept", message);
            findings.push(finding.hint("to remove Docker too, remove them first"));
        }
        if self.extent == DownExtent::DeleteData && !observed.leftovers.foreign.is_empty() {
            let message = format!(
                "These files stay, because kuboard-ha did not create them: {}.",
                observed.leftovers.foreign.join(", ")
            );
            let finding = Finding::on(host, Severity::Warning, "down.kept", message);
            findings
                .push(finding.hint("check whether they contain data of Kuboard, and delete them yourself"));
        }
        findings
    }

    fn forwarded_ports(&self) -> Option<Finding> {
        let balancer = self.builder.inventory.load_balancer.as_ref()?;
        let ports: Vec<String> = balancer.forward.keys().map(ToString::to_string).collect();
        let message = format!(
            "{} also forwards other ports: {}. Their clients, such as the nodes of a Kubernetes cluster, lose this address.",
            balancer.address,
            ports.join(", ")
        );
        let finding = Finding::cluster(Severity::Warning, "down.forwarded-ports", message);
        (!ports.is_empty()).then(|| finding.hint("give these clients another address first"))
    }

    fn no_backup(&self) -> Option<Finding> {
        let message =
            "No new backup is taken, because etcd does not work. Its data and the earlier backups stay.";
        let finding = Finding::cluster(Severity::Warning, "down.no-backup", message);
        let is_missing = self.extent == DownExtent::Uninstall && !self.has_backup();
        is_missing.then(|| finding.hint("to get one, run `kuboard-ha up` first"))
    }

    fn remains(&self) -> Option<Finding> {
        let inventory = self.builder.inventory;
        let outside = [
            (inventory.backup.copy_to.is_some(), "the off-site copies"),
            (inventory.external_etcd.is_some(), "Kuboard's objects in the external etcd"),
            (inventory.kuboard.is_present(), "Kuboard's accounts and agents in imported clusters"),
        ];
        let outside: Vec<&str> =
            outside.iter().filter(|(exists, _)| *exists).map(|(_, what)| *what).collect();
        let stay =
            if outside.is_empty() { String::new() } else { format!(" These stay: {}.", outside.join("; ")) };
        let message = format!("This deletes the data, the secrets and all backups on the hosts.{stay}");
        let finding = Finding::cluster(Severity::Warning, "down.deletes-data", message);
        let hint = "to keep a backup, first copy it to this machine:\n  kuboard-ha backup --to FOLDER";
        (self.extent == DownExtent::DeleteData).then(|| finding.hint(hint))
    }
}

/// Says that this plan starts a stopped cluster. Call it last, because another finding may show that data is missing.
pub(crate) fn report_start(builder: &mut PlanBuilder<'_>) {
    let Some(shutdown) = Shutdown::of(builder.observed) else { return };
    let who = shutdown.who_and_when();
    let finding = if shutdown.record.kind == OperationKind::Deletion {
        let lacks_data =
            builder.blockers().any(|code| code.ends_with(".data-missing") || code.ends_with(".lost-quorum"));
        let severity = if lacks_data { Severity::Blocked } else { Severity::Warning };
        let message = format!("{who} began to delete the data of this cluster, and was interrupted.");
        Finding::cluster(severity, "down.deletion-unfinished", message).hint(format!(
            "to finish it, so that `up` builds an empty cluster:\n  kuboard-ha down --delete-data {}\nto return to a backup \
             that is left:\n  kuboard-ha up --restore newest",
            builder.inventory.cluster
        ))
    } else {
        Finding::cluster(
            Severity::Note,
            STOPPED,
            format!("{who} stopped this cluster. `up` starts it again."),
        )
    };
    builder.find(finding);
}

/// Refuses a backup of a stopped cluster; returns whether it did.
pub(crate) fn refuse_backup(builder: &mut PlanBuilder<'_>) -> bool {
    let shutdown = Shutdown::of(builder.observed);
    let Some(shutdown) = shutdown.filter(|down| down.has_stopped() && !backup::is_possible(builder)) else {
        return false;
    };
    let message = format!("{} stopped this cluster, so it cannot take a backup.", shutdown.who_and_when());
    let hint = "start it with `kuboard-ha up`. To see the backups that it has:\n  kuboard-ha backup --list";
    builder.find(Finding::cluster(Severity::Blocked, STOPPED, message).hint(hint));
    true
}

/// The finding that blocks `exec --rolling`, which would wait for services that are stopped.
pub(crate) fn refuse_rolling(facts: &Facts) -> Option<Finding> {
    let message = format!(
        "{} stopped this cluster, so no service would work again.",
        Shutdown::of(facts)?.who_and_when()
    );
    let hint = "run the command without --rolling, or start the cluster with `kuboard-ha up`";
    Some(Finding::cluster(Severity::Blocked, STOPPED, message).hint(hint))
}
