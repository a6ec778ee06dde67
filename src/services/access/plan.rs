//! A list changes in two parts, so that no client loses access during a run: new clients are admitted first, and addresses that are
//! no longer needed are removed last.

use super::{AccessList, PORTS_UNIT, cut_off_by, filter, outgoing};
use crate::facts::HostFacts;
use crate::facts::procedure::Procedure;
use crate::inventory::Service;
use crate::language::tr;
use crate::limits;
use crate::plan::builder::{JobBuilder, Milestone, PlanBuilder};
use crate::plan::diff::FileWanted;
use crate::plan::model::{Action, JobId, Reason, Risk, Step, UnitChange};
use crate::resource::{Content, HostName, ResourceId};
use crate::services::common::jobs::admit_job;
use crate::services::common::names::CONTAINER;
use crate::services::common::placement::Placement;

const UNCHECKED: &str = "unchecked";

/// Adds the job that admits clients that are missing from the list on `host`, and removes none. A running service without a list stays open
/// until [`restrict`].
pub fn admit(builder: &mut PlanBuilder<'_>, service: Service, host: &HostName) -> JobId {
    let observed = builder.observed.host(host);
    let runs = observed.is_some_and(|observed| service.is_running(observed));
    let list = observed.and_then(|observed| widened(builder, service, host, observed));
    let is_unread = observed.is_some_and(|observed| must_load(service, observed));
    let closed = outgoing::close_clients(builder, service);

    let mut job = builder.job(&admit_job(service), service.section(), host);
    job.after(&closed);
    if let Some(list) = &list {
        write(&mut job, service, list);
    }
    if list.is_some() || is_unread {
        job.reloaded_units(&service.unit());
        if !runs || observed.is_some_and(|observed| observed.runs(PORTS_UNIT)) {
            filter::load(&mut job);
        }
    }
    job.done()
}

/// Adds the jobs after which the leaving members admit the new ones. Any member can become the leader, and only the leader sends data to
/// a learner. systemd applies a list to packets in both directions (`IPAddressAllow=` in systemd.resource-control(5)).
pub(crate) fn admit_new_members(builder: &mut PlanBuilder<'_>) -> Vec<JobId> {
    let (inventory, facts, service) = (builder.inventory, builder.observed, Service::Etcd);
    let mut jobs = Vec::new();
    for host in Placement::of(inventory, facts).leaving(service) {
        let Some(observed) = facts.host(host) else { continue };
        let Some(mut list) = AccessList::present(service, observed) else { continue };
        list.keep_admitting(AccessList::wanted(service, inventory, facts, host));

        // An earlier run may have ended after it wrote the list, so it is always loaded.
        let closed = outgoing::close_clients(builder, service);
        let mut job = builder.job(&admit_job(service), service.section(), host);
        job.after(&closed);
        write(&mut job, service, &list);
        let reason = Reason::Needed(tr!(
            "until this member leaves, it may have to send data to the new members",
            "这个成员离开之前，可能需要向新成员发送数据"
        ));
        job.unit(&service.unit(), UnitChange::DaemonReload, &[], reason.clone(), Risk::None, limits::QUICK);
        if filter::is_installed(observed) {
            job.step(filter::resource(), filter::reload(), reason, Risk::None, limits::QUICK);
        }
        jobs.push(job.done());
    }
    jobs
}

/// Whether an earlier run has ended between writing the list and loading it. Without its file, a unit must not be reloaded.
fn must_load(service: Service, observed: &HostFacts) -> bool {
    let has_unit_file = observed.own_text(&format!("/etc/systemd/system/{}", service.unit())).is_some();
    has_unit_file && service.has_unread_list(observed)
}

/// The list for the clients that run now and for those that will run; `None` if the running service admits them all.
fn widened(
    builder: &PlanBuilder<'_>,
    service: Service,
    host: &HostName,
    observed: &HostFacts,
) -> Option<AccessList> {
    let (inventory, facts) = (builder.inventory, builder.observed);
    let present = AccessList::present(service, observed);
    let mut needed = AccessList::wanted(service, inventory, facts, host);

    if service.is_running(observed) {
        needed = present.filter(|present| !present.admits_all_of(&needed))?.and(needed);
    } else {
        needed.keep_admitting(present.unwrap_or_else(|| AccessList::of_all_hosts(service, inventory, facts)));
    }
    needed.withhold_new_server(service, inventory, facts, host);
    Some(needed)
}

/// Adds the jobs that remove unneeded addresses from the lists and check that every client can still connect. If one cannot, the
/// previous list is restored.
pub fn restrict(builder: &mut PlanBuilder<'_>) {
    let mut narrowed = Vec::new();
    for service in Service::RESTRICTED {
        let (mut restricted, mut unchecked) = (Vec::new(), Vec::new());
        let record = record(service);
        for host in service.hosts(builder.inventory) {
            let job = restrict_one(builder, service, host);
            let entry = builder.observed.host(host).and_then(|observed| observed.manifest.get(&record));
            if job.is_some() || entry.is_some_and(|entry| entry == UNCHECKED) {
                unchecked.push(host);
            }
            restricted.extend(job);
        }
        if unchecked.is_empty() {
            continue;
        }
        let clients = service.client_hosts(builder.inventory).into_iter();
        let checks: Vec<JobId> = clients.map(|client| check(builder, service, client, &restricted)).collect();
        for host in unchecked {
            let mut job = builder.job(&format!("{}.checked", service.section()), service.section(), host);
            job.after(&checks);
            job.record(&record, "checked");
            narrowed.push(job.done());
        }
    }
    outgoing::plan(builder, &narrowed);
}

