//! Removes the files and secrets that have no present owner in `common::owners`.

use crate::inventory::{GeneratedHttps, Service};
use crate::language::{Text, choose, spaced, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::hand_edits;
use crate::plan::model::{JobId, Reason, Risk};
use crate::plan::retire::{Role, removal};
use crate::plan::secrets::is_used;
use crate::resource::{HostName, ResourceId};
use crate::secret::SecretId;
use crate::services::access::filter;
use crate::services::common::owners::{Belongings, Component, main_holders, release};
use crate::services::common::placement::{Placement, Presence};
use crate::services::etcd::tls::certificates;
use crate::services::{backup, questdb, recovery};

const FORMER_ROLES: &str = "former-roles";
const UNUSED_SECRETS: &str = "unused-secrets";
const NOT_NEEDED: Text =
    Text("the inventory no longer needs it on this host", "按照清单，这台主机不再需要它");

/// Components that go even while hosts are unreachable. Saved plans name the job, the resource and the title.
struct Accessory {
    components: &'static [Component],
    job: &'static str,
    stage: (&'static str, Text),
    resource: (&'static str, &'static str),
    title: Text,
    risk: Risk,
}

const METRICS_PROXY: Accessory = Accessory {
    components: &[Component::MetricsProxy],
    job: "monitoring.remove",
    stage: ("monitoring", Text("Monitoring", "监控")),
    resource: ("service", "monitoring"),
    title: Text("stop and remove the metrics proxy", "停止并删除指标代理"),
    risk: Risk::Restart,
};
const RETENTION: Accessory = Accessory {
    components: &[Component::Retention],
    job: "questdb.no-retention",
    stage: ("questdb", Text("QuestDB", "QuestDB")),
    resource: ("questdb", "retention"),
    title: Text("stop deleting old audit records", "不再删除旧的审计记录"),
    risk: Risk::None,
};
const AUDIT_BACKUPS: Accessory = Accessory {
    components: &[Component::AuditBackups],
    job: "backup.no-audit-log",
    stage: ("backup", Text("Backups", "备份")),
    resource: ("backup", "audit-log"),
    title: Text(
        "stop backing up the audit log (existing backups are kept)",
        "停止备份审计日志（已有的备份保留）",
    ),
    risk: Risk::None,
};
const OFF_SITE_COPIES: Accessory = Accessory {
    components: &[Component::OffSiteCopies],
    job: "backup.off-site-end",
    resource: ("backup", "copy"),
    title: Text("remove the rclone configuration", "删除 rclone 的配置"),
    ..AUDIT_BACKUPS
};
const CERTIFICATES: Accessory = Accessory {
    components: &[Component::MemberKeys, Component::HostCertificate],
    job: "etcd.remove-certificates",
    stage: ("etcd", Text("etcd", "etcd")),
    resource: ("secret", SecretId::ETCD_CERTIFICATE),
    title: Text("remove the keys and certificates for etcd", "删除用于 etcd 的私钥和证书"),
    risk: Risk::None,
};

/// Adds the jobs that stop each component on the hosts that have lost it. Call it after all services are planned.
pub(crate) fn retire(builder: &mut PlanBuilder<'_>) {
    let inventory = builder.inventory;
    // These wait for nothing, so that they also end if a rolling update fails.
    for accessory in [METRICS_PROXY, RETENTION, AUDIT_BACKUPS] {
        accessory.remove(builder, &[], &[]);
    }
    for service in Service::ALL {
        service.retire(builder);
    }
    backup::retire(builder);

    let before = builder.job_ids();
    OFF_SITE_COPIES.remove(builder, &before, &[]);
    CERTIFICATES.remove(builder, &before, &certificates::members_with_tls(inventory, &builder.facts));
    Belongings::of(Component::PortFilter, inventory).retire_leaving(builder);
}

impl Accessory {
    /// Adds a job for each host that should not have it, except those that are `still_using` it.
    fn remove(&self, builder: &mut PlanBuilder<'_>, after: &[JobId], still_using: &[&HostName]) {
        let inventory = builder.inventory;
        for host in inventory.hosts.keys().filter(|host| !still_using.contains(host)) {
            let Some(predicted) = builder.predicted(host) else { continue };
            let unwanted = self.components.iter().filter(|component| !component.is_wanted(inventory, host));
            let rows: Vec<Belongings> =
                unwanted.map(|component| Belongings::of(*component, inventory)).collect();
            let secrets: Vec<SecretId> =
                rows.iter().flat_map(|row| row.secrets(inventory, host, predicted)).collect();
            if secrets.is_empty() && !rows.iter().any(|row| row.is_on(predicted)) {
                continue;
            }

            let files: Vec<String> = rows.iter().flat_map(|row| row.role().files.to_vec()).collect();
            let procedure = Role { files: &files, ..rows[0].role() }.procedure(self.title.into(), &secrets);
            let resource = ResourceId::new(self.resource.0, self.resource.1);

            builder.stage(self.stage.0, self.stage.1.get());
            let mut job = builder.job(self.job, self.stage.0, host);
            job.after(after).call(
                resource,
                procedure,
                Reason::Needed(NOT_NEEDED.into()),
                self.risk,
                limits::INSTALL,
            );
            job.done();
        }
    }
}

/// Adds the jobs that delete what is left, also after an interrupted run or an earlier version. Nothing runs with these files, so the jobs
/// need no confirmation. They wait for all jobs so far.
pub(crate) fn plan(builder: &mut PlanBuilder<'_>) {
    let parts: [(_, _, fn(&mut JobBuilder<'_, '_>)); 2] = [
        (FORMER_ROLES, choose("Former roles", "原有角色"), former_roles),
        (UNUSED_SECRETS, choose("Unused secrets", "不再使用的敏感信息"), unused_secrets),
    ];
    for (stage, title, add_steps) in parts {
        let before = builder.job_ids();
        builder.stage(stage, title);
        for host in builder.inventory.hosts.keys() {
            if builder.predicted(host).is_some() {
                let mut job = builder.job(&format!("{stage}.delete"), stage, host);
                add_steps(job.after(&before));
                job.done();
            }
        }
    }
    close_kept_edits(builder);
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
    main_holders(job.inventory(), id).iter().all(has_it)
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
    files.retain(|path| !release(job, path));
    if files.is_empty() && secrets.is_empty() {
        return false;
    }

    let title = tr!("delete the remaining files of {}", "删除{}的剩余文件", spaced(name));
    let reason = Reason::Needed(NOT_NEEDED.into());
    let procedure = removal(title, units, &files, secrets);
    job.call(ResourceId::new("service", FORMER_ROLES), procedure, reason, Risk::None, limits::UNIT);
    true
}

/// Deletes the generated certificate and the secrets from the user's machine if the inventory no longer asks for them. Earlier backups still have them. A
/// secret stays while a file has its value, for example that of a replica which cannot be replaced yet.
fn unused_secrets(job: &mut JobBuilder<'_, '_>) {
    let named = job.inventory().supplied_secrets();
    let mut secrets = Vec::new();
    for (id, fingerprint) in job.predicted().into_iter().flat_map(|predicted| &predicted.secrets) {
        let original = id.original();
        let is_dropped = match original.as_str() {
            SecretId::HTTPS_CERTIFICATE => *job.inventory().generated_https() == GeneratedHttps::Off,
            _ => original.is_never_generated() && !named.contains_key(&original),
        };
        if is_dropped && !is_used(job.facts(), fingerprint) {
            secrets.push(id.clone());
        }
    }
    if secrets.is_empty() {
        return;
    }

    let names: Vec<&str> = secrets.iter().map(SecretId::as_str).collect();
    let procedure =
        removal(tr!("delete the secrets {}", "删除敏感信息 {}", names.join(", ")), &[], &[], &secrets);
    let reason = Reason::Needed(tr!("the inventory no longer lists them", "清单不再使用它们"));
    job.call(ResourceId::new("secret", UNUSED_SECRETS), procedure, reason, Risk::None, limits::UNIT);
}

/// Names the copies of hand edits that may hold unused secrets, and closes those that others can read.
fn close_kept_edits(builder: &mut PlanBuilder<'_>) {
    for host in builder.inventory.hosts.keys() {
        let Some(observed) = builder.observed.host(host) else { continue };
        if let Some(finding) = hand_edits::left_secrets(host, observed) {
            builder.find(finding);
        }

        let mut job = builder.job("kept-edits.close", FORMER_ROLES, host);
        job.close_kept_edits();
        job.done();
    }
}
