//! The machine: its system, tools, memory, address.

use std::collections::BTreeSet;

use crate::diagnosis::disk::size;
use crate::diagnosis::machine;
use crate::facts::model::{HostFacts, System};
use crate::inventory::Inventory;
use crate::inventory::model::Packages;
use crate::language::{choose, tr};
use crate::plan::model::{Finding, Severity};
use crate::resource::HostName;
use crate::services::system::INSTALLED_TOOLS;

use super::ownership::Placed;
use crate::inventory::Service;

/// Tools that every host needs, and the packages that contain them.
pub const TOOLS: [(&str, &str); 6] = [
    ("bash", "bash"),
    ("tar", "tar"),
    ("gzip", "gzip"),
    ("sha256sum", "coreutils"),
    ("timeout", "coreutils"),
    ("flock", "util-linux"),
];

const MIB: u64 = 1 << 20;

pub(super) fn find(
    inventory: &Inventory,
    host: &HostName,
    services: &[Placed],
    observed: &HostFacts,
    findings: &mut Vec<Finding>,
) {
    let system = &observed.system;
    let add = |severity, code: &str, message: String, hint: String| {
        findings.push(Finding::on(host, severity, code, message).hint(hint));
    };
    self::host(host, services, system, add);
    tools(system, host, findings);
    address(inventory, host, observed, findings);
    memory(inventory, host, services, system, findings);
    packages(inventory, host, services, system, findings);
}

fn has(services: &[Placed], service: Service) -> bool {
    services.iter().any(|placed| placed.service == service)
}

fn host(
    host: &HostName,
    services: &[Placed],
    system: &System,
    mut add: impl FnMut(Severity, &str, String, String),
) {
    if system.systemd.is_none() {
        let message = choose(
            "This host does not run systemd, which is needed to start the services and bring them back after a reboot.",
            "这台主机没有运行 systemd，而服务的启动和开机恢复都依赖它。",
        );
        let hint = choose(
            "use a host that runs systemd; check with: ps -p 1 -o comm=",
            "请使用运行 systemd 的主机；检查方法：ps -p 1 -o comm=",
        );
        add(Severity::Blocked, "host.no-systemd", message.to_owned(), hint.to_owned());
    }

    if !system.root {
        let message =
            tr!("Commands on this host do not run as root.", "这台主机上的命令不是以 root 运行的。");
        let hint = tr!(
            "log in as root, or allow hosts.{host}.ssh.user to use sudo; check on the host: sudo -n true",
            "以 root 登录，或者允许 hosts.{host}.ssh.user 使用 sudo；在主机上检查：sudo -n true"
        );
        add(Severity::Blocked, "host.not-root", message, hint);
    }

    let needs_release =
        has(services, Service::Etcd) || has(services, Service::Questdb) || has(services, Service::Kuboard);
    if system.arch.is_none() && needs_release {
        let message = tr!(
            "This host's architecture is {}, but there are releases only for x86_64 and aarch64.",
            "这台主机的处理器架构是 {}，而发布的程序只有 x86_64 和 aarch64 版本。",
            system.machine
        );
        let cause = machine::architecture(message);
        add(Severity::Blocked, &cause.code, cause.message, cause.hint);
    }

    let major = system.os_version.split('.').next().unwrap_or_default();
    let is_tested = system.os == "debian" && ["11", "12", "13"].contains(&major);
    if !is_tested {
        let name = format!("{} {}", system.os, system.os_version);
        let name = if system.os.is_empty() { choose("this system", "这个系统") } else { name.trim() };
        let message = tr!(
            "kuboard-ha has not been tested on {name}. It checks the versions of the individual programs instead.",
            "kuboard-ha 没有在 {name} 上测试过，只检查了各程序的版本。"
        );
        add(
            Severity::Note,
            "host.system",
            message,
            choose("see: kuboard-ha explain host.system", "详见 `kuboard-ha explain host.system`").to_owned(),
        );
    }
}

fn tools(system: &System, host: &HostName, findings: &mut Vec<Finding>) {
    let is_installed_by_up = |tool| system.package_manager.is_some() && INSTALLED_TOOLS.contains(&tool);
    let missing: Vec<&(&str, &str)> = TOOLS
        .iter()
        .filter(|(tool, _)| !system.tools.contains(*tool) && !is_installed_by_up(*tool))
        .collect();
    if missing.is_empty() {
        return;
    }
    let names: Vec<&str> = missing.iter().map(|(tool, _)| *tool).collect();
    let packages: BTreeSet<&str> = missing.iter().map(|(_, package)| *package).collect();
    let packages = Vec::from_iter(packages).join(" ");
    let install = system.install_command(&packages);
    let message = tr!(
        "Every step needs these programs, but they are missing: {}.",
        "缺少每个步骤都需要的程序：{}。",
        names.join(", ")
    );
    let hint = tr!("install them:\n  {install}", "请安装：\n  {install}");
    findings.push(Finding::on(host, Severity::Blocked, "host.tools-missing", message).hint(hint));
}

