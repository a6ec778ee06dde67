//! The image and the container of a replica, and the names that it needs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Observed;
use super::probe::docker::ReplicaSetup;
use crate::resource::Sha256Digest;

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
    /// Observed only on a host without `docker.service`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unpackaged_docker: Option<UnpackagedDocker>,
    /// Set if the kernel has AppArmor on, and the host lacks `apparmor_parser`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_parser: Option<MissingParser>,
    /// The tables in QuestDB, if Kuboard's audit table is not among them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub other_tables: BTreeSet<String>,
    /// The names that the replica needs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, Resolution>,
    /// Kuboard's copies of the clusters of the inventory, as far as they can be read.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub stored_clusters: BTreeMap<String, StoredCluster>,
    /// By cluster: whether an apiserver accepts the token that Kuboard has, as far as that could be tested.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub accepted_tokens: BTreeMap<String, bool>,
    /// The clusters that are not imported, and whose user in the inventory may not prepare that.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub clusters_without_rights: BTreeSet<String>,
}

/// The credentials and apiservers that Kuboard has for a Kubernetes cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredCluster {
    /// Whether the inventory has the same.
    pub is_as_wanted: bool,
    /// When the client certificate expires, in seconds since 1970.
    pub expires: Option<u64>,
}

/// What the lack of `apparmor_parser` means for Docker. Debian's build asks only the kernel, and other builds also look for the parser.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum MissingParser {
    /// No Docker runs, or it does not use AppArmor.
    Unused,
    /// The running Docker reports AppArmor, so it may need the parser to start a container.
    Needed,
}

/// A `docker` command that no package of the distribution owns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum UnpackagedDocker {
    Snap,
    Copied {
        path: String,
        /// The unit in which its daemon runs.
        unit: Option<String>,
    },
}

/// The addresses of a name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resolution {
    /// In the host's `/etc/hosts`.
    pub in_file: Option<IpAddr>,
    /// From the name servers of the container.
    pub in_dns: Observed<Option<IpAddr>>,
    /// From the name servers that the host has got since the container started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_next_start: Option<IpAddr>,
}
