//! Asks the package managers about the packages that `up` would install. That takes seconds, so hosts that need none are not asked.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;

use super::bundle;
use crate::facts::capabilities::Bundled;
use crate::facts::{Facts, HostFacts, offers};
use crate::host::session::Session;
use crate::inventory::Inventory;
use crate::limits;
use crate::plan::model::{Action, Plan};
use crate::planner::deployment;
use crate::resource::HostName;

/// Adds the offers to the facts. A host asks its own sources only if the packages of a bundle do not serve it.
pub(super) async fn ask(
    sessions: &mut BTreeMap<HostName, Session>,
    inventory: &Inventory,
    facts: &mut Facts,
) {
    let refusals = bundle::offers::ask(sessions, inventory, facts).await;
    ask_own_sources(sessions, inventory, facts).await;
    bundle::offers::explain(refusals, inventory, facts);
}

/// Whether the host gets its packages from a bundle.
pub(super) fn uses_bundle(observed: &HostFacts) -> bool {
    matches!(observed.capabilities.network.bundled, Some(Bundled::Used(_)))
}

async fn ask_own_sources(
    sessions: &mut BTreeMap<HostName, Session>,
    inventory: &Inventory,
    facts: &mut Facts,
) {
    let mut asked: BTreeMap<HostName, BTreeSet<String>> = BTreeMap::new();
    // An answer can change the plan, so that it needs another package.
    loop {
        let plan = deployment(inventory, facts);
        let mut questions = Vec::new();
        for (host, session) in sessions.iter_mut() {
            if facts.host(host).is_some_and(uses_bundle) {
                continue;
            }
            let asked = asked.entry(host.clone()).or_default();
            let mut packages = packages(&plan, host);
            packages.retain(|package| asked.insert((*package).to_owned()));
            if !packages.is_empty() {
                let script = offers::script(&packages, "");
                questions.push(async move { (host, packages, session.gather(&script, limits::READY).await) });
            }
        }
        if questions.is_empty() {
            return;
        }
        for (host, packages, answer) in join_all(questions).await {
            let Some(observed) = facts.host_mut(host) else { continue };
            let (text, has_ended) = answer.map(|answer| (answer.text, answer.rc == 0)).unwrap_or_default();
            observed.capabilities.offers.extend(offers::read_asked(&text, &packages, has_ended));
            observed.capabilities.network.broken_sources.extend(offers::broken_sources(&text));
        }
    }
}

/// The packages that a plan installs on a host.
pub(super) fn packages<'p>(plan: &'p Plan, host: &HostName) -> BTreeSet<&'p str> {
    let steps = plan.jobs.iter().filter(|job| job.host == *host).flat_map(|job| &job.steps);
    let names = steps.flat_map(|step| match &step.action {
        Action::Package { names, .. } => names.as_slice(),
        _ => &[],
    });
    names.map(String::as_str).collect()
}