fn address(inventory: &Inventory, host: &HostName, observed: &HostFacts, findings: &mut Vec<Finding>) {
    let wanted = inventory.address(host);
    if observed.addresses.iter().any(|address| address.ip == wanted) {
        return;
    }

    let found: Vec<String> = observed
        .addresses
        .iter()
        .map(|address| tr!("{} on {}", "{}（{}）", address.ip, address.interface))
        .collect();
    if found.is_empty() {
        let message = choose(
            "Cannot read this host's addresses, so it is unknown whether its services can listen on the \
             address in the inventory.",
            "无法读取这台主机的地址，所以不知道服务能否监听清单中的地址。",
        );
        let hint = choose(
            "install iproute2; this command should then list the addresses: ip -o addr",
            "请安装 iproute2；之后这条命令应能列出地址：ip -o addr",
        );
        findings.push(Finding::on(host, Severity::Unknown, "host.addresses-unseen", message).hint(hint));
        return;
    }

    let message = tr!(
        "This host's services must listen on {wanted}, but no interface has that address. The host has {}.",
        "这台主机的网卡上没有服务要监听的地址 {wanted}。现有地址：{}。",
        found.join(", ")
    );
    let hint = tr!(
        "set hosts.{host}.address to one of these addresses. If SSH uses a different address, put the SSH address in hosts.{host}.ssh.host",
        "请把 hosts.{host}.address 设为其中之一；SSH 用的地址写在 hosts.{host}.ssh.host"
    );
    findings.push(Finding::on(host, Severity::Blocked, "host.address-missing", message).hint(hint));
}

fn memory(
    inventory: &Inventory,
    host: &HostName,
    services: &[Placed],
    system: &System,
    findings: &mut Vec<Finding>,
) {
    let memory = system.memory;
    if memory == 0 {
        return;
    }

    if has(services, Service::Questdb)
        && let Some(questdb) = &inventory.questdb
    {
        // The whole heap is used from the start, and Java needs about a quarter more.
        let needed = questdb.heap + questdb.heap / 4 + 256 * MIB;
        if needed > memory {
            let message = tr!(
                "questdb.heap is {}, which needs about {} of memory, but this host has {}. The kernel would kill QuestDB.",
                "questdb.heap 为 {}，约需 {} 内存，但这台主机只有 {}。内核会终止 QuestDB。",
                size(questdb.heap),
                size(needed),
                size(memory)
            );
            let hint = choose(
                "lower questdb.heap, or give the host more memory",
                "请调低 questdb.heap，或增加主机内存",
            );
            findings.push(Finding::on(host, Severity::Blocked, "host.memory", message).hint(hint));
            return;
        }
    }

    let estimate: u64 = services.iter().map(|placed| placed.profile.memory).sum();
    if estimate > memory {
        let names: Vec<&str> = services.iter().map(|placed| placed.profile.title).collect();
        let message = tr!(
            "This host has {} of memory, but needs at least {} for {}.",
            "这台主机有 {} 内存，但至少需要 {} 才能运行 {}。",
            size(memory),
            size(estimate),
            names.join(", ")
        );
        let hint = choose(
            "give the host more memory, or spread the roles over more hosts",
            "请增加主机内存，或把角色分散到更多主机",
        );
        findings.push(Finding::on(host, Severity::Warning, "host.memory", message).hint(hint));
    }
}

fn packages(
    inventory: &Inventory,
    host: &HostName,
    services: &[Placed],
    system: &System,
    findings: &mut Vec<Finding>,
) {
    let wanted = (has(services, Service::Kuboard) && inventory.kuboard.docker == Packages::Install)
        || (has(services, Service::LoadBalancer)
            && inventory
                .load_balancer
                .as_ref()
                .is_some_and(|balancer| balancer.packages == Packages::Install));
    if system.package_manager.is_none() && wanted {
        let message = choose(
            "This host does not have apt-get, dnf, yum or zypper, so missing packages cannot be installed.",
            "这台主机没有 apt-get、dnf、yum 或 zypper，无法安装缺少的软件包。",
        );
        let hint = choose(
            "install Docker, HAProxy and Keepalived yourself, and set kuboard.docker and load_balancer.packages to present",
            "自行安装 Docker、HAProxy 和 Keepalived，并把 kuboard.docker 和 load_balancer.packages 设为 present",
        );
        findings.push(Finding::on(host, Severity::Warning, "host.no-package-manager", message).hint(hint));
    }
}
