//! Describes what a host can run: versions of its programs, installed or offered, and the state of SELinux.
//!
//! Files and findings depend on these capabilities, not on the name of the distribution. Either a host works, or `check` blocks and
//! prints the commands that fix it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::facts::model::{HostFacts, System};
use crate::facts::{databases, machine, replica, traffic};
use crate::inventory::bundled::PACKAGES;
use crate::resource::{Artifact, Sha256Digest};

/// Facts that decide which form of a file a host gets. It also carries the private groups of facts, which can get new fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Capabilities {
    /// The versions that installed programs report.
    pub(crate) programs: BTreeMap<String, String>,
    /// By the Debian name of each package that the plan needs.
    pub(crate) offers: BTreeMap<String, Offer>,
    /// Booleans of the SELinux policy; those that it lacks are left out.
    pub(crate) selinux_booleans: BTreeMap<String, bool>,
    /// A kernel module that Docker needs and the host lacks.
    pub(crate) missing_module: Option<String>,
    /// The directories and links on the way to the paths that the services use.
    pub(crate) paths: super::probe::paths::PathFacts,
    /// `None` on a host without a replica.
    pub(crate) docker_settings: Option<super::probe::docker_settings::DockerSettings>,
    #[serde(flatten)]
    pub(crate) host: machine::Host,
    #[serde(flatten)]
    pub(crate) etcd: databases::Etcd,
    #[serde(flatten)]
    pub(crate) questdb: databases::Questdb,
    #[serde(flatten)]
    pub(crate) kuboard: replica::Kuboard,
    #[serde(flatten)]
    pub(crate) balancer: traffic::Balancer,
    #[serde(flatten)]
    pub(crate) network: traffic::Network,
    pub(crate) kubernetes: super::probe::node::Kubernetes,
    #[serde(flatten)]
    pub(crate) files: machine::Files,
    /// Files that stay as they are, because their source on this machine was not read.
    #[serde(skip)]
    pub(crate) postponed: BTreeSet<String>,
}

/// What the package manager would do to install a package.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Offer {
    /// It would install this version, which has no epoch.
    Version(String),
    /// It would remove or replace these packages.
    Conflicts(Vec<String>),
    /// It would upgrade OpenSSL to a release that the installed sshd may refuse.
    BreaksSshd,
    /// No source that answers has the package.
    Missing,
    /// The package manager has not finished in time, or has printed nothing.
    Unanswered,
    /// The package manager was not asked, or gave no clear answer.
    Unknown,
}

/// What the packages of a bundle can do for a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Bundled {
    /// They have all that the host lacks.
    Used(ParcelFact),
    /// They are only for these systems.
    OtherSystems(Vec<String>),
    /// Neither they nor the host's own sources can install these packages. Each has the package manager's reason.
    Refused(BTreeMap<String, String>),
}

/// The files that a host gets from a bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ParcelFact {
    /// The title of their package set.
    pub system: String,
    pub files: Vec<String>,
    pub sha256: Sha256Digest,
}

impl ParcelFact {
    /// The parcel as an archive. Its source names the files.
    pub(crate) fn artifact(&self) -> Artifact {
        Artifact {
            product: PACKAGES.to_owned(),
            version: self.system.clone(),
            source: self.files.join(" "),
            sha256: self.sha256.clone(),
        }
    }
}

/// The first three numbers of a program's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProgramVersion(pub u32, pub u32, pub u32);

impl ProgramVersion {
    /// Parses `2.6`, `v2.0.10` or `1:2.2.7-1+b2`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = without_epoch(text).trim_start_matches('v');
        let plain = text.split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
        let mut numbers = plain.split('.').map_while(|number| number.parse().ok());
        Some(Self(numbers.next()?, numbers.next()?, numbers.next().unwrap_or(0)))
    }
}

impl fmt::Display for ProgramVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

pub(crate) fn without_epoch(version: &str) -> &str {
    version.split_once(':').map_or(version, |(_, rest)| rest)
}

