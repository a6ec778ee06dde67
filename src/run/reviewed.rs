//! A plan that a person has read. `up --plan` plans again, and makes only changes that the saved plan has.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::facts::model::FileState;
use crate::plan::model::{
    Action, BEFORE_CHANGE, Finding, Job, Planning, Reason, Risk, Severity, Step, UnitChange,
};
use crate::plan::title::step_title;
use crate::resource::Sha256Digest;
use crate::run::Target;
use crate::services::common::jobs::{HAPROXY_JOB, KEEPALIVED_JOB, PROXY_START_JOB, WATCH_JOB};
use crate::services::{backup, effects};

const SCHEMA: &str = "kuboard-ha.saved-plan/1";
const STALE: &str = "plan.stale";
const NEXT: &str = "save the plan again, and read it:\n  kuboard-ha plan --diff --out FILE";
/// How many new changes a refusal lists.
const LISTED: usize = 20;

/// For each revision of the files that kuboard-ha writes, the jobs whose files it has changed. The cluster also works with the earlier files.
const REVISIONS: [&[&str]; 1] = [&[WATCH_JOB, PROXY_START_JOB, HAPROXY_JOB, KEEPALIVED_JOB]];

/// The content of the file. It has digests in place of all texts of files, so it contains no secret.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SavedPlan {
    schema: String,
    cluster: String,
    /// The digest of the inventory's text.
    inventory: Sha256Digest,
    /// How many of [`REVISIONS`] the program had that saved it.
    #[serde(default)]
    revision: usize,
    changes: Vec<SavedChange>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct SavedChange {
    host: String,
    title: String,
    /// Also covers its job, its risk and what it writes.
    digest: Sha256Digest,
}

impl SavedPlan {
    pub(crate) fn new(cluster: &str, inventory: &str, planning: &Planning) -> Self {
        let change = |(job, step): (&Job, &Step)| SavedChange {
            host: job.host.to_string(),
            title: step_title(step),
            digest: digest(job, step),
        };
        Self {
            schema: SCHEMA.to_owned(),
            cluster: cluster.to_owned(),
            inventory: inventory_digest(inventory),
            revision: REVISIONS.len(),
            changes: changes(planning).map(change).collect(),
        }
    }

    /// Reads the text of a file; the error says why it is not a saved plan.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let value: serde_json::Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if value["schema"] != SCHEMA {
            return Err(format!("its schema is not {SCHEMA}"));
        }
        serde_json::from_value(value).map_err(|error| error.to_string())
    }

    /// Restricts the plan for these facts to what was reviewed. New files of a later version are left to the next `up`.
    pub(crate) fn restrict(&self, target: &Target<'_>, facts: &Facts, planning: &mut Planning) {
        let updates: Vec<_> = planning.plan.steps().filter(|(job, _)| self.is_update(job, facts)).collect();
        if !updates.is_empty() {
            let mut updated = facts.clone();
            for (job, step) in updates {
                effects(step, &job.host, target.inventory, &mut updated);
            }
            *planning = target.plan(&updated);

            let message = "An earlier version of kuboard-ha saved this plan. The files that have changed since then are not updated.";
            planning
                .findings
                .push(Finding::cluster(Severity::Warning, "plan.earlier-version", message).hint(NEXT));
            planning.findings.sort();
        }
        self.check(target.text, planning);
    }

    /// Whether nobody has reviewed a job, and it only replaces intact files of an earlier revision.
    fn is_update(&self, job: &Job, facts: &Facts) -> bool {
        let is_revised = REVISIONS.iter().skip(self.revision).any(|jobs| jobs.contains(&job.id.name()));
        let writes = job.steps.iter().any(|step| matches!(step.action, Action::WriteFile { .. }));

        is_revised
            && writes
            && job.steps.iter().all(|step| {
                let is_routine = match &step.action {
                    Action::WriteFile { path, .. } => {
                        let file = facts
                            .host(&job.host)
                            .and_then(|observed| observed.files.get(path)?.known()?.as_ref());
                        file.is_some_and(|file| matches!(file.state, FileState::Ours { intact: true, .. }))
                    }
                    Action::Unit { unit, change, .. } => {
                        *change == UnitChange::DaemonReload
                            || matches!(step.reason, Reason::Needed(_))
                                && facts.host(&job.host).is_some_and(|observed| observed.runs(unit))
                    }
                    _ => step.is_minor(),
                };
                let digest = digest(job, step);
                is_routine && self.changes.iter().all(|change| change.digest != digest)
            })
    }

    /// Blocks a plan that would do something else. One that does less passes, so that a killed run can be repeated.
    fn check(&self, inventory: &str, planning: &mut Planning) {
        let saved: BTreeSet<&Sha256Digest> = self.changes.iter().map(|change| &change.digest).collect();
        let mut new: Vec<String> = changes(planning)
            .filter(|(job, step)| !saved.contains(&digest(job, step)))
            .map(|(job, step)| format!("  {}: {} ({})\n", job.host, step_title(step), step.reason))
            .collect();
        let message = if self.inventory != inventory_digest(inventory) {
            "The plan was saved for another inventory."
        } else if !new.is_empty() && !planning.is_blocked() {
            "`up` would make changes that the saved plan does not have."
        } else {
            return;
        };
        if let Some(more) = new.len().checked_sub(LISTED).filter(|more| *more > 0) {
            new.truncate(LISTED);
            new.push(format!("  and {more} more\n"));
        }
        let heading = if new.is_empty() { "" } else { "these changes are new:\n" };
        let finding = Finding::cluster(Severity::Blocked, STALE, message);
        planning.findings.insert(0, finding.hint(format!("{heading}{}{NEXT}", new.concat())));
    }
}

/// Git may give each checkout other line ends.
fn inventory_digest(text: &str) -> Sha256Digest {
    Sha256Digest::of(text.replace("\r\n", "\n").as_bytes())
}

/// The steps that need a review. The others wait, keep records, transfer archives or take backups: ordinary writes and scheduled backups
/// decide whether a plan has them.
fn changes(planning: &Planning) -> impl Iterator<Item = (&Job, &Step)> {
    planning.plan.steps().filter(|(job, step)| {
        let is_routine = match step.action {
            Action::Forget { .. } | Action::Stage { .. } | Action::Unstage { .. } => true,
            Action::Call(_) if job.stage.0 == backup::STAGE => true,
            _ => step.is_minor() || job.id.as_str().starts_with(BEFORE_CHANGE),
        };
        step.risk != Risk::None || !is_routine
    })
}

fn digest(job: &Job, step: &Step) -> Sha256Digest {
    // Arguments of procedures and sources of archives may change between two runs. Their titles and resources name what matters.
    let is_named = matches!(step.action, Action::Call(_) | Action::Install { .. } | Action::Image { .. });
    let content = (!is_named).then_some(&step.action);
    let parts = serde_json::json!([job.id, step.resource, step_title(step), step.risk, content]);
    Sha256Digest::of(parts.to_string().as_bytes())
}
