//! The table of which service owns a file or a secret. A host keeps them while it has or should have one of their owners.

use super::names::{self, CONTAINER, folder_key};
use super::units;
use crate::facts::HostFacts;
use crate::inventory::{Inventory, Service};
use crate::language::choose;
use crate::plan::builder::PlanBuilder;
use crate::plan::manual;
use crate::plan::model::JobId;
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
pub(crate) const BALANCER_SYSCTL: &str = "/etc/sysctl.d/90-kuboard-ha-balancer.conf";
pub(crate) const HAPROXY_SCRIPT: &str = "/usr/libexec/keepalived/kuboard-ha-haproxy-answers";
pub(crate) const MACHINE_SCRIPT: &str = "/usr/libexec/keepalived/kuboard-ha-serves";

/// The file that allows a member to start without data.
pub(crate) fn first_start_file(inventory: &Inventory) -> String {
    format!("{}/etcd-first-start", manual::state(inventory))
}

/// The copy of the load balancer's certificate, for backups.
pub(crate) fn certificate_copy(inventory: &Inventory) -> String {
    format!("{}/certificate.pem", manual::state(inventory))
}

/// What a service has on each of its hosts, apart from its data and its programs.
pub(crate) struct Belongings {
    service: Service,
    units: &'static [&'static str],
    /// These go when the service stops. The file that makes it count as installed is the last one, so an interrupted step is repeated.
    files: Vec<String>,
    /// These go with the sweep that follows.
    further_files: Vec<String>,
    /// The manifest entry which says that the service has worked.
    entry: Option<&'static str>,
}

impl Belongings {
    pub fn of(service: Service, inventory: &Inventory) -> Self {
        let owned = |paths: &[&str]| paths.iter().copied().map(str::to_owned).collect();
        let row = |units, files: &[&str], further: &[&str], entry| Self {
            service,
            units,
            files: owned(files),
            further_files: owned(further),
            entry,
        };

        match service {
            Service::Etcd => {
                let further = [units::ETCD.file, &service.access_file(), &first_start_file(inventory)];
                row(&[units::ETCD.name], &[ETCD_ENV], &further, None)
            }
            Service::Questdb => {
                let further = [units::QUESTDB.file, QUESTDB_SYSCTL, &service.access_file()];
                row(&[units::QUESTDB.name], &[QUESTDB_ENV], &further, Some(QUESTDB_SERVED))
            }
            Service::EtcdProxy => {
                let files = [PROXY_CFG, PROXY_CA, PROXY_CLIENT, units::ETCD_PROXY.file];
                row(&[units::ETCD_PROXY.name], &files, &[], None)
            }
            Service::Kuboard => {
                let (boot, watch) = (units::BOOT.file, units::ETCD_WATCH.file);
                let files = [ADMIN_FILE, boot, WATCH_SCRIPT, watch, &folder_key(inventory), names::ENV_FILE];
                row(&[units::BOOT.name, units::ETCD_WATCH.name], &files, &[], Some(names::SERVED))
            }
            Service::LoadBalancer => {
                let files = [CERTIFICATE, BALANCER_SYSCTL, HAPROXY_CFG, KEEPALIVED_CONF];
                row(
                    &[units::KEEPALIVED.name, units::HAPROXY.name],
                    &files,
                    &[HAPROXY_SCRIPT, MACHINE_SCRIPT],
                    None,
                )
            }
        }
    }

    pub fn all_files(self) -> Vec<String> {
        [self.files, self.further_files].concat()
    }

    /// Its secrets on a host, except those that another role of that host needs.
    pub fn secrets(&self, inventory: &Inventory, host: &HostName, observed: &HostFacts) -> Vec<SecretId> {
        let only_ours = observed.secrets.keys().filter(|id| {
            let owners = owners(inventory, id);
            let is_shared = owners.iter().any(|owner| owner.hosts(inventory).contains(host));
            owners.contains(&self.service) && (owners[0].hosts(inventory).is_empty() || !is_shared)
        });
        only_ours.cloned().collect()
    }

    fn role(&self) -> Role<'_> {
        let Self { service, units, files, entry, .. } = self;
        let is_balancer = *service == Service::LoadBalancer;
        let name = if is_balancer { choose("the load balancer", "负载均衡") } else { service.title() };
        let container = (*service == Service::Kuboard).then_some(CONTAINER);

        Role { name, stage: service.stage(), units, container, files, entry: *entry }
    }

    /// Adds the jobs that stop the service on all hosts that have lost this role, after all jobs so far.
    pub fn retire_leaving(&self, builder: &mut PlanBuilder<'_>) {
        let inventory = builder.inventory;
        builder.retire(&self.role(), self.service.hosts(inventory), |host, observed| {
            let secrets = self.secrets(inventory, host, observed);
            let has_worked = self.entry.is_some_and(|entry| observed.manifest.contains_key(entry));
            // Imported clusters depend on this key, so it never goes without a confirmation.
            let has_key = secrets.contains(&SecretId::new(SecretId::AGENT_KEY));

            (self.service.is_installed(observed) || has_worked || has_key).then_some(secrets)
        });
    }

    /// Adds the job that stops it on one host.
    pub fn retire_on(&self, builder: &mut PlanBuilder<'_>, host: &HostName, after: &[JobId]) -> JobId {
        let secrets =
            builder.predicted(host).map(|predicted| self.secrets(builder.inventory, host, predicted));
        builder.retire_host(&self.role(), host, &secrets.unwrap_or_default(), after)
    }
}

/// The services that need a secret, its main owner first. Those of the backups and etcd's certificates have none: their own jobs delete them.
pub(crate) fn owners(inventory: &Inventory, id: &SecretId) -> &'static [Service] {
    match id.as_str() {
        SecretId::ETCD_TOKEN => &[Service::Etcd],
        SecretId::QUESTDB_PASSWORD => &[Service::Questdb, Service::Kuboard],
        SecretId::ETCD_CLIENT_KEY => &[Service::EtcdProxy],
        SecretId::TLS_KEY => &[Service::LoadBalancer],
        SecretId::RCLONE_CONFIG => &[],
        _ if id.belongs_to_services() => &[Service::Kuboard],
        // With an external etcd, the hosts of the replicas keep the copies for the backups.
        _ if id.is_only_for_etcd_hosts() && inventory.etcd.is_present() => &[Service::Etcd],
        _ => &[],
    }
}
