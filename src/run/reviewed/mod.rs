//! A plan that a person has read. `up --plan` plans again, and makes only changes that the saved plan has.

mod rest;
mod start;
mod tag;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::codes::QUESTDB_DELETES;
use crate::facts::Facts;
use crate::inventory::{changes_since, whole_values};
use crate::language::{Text, choose, in_english, tr};
use crate::plan::model::{Action, BEFORE_CHANGE, Finding, ImageSource, Job, Planning, Risk, Severity, Step};
use crate::plan::title::step_title;
use crate::resource::{HostName, Sha256Digest};
use crate::run::Target;
use crate::services::common::earlier_plans;
use crate::services::common::saved_titles::saved_title;
use crate::services::{backup, questdb};

use start::Start;
pub(crate) use tag::{pulls_tag, resolve_tag};

const SCHEMA: &str = "kuboard-ha.saved-plan/1";
const STALE: &str = "plan.stale";
const NEXT: Text = Text(
    "save the plan again, and review it:\n  kuboard-ha plan --diff --out FILE",
    "重新保存计划并审阅：\n  kuboard-ha plan --diff --out FILE",
);
/// How many new changes a refusal lists.
const LISTED: usize = 20;

/// The content of the file. It has digests in place of all texts of files, so it contains no secret.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SavedPlan {
    schema: String,
    cluster: String,
    /// A digest of the rest, by which the history names the runs of this plan. Formats 3 to 6 have none.
    id: Option<String>,
    /// The digest of the inventory's text. It decides only without `values`.
    inventory: Sha256Digest,
    /// The values of the inventory, with secrets masked. Formats 3 to 5 have none.
    values: Option<BTreeMap<String, String>>,
    /// The [`earlier_plans::REVISION`] of the version that saved it.
    #[serde(default)]
    revision: usize,
    changes: Vec<SavedChange>,
    /// How many audit records the plan deletes at most, if they were counted. Formats 3 and 4 have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    audit_records: Option<u64>,
    /// Format 3 has none.
    start: Option<Start>,
    /// The digest that the tag of the image had in its registry, if hosts pull it.
    pub tag: Option<Sha256Digest>,
    /// The same at the start of the run.
    #[serde(skip)]
    pub tag_now: Option<Sha256Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct SavedChange {
    host: String,
    title: String,
    /// Also covers its job, its risk and what it writes.
    digest: Sha256Digest,
    /// The digest of the archive of the image.
    #[serde(skip_serializing_if = "Option::is_none")]
    image: Option<Sha256Digest>,
}

impl SavedChange {
    fn new(job: &Job, step: &Step) -> Self {
        let image = match &step.action {
            Action::Image { source: ImageSource::Load { artifact }, .. } => Some(artifact.sha256.clone()),
            _ => None,
        };
        Self { image, ..Self::titled(job, step, &step_title(step)) }
    }

    fn in_format_3(job: &Job, step: &Step) -> Self {
        Self::titled(job, step, earlier_plans::format_3_title(&step_title(step)))
    }

    fn titled(job: &Job, step: &Step, title: &str) -> Self {
        let title = saved_title(title);
        // Arguments of procedures and sources of archives may change between two runs. Their titles and resources name what matters.
        let is_named = matches!(step.action, Action::Call(_) | Action::Install { .. } | Action::Image { .. });
        let content = (!is_named).then_some(&step.action);
        let parts = serde_json::json!([job.id, step.resource, title, step.risk, content]);
        Self {
            host: job.host.to_string(),
            title,
            digest: Sha256Digest::of(parts.to_string().as_bytes()),
            image: None,
        }
    }
}

