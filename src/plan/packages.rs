//! Packages of the distribution: a step if the host can install them, a finding with its commands if not.

use crate::event::Cause;
use crate::facts::capabilities::Offer;
use crate::facts::model::{HostFacts, System};
use crate::language::tr;
use crate::limits;
use crate::plan::builder::JobBuilder;
use crate::plan::model::{Action, Reason, Risk, Severity};
use crate::resource::ResourceId;

impl JobBuilder<'_, '_> {
    /// Packages of the distribution, by their Debian names. Any version is accepted. Returns whether a step was added.
    pub fn packages(&mut self, names: &[&str], why: &str) -> bool {
        let Some(host) = self.host() else { return false };
        let missing: Vec<String> =
            names.iter().filter(|name| !host.has_package(name)).map(|name| (*name).to_owned()).collect();
        if missing.is_empty() {
            return false;
        }
        let obstacles: Vec<Cause> = missing.iter().filter_map(|name| obstacle(host, name)).collect();
        for cause in obstacles {
            self.find(Severity::Blocked, &cause.code, cause.message, cause.hint);
        }
        let resource = ResourceId::new("package", missing.join("+"));
        let action = Action::Package { names: missing };
        self.step(resource, action, Reason::Needed(why.to_owned()), Risk::None, limits::INSTALL);
        true
    }
}

/// Why `up` cannot install a package.
fn obstacle(host: &HostFacts, package: &str) -> Option<Cause> {
    let name = local_name(&host.system, package);
    let install = host.system.install_command(name);
    let broken = host.capabilities.network.broken_sources.iter().cloned().collect::<Vec<_>>().join(", ");
    match host.offer(package) {
        Offer::Version(_) | Offer::Unknown => None,
        Offer::Conflicts(others) => Some(Cause::new(
            "package.conflict",
            format!(
                "Installing {name} would remove or replace {}. kuboard-ha never does that.",
                others.join(", ")
            ),
            format!("use another host, or review the change and install the package yourself:\n  {install}"),
        )),
        Offer::BreaksSshd => Some(Cause::new(
            "package.breaks-sshd",
            format!(
                "Installing {name} would upgrade OpenSSL, but not sshd, which may then refuse every login."
            ),
            "upgrade both together on the host, then run `kuboard-ha up`:\n  dnf -y --disableexcludes=all upgrade openssh-server openssl-libs",
        )),
        Offer::Missing if !broken.is_empty() => Some(Cause::new(
            "package.unavailable",
            tr!(
                "This host cannot install {name}. These package sources are broken, and no other has it: {broken}.",
                "这台主机无法安装 {name}。以下软件源不可用，其他软件源中也没有它：{broken}。"
            ),
            other_source(&host.system, name),
        )),
        Offer::Missing => Some(Cause::new(
            "package.unavailable",
            format!("This host cannot install {name}: its package sources do not answer, or do not have it."),
            other_source(&host.system, name),
        )),
    }
}

/// The most likely of the names that `package_names` in steps.sh tries.
pub(crate) fn local_name<'n>(system: &System, package: &'n str) -> &'n str {
    match package {
        "docker.io" if system.uses_rpm() => "docker-ce",
        "default-jre-headless" if system.uses_rpm() => "java-17-openjdk-headless",
        _ => package,
    }
}

fn other_source(system: &System, name: &str) -> String {
    let install = system.install_command(name);
    let by_hand = format!(
        "download the binary of {name} from its makers and install it:\n  install -m 755 {name} /usr/local/bin/"
    );
    match (matches!(name, "age" | "rclone"), system.uses_rpm()) {
        (true, true) => {
            format!("{by_hand}\nor use EPEL:\n  {}\n  {install}", system.install_command("epel-release"))
        }
        (true, false) => by_hand,
        (false, true) => format!("correct the package sources on the host until this works:\n  {install}"),
        (false, false) => format!(
            "correct the package sources on the host until this works:\n  apt-get update && {install}"
        ),
    }
}
