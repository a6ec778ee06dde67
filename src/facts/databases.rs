//! The data of etcd and QuestDB.

use serde::{Deserialize, Serialize};

use super::service::EtcdFacts;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(
    clippy::struct_field_names,
    reason = "saved facts have these names among the fields of other services"
)]
pub(crate) struct Etcd {
    /// When the member last wrote to its write-ahead log, in seconds since 1970.
    pub etcd_written: u64,
    /// Whether OpenSSL 3 of the RHEL family runs in FIPS mode.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_fips: bool,
    /// Whether the member refuses requests without the name of a user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub etcd_requires_user: bool,
    /// The answers of a member that the inventory does not have, or has with another client port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub installed_member: Option<Box<EtcdFacts>>,
    /// The cluster id in the data that `etcd.service` uses. Observed only where the run may stop that unit for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unit_cluster: Option<String>,
    /// The failure of a TLS connection from this host to its own member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_handshake: Option<FailedHandshake>,
    /// The backups on this host that contain the CA of its member, oldest first. Observed only if the host has lost that CA.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub etcd_ca_backups: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedHandshake {
    pub url: String,
    /// From etcd's log, or else from curl.
    pub error: String,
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

/// What a retention would do to Kuboard's audit table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AuditRecords {
    /// The table lacks this, so QuestDB cannot delete from it.
    Lacks(String),
    /// The records before this time in UTC. A damaged table cannot count them.
    Expired { before: String, count: Option<u64> },
}
