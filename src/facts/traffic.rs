//! Routes, filters and balancers: how connections reach a host and leave it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::certificate::GeneratedCertificate;
use super::probe::routes::Route;
use super::rules::Ruleset;
use crate::secret::SecretId;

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
    /// `None` without a bundle that has packages, or if the host needs none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bundled: Option<super::capabilities::Bundled>,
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
pub(crate) struct Balancer {
    /// Whether the network answers ARP requests for the floating address in place of a machine.
    pub has_proxy_arp: bool,
    /// Whether the installed HAProxy has the Prometheus exporter; observed only for `monitoring`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub haproxy_exporter: Option<bool>,
    /// The most files that a service can open, if that is few and even root cannot raise it, as in some containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_files: Option<usize>,
    /// Whether a replica behind the floating address has answered with something else than the version page.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_version_page: bool,
    /// The status code, if HAProxy itself has answered at the floating address with an error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_status: Option<u16>,
    /// Observed only if the inventory has another address or port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub installed_entrance: Option<PublicPort>,
    /// By the name of the secret: the generated certificate, and its copy for backups.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub generated_certificates: BTreeMap<SecretId, GeneratedCertificate>,
    /// What a login over HTTPS got, in the words of `https_login.sh`. It is tried only while the redirect waits for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_https_login: Option<String>,
}

/// The address and the port in the configuration of a balancer, and the result of a request to them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PublicPort {
    pub socket: SocketAddr,
    pub answers: bool,
    /// Whether HAProxy refuses requests, because the audit log is down.
    pub refuses: bool,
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

/// A connection from this host that the server cannot tell from one of kuboard-ha.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalClient {
    pub from: IpAddr,
    pub to: SocketAddr,
    /// The first process of a container, or a user.
    pub who: String,
    #[serde(default)]
    pub is_user: bool,
}

impl super::Facts {
    /// The status code with which the floating address has refused a balancer.
    pub(crate) fn error_at_address(&self) -> Option<u16> {
        self.reached().find_map(|observed| observed.capabilities.balancer.error_status)
    }
}
