//! Tests a new login after steps that could cut off the administrator. An open connection survives most of these faults.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use super::events::step_failed;
use super::{ApplyContext, Explanation, FailedStep, FailureKind};
use crate::event::Cause;
use crate::host::session::Session;
use crate::inventory::model::Transfer;
use crate::plan::model::{Action, Job, Plan, Step};
use crate::resource::HostName;
use crate::services::common::units;

const LIMIT: Duration = Duration::from_secs(20);
const EVIDENCE: &str = r#"set +e
exec 2>&1
ip -o route get "$(ssh_client)"
journalctl -q -n 3 -o cat --since=-1min -t sshd -t sshd-session
sshd -t
true"#;

/// Returns a failure for each host that no longer accepts a login. It belongs to the last such step there.
pub(crate) async fn test_logins(
    plan: &Plan,
    sessions: &mut BTreeMap<HostName, Session>,
    context: &ApplyContext<'_>,
) -> Vec<FailedStep> {
    let mut tests = Vec::new();
    for (host, session) in sessions {
        let mut jobs = plan.jobs.iter().rev().filter(|job| job.host == *host);
        if let Some((job, index)) = jobs.find_map(|job| {
            Some((job, job.steps.iter().rposition(|step| may_cut_off(step, context.inventory.transfer))?))
        }) {
            tests.push(test(job, index, session, context));
        }
    }

    join_all(tests).await.into_iter().flatten().collect()
}

/// Whether a step touches packages, routes or the packet filter. A host that downloads may install curl.
fn may_cut_off(step: &Step, transfer: Transfer) -> bool {
    let resource = step.resource.to_string();

    matches!(step.action, Action::Package { .. } | Action::Sysctl { .. })
        || matches!((&step.action, transfer), (Action::Stage { .. }, Transfer::Pull))
        || !step.is_minor()
            && (resource.starts_with("network:")
                || units::ROUTING.iter().any(|unit| resource.strip_prefix("unit:") == Some(unit.name)))
}

async fn test(job: &Job, index: usize, open: &mut Session, context: &ApplyContext<'_>) -> Option<FailedStep> {
    let error = context.fleet.test_login(&job.host).await.err()?;
    let evidence = open.gather(EVIDENCE, LIMIT).await.map(|answer| answer.text).unwrap_or_default();

    let cause = Cause::new(
        "host.locked-out",
        "This host accepts no new login since this run changed its packages, routes or packet filter.",
        "do not close your open connections to it, and do not reboot it. In one of them, or on its console:\n  sshd -t; journalctl -t sshd -n 20; ip route",
    );
    let explanation = Explanation { evidence: Vec::new(), cause: Some(cause) };
    step_failed(
        job,
        index,
        format!("a new login fails: {}", error.message),
        &evidence,
        explanation,
        FailureKind::GaveUp,
        context.sink,
    )
}
