//! How quickly a host answers, and what is on its disks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::late::Late;
use super::ownership::Ownership;
use super::probe::sizes::DirectorySize;
use crate::limits::Pace;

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
pub(crate) struct Files {
    /// The directories that can grow, on disks that are short of space.
    pub directory_sizes: Vec<DirectorySize>,
    pub ownership: Ownership,
    /// The drop-ins and environment files of a failed service that kuboard-ha did not write, each with its settings for etcd.
    #[serde(skip)]
    pub unit_additions: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub immutable: BTreeSet<String>,
    /// By the name of a backup: the change that it precedes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub backup_changes: BTreeMap<String, String>,
    /// By path: the certificates in a file whose text is not read, because it also has a private key.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub certificates: BTreeMap<String, String>,
    /// By path: when a user has changed a file of kuboard-ha, in seconds since 1970.
    pub edited: BTreeMap<String, String>,
    /// The files that `up` has written back after a hand edit, and that their service has not read since.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub written_back: BTreeSet<String>,
    /// By the path of each copy of a hand edit: whether only root can read it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_edits: BTreeMap<String, bool>,
}
