//! Puts the jobs of a plan in order. Empty jobs are dropped: jobs that waited for one wait for the jobs
//! before it instead.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::Cause;
use crate::language::{choose, tr};
use crate::plan::model::{Job, JobId, Plan, Stage};

/// Puts the jobs in order, and drops empty jobs and stages without jobs.
pub fn order(stages: Vec<Stage>, job_ids: Vec<Job>) -> Plan {
    let after: BTreeMap<JobId, BTreeSet<JobId>> =
        job_ids.iter().map(|job| (job.id.clone(), job.after.clone())).collect();
    let non_empty: BTreeSet<JobId> =
        job_ids.iter().filter(|job| !job.steps.is_empty()).map(|job| job.id.clone()).collect();
    let mut waiting: Vec<Job> = job_ids
        .into_iter()
        .filter(|job| !job.steps.is_empty())
        .map(|job| {
            let mut needed = BTreeSet::new();
            follow(&job.after, &after, &non_empty, &mut BTreeSet::new(), &mut needed);
            Job { after: needed, ..job }
        })
        .collect();
    let mut jobs: Vec<Job> = Vec::new();
    let mut done = BTreeSet::new();
    while let Some(next) = waiting.iter().position(|job| job.after.is_subset(&done)) {
        let job = waiting.remove(next);
        done.insert(job.id.clone());
        jobs.push(job);
    }
    jobs.extend(waiting); // a cycle, which the lint blocks
    let used: BTreeSet<_> = jobs.iter().map(|job| job.stage.clone()).collect();
    Plan { stages: stages.into_iter().filter(|stage| used.contains(&stage.id)).collect(), jobs }
}

/// The cause if a plan has a job that can never start.
pub(crate) fn defect(job: &Job) -> Cause {
    let awaited: Vec<&str> = job.after.iter().map(JobId::as_str).collect();
    let message = tr!(
        "kuboard-ha made a plan that cannot finish: the job {} would wait for {} forever.",
        "kuboard-ha 生成的计划无法完成：任务 {} 会一直等待 {}。",
        job.id,
        awaited.join(", ")
    );
    let hint = choose(
        "this is a bug in kuboard-ha. Run `kuboard-ha up` with the previous inventory, then apply your edits one at a time\n\
         report the bug with your inventory and the output of `kuboard-ha plan -o json`",
        "这是 kuboard-ha 的缺陷。请先用之前的清单执行 `kuboard-ha up`，再逐项应用你的修改\n\
         报告缺陷时请附上清单和 `kuboard-ha plan -o json` 的输出",
    );
    Cause::new("plan.defect", message, hint)
}

/// Adds to `needed` the jobs among `ids` that are kept, and for a dropped one the kept jobs before it.
fn follow(
    ids: &BTreeSet<JobId>,
    after: &BTreeMap<JobId, BTreeSet<JobId>>,
    non_empty: &BTreeSet<JobId>,
    visited: &mut BTreeSet<JobId>,
    needed: &mut BTreeSet<JobId>,
) {
    for id in ids {
        if non_empty.contains(id) {
            needed.insert(id.clone());
        } else if visited.insert(id.clone())
            && let Some(further) = after.get(id)
        {
            follow(further, after, non_empty, visited, needed);
        }
    }
}
