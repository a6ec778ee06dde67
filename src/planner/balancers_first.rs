//! A member that stops fails the logins in progress, and HAProxy begins them again on another replica. A running HAProxy whose
//! configuration lacks that rule gets the new one before any member restarts.

use std::collections::BTreeSet;

use crate::plan::availability::Serves;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{Action, Job, JobId, Step, UnitChange};
use crate::services::common::jobs::HAPROXY_JOB;
use crate::services::etcd;
use crate::services::load_balancer::component::HAPROXY_CFG;

const REPEATS_LOGINS: &str = "retry-on conn-failure empty-response 500";

/// The jobs that configure these balancers. A cluster with a fault gets none, so that its repair waits for nothing.
pub(super) fn reloads(builder: &PlanBuilder<'_>) -> BTreeSet<JobId> {
    let is_healthy = builder.availability.services.values().all(|state| state.serves() == Serves::Everybody);
    let lacking = builder.observed.reached_hosts().filter(|(_, observed)| {
        is_healthy && observed.own_text(HAPROXY_CFG).is_some_and(|text| !text.contains(REPEATS_LOGINS))
    });
    lacking.map(|(host, _)| JobId::new(HAPROXY_JOB, host)).collect()
}

/// Lets each restart of a member wait for the planned `reloads`, unless they wait for it, as when the replicas move.
pub(super) fn order(jobs: &mut [Job], reloads: &BTreeSet<JobId>) {
    let planned: Vec<JobId> =
        jobs.iter().filter(|job| reloads.contains(&job.id)).map(|job| job.id.clone()).collect();
    let (mut earlier, mut open) = (BTreeSet::new(), planned.clone());
    while let Some(id) = open.pop() {
        if let Some(job) = jobs.iter().find(|job| job.id == id)
            && earlier.insert(id)
        {
            open.extend(job.after.iter().cloned());
        }
    }

    for job in jobs.iter_mut().filter(|job| !earlier.contains(&job.id)) {
        if job.steps.iter().any(restarts_member) {
            job.after.extend(planned.iter().cloned());
        }
    }
}

fn restarts_member(step: &Step) -> bool {
    matches!(&step.action, Action::Unit { unit, change: UnitChange::Restart, .. } if unit == etcd::UNIT)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::samples::rolling;
    use crate::resource::HostName;

    #[test]
    fn the_template_has_the_rule() {
        assert!(include_str!("../../templates/haproxy/haproxy.cfg.j2").contains(REPEATS_LOGINS));
    }

    #[test]
    fn members_wait_for_a_reload_unless_it_waits_for_them() {
        let host = HostName::new("lb1");
        let reload = JobId::new(HAPROXY_JOB, &host);
        let mut restart =
            rolling().plan.jobs.into_iter().find(|job| job.steps.iter().any(restarts_member)).unwrap();
        restart.after.clear();

        for awaits_replica in [false, true] {
            let replica = Job::new("kuboard.run", "kuboard", &host, [restart.id.clone()].into());
            let after = awaits_replica.then(|| replica.id.clone()).into_iter().collect();
            let mut jobs = [restart.clone(), replica, Job::new(HAPROXY_JOB, "balancer", &host, after)];
            let unplanned = JobId::new(HAPROXY_JOB, &HostName::new("lb2"));
            order(&mut jobs, &[reload.clone(), unplanned].into());

            assert_eq!(Vec::from_iter(&jobs[0].after), Vec::from_iter((!awaits_replica).then_some(&reload)));
            assert!(!jobs[1].after.contains(&reload));
        }
    }
}
