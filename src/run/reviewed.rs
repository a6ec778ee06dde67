//! A plan that a person has read. `up --plan` plans again, and makes only changes that the saved plan has.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::plan::model::{Action, BEFORE_CHANGE, Finding, Job, Planning, Risk, Severity, Step};
use crate::plan::title::step_title;
use crate::resource::{HostName, Sha256Digest};
use crate::run::Target;
use crate::services::backup;
use crate::services::common::units;

const SCHEMA: &str = "kuboard-ha.saved-plan/1";
const STALE: &str = "plan.stale";
const NEXT: &str = "save the plan again, and read it:\n  kuboard-ha plan --diff --out FILE";
/// How many new changes a refusal lists.
const LISTED: usize = 20;

/// For each revision of the files that kuboard-ha writes, those that it has changed. The cluster also works with the earlier ones.
const REVISIONS: [&[&str]; 1] = [&[
    "/etc/haproxy/haproxy.cfg",
    "/etc/keepalived/keepalived.conf",
    "/etc/kuboard-etcd-proxy/haproxy.cfg",
    "/opt/kuboard-ha/etcd/backup",
    "/opt/kuboard-ha/etcd/copy-backup",
    "/opt/kuboard-ha/filter-ports",
    "/opt/kuboard-ha/questdb/backup",
    "/usr/libexec/keepalived/kuboard-ha-haproxy-answers",
    "/usr/local/libexec/kuboard-etcd-watch",
    units::AUDIT_BACKUP.file,
    units::BACKUP.file,
    units::BOOT.file,
    units::DISKS.file,
    units::ETCD_WATCH.file,
    units::OUTGOING.file,
    units::PORTS.file,
]];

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
        #[derive(Deserialize)]
        struct Header {
            schema: Option<String>,
        }

        let header: Header = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if header.schema.as_deref() != Some(SCHEMA) {
            return Err(format!("its schema is not {SCHEMA}"));
        }
        serde_json::from_str(text).map_err(|error| error.to_string())
    }

    /// Restricts the plan for these facts to what was reviewed. New files of a later version are left to the next `up`.
    pub(crate) fn restrict(&self, target: &Target<'_>, facts: &Facts, planning: &mut Planning) {
        if self.revised().next().is_some() {
            let mut facts = facts.clone();
            for host in target.inventory.hosts.keys() {
                if let Some(observed) = facts.host_mut(host) {
                    observed.capabilities.postponed =
                        self.revised().filter(|path| !self.writes(host, path)).map(str::to_owned).collect();
                }
            }
            *planning = target.plan(&facts);

            let message =
                "An earlier version of kuboard-ha saved this plan. It lacks the updates of this version.";
            planning
                .findings
                .push(Finding::cluster(Severity::Warning, "plan.earlier-version", message).hint(NEXT));
            planning.findings.sort();
        }
        self.check(target.text, planning);
    }

    /// The files that have another form since this plan was saved.
    fn revised(&self) -> impl Iterator<Item = &'static str> {
        REVISIONS.into_iter().skip(self.revision).flatten().copied()
    }

    fn writes(&self, host: &HostName, path: &str) -> bool {
        self.changes
            .iter()
            .any(|change| change.host == host.as_str() && change.title.strip_prefix("write ") == Some(path))
    }

    /// Whether a step writes the present form of a file that this plan has in an earlier one.
    fn has_earlier_form(&self, job: &Job, step: &Step) -> bool {
        let Action::WriteFile { path, .. } = &step.action else { return false };
        step.risk == Risk::None
            && self.revised().any(|revised| revised == path)
            && self.writes(&job.host, path)
    }

    /// Blocks a plan that would do something else. One that does less passes, so that a killed run can be repeated.
    fn check(&self, inventory: &str, planning: &mut Planning) {
        let saved: BTreeSet<&Sha256Digest> = self.changes.iter().map(|change| &change.digest).collect();
        let mut new: Vec<String> = changes(planning)
            .filter(|(job, step)| !saved.contains(&digest(job, step)) && !self.has_earlier_form(job, step))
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
