//! Members and replicas that leave the cluster while their hosts stay in the inventory.
//!
//! Any member can become the leader, and only the leader sends data to a learner. systemd applies a list to packets in both directions
//! (`IPAddressAllow=` in systemd.resource-control(5)). So a leaving member and a new one must each be in the list of the other.

use std::net::{IpAddr, SocketAddr};

use super::{AccessList, filter, plan};
use crate::facts::service::Member;
use crate::facts::{Facts, Observed};
use crate::inventory::{Inventory, Service};
use crate::language::tr;
use crate::limits;
use crate::plan::builder::PlanBuilder;
use crate::plan::model::{JobId, Reason, Risk, UnitChange};
use crate::resource::HostName;
use crate::services::common::placement::Placement;
use crate::services::common::units;

/// The hosts of the leaving members, according to the healthy ones.
pub(super) fn members<'i>(inventory: &'i Inventory, facts: &Facts) -> Vec<&'i HostName> {
    let observed = inventory.etcd.hosts.iter().filter_map(|host| facts.host(host)?.etcd.as_ref());
    let healthy = observed.filter(|etcd| etcd.health == Observed::Known(Ok(())));
    let listed = healthy.filter_map(|etcd| etcd.members.known()).flatten();

    let mut hosts: Vec<&HostName> = listed.filter_map(|member| host_of(inventory, facts, member)).collect();
    hosts.sort();
    hosts.dedup();
    hosts
}

/// The host of a leaving member; `None` if this run cannot change its list.
pub(crate) fn host_of<'i>(inventory: &'i Inventory, facts: &Facts, member: &Member) -> Option<&'i HostName> {
    let address = address(member)?;
    let mut former = inventory.hosts.keys().filter(|host| !inventory.etcd.hosts.contains(host));
    let host = former.find(|host| inventory.address(host) == address)?;

    let has_member = facts.host(host)?.has_written(units::ETCD.file);
    debug_assert_eq!(has_member, Placement::of(inventory, facts).leaving(Service::Etcd).contains(&host));
    has_member.then_some(host)
}

pub(crate) fn address(member: &Member) -> Option<IpAddr> {
    let (_, socket) = member.peer_urls.first()?.split_once("://")?;
    Some(socket.parse::<SocketAddr>().ok()?.ip())
}

/// Adds the jobs after which the leaving members admit the new ones.
pub(crate) fn admit_new_members(builder: &mut PlanBuilder<'_>) -> Vec<JobId> {
    let (inventory, facts, service) = (builder.inventory, builder.observed, Service::Etcd);
    let mut jobs = Vec::new();
    for host in members(inventory, facts) {
        let Some(observed) = facts.host(host) else { continue };
        let Some(mut list) = AccessList::present(service, observed) else { continue };
        list.keep_admitting(AccessList::wanted(service, inventory, facts, host));

        // Its units are not observed, and an earlier run may have ended after it wrote the list. So it is always loaded.
        let mut job = builder.job("etcd.admit", service.section(), host);
        plan::write(&mut job, service, &list);
        let reason = Reason::Needed(tr!(
            "until this member leaves, it may have to send data to the new ones",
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
