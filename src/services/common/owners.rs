//! The table of which component owns a file or a secret. A host keeps them while it has or should have one of their owners.

use super::names::{self, CONTAINER, folder_key};
use super::units;
use crate::codes::FILE_EDITED;
use crate::facts::HostFacts;
use crate::facts::manifest::file_entry;
use crate::inventory::{EtcdTls, Inventory, Service};
use crate::language::{choose, tr};
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::manual;
use crate::plan::model::{JobId, Reason, Severity};
use crate::plan::retire::Role;
use crate::resource::HostName;
use crate::secret::SecretId;

pub(crate) const ETCD_ENV: &str = "/etc/etcd.env";
pub(crate) const QUESTDB_ENV: &str = "/etc/questdb.env";
pub(crate) const QUESTDB_SYSCTL: &str = "/etc/sysctl.d/60-kuboard-ha-questdb.conf";
pub(crate) const QUESTDB_SERVED: &str = "questdb served";
pub(crate) const PROXY_CFG: &str = "/etc/kuboard-etcd-proxy/haproxy.cfg";
pub(crate) const PROXY_CA: &str = "/etc/kuboard-etcd-proxy/ca.crt";
pub(crate) const PROXY_CLIENT: &str = "/etc/kuboard-etcd-proxy/client.pem";
pub(crate) const ADMIN_FILE: &str = "/etc/kuboard-admin.yaml";
/// Stands for the names that a replica gets from its host.
pub(crate) const CONTAINER_HOSTS: &str = "/etc/hosts";
pub(crate) const WATCH_SCRIPT: &str = "/usr/local/libexec/kuboard-etcd-watch";
pub(crate) const HAPROXY_CFG: &str = "/etc/haproxy/haproxy.cfg";
pub(crate) const KEEPALIVED_CONF: &str = "/etc/keepalived/keepalived.conf";
pub(crate) const CERTIFICATE: &str = "/etc/haproxy/kuboard-ha.pem";
pub(crate) const GENERATED_CERTIFICATE: &str = "/etc/haproxy/kuboard-ha-generated.pem";
pub(crate) const BALANCER_SYSCTL: &str = "/etc/sysctl.d/90-kuboard-ha-balancer.conf";
pub(crate) const HAPROXY_SCRIPT: &str = "/usr/libexec/keepalived/kuboard-ha-haproxy-answers";
pub(crate) const MACHINE_SCRIPT: &str = "/usr/libexec/keepalived/kuboard-ha-serves";
pub(crate) const BACKUP_SCRIPT: &str = "/opt/kuboard-ha/etcd/backup";
pub(crate) const COPY_SCRIPT: &str = "/opt/kuboard-ha/etcd/copy-backup";
pub(crate) const AUDIT_BACKUP_SCRIPT: &str = "/opt/kuboard-ha/questdb/backup";
pub(crate) const QUESTDB_HEALTH_SCRIPT: &str = "/opt/kuboard-ha/questdb/health";
pub(crate) const RETENTION_SCRIPT: &str = "/opt/kuboard-ha/questdb/retention";
pub(crate) const RETENTION_DAYS: &str = "questdb retention";
pub(crate) const METRICS_CFG: &str = "/etc/kuboard-ha-metrics.cfg";
pub(crate) const FILTER_SCRIPT: &str = "/opt/kuboard-ha/filter-ports";
/// The key and the certificate of a member.
pub(crate) const MEMBER_PEM: &str = "/etc/etcd-tls/member.pem";
pub(crate) const MEMBER_CA: &str = "/etc/etcd-tls/ca.crt";

/// The file that allows a member to start without data.
pub(crate) fn first_start_file(inventory: &Inventory) -> String {
    format!("{}/etcd-first-start", manual::state(inventory))
}

/// The copy of the load balancer's certificate, for backups.
pub(crate) fn certificate_copy(inventory: &Inventory) -> String {
    format!("{}/certificate.pem", manual::state(inventory))
}

