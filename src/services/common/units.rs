//! The table of all systemd units. `logs`, `down` and the automatic restarts read it, so a new unit needs only a row here.

use super::names::ENV_FILE;
use super::owners::{ETCD_ENV, HAPROXY_CFG, KEEPALIVED_CONF, QUESTDB_ENV};
use crate::facts::HostFacts;
use crate::inventory::{Inventory, Service};
use crate::language::Text;
use crate::render::Template;
use crate::resource::HostName;
use crate::template;

/// A unit that kuboard-ha writes or configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unit {
    pub name: &'static str,
    /// Its file, if kuboard-ha writes it.
    pub file: &'static str,
    /// The file with its settings for automatic restarts.
    pub drop_in: &'static str,
    /// The template of that file; empty if only distributions provide the unit, or if several units share one.
    pub template: Template,
    pub owner: Owner,
    /// Its name in `logs`. A timer has no log.
    pub log: Option<&'static str>,
    pub down: Down,
    pub restart: Restart,
}

/// What a unit belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Service(Service),
    /// The backup of a service's data.
    Backup(Service),
    /// The services with an access list.
    Access,
    /// All services of a host.
    Host,
}

/// When `down` stops a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Down {
    /// Before the replicas, because it would start a service or a backup.
    First,
    /// After the last backup, at this place and for this reason.
    At(u8, Text),
    /// It serves nobody by itself, or other containers may need it.
    Stays,
}

/// How a unit starts again after a crash, or when its disk is late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restart {
    /// By its own settings: it has no data to wait for.
    Itself,
    /// With a drop-in, once kuboard-ha has written the unit.
    WithUnit,
    /// With a drop-in, once kuboard-ha has written this configuration. A distribution's unit also gets the pause before a restart.
    With(&'static str, Option<&'static str>),
}

macro_rules! units {
    (@template $name:literal) => { Template { name: $name, text: "" } };
    (@template $name:literal $folder:literal) => { template!(concat!($folder, "/", $name)) };
    ($($id:ident = $name:literal $(from $folder:literal)?, $owner:expr, $log:expr, $down:expr, $restart:expr;)*) => {
        $(pub(crate) const $id: Unit = Unit {
            name: $name,
            file: concat!("/etc/systemd/system/", $name),
            drop_in: concat!("/etc/systemd/system/", $name, ".d/kuboard-ha-recovery.conf"),
            template: units!(@template $name $($folder)?),
            owner: $owner,
            log: $log,
            down: $down,
            restart: $restart,
        };)*

        pub(crate) const ALL: &[Unit] = &[$($id),*];
    };
}

// The name and the folder of its template, the owner, the name in `logs`, the place in `down`, the restart rule.
units! {
    ETCD = "etcd.service" from "etcd", Owner::Service(Service::Etcd), Some("etcd"),
        Down::At(2, Text("one member at a time, the leader last", "逐个停止成员，leader 最后")), Restart::With(ETCD_ENV, None);
    QUESTDB = "questdb.service" from "questdb", Owner::Service(Service::Questdb), Some("questdb"),
        Down::At(1, Text("no replica writes to it any more", "已没有副本向它写入")), Restart::With(QUESTDB_ENV, None);
    ETCD_PROXY = "kuboard-etcd-proxy.service" from "etcd-proxy", Owner::Service(Service::EtcdProxy), Some("etcd-proxy"),
        Down::At(3, Text("no replica uses it any more", "已没有副本使用它")), Restart::Itself;

    DOCKER = "docker.service" from "docker", Owner::Service(Service::Kuboard), Some("docker"),
        Down::Stays, Restart::With(ENV_FILE, Some("2s"));
    CONTAINERD = "kuboard-ha-containerd.service" from "docker", Owner::Service(Service::Kuboard), Some("containerd"),
        Down::Stays, Restart::Itself;
    BOOT = "kuboard-boot.service" from "kuboard", Owner::Service(Service::Kuboard), Some("boot"),
        Down::First, Restart::Itself;
    ETCD_WATCH = "kuboard-etcd-watch.service" from "kuboard", Owner::Service(Service::Kuboard), Some("etcd-watch"),
        Down::First, Restart::Itself;

    // HAProxy restarts before Keepalived has seen two failed checks.
    HAPROXY = "haproxy.service", Owner::Service(Service::LoadBalancer), Some("haproxy"),
        Down::At(6, Text("stopped last, so that users get an answer", "最后停止，使用户能得到响应")), Restart::With(HAPROXY_CFG, Some("500ms"));
    KEEPALIVED = "keepalived.service", Owner::Service(Service::LoadBalancer), Some("keepalived"),
        Down::At(5, Text("it releases the address", "它会释放地址")), Restart::With(KEEPALIVED_CONF, Some("1s"));

    BACKUP = "kuboard-ha-backup.service" from "backup", Owner::Backup(Service::Etcd), Some("backup"),
        Down::First, Restart::WithUnit;
    BACKUP_TIMER = "kuboard-ha-backup.timer" from "backup", Owner::Backup(Service::Etcd), None,
        Down::First, Restart::Itself;
    AUDIT_BACKUP = "kuboard-ha-audit-log.service" from "backup", Owner::Backup(Service::Questdb), Some("backup"),
        Down::First, Restart::WithUnit;
    AUDIT_BACKUP_TIMER = "kuboard-ha-audit-log.timer" from "backup", Owner::Backup(Service::Questdb), None,
        Down::First, Restart::Itself;

    RETENTION = "kuboard-ha-retention.service" from "questdb", Owner::Service(Service::Questdb), Some("retention"),
        Down::First, Restart::Itself;
    RETENTION_TIMER = "kuboard-ha-retention.timer" from "questdb", Owner::Service(Service::Questdb), None,
        Down::First, Restart::Itself;
    PORTS = "kuboard-ha-ports.service", Owner::Access, Some("ports"),
        Down::Stays, Restart::WithUnit;
    OUTGOING = "kuboard-ha-outgoing.service", Owner::Host, Some("outgoing"),
        Down::Stays, Restart::Itself;
    DISKS = "kuboard-ha-disks.service" from "recovery", Owner::Host, Some("disks"),
        Down::Stays, Restart::Itself;
    METRICS = "kuboard-ha-metrics.service" from "monitoring", Owner::Host, Some("metrics"),
        Down::At(4, Text("the services behind it are being stopped", "它后面的服务将停止")), Restart::Itself;
}

/// The units that change routes or the packet filter.
pub(crate) const ROUTING: [Unit; 4] = [DOCKER, KEEPALIVED, PORTS, OUTGOING];

impl Unit {
    /// Whether kuboard-ha has set it up on this host.
    pub fn is_used(self, observed: &HostFacts) -> bool {
        match self.restart {
            Restart::With(configuration, _) => observed.has_written(configuration),
            Restart::WithUnit | Restart::Itself => observed.has_written(self.file),
        }
    }
}

impl Owner {
    /// Whether the roles of a host may need the units of this owner.
    pub fn is_on(self, inventory: &Inventory, host: &HostName) -> bool {
        let services = Service::on(inventory, host);
        match self {
            // The hosts of the replicas save Kuboard's objects from an external etcd.
            Self::Backup(Service::Etcd) if inventory.external_etcd.is_some() => {
                services.contains(&Service::EtcdProxy)
            }
            Self::Service(service) | Self::Backup(service) => services.contains(&service),
            Self::Access => services.contains(&Service::Etcd) || services.contains(&Service::Questdb),
            Self::Host => true,
        }
    }
}