/// The manifest entry which says whether all clients were checked after the last change of the list. If a run ends before that, the next
/// one checks them.
fn record(service: Service) -> String {
    format!("{} access", service.section())
}

fn restrict_one(builder: &mut PlanBuilder<'_>, service: Service, host: &HostName) -> Option<JobId> {
    let predicted = builder.predicted(host)?;
    let unit_file = format!("/etc/systemd/system/{}", service.unit());
    // If kuboard-ha did not write the unit, the service reports it.
    predicted.own_text(&unit_file)?;

    let wanted = AccessList::wanted(service, builder.inventory, &builder.facts, host);
    let undo = undo(service, predicted);

    let without_leaving = AccessList::of(service, builder.inventory, builder.observed, host, false);
    let cuts_off_machine =
        !cut_off_by(&without_leaving, service, builder.inventory, builder.observed.host(host)?).is_empty();
    let local_clients = outgoing::foreign_clients(builder.inventory, builder.observed, host);
    let is_in_use = cuts_off_machine || local_clients.iter().any(|(other, _)| *other == service);

    let mut job = builder.job(&format!("{}.restrict", service.section()), service.section(), host);
    after_services(&mut job);
    let path = service.access_file();
    let is_new = |text: &str| wanted.content(service).is_ok_and(|content| content.masked() != text);
    if job.predicted().and_then(|predicted| predicted.own_text(&path)).is_none_or(is_new) {
        job.record(&record(service), UNCHECKED);
    }

    let is_written = write(&mut job, service, &wanted);
    if !filter::load(&mut job) && !is_written {
        return None;
    }

    if is_in_use {
        job.risk(Risk::Replace);
    }
    job.reloaded_units(&service.unit());
    job.undo(undo);
    Some(job.done())
}

/// Lets a job wait until all services work, and the leaving ones have stopped.
fn after_services(job: &mut JobBuilder<'_, '_>) {
    for milestone in
        [Milestone::StoreReady, Milestone::AuditReady, Milestone::ReplicaReady, Milestone::Retired]
    {
        job.after_milestone(milestone);
    }
}

fn write(job: &mut JobBuilder<'_, '_>, service: Service, list: &AccessList) -> bool {
    match list.content(service) {
        Ok(content) => job.file(FileWanted::new(&service.access_file(), 0o644, content)),
        Err(error) => {
            job.defect(&error);
            false
        }
    }
}

/// The steps that restore the current list.
fn undo(service: Service, observed: &HostFacts) -> Vec<Step> {
    let path = service.access_file();
    let resource = ResourceId::new("file", &path);
    let action = match observed.own_text(&path) {
        Some(text) => {
            let owner = "root:root".to_owned();
            Action::WriteFile { path, mode: 0o644, owner, content: Content::text(text), check: None }
        }
        None => Action::Remove { path },
    };
    let unit = service.unit();
    let reload = ResourceId::new("unit", &unit);
    let reason = Reason::Needed(tr!(
        "{} rejects a client that needs access",
        "{} 拒绝了需要访问它的客户端",
        service.title()
    ));
    let step = |resource, action| Step {
        resource,
        action,
        reason: reason.clone(),
        risk: Risk::None,
        limit: limits::QUICK,
    };
    let mut steps = vec![
        step(resource, action),
        step(reload, Action::Unit { unit, change: UnitChange::DaemonReload, stamp: Vec::new() }),
    ];
    steps.extend(filter::undo(observed).map(|action| step(filter::resource(), action)));
    steps
}

/// Adds the job that checks from a client's host, and from the container of its replica, that the service accepts connections.
fn check(builder: &mut PlanBuilder<'_>, service: Service, client: &HostName, restricted: &[JobId]) -> JobId {
    let inventory = builder.inventory;
    let port = service.port_of_client(inventory, client);
    let observed = service.hosts(inventory).iter().filter(|host| builder.observed.host(host).is_some());
    let targets: Vec<String> =
        observed.map(|host| format!("{host}={}={port}", inventory.address(host))).collect();
    let container = if inventory.kuboard.hosts.contains(client) { CONTAINER } else { "" };
    let args = [
        ("service", service.title().to_owned()),
        ("targets", targets.join(" ")),
        ("own", inventory.address(client).to_string()),
        ("container", container.to_owned()),
    ];
    let probe = Procedure::new("access.accepted", include_str!("accepted.sh"), args).titled(tr!(
        "{} accepts connections from here",
        "{} 接受来自这里的连接",
        service.title()
    ));
    let mut job = builder.job(&format!("{}.accepts", service.section()), service.section(), client);
    job.after(restricted);
    if restricted.is_empty() {
        after_services(&mut job);
    }
    let reason = Reason::Needed(tr!(
        "if a client is rejected, the previous list will be restored",
        "如果有客户端被拒绝，就恢复原来的列表"
    ));
    job.wait(ResourceId::new(service.section(), "clients"), probe, reason, limits::CHECK);
    job.done()
}
