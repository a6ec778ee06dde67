//! Records a run on all hosts: who changes what, and how it ends. A run never fails because it cannot be recorded.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::future::join_all;

use super::Target;
use crate::event::utc;
use crate::facts::history::{RecordedResult, RunRecord, inventory_digest};
use crate::host::cancel::Cancel;
use crate::host::session::{JobEnd, Lease, Session};
use crate::inventory::{InventoryChange, changes};
use crate::language::{choose, tr};
use crate::limits;
use crate::resource::HostName;
use crate::shell::{JobScript, Procedure, StepScript};

/// Prints the name of the last record, and the inventory that was applied with it. A new host has neither.
const LAST_INVENTORY: &str = r#"set -- "$STATE"/history/[0-9]*.json
while [ "$#" -gt 1 ]; do shift; done
[ -e "$1" ] || set -- ''
printf '%s\n' "${1##*/}"
cat "$STATE/inventory.yaml""#;

/// The record of a run that has not ended.
pub struct OpenRecord {
    record: RunRecord,
    /// The inventory of an earlier run, if this one applies none.
    earlier_inventory: Option<String>,
    /// What applying the inventory changes besides its text.
    renewal: Option<InventoryChange>,
    start: Instant,
}

impl OpenRecord {
    /// Records the start of a run on these hosts, which it has locked.
    pub async fn start(
        sessions: &mut BTreeMap<HostName, Session>,
        target: &Target<'_>,
        command: String,
    ) -> Self {
        let before = last_inventory(sessions).await;
        let applies_inventory = target.goal.applies_inventory();
        Self::start_after(sessions, target, command, before, None, applies_inventory).await
    }

    /// The same if the inventory of the last run is known. It stays the current one unless this run applies its own.
    pub(super) async fn start_after(
        sessions: &mut BTreeMap<HostName, Session>,
        target: &Target<'_>,
        command: String,
        before: String,
        renewal: Option<InventoryChange>,
        applies_inventory: bool,
    ) -> Self {
        let (run, now) = sessions
            .values()
            .next()
            .map(|session| (session.run().to_owned(), session.time()))
            .unwrap_or_default();
        let applied = if applies_inventory { target.text } else { &before };
        let mut record = RunRecord {
            run,
            started: format!("{}Z", utc(Duration::from_secs(now))),
            started_by: target.started_by.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            command,
            changes: changes(&before, applied),
            result: None,
        };
        if applies_inventory {
            record.changes.extend(renewal.clone());
        }
        write_ahead(sessions, &record, applied).await;

        let earlier_inventory = (!applies_inventory).then_some(before);
        Self { record, earlier_inventory, renewal, start: Instant::now() }
    }

    /// Records that a run which began with a repair now applies its inventory.
    pub(super) async fn apply_inventory(&mut self, sessions: &mut BTreeMap<HostName, Session>, text: &str) {
        if let Some(before) = self.earlier_inventory.take() {
            self.record.changes = changes(&before, text);
            self.record.changes.extend(self.renewal.take());
            write_ahead(sessions, &self.record, text).await;
        }
    }

    /// Records the result. Returns the hosts without a complete record, and why.
    pub async fn end(
        mut self,
        sessions: &mut BTreeMap<HostName, Session>,
        target: &Target<'_>,
        exit: u8,
        changed: usize,
    ) -> BTreeMap<HostName, String> {
        self.record.result = Some(RecordedResult { exit, changed, seconds: self.start.elapsed().as_secs() });
        write(sessions, &self.record, self.earlier_inventory.as_deref().unwrap_or(target.text)).await
    }
}

/// The inventory that the last run applied; empty if there is none. Hosts that were down may have an older one.
pub(super) async fn last_inventory(sessions: &mut BTreeMap<HostName, Session>) -> String {
    let reading = sessions.values_mut().map(|session| session.gather(LAST_INVENTORY, limits::CHECK));
    let answers = join_all(reading).await.into_iter().flatten();
    let inventories = answers.filter_map(|answer| {
        answer.text.split_once('\n').map(|(name, text)| (name.to_owned(), text.to_owned()))
    });
    inventories.max().unwrap_or_default().1
}

fn script(record: &RunRecord, inventory: &str) -> String {
    let time = record.started.replace(['-', ':'], "");
    let args = [
        ("name", format!("{time}-{}-{}.json", record.run, inventory_digest(inventory))),
        ("record", serde_json::to_string(record).unwrap_or_default() + "\n"),
        ("inventory", inventory.to_owned()),
    ];
    Procedure::new("history.record", include_str!("record.sh"), args).script()
}

/// If this fails, the record is written at the end of the run.
async fn write_ahead(sessions: &mut BTreeMap<HostName, Session>, record: &RunRecord, inventory: &str) {
    let text = format!("set -eu\n{}", script(record, inventory));
    join_all(sessions.values_mut().map(|session| session.run_ahead(&text, limits::CHECK))).await;
}

/// Returns the hosts on which this failed, and why.
async fn write(
    sessions: &mut BTreeMap<HostName, Session>,
    record: &RunRecord,
    inventory: &str,
) -> BTreeMap<HostName, String> {
    let step = StepScript { text: script(record, inventory), limit: limits::CHECK, waits: false };
    let job = &JobScript { id: "history".to_owned(), guards: Vec::new(), steps: vec![step] };
    let writing = sessions.iter_mut().map(|(host, session)| async move {
        let error = write_on(session, job).await.err()?;
        Some((host.clone(), error))
    });
    join_all(writing).await.into_iter().flatten().collect()
}

/// Locks the host if necessary, and runs a short job.
pub(super) async fn write_on(session: &mut Session, job: &JobScript) -> Result<(), String> {
    // The host may have been connected again since the changes.
    if !session.is_leased() {
        let lease = session.lease().await.map_err(|error| error.message)?;
        if matches!(lease, Lease::Busy(_)) {
            return Err(tr!("another run has locked the host", "另一次运行锁定了这台主机"));
        }
    }

    match session.job(job, &Cancel::new(), &mut |_| {}).await.map_err(|error| error.message)? {
        JobEnd::Done => Ok(()),
        JobEnd::Failed { output, .. } => {
            Err(output.lines().next().unwrap_or(choose("it timed out", "已超时")).to_owned())
        }
        _ => Err(tr!("the shell on the host stopped", "主机上的 shell 已停止")),
    }
}