/// Lists the ports at which `ask` in `shell/steps.sh` tries TLS.
pub(crate) fn tls_ports_file(inventory: &Inventory) -> String {
    format!("{}/etcd-tls-ports", manual::state(inventory))
}

/// Something that `up` puts on a host, and removes as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Component {
    Service(Service),
    Backups,
    OffSiteCopies,
    AuditBackups,
    Retention,
    MetricsProxy,
    PortFilter,
    /// etcd's CA, and the files from which a member reads its certificates.
    MemberKeys,
    /// The certificate with which a host connects to etcd.
    HostCertificate,
}

impl From<Service> for Component {
    fn from(service: Service) -> Self {
        Self::Service(service)
    }
}

impl Component {
    pub fn all() -> impl Iterator<Item = Self> {
        let backups = [Self::Backups, Self::OffSiteCopies, Self::AuditBackups];
        let others =
            [Self::Retention, Self::MetricsProxy, Self::PortFilter, Self::MemberKeys, Self::HostCertificate];
        Service::ALL.map(Self::Service).into_iter().chain(backups).chain(others)
    }

    /// Whether the inventory wants it on a host.
    pub fn is_wanted(self, inventory: &Inventory, host: &HostName) -> bool {
        let has = |service: Service| service.hosts(inventory).contains(host);
        match self {
            Self::Service(service) => has(service),
            Self::Backups => {
                has(if inventory.external_etcd.is_some() { Service::Kuboard } else { Service::Etcd })
            }
            Self::OffSiteCopies => {
                let has_backups =
                    [Self::Backups, Self::AuditBackups].iter().any(|kind| kind.is_wanted(inventory, host));
                has_backups && inventory.backup.copy_to.is_some()
            }
            Self::AuditBackups => has(Service::Questdb) && inventory.backup.audit_log,
            Self::Retention => has(Service::Questdb) && inventory.audit_retention().is_some(),
            Self::MetricsProxy => inventory.metrics_port(host).is_some(),
            Self::PortFilter => has(Service::Etcd) || has(Service::Questdb),
            Self::MemberKeys => has(Service::Etcd) && !inventory.etcd.tls.is_none(),
            Self::HostCertificate => {
                Self::MemberKeys.is_wanted(inventory, host)
                    || has(Service::Kuboard) && inventory.etcd.tls == EtcdTls::All
            }
        }
    }

    fn hosts(self, inventory: &Inventory) -> Vec<HostName> {
        inventory.hosts.keys().filter(|host| self.is_wanted(inventory, host)).cloned().collect()
    }
}

/// What a component has on each of its hosts, apart from its data and its programs.
pub(crate) struct Belongings {
    component: Component,
    units: &'static [&'static str],
    /// These go when it stops. The file that makes it count as installed is the last one, so an interrupted step is repeated.
    files: Vec<String>,
    /// These go with the sweep that follows.
    further_files: Vec<String>,
    /// Its entry in the manifest, which goes last.
    entry: Option<&'static str>,
}

