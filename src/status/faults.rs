//! Marks the services that work on their own hosts, but not for users.

use crate::inventory::Service;
use crate::resource::HostName;
use crate::services::health::Fault;
use crate::status::Status;

/// The replicas and QuestDB get the reasons of the faults that break them.
pub(super) fn mark(status: &mut Status, faults: &[Fault]) {
    for replica in status.kuboard.iter_mut().flat_map(|kuboard| &mut kuboard.replicas) {
        if let Some(why) = why(faults, Service::Kuboard, &replica.host) {
            (replica.healthy, replica.why) = (Some(false), Some(why));
        }
    }
    if let Some(questdb) = &mut status.questdb
        && let Some(why) = why(faults, Service::Questdb, &questdb.host)
    {
        (questdb.healthy, questdb.why) = (Some(false), Some(why));
    }
}

fn why(faults: &[Fault], service: Service, host: &HostName) -> Option<String> {
    let broken = Some((service, host.clone()));
    let reasons: Vec<&str> =
        faults.iter().filter(|fault| fault.breaks == broken).map(|fault| fault.reason.as_str()).collect();
    (!reasons.is_empty()).then(|| reasons.join("; "))
}
