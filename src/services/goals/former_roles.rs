//! Deletes the files and secrets of a service on a host where it is no longer set up. That also covers a host on which an interrupted run
//! never set it up, and one that lost the role under an earlier version. Nothing runs with these files, so this needs no confirmation.

use crate::facts::HostFacts;
use crate::inventory::{Inventory, Service};
use crate::language::{choose, spaced, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::model::{Reason, Risk};
use crate::plan::retire::Role;
use crate::resource::{HostName, ResourceId};
use crate::secret::SecretId;
use crate::services::access::filter;
use crate::services::common::{earlier_plans, names, units};
use crate::services::{etcd, etcd_proxy, load_balancer, questdb, recovery};

const STAGE: &str = "former-roles";

/// What a service leaves on a host when it stops there.
struct Remains {
    title: &'static str,
    units: &'static [&'static str],
    files: Vec<String>,
    secrets: Vec<SecretId>,
}

/// Adds a job for each host. Call it after all services are planned and retired, because it waits for all jobs so far.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>) {
    let inventory = builder.inventory;
    let before = builder.job_ids();
    builder.stage(STAGE, choose("Former roles", "原有角色"));
    for host in inventory.hosts.keys() {
        let Some(observed) = builder.facts.host(host) else { continue };
        // Another cluster may use the same paths.
        let is_shared = observed.clusters.iter().any(|cluster| *cluster != inventory.cluster);
        if is_shared || earlier_plans::is_before_1_3(observed) {
            continue;
        }

        let mut all = remains(inventory, host, observed);
        for Remains { files, secrets, .. } in &mut all {
            files.retain(|path| observed.has_written(path));
            secrets.retain(|id| observed.secrets.contains_key(id) && is_spare(builder, id));
        }
        all.retain(|remains| !remains.files.is_empty() || !remains.secrets.is_empty());
        if all.is_empty() {
            continue;
        }

        let mut job = builder.job("former-roles.delete", STAGE, host);
        job.after(&before);
        for remains in &all {
            delete(&mut job, remains);
        }
        if Service::RESTRICTED.iter().any(|service| service.hosts(inventory).contains(host)) {
            filter::load(&mut job);
        }
        job.done();
    }
}

/// What may remain of the services that a host neither has nor should have.
fn remains(inventory: &Inventory, host: &HostName, observed: &HostFacts) -> Vec<Remains> {
    let lacks = |service: Service, configuration: &str| {
        !service.hosts(inventory).contains(host) && !observed.has_written(configuration)
    };
    let lacks_etcd = lacks(Service::Etcd, etcd::ENV_FILE);
    let lacks_questdb = lacks(Service::Questdb, questdb::ENV_FILE);
    let lacks_replica = lacks(Service::Kuboard, names::ENV_FILE);
    let lacks_balancer = !Service::LoadBalancer.hosts(inventory).contains(host)
        && load_balancer::configured_units(observed).next().is_none();

    let mut all = Vec::new();
    if lacks_etcd {
        let files =
            vec![etcd::UNIT_FILE.to_owned(), Service::Etcd.access_file(), etcd::first_start_file(inventory)];
        // With an external etcd, the hosts of the replicas keep the copies for the backups.
        let is_of_members = |id: &&SecretId| {
            inventory.etcd.is_present() && (id.is_copy() || id.as_str() == SecretId::ETCD_CA)
        };
        let mut secrets = vec![SecretId::ETCD_TOKEN];
        secrets.extend(observed.secrets.keys().filter(is_of_members).map(SecretId::as_str));
        all.push(Remains::of(Service::Etcd, files, &secrets));
    }
    if lacks_questdb {
        let files =
            [units::QUESTDB.file, questdb::SYSCTL_FILE, &Service::Questdb.access_file()].map(str::to_owned);
        let is_client = !lacks_replica && inventory.questdb.is_some();
        let secrets: &[&str] = if is_client { &[] } else { &[SecretId::QUESTDB_PASSWORD] };
        all.push(Remains::of(Service::Questdb, files.into(), secrets));
    }
    if lacks_replica {
        let secrets = [SecretId::SSO_SECRET, SecretId::ADMIN_PASSWORD, SecretId::REGISTRY_PASSWORD];
        all.push(Remains::of(Service::Kuboard, Vec::new(), &secrets));
    }
    if lacks(Service::EtcdProxy, units::ETCD_PROXY.file) {
        all.push(Remains::of(Service::EtcdProxy, etcd_proxy::STAMP.map(str::to_owned).into(), &[]));
    }
    if lacks_balancer {
        let files = load_balancer::FURTHER_FILES.map(str::to_owned);
        all.push(Remains::of(Service::LoadBalancer, files.into(), &[]));
    }
    if lacks_etcd && lacks_questdb && lacks_replica && lacks_balancer {
        let title = choose("the automatic restarts", "自动重启");
        let files = recovery::SHARED_FILES.map(str::to_owned).into();
        all.push(Remains { title, units: &[recovery::UNIT], files, secrets: Vec::new() });
    }
    all
}

impl Remains {
    fn of(service: Service, files: Vec<String>, secrets: &[&str]) -> Self {
        let secrets = secrets.iter().copied().map(SecretId::new).collect();
        Self { title: service.title(), units: &[], files, secrets }
    }
}

/// Whether every host that needs a secret has it, so that no other copy can be the last one.
fn is_spare(builder: &PlanBuilder<'_>, id: &SecretId) -> bool {
    let service = match id.as_str() {
        _ if id.is_only_for_etcd_hosts() => Service::Etcd,
        SecretId::QUESTDB_PASSWORD => Service::Questdb,
        _ => Service::Kuboard,
    };
    let has_it =
        |host: &HostName| builder.facts.host(host).is_some_and(|observed| observed.secrets.contains_key(id));
    service.hosts(builder.inventory).iter().all(has_it)
}

fn delete(job: &mut JobBuilder<'_, '_>, remains: &Remains) {
    let Remains { title, units, files, secrets } = remains;
    if files.iter().any(|path| path == questdb::SYSCTL_FILE) {
        questdb::remember_limits(job);
    }

    let role = Role { name: title, stage: STAGE, units, container: None, files, entry: None };
    let procedure =
        role.procedure(tr!("delete the remaining files of {}", "删除{}的剩余文件", spaced(title)), secrets);
    let reason = Reason::Needed(tr!("this host no longer needs them", "这台主机不再需要它们"));
    job.call(ResourceId::new("service", STAGE), procedure, reason, Risk::None, limits::UNIT);
}