impl Belongings {
    pub fn of(component: impl Into<Component>, inventory: &Inventory) -> Self {
        use units::{AUDIT_BACKUP, AUDIT_BACKUP_TIMER, BACKUP, BACKUP_TIMER, RETENTION, RETENTION_TIMER};

        let component = component.into();
        let owned = |paths: &[&str]| paths.iter().copied().map(str::to_owned).collect();
        let row = |units, files: &[&str], further: &[&str], entry| Self {
            component,
            units,
            files: owned(files),
            further_files: owned(further),
            entry,
        };

        match component {
            Component::Service(service @ Service::Etcd) => {
                let further = [&*service.access_file(), &first_start_file(inventory)];
                row(&[units::ETCD.name], &[units::ETCD.file, ETCD_ENV], &further, None)
            }
            Component::Service(service @ Service::Questdb) => {
                let further = [QUESTDB_SYSCTL, QUESTDB_HEALTH_SCRIPT, &service.access_file()];
                row(
                    &[units::QUESTDB.name],
                    &[units::QUESTDB.file, QUESTDB_ENV],
                    &further,
                    Some(QUESTDB_SERVED),
                )
            }
            Component::Service(Service::EtcdProxy) => {
                let files = [PROXY_CFG, PROXY_CA, PROXY_CLIENT, units::ETCD_PROXY.file];
                row(&[units::ETCD_PROXY.name], &files, &[], None)
            }
            Component::Service(Service::Kuboard) => {
                let (boot, watch) = (units::BOOT.file, units::ETCD_WATCH.file);
                let files = [ADMIN_FILE, boot, WATCH_SCRIPT, watch, &folder_key(inventory), names::ENV_FILE];
                row(&[units::BOOT.name, units::ETCD_WATCH.name], &files, &[], Some(names::SERVED))
            }
            Component::Service(Service::LoadBalancer) => {
                let files =
                    [CERTIFICATE, GENERATED_CERTIFICATE, BALANCER_SYSCTL, HAPROXY_CFG, KEEPALIVED_CONF];
                row(
                    &[units::KEEPALIVED.name, units::HAPROXY.name],
                    &files,
                    &[HAPROXY_SCRIPT, MACHINE_SCRIPT],
                    None,
                )
            }
            Component::Backups => {
                let files = [BACKUP.file, BACKUP_TIMER.file, &certificate_copy(inventory), BACKUP_SCRIPT];
                row(&[BACKUP_TIMER.name], &files, &[], None)
            }
            Component::OffSiteCopies => row(&[], &[COPY_SCRIPT], &[], None),
            Component::AuditBackups => row(
                &[AUDIT_BACKUP_TIMER.name],
                &[AUDIT_BACKUP.file, AUDIT_BACKUP_TIMER.file, AUDIT_BACKUP_SCRIPT],
                &[],
                None,
            ),
            Component::Retention => {
                let files = [RETENTION_SCRIPT, RETENTION.file, RETENTION_TIMER.file];
                row(&[RETENTION_TIMER.name], &files, &[], Some(RETENTION_DAYS))
            }
            Component::MetricsProxy => {
                row(&[units::METRICS.name], &[METRICS_CFG, units::METRICS.file], &[], None)
            }
            Component::PortFilter => {
                row(&[units::PORTS.name], &[units::PORTS.file, FILTER_SCRIPT], &[], None)
            }
            Component::MemberKeys => row(&[], &[MEMBER_PEM, MEMBER_CA], &[], None),
            Component::HostCertificate => row(&[], &[&tls_ports_file(inventory)], &[], None),
        }
    }

    pub fn all_files(self) -> Vec<String> {
        [self.files, self.further_files].concat()
    }

    /// Whether a host has something that only stopping the component removes.
    pub fn is_on(&self, observed: &HostFacts) -> bool {
        let is_installed = match self.component {
            Component::Service(service) => service.is_installed(observed),
            _ => self.files.iter().any(|path| observed.has_written(path)),
        };
        is_installed || self.entry.is_some_and(|entry| observed.manifest.contains_key(entry))
    }

    /// Its secrets on a host, except those that another component of that host needs.
    pub fn secrets(&self, inventory: &Inventory, host: &HostName, observed: &HostFacts) -> Vec<SecretId> {
        let only_ours = observed.secrets.keys().filter(|id| {
            let owners = owners(inventory, id);
            let is_shared = owners.iter().any(|owner| owner.is_wanted(inventory, host));
            owners.contains(&self.component) && (owners[0].hosts(inventory).is_empty() || !is_shared)
        });
        only_ours.cloned().collect()
    }

    pub fn role(&self) -> Role<'_> {
        let Self { component, units, files, entry, .. } = self;
        let (name, stage) = match *component {
            Component::Service(service @ Service::LoadBalancer) => {
                (choose("the load balancer", "负载均衡"), service.stage())
            }
            Component::Service(service) => (service.title(), service.stage()),
            Component::PortFilter => (choose("the packet filter", "包过滤规则"), "system"),
            _ => (choose("the backups", "备份"), "backup"),
        };
        let container = (*component == Service::Kuboard.into()).then_some(CONTAINER);

