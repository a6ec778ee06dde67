//! The plans of several phases as one, for a dry run and to refuse an operation before its first change.

use std::collections::BTreeSet;

use super::{Phase, Platform};
use crate::facts::Facts;
use crate::plan::model::{Job, JobId, Planning, Stage, StageId};
use crate::services::effects;

pub(super) struct Preview<'p, P> {
    platform: &'p P,
    planning: Planning,
}

impl<'p, P: Platform> Preview<'p, P> {
    pub fn new(platform: &'p P) -> Self {
        Self { platform, planning: Planning::default() }
    }

    /// Adds the next plan of a phase as one stage, and changes the facts as that plan will.
    pub fn add(&mut self, stage: &str, title: &str, phase: &Phase, facts: &mut Facts) {
        let part = self.platform.plan(phase, facts);
        for (job, step) in part.plan.steps() {
            effects(step, &job.host, &phase.inventory, facts);
        }
        let whole = &mut self.planning.plan;
        let stage = Stage { id: StageId(stage.to_owned()), title: title.to_owned() };
        let earlier: BTreeSet<JobId> = whole.jobs.iter().map(|job| job.id.clone()).collect();
        let awaited: BTreeSet<&JobId> = whole.jobs.iter().flat_map(|job| &job.after).collect();
        let last: BTreeSet<JobId> = earlier.iter().filter(|id| !awaited.contains(id)).cloned().collect();
        // The effects of some steps are unknown, so a later part may plan their job again.
        for job in part.plan.jobs.into_iter().filter(|job| !earlier.contains(&job.id)) {
            let after = if job.after.is_subset(&earlier) { last.clone() } else { job.after };
            whole.jobs.push(Job { stage: stage.id.clone(), after, ..job });
            if !whole.stages.contains(&stage) {
                whole.stages.push(stage.clone());
            }
        }
        self.planning.findings.extend(part.findings);
    }

    pub fn into_planning(mut self) -> Planning {
        self.planning.findings.sort();
        self.planning.findings.dedup();
        self.planning
    }
}
