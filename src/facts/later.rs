//! The place for new facts, by service. The released structs of facts cannot get fields, because outside code builds them.
//!
//! Saved facts have the fields of all groups side by side, so a name must be unique among them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::Observed;
use super::late::Late;
use super::ownership::Ownership;
use super::probe::docker::ReplicaSetup;
use super::probe::routes::Route;
use super::probe::sizes::DirectorySize;
use super::rules::Ruleset;
use crate::limits::Pace;
use crate::resource::Sha256Digest;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Host {
    pub pace: Pace,
    /// The seconds until the root shell, if that is slow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slow_login: Option<u64>,
    /// Whether DNS is silent about the host's own name. It is asked only after a slow login.
    pub awaits_own_name: bool,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub late: BTreeSet<Late>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Etcd {
    /// When the member last wrote to its write-ahead log, in seconds since 1970.
    pub etcd_written: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Questdb {
    /// Observed only with `questdb.retention`, if Kuboard has created its table.
    pub audit_records: Option<AuditRecords>,
    /// Whether some of them are older than the last deletion, as after a restore.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub audit_records_returned: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Kuboard {
    /// The processor that the host's copy of Kuboard's image is built for, if the host has another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_image_architecture: Option<String>,
    /// What the host's copy of that image consists of.
    pub image_content: Option<Sha256Digest>,
    /// How the container of the replica was created, if it exists.
    pub replica: Option<ReplicaSetup>,
    /// Whether the user `admin` has the password from Kuboard's manual.
    pub has_public_password: bool,
    /// The names that the replica needs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, Resolution>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Balancer {
    /// Whether the network answers ARP requests for the floating address in place of a machine.
    pub has_proxy_arp: bool,
    /// Whether the installed HAProxy has the Prometheus exporter; observed only for `monitoring`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub haproxy_exporter: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Network {
    /// The address from which the host sees this login come.
    pub ssh_client: Option<IpAddr>,
    /// By the address of each host with an access list.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub routes: BTreeMap<IpAddr, Route>,
    /// Whether the kernel's packet filter has the present access lists.
    pub filters_ports: bool,
    /// Whether the kernel has the present rules for outgoing connections.
    pub filters_outgoing: bool,
    /// Connections of containers and of users other than root. They are observed only before those rules change.
    pub local_clients: Vec<LocalClient>,
    /// The package sources that do not work. They are observed only if a package is needed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub broken_sources: BTreeSet<String>,
    /// `None` if they could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rules: Option<Ruleset>,
    /// The ports on which something else has answered in place of the listener of a test.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub strangers: BTreeSet<u16>,
    /// The hosts to which only small packets get through.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub loses_large: BTreeSet<IpAddr>,
    /// What the machine that runs kuboard-ha got at Kuboard's public port; `None` if it is not needed for that test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer_to_user: Option<Answer>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Files {
    /// The directories that can grow, on disks that are short of space.
    pub directory_sizes: Vec<DirectorySize>,
    pub ownership: Ownership,
    /// By path: when a user has changed a file of kuboard-ha, in seconds since 1970.
    pub edited: BTreeMap<String, String>,
}

/// The addresses of a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resolution {
    /// In the host's `/etc/hosts`.
    pub in_file: Option<IpAddr>,
    /// From the name servers of the container.
    pub in_dns: Observed<Option<IpAddr>>,
}

/// Who has answered on a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Answer {
    Ours,
    Other,
    /// The request was refused, or timed out.
    Failed,
    /// No request was possible.
    Nothing,
}

/// What a retention would do to Kuboard's audit table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AuditRecords {
    /// The table lacks this, so QuestDB cannot delete from it.
    Lacks(String),
    /// The records before this time in UTC. A damaged table cannot count them.
    Expired { before: String, count: Option<u64> },
}

/// A connection from this host that the server cannot tell from one of kuboard-ha.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalClient {
    pub from: IpAddr,
    pub to: SocketAddr,
    /// The first process of a container, or a user.
    pub who: String,
}
