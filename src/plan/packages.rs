//! Packages of the distribution: a step if the host can install them, a finding with its commands if not.

use crate::catalog::DOCKER_VERSION;
use crate::event::Cause;
use crate::facts::capabilities::{Bundled, Offer};
use crate::facts::model::{HostFacts, System};
use crate::inventory::Service;
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::JobBuilder;
use crate::plan::model::{Action, Reason, Risk, Severity};
use crate::resource::ResourceId;

/// These packages add a user or a group.
const WITH_ACCOUNTS: [&str; 2] = ["docker.io", "haproxy"];

impl JobBuilder<'_, '_> {
    /// Blocks the plan if the host cannot get another user.
    pub(super) fn needs_account_files(&mut self) {
        if let Some(cause) = self.predicted().and_then(HostFacts::immutable_files) {
            self.find(Severity::Blocked, &cause.code, cause.message, cause.hint);
        }
    }

    /// Packages of the distribution, by their Debian names. Any version is accepted. Returns whether a step was added.
    pub fn packages(&mut self, names: &[&str], why: &str) -> bool {
        let Some(host) = self.predicted() else { return false };
        let missing: Vec<String> =
            names.iter().filter(|name| !host.has_package(name)).map(|name| (*name).to_owned()).collect();
        if missing.is_empty() {
            return false;
        }
        let obstacles: Vec<Cause> = missing.iter().filter_map(|name| obstacle(host, name)).collect();
        for cause in obstacles {
            let severity = if cause.permanent { Severity::Blocked } else { Severity::Unknown };
            self.find(severity, &cause.code, cause.message, cause.hint);
        }
        if missing.iter().any(|name| WITH_ACCOUNTS.contains(&name.as_str())) {
            self.needs_account_files();
        }

        let resource = ResourceId::new("package", missing.join("+"));
        // The proxies need only the program. Its unit would use the `haproxy.cfg` of a user's own HAProxy that runs in a container.
        let inventory = self.inventory();
        let balances =
            inventory.uses_haproxy() && Service::LoadBalancer.hosts(inventory).contains(self.host_name());
        let is_unused = !balances && missing.iter().any(|name| name == "haproxy");
        let action = Action::Package { names: missing, unused_service: is_unused.then_some("haproxy") };
        self.step(resource, action, Reason::Needed(why.to_owned()), Risk::None, limits::INSTALL);
        true
    }
}

/// Why `up` cannot install a package.
fn obstacle(host: &HostFacts, package: &str) -> Option<Cause> {
    if let Some(cause) = obstacle_of_bundle(host, package) {
        return Some(cause);
    }

    let name = local_name(&host.system, package);
    let install = host.system.install_command(name);
    let broken = host.capabilities.network.broken_sources.iter().cloned().collect::<Vec<_>>().join(", ");

    match host.offer(package) {
        // Its version decides between the package and the static archive.
        Offer::Unanswered if package == "docker.io" => Some(no_offer_of_docker(&host.system)),
        Offer::Version(_) | Offer::Unknown | Offer::Unanswered => None,

        Offer::Conflicts(others) => Some(Cause::new(
            "package.conflict",
            tr!(
                "Installing {name} would remove or replace {}. kuboard-ha never does that.",
                "安装 {name} 会删除或替换 {}。kuboard-ha 不会这样做。",
                others.join(", ")
            ),
            tr!(
                "use a different host, or review the change and install the package yourself:\n  {install}",
                "请换一台主机，或者确认这项变更后自行安装：\n  {install}"
            ),
        )),
        Offer::BreaksSshd => Some(Cause::new(
            "package.breaks-sshd",
            tr!(
                "Installing {name} would upgrade OpenSSL, but not sshd, which may then refuse every login.",
                "安装 {name} 会升级 OpenSSL 而不升级 sshd，之后 sshd 可能拒绝所有登录。"
            ),
            choose(
                "upgrade both together on the host, then run `kuboard-ha up`:\n  dnf -y --disableexcludes=all upgrade openssh-server openssl-libs",
                "在主机上同时升级两者，再执行 `kuboard-ha up`：\n  dnf -y --disableexcludes=all upgrade openssh-server openssl-libs",
            ),
        )),

        Offer::Missing if !broken.is_empty() => Some(Cause::new(
            "package.unavailable",
            tr!(
                "This host cannot install {name}. The working package sources do not provide it, and these are broken: {broken}.",
                "这台主机无法安装 {name}。可用的软件源中没有这个包，而以下软件源不可用：{broken}。"
            ),
            other_source(&host.system, name),
        )),
        Offer::Missing => Some(Cause::new(
            "package.unavailable",
            tr!(
                "This host cannot install {name}: its package sources do not answer or do not provide the package.",
                "这台主机无法安装 {name}：软件源没有响应，或者没有这个包。"
            ),
            other_source(&host.system, name),
        )),
    }
}

