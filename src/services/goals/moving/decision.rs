//! Decides whether a migration may replace the data of the new cluster.

use super::saved;
use crate::facts::Facts;
use crate::facts::model::HostFacts;
use crate::facts::operations::{OperationKind, OperationRecord};
use crate::inventory::Inventory;
use crate::plan::model::{Finding, Severity};
use crate::resource::HostName;
use crate::services::common::usage::data_history;
use crate::services::etcd;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MigrationDecision {
    /// All parts run.
    Start,
    /// A restore is unfinished, so the new hosts are prepared already.
    Resume,
    /// The data was migrated before, and stays as it is now.
    Done(Finding),
    Refuse(Finding),
}

/// `old` are the facts of the old host, if it is reachable, and `facts` those of the new cluster. `yes` and `again` are the options.
pub(crate) fn decide(
    inventory: &Inventory,
    facts: &Facts,
    (host, old): (&HostName, Option<&HostFacts>),
    yes: bool,
    again: bool,
) -> MigrationDecision {
    let history = data_history(inventory, facts);
    let journal = &history.journal;
    let backup = old.and_then(|observed| saved(host, observed));
    let is_this = |record: &OperationRecord| {
        record.kind == OperationKind::Migration && record.subject == host.as_str()
            || backup.is_some_and(|backup| record.backup.as_ref() == Some(&backup.name))
    };
    let proceed =
        if journal.unfinished().is_some() { MigrationDecision::Resume } else { MigrationDecision::Start };
    let is_in_use = etcd::is_in_use(inventory, facts);
    // Format 2 recorded only that some restore had finished. Its backups have no identity.
    let is_format_2 = backup.is_some_and(|backup| backup.identity.is_none()) && is_in_use;
    let was_migrated =
        journal.done().any(is_this) || is_format_2 && journal.done().any(OperationRecord::is_format_2);
    if was_migrated && !again {
        // After a rollback, both sides have changes that the other one lacks.
        let runs_again = old.and_then(|observed| observed.existing.as_ref()).is_some_and(|old| old.running);
        return if runs_again { refuse_repetition(host) } else { done(host) };
    }
    if journal.unfinished().is_some_and(is_this) || !is_in_use {
        return proceed;
    }
    // The host may have had another name in the first command, or the cluster was restored on new hosts and lost the record.
    let may_be_repeated = is_format_2
        || journal.done().any(|record| record.kind == OperationKind::Migration || backup.is_some());
    if may_be_repeated && !again {
        refuse_repetition(host)
    } else if yes {
        proceed
    } else {
        let message = "The cluster already contains data, which would be replaced.";
        let hint = "to replace it, run the same command again with `--yes`. The present data is saved as a backup first";
        MigrationDecision::Refuse(Finding::cluster(Severity::Blocked, "moving.in-use", message).hint(hint))
    }
}

fn done(host: &HostName) -> MigrationDecision {
    let message = format!("The data of {host} was migrated before. The cluster keeps its present data.");
    let hint =
        "to replace it with that of the old Kuboard once more, run the same command with `--again --yes`";
    MigrationDecision::Done(Finding::cluster(Severity::Warning, "moving.done", message).hint(hint))
}

fn refuse_repetition(host: &HostName) -> MigrationDecision {
    let message = format!(
        "The cluster may have got its data from a migration already. The data of {host} would replace all changes since then."
    );
    let hint = "to replace them, run the same command with `--again --yes`. The present data is saved as a backup first";
    MigrationDecision::Refuse(Finding::cluster(Severity::Blocked, "moving.in-use", message).hint(hint))
}
