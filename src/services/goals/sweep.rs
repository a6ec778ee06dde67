//! Deletes the files and secrets without a present owner. That also covers a host on which an interrupted run never set a service up, and
//! one that lost the role under an earlier version. Nothing runs with them, so this needs no confirmation.

use crate::inventory::Service;
use crate::language::{choose, spaced, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::model::{Reason, Risk};
use crate::plan::retire::removal;
use crate::plan::secrets::is_used;
use crate::resource::ResourceId;
use crate::secret::SecretId;
use crate::services::access::filter;
use crate::services::common::earlier_plans::is_before_1_3;
use crate::services::common::owners::{Belongings, owners};
use crate::services::common::placement::{Placement, Presence};
use crate::services::{questdb, recovery};

const FORMER_ROLES: &str = "former-roles";
const UNUSED_SECRETS: &str = "unused-secrets";

/// Adds the jobs for each host. Call it after all services are planned and retired, because they wait for all jobs so far.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>) {
    let parts: [(_, _, fn(&mut JobBuilder<'_, '_>)); 2] = [
        (FORMER_ROLES, choose("Former roles", "原有角色"), former_roles),
        (UNUSED_SECRETS, choose("Unused secrets", "不再使用的密钥"), unused_secrets),
    ];
    for (stage, title, add_steps) in parts {
        let before = builder.job_ids();
        builder.stage(stage, title);
        for host in builder.inventory.hosts.keys() {
            if builder.predicted(host).is_some_and(|predicted| !is_before_1_3(predicted)) {
                let mut job = builder.job(&format!("{stage}.delete"), stage, host);
                add_steps(job.after(&before));
                job.done();
            }
        }
    }
}

/// Deletes what remains of the services that a host neither has nor should have.
fn former_roles(job: &mut JobBuilder<'_, '_>) {
    let (inventory, host) = (job.inventory(), &job.host_name().clone());
    // Another cluster may use the same paths.
    if job
        .predicted()
        .is_some_and(|predicted| predicted.clusters.iter().any(|name| *name != inventory.cluster))
    {
        return;
    }
    let placement = Placement::of(inventory, job.facts());
    let mut absent = Service::ALL.to_vec();
    absent.retain(|service| placement.presence(*service, host) == Presence::Absent);

    let mut has_deleted = false;
    for service in &absent {
        let row = Belongings::of(*service, inventory);
        let mut secrets =
            job.predicted().map(|predicted| row.secrets(inventory, host, predicted)).unwrap_or_default();
        secrets.retain(|id| is_spare(job, id));
        if *service == Service::Questdb {
            questdb::remember_limits(job);
        }
        has_deleted |= delete(job, service.title(), &[], row.all_files(), &secrets);
    }
    if absent == Service::ALL {
        let files = recovery::SHARED_FILES.map(str::to_owned).into();
        delete(job, choose("the automatic restarts", "自动重启"), &[recovery::UNIT], files, &[]);
    }
    if has_deleted && Service::RESTRICTED.iter().any(|service| service.hosts(inventory).contains(host)) {
        filter::load(job);
    }
}

/// Whether every host of its main owner has a secret, so that no other copy can be the last one.
fn is_spare(job: &JobBuilder<'_, '_>, id: &SecretId) -> bool {
    let has_it = |host| job.facts().host(host).is_some_and(|predicted| predicted.secrets.contains_key(id));
    owners(job.inventory(), id).first().is_some_and(|owner| owner.hosts(job.inventory()).iter().all(has_it))
}

/// Adds the step if anything remains; returns whether it did.
fn delete(
    job: &mut JobBuilder<'_, '_>,
    name: &str,
    units: &[&str],
    mut files: Vec<String>,
    secrets: &[SecretId],
) -> bool {
    files.retain(|path| job.predicted().is_some_and(|predicted| predicted.has_written(path)));
    if files.is_empty() && secrets.is_empty() {
        return false;
    }

    let title = tr!("delete the remaining files of {}", "删除{}的剩余文件", spaced(name));
    let reason = Reason::Needed(tr!("this host no longer needs them", "这台主机不再需要它们"));
    let procedure = removal(title, units, &files, secrets);
    job.call(ResourceId::new("service", FORMER_ROLES), procedure, reason, Risk::None, limits::UNIT);
    true
}

/// Deletes the secrets that came from the user's machine and that the inventory no longer names. Earlier backups still have them. A
/// secret stays while a file has its value, for example that of a replica which cannot be replaced yet.
fn unused_secrets(job: &mut JobBuilder<'_, '_>) {
    let named = job.inventory().supplied_secrets();
    let mut secrets = Vec::new();
    for (id, fingerprint) in job.predicted().into_iter().flat_map(|predicted| &predicted.secrets) {
        let original = id.original();
        if original.is_never_generated()
            && !named.contains_key(&original)
            && !is_used(job.facts(), fingerprint)
        {
            secrets.push(id.clone());
        }
    }
    if secrets.is_empty() {
        return;
    }

    let names: Vec<&str> = secrets.iter().map(SecretId::as_str).collect();
    let procedure =
        removal(tr!("delete the secrets {}", "删除密钥 {}", names.join(", ")), &[], &[], &secrets);
    let reason = Reason::Needed(tr!("the inventory no longer names them", "清单不再使用它们"));
    job.call(ResourceId::new("secret", UNUSED_SECRETS), procedure, reason, Risk::None, limits::UNIT);
}