        Role { name, stage, units, container, files, entry: *entry }
    }

    /// Adds the jobs that stop it on all hosts that have lost it, after all jobs so far. They need a confirmation.
    pub fn retire_leaving(&self, builder: &mut PlanBuilder<'_>) {
        let inventory = builder.inventory;
        builder.retire(&self.role(), &self.component.hosts(inventory), |host, observed| {
            let secrets = self.secrets(inventory, host, observed);
            // Imported clusters depend on this key, so it never goes without a confirmation.
            let has_key = secrets.contains(&SecretId::new(SecretId::AGENT_KEY));
            let serves_member = self.component == Component::Backups && Service::Etcd.is_installed(observed);

            (self.is_on(observed) && !serves_member || has_key).then_some(secrets)
        });
    }

    /// Adds the job that stops it on one host.
    pub fn retire_on(&self, builder: &mut PlanBuilder<'_>, host: &HostName, after: &[JobId]) -> JobId {
        let secrets =
            builder.predicted(host).map(|predicted| self.secrets(builder.inventory, host, predicted));
        builder.retire_host(&self.role(), host, &secrets.unwrap_or_default(), after)
    }
}

/// The components that need a secret, its main owner first.
fn owners(inventory: &Inventory, id: &SecretId) -> &'static [Component] {
    use Component::Service as Of;

    match id.as_str() {
        SecretId::ETCD_TOKEN => &[Of(Service::Etcd)],
        SecretId::ETCD_CERTIFICATE => &[Component::HostCertificate],
        SecretId::QUESTDB_PASSWORD => &[Of(Service::Questdb), Of(Service::Kuboard)],
        SecretId::ETCD_CLIENT_KEY => &[Of(Service::EtcdProxy)],
        SecretId::TLS_KEY | SecretId::HTTPS_CERTIFICATE => &[Of(Service::LoadBalancer)],
        SecretId::RCLONE_CONFIG => &[Component::OffSiteCopies],
        _ if id.original().as_str() == SecretId::ETCD_CA => &[Component::MemberKeys],
        _ if id.is_copy() && inventory.etcd.is_present() => &[Of(Service::Etcd), Component::Backups],
        _ if id.is_copy() => &[Component::Backups],
        // The user chooses the names of the secrets in `kuboard.env`.
        _ => &[Of(Service::Kuboard)],
    }
}

/// The hosts that must all have a secret before a spare copy is deleted.
pub(crate) fn main_holders(inventory: &Inventory, id: &SecretId) -> Vec<HostName> {
    owners(inventory, id)[0].hosts(inventory)
}

/// Whether a unit's file was changed after its service had left the host. Other installers use the same names for etcd and Docker.
pub(crate) fn is_taken(observed: &HostFacts, path: &str) -> bool {
    observed.is_edited(path) && units::ALL.iter().any(|unit| unit.file == path && !unit.is_used(observed))
}

/// Adds the step that only forgets a file if it was [taken](is_taken) before this run; returns whether it was.
pub(crate) fn release(job: &mut JobBuilder<'_, '_>, path: &str) -> bool {
    if !job.observed().host(job.host_name()).is_some_and(|observed| is_taken(observed, path)) {
        return false;
    }

    let message = tr!(
        "{path} was changed after its service was removed from this host, so another installer may own the file now. The file will be kept, and kuboard-ha will no longer manage it.",
        "{path} 在服务从这台主机移除之后被修改过，现在可能属于其他安装程序。它会保留，kuboard-ha 不再管理它。"
    );
    let hint = choose(
        "if nothing uses this file, delete it after the run",
        "如果没有程序使用这个文件，请在运行结束后删除它",
    );
    job.find(Severity::Warning, FILE_EDITED, message, hint.to_owned());
    job.forget(
        &file_entry(path),
        Reason::Needed(tr!("another installer may own it", "它可能属于其他安装程序")),
    )
}