impl HostFacts {
    /// Whether a file of ours stays as it is, because its wanted content is unknown.
    pub(crate) fn keeps(&self, path: &str) -> bool {
        self.capabilities.postponed.contains(path)
    }

    pub(crate) fn offer(&self, package: &str) -> Offer {
        self.capabilities.offers.get(package).cloned().unwrap_or(Offer::Unknown)
    }

    /// Whether the package is installed, or its only program was installed in another way.
    pub(crate) fn has_package(&self, package: &str) -> bool {
        let program = if package == "nftables" { "nft" } else { package };
        matches!(self.packages.get(package), Some(Some(_))) || self.system.tools.contains(program)
    }

    /// The version of a program that has the name of its package: the installed one, or else the offered one.
    pub(crate) fn version_of(&self, program: &str) -> Option<ProgramVersion> {
        let offered = match self.capabilities.offers.get(program) {
            Some(Offer::Version(version)) => Some(version),
            _ => None,
        };
        let packaged = self.packages.get(program).and_then(Option::as_ref);
        let versions = [self.capabilities.programs.get(program), packaged, offered];
        versions.into_iter().flatten().find_map(|version| ProgramVersion::parse(version))
    }

    /// Whether the program is known to be older than `version`.
    pub(crate) fn has_older(&self, program: &str, version: ProgramVersion) -> bool {
        self.version_of(program).is_some_and(|found| found < version)
    }

    /// Whether HAProxy is known to have no Prometheus exporter, which is an option of builds since 2.0.
    pub(crate) fn lacks_haproxy_exporter(&self) -> bool {
        self.capabilities.balancer.haproxy_exporter == Some(false)
            || self.has_older("haproxy", ProgramVersion(2, 0, 0))
    }
}

impl System {
    /// Whether SELinux is enabled. Permissive counts, because `setenforce` changes the mode at any time.
    pub(crate) fn has_selinux(&self) -> bool {
        matches!(self.selinux.as_deref(), Some("Enforcing" | "Permissive"))
    }

    pub(crate) fn uses_rpm(&self) -> bool {
        matches!(self.package_manager.as_deref(), Some("dnf" | "yum" | "zypper"))
    }

    /// The command that installs these packages on this host.
    pub(crate) fn install_command(&self, packages: &str) -> String {
        format!("{} install {packages}", self.rpm_manager().unwrap_or("apt-get"))
    }

    /// The command that removes the package of a program from this host.
    pub(crate) fn remove_command(&self, program: &str) -> String {
        let path = format!("\"$(command -v {program})\"");
        match self.rpm_manager() {
            Some(manager) => format!("{manager} remove \"$(rpm -qf {path})\""),
            None => format!("apt-get remove \"$(dpkg -S {path} | cut -d: -f1)\""),
        }
    }

    fn rpm_manager(&self) -> Option<&str> {
        if self.uses_rpm() { self.package_manager.as_deref() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installed_program_counts_before_its_package_and_the_offer() {
        let mut host = HostFacts::default();
        assert!(!host.has_older("haproxy", ProgramVersion(2, 2, 0)));
        host.capabilities.offers.insert("haproxy".to_owned(), Offer::Version("1.8.27-5.el8".to_owned()));
        host.packages.insert("haproxy".to_owned(), Some("installed".to_owned()));
        assert_eq!(host.version_of("haproxy"), Some(ProgramVersion(1, 8, 27)));
        host.packages.insert("haproxy".to_owned(), Some("1:2.0.33-0ubuntu0.1".to_owned()));
        assert_eq!(host.version_of("haproxy"), Some(ProgramVersion(2, 0, 33)));
        host.capabilities.programs.insert("haproxy".to_owned(), "3.1-dev2".to_owned());
        assert_eq!(host.version_of("haproxy"), Some(ProgramVersion(3, 1, 0)));
    }
}
