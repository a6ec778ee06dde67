//! The rest of an interrupted plan. The planner may divide it into other steps than the saved plan has.

use super::{SavedChange, SavedPlan};
use crate::plan::model::{Action, ContainerChange, Job, JobId, Risk, Step, UnitChange};
use crate::plan::title::step_title;
use crate::services::common::jobs::{PREPARE_JOB, RUN_JOB};

/// Each makes a unit run with its present files.
const STARTS: [UnitChange; 5] = [
    UnitChange::Start,
    UnitChange::StartNoBlock,
    UnitChange::Restart,
    UnitChange::RestartNoBlock,
    UnitChange::Reload,
];

impl SavedPlan {
    /// Whether it installs this package on the host of the job. A power cut may leave only a part of a transaction.
    fn installs(&self, job: &Job, package: &str) -> bool {
        let own = self.changes.iter().filter(|change| change.host == job.host.as_str());
        let lists =
            own.filter_map(|change| change.title.strip_prefix("install the package")?.split_once(' '));
        lists.flat_map(|(_, names)| names.split(", ")).any(|name| name == package)
    }

    /// Whether a step has the result of a saved one. It brings no new content, and replaces nothing in use.
    pub(super) fn is_continued_by(&self, job: &Job, step: &Step) -> bool {
        let has_title_of = |action: Action| {
            let title = step_title(&Step { action, ..step.clone() });
            self.changes.iter().any(|change| change.host == job.host.as_str() && change.title == title)
        };
        match &step.action {
            _ if step.risk == Risk::Replace => false,
            Action::Unit { change: UnitChange::DaemonReload, .. } => true,
            Action::Unit { unit, change, .. } if STARTS.contains(change) => STARTS
                .into_iter()
                .any(|change| has_title_of(Action::Unit { unit: unit.clone(), change, stamp: Vec::new() })),
            Action::Package { names, .. } => names.iter().all(|name| self.installs(job, name)),
            Action::Call(_) => has_title_of(step.action.clone()),
            Action::Container { spec, .. } => {
                let runs = [Risk::None, Risk::Restart, Risk::Replace]
                    .map(|risk| (RUN_JOB, ContainerChange::Run, risk));
                runs.into_iter().chain([(PREPARE_JOB, ContainerChange::Create, Risk::None)]).any(
                    |(name, change, risk)| {
                        let job = Job { id: JobId::new(name, &job.host), ..job.clone() };
                        let action = Action::Container { spec: spec.clone(), change };
                        self.changes.contains(&SavedChange::new(&job, &Step { action, risk, ..step.clone() }))
                    },
                )
            }
            _ => false,
        }
    }
}