/// Why the packages of a bundle do not help a host whose own sources fail too.
fn obstacle_of_bundle(host: &HostFacts, package: &str) -> Option<Cause> {
    let system = &host.system;
    let name = local_name(system, package);
    let make = "kuboard-ha bundle --to FILE --packages-from HOST";

    match host.capabilities.network.bundled.as_ref()? {
        Bundled::OtherSystems(systems)
            if matches!(host.offer(package), Offer::Missing | Offer::Unanswered) =>
        {
            let arch = system.arch.map_or_else(|| system.machine.clone(), |arch| arch.to_string());
            let (own, systems) = (format!("{} {} {arch}", system.os, system.os_version), systems.join(", "));
            Some(Cause::new(
                "bundle.system",
                tr!(
                    "This host runs {own}, but the bundle has packages only for {systems}. The host's own package sources do not provide the required packages either.",
                    "这台主机的系统是 {own}，但离线包中只有 {systems} 的软件包。主机自己的软件源也无法提供。"
                ),
                tr!(
                    "rebuild the bundle with an additional HOST that runs {own} and can reach its package sources:\n  {make}",
                    "请重新制作离线包，并加上一台运行 {own} 且能访问软件源的 HOST：\n  {make}"
                ),
            ))
        }
        // Other ways to get these two are shorter.
        Bundled::Refused(_) if matches!(name, "age" | "rclone") && host.offer(package) == Offer::Missing => {
            None
        }
        Bundled::Refused(reasons) => {
            let why = reasons.get(package)?;
            let message = match host.offer(package) {
                Offer::Conflicts(others) => tr!(
                    "Installing {name} from the bundle would remove or replace {}. kuboard-ha never does that.",
                    "从离线包安装 {name} 会删除或替换 {}。kuboard-ha 不会这样做。",
                    others.join(", ")
                ),
                Offer::BreaksSshd => tr!(
                    "Installing {name} from the bundle would upgrade OpenSSL, but not sshd, which may then refuse every login.",
                    "从离线包安装 {name} 会升级 OpenSSL 而不升级 sshd，之后 sshd 可能拒绝所有登录。"
                ),
                _ => tr!(
                    "This host cannot install {name} from the bundle: {why}.",
                    "这台主机无法从离线包安装 {name}：{why}。"
                ),
            };
            let hint = tr!(
                "rebuild the bundle from this inventory, using a HOST whose package sources offer the updates installed on this host:\n  {make}\nor give this host a working package source",
                "请用这份清单重新制作离线包，HOST 的软件源要与这台主机处于同一更新级别：\n  {make}\n或者为这台主机配置可用的软件源"
            );
            Some(Cause::new("bundle.packages", message, hint))
        }
        Bundled::Used(_) | Bundled::OtherSystems(_) => None,
    }
}

fn no_offer_of_docker(system: &System) -> Cause {
    let refresh = match system.package_manager.as_deref() {
        Some(manager @ ("dnf" | "yum")) => format!("{manager} makecache"),
        Some("zypper") => "zypper refresh".to_owned(),
        _ => "apt-get update".to_owned(),
    };
    let message = choose(
        "The package manager did not report in time which Docker version it offers. `up` will not install an unknown version.",
        "包管理器没有及时告知它提供哪个版本的 Docker。`up` 不会安装版本不明的 Docker。",
    );
    let hint = tr!(
        "the package sources may be slow. Refresh the package lists on the host, then run the same command again:\n  {refresh}\nor set kuboard.docker_archive.version to {DOCKER_VERSION}, so that `up` installs Docker's static archive",
        "软件源可能很慢。请先在主机上下载软件源的索引，再执行同一条命令：\n  {refresh}\n或者把 kuboard.docker_archive.version 设为 {DOCKER_VERSION}，由 `up` 安装 Docker 的静态二进制包"
    );
    Cause::new("docker.no-offer", message, hint).temporary()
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
    let by_hand = tr!(
        "download the official {name} binary and install it:\n  install -m 755 {name} /usr/local/bin/",
        "从官方下载 {name} 的二进制文件并安装：\n  install -m 755 {name} /usr/local/bin/"
    );
    match (matches!(name, "age" | "rclone"), system.uses_rpm()) {
        (true, true) => {
            tr!(
                "{by_hand}\nor use EPEL:\n  {}\n  {install}",
                "{by_hand}\n或者使用 EPEL：\n  {}\n  {install}",
                system.install_command("epel-release")
            )
        }
        (true, false) => by_hand,
        (false, true) => tr!(
            "fix the package sources on the host, so that this command succeeds:\n  {install}",
            "修正主机的软件源，直到这条命令成功：\n  {install}"
        ),
        (false, false) => tr!(
            "fix the package sources on the host, so that this command succeeds:\n  apt-get update && {install}",
            "修正主机的软件源，直到这条命令成功：\n  apt-get update && {install}"
        ),
    }
}