impl SavedPlan {
    pub(crate) fn new(target: &Target<'_>, facts: &Facts) -> Self {
        let planning = in_english(|| target.plan_next(facts));
        let saved = Self {
            schema: SCHEMA.to_owned(),
            cluster: target.inventory.cluster.clone(),
            id: None,
            inventory: inventory_digest(target.text),
            values: Some(whole_values(target.text)),
            revision: earlier_plans::REVISION,
            changes: in_english(|| {
                changes(&planning).map(|(job, step)| SavedChange::new(job, step)).collect()
            }),
            audit_records: audit_records(&planning),
            start: Some(Start::new(facts, &planning)),
            tag: None,
            tag_now: None,
        };

        let digest = Sha256Digest::of(&serde_json::to_vec(&saved).unwrap_or_default());
        Self { id: Some(digest.short().to_owned()), ..saved }
    }

    /// The command with which the history records a run of this plan.
    pub(crate) fn command(&self) -> String {
        self.id.as_ref().map_or_else(|| "up".to_owned(), |id| format!("up --plan {id}"))
    }

    /// Reads the text of a file; the error says why it is not a saved plan.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Header {
            schema: Option<String>,
        }

        let header: Header = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if header.schema.as_deref() != Some(SCHEMA) {
            return Err(tr!("its schema is not {SCHEMA}", "它的 schema 不是 {SCHEMA}"));
        }
        serde_json::from_str(text).map_err(|error| error.to_string())
    }

    /// The plan for these facts, blocked if it does more than was reviewed. New files of a later version are left to the next `up`.
    pub(crate) fn plan(&self, target: &Target<'_>, facts: &Facts, has_begun: bool) -> Planning {
        let mut as_reviewed = facts.clone();
        for host in target.inventory.hosts.keys() {
            if let Some(observed) = as_reviewed.host_mut(host) {
                earlier_plans::postpone(observed, self.revision, |path| self.writes(host, path));
            }
        }
        let mut planning = target.plan_next(&as_reviewed);

        let english = in_english(|| target.plan_next(&as_reviewed));
        let is_under_way = has_begun
            || self.start.as_ref().is_some_and(|start| start.has_unfinished_run(facts, &self.command()));
        let (new_changes, unread) = self.new_changes(&english, &planning, is_under_way);
        if let Some(mut warning) = earlier_plans::warning(self.revision, self.is_format_3(), NEXT) {
            if !unread.is_empty() {
                warning.message += &tr!(
                    " The content of these files will differ from what the plan showed: {}.",
                    "这些文件写入的内容与计划中显示的不同：{}。",
                    Vec::from_iter(unread).join(", ")
                );
            }
            planning.findings.push(warning);
            planning.findings.sort();
        }

        self.check(target, facts, &mut planning, new_changes, has_begun);
        planning
    }

    pub(crate) fn is_format_3(&self) -> bool {
        self.start.is_none()
    }

    /// A plan of an earlier release takes packages from the hosts' own sources.
    pub(crate) fn knows_bundled_packages(&self) -> bool {
        earlier_plans::collects_packages(self.revision)
    }

    fn writes(&self, host: &HostName, path: &str) -> bool {
        self.changes
            .iter()
            .any(|change| change.host == host.as_str() && change.title.strip_prefix("write ") == Some(path))
    }

    /// The file that a step writes, if this plan has it in an earlier form.
    fn revised_file(&self, job: &Job, step: &Step) -> Option<&'static str> {
        let Action::WriteFile { path, .. } = &step.action else { return None };
        if step.risk != Risk::None || !self.writes(&job.host, path) {
            return None;
        }
        earlier_plans::revised_since(self.revision).find(|revised| revised == path)
    }

    /// Blocks a plan that would do something else. One that does less passes, so that a killed run can be repeated.
    fn check(
        &self,
        target: &Target<'_>,
        facts: &Facts,
        planning: &mut Planning,
        new_changes: Vec<String>,
        has_begun: bool,
    ) {
        let edits = self.values.iter().flat_map(|values| changes_since(values, target.text));
        let mut lines: Vec<String> = edits.map(|edit| edit.to_string()).collect();
        let has_other_inventory =
            !lines.is_empty() || (self.values.is_none() && self.inventory != inventory_digest(target.text));

        let has_changes = changes(planning).next().is_some();
        if has_changes && let Some(start) = &self.start {
            let has_begun = has_begun || start.has_run(facts, &self.command());
            lines.extend(start.differences(target, facts, planning, has_begun));
        }
        if pulls_tag(planning) {
            lines.extend(self.moved_tag(&target.inventory.kuboard.image));
        }
        lines.extend(self.more_records(planning));
        let has_other_start = !lines.is_empty();
        lines.extend(new_changes);

        let message = if has_other_inventory || self.cluster != target.inventory.cluster {
            choose("The plan was saved for a different inventory.", "这份计划是为另一份清单保存的。")
        } else if lines.is_empty() || planning.is_blocked() {
            return;
        } else if has_other_start {
            choose(
                "The hosts or the image have changed since the plan was saved.",
                "保存这份计划时，主机或镜像的状态与现在不同。",
            )
        } else {
            choose(
                "`up` would make changes that are not in the saved plan.",
                "`up` 要做的一些变更不在保存的计划中。",
            )
        };
        if let Some(more) = lines.len().checked_sub(LISTED).filter(|more| *more > 0) {
            lines.truncate(LISTED);
            lines.push(tr!("and {more} more", "另有 {more} 项"));
        }

        let heading =
            if lines.is_empty() { "" } else { choose("these changes are new:\n", "新增的变更：\n") };
        let list: String = lines.iter().map(|line| format!("  {line}\n")).collect();
        let finding = Finding::cluster(Severity::Blocked, STALE, message);
        planning.findings.insert(0, finding.hint(format!("{heading}{list}{NEXT}")));
    }

    /// A saved plan has the English titles. The lines describe the same steps in the language of `shown`. Also returns the files that
    /// pass although their content is new.
    fn new_changes(
        &self,
        english: &Planning,
        shown: &Planning,
        is_under_way: bool,
    ) -> (Vec<String>, BTreeSet<&'static str>) {
        let saved: BTreeSet<&SavedChange> = self.changes.iter().collect();
        let form = if self.start.is_some() { SavedChange::new } else { SavedChange::in_format_3 };

        let (mut lines, mut unread) = (Vec::new(), BTreeSet::new());
        for ((job, step), (_, shown)) in changes(english).zip(changes(shown)) {
            let change = in_english(|| form(job, step));
            if saved.contains(&change) || (is_under_way && in_english(|| self.is_continued_by(job, step))) {
                continue;
            }
            if let Some(path) = self.revised_file(job, step) {
                unread.insert(path);
            } else {
                let detail = change
                    .image
                    .map_or_else(|| shown.reason.to_string(), |digest| format!("sha256 {digest}"));
                lines.push(format!("{}: {} ({detail})", change.host, step_title(shown)));
            }
        }
        (lines, unread)
    }

    fn more_records(&self, planning: &Planning) -> Option<String> {
        let saved = self.audit_records?;
        let deletes = planning.findings.iter().any(|finding| finding.code == QUESTDB_DELETES);
        let now = audit_records(planning);
        let number = now.map_or_else(|| tr!("unknown", "未知"), |now| now.to_string());
        (deletes && now.is_none_or(|now| now > saved)).then(|| {
            tr!("audit records to delete: {saved} -> {number}", "要删除的审计记录：{saved} -> {number}")
        })
    }

    fn moved_tag(&self, image: &str) -> Option<String> {
        if self.tag == self.tag_now {
            return None;
        }

        let saved = self.tag.as_ref()?;
        let now = self.tag_now.as_ref().map_or(
            choose("unknown, because the registry does not answer", "未知，因为仓库没有响应"),
            Sha256Digest::short,
        );
        Some(tr!("{image} in its registry: {} -> {now}", "镜像仓库中的 {image}：{} -> {now}", saved.short()))
    }
}

fn audit_records(planning: &Planning) -> Option<u64> {
    planning.plan.steps().find_map(|(_, step)| questdb::records_to_delete(step))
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
