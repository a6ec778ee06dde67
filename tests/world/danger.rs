//! The rule for printed commands: one that has a cost states it above, and none guesses where the data is.

use std::sync::LazyLock;

use regex::Regex;

/// No text contains this, so the command is never allowed.
const NEVER: &str = r"\x00";

/// Each dangerous command, with the words of its cost in English and in Chinese.
const COSTS: &[(&str, &str)] = &[
    (
        r"systemctl (try-)?(restart|stop|disable --now) (docker|containerd)",
        "(all|its) containers|(所有|其|它的)容器",
    ),
    (r"systemctl (restart|stop) etcd", "quorum"),
    (r"systemctl disable --now etcd", "quorum"),
    (
        r"systemctl (restart|stop|disable --now) (keepalived|haproxy)|ip addr(ess)? del",
        "connections to|连接会断开",
    ),
    (r"systemctl (restart|stop|disable --now) questdb", "nothing is recorded|不会记录"),
    (r"docker (rm -f|stop) ", "disconnected|all containers|断开|所有容器"),
    (r"\brm -r|etcdctl.* del ", "cannot be undone|无法撤销"),
    (r"kubectl .*delete", "loses? (its )?access|失去访问权限"),
    (r"journalctl .*--vacuum", "logs of all|所有程序"),
    (r"chown -h?R", "loses? (its )?access|失去访问权限"),
    (r"remount,rw", "damaged|损坏"),
    (r"ip link set .* mtu", "pods|Pod"),
    (r"firewall-cmd --reload", "not saved|未保存"),
    (r"(snap|apt-get|dnf|yum|zypper) remove", "volumes|数据卷"),
    (r"mv .*/etc/kubernetes/pki", "apiserver"),
    (r"\bumount |delete namespace|kubeadm reset|system prune|(restart|stop) .*(containerd|kubelet)", NEVER),
];

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

/// The commands that break the rule. Commands are the indented lines of the text.
pub fn violations(text: &str) -> Vec<String> {
    static RULES: LazyLock<Vec<(Regex, Regex)>> =
        LazyLock::new(|| COSTS.iter().map(|(command, cost)| (regex(command), regex(cost))).collect());
    static ETCDCTL: LazyLock<Regex> = LazyLock::new(|| regex(r"(^\s*|; )etcdctl [^-]"));

    let (mut above, mut found) = (String::new(), Vec::new());
    for line in text.lines() {
        if !is_command(line) {
            above += line;
        } else if RULES.iter().any(|(command, cost)| command.is_match(line) && !cost.is_match(&above)) {
            found.push(format!("its cost is not stated above it: {line}"));
        } else if line.contains("sed -i") && !line.contains("/manifest") {
            found.push(format!("it edits a file that is not ours: {line}"));
        } else if ETCDCTL.is_match(line) {
            found.push(format!("it may ask the etcd of Kubernetes: {line}"));
        }
    }
    found
}

/// The same for a text that knows no inventory.
pub fn violations_without_inventory(text: &str) -> Vec<String> {
    static DEFAULT_PATH: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"\b(mv|rm|chown|chmod|mount|mkdir|cp|tar|find)\s.*/var/lib/(etcd|questdb|kuboard)([^-\w]|$)")
    });

    let guesses = text.lines().filter(|line| is_command(line) && DEFAULT_PATH.is_match(line));
    guesses.map(|line| format!("it changes a default directory: {line}")).chain(violations(text)).collect()
}

fn is_command(line: &str) -> bool {
    line.starts_with("  ") && !line.trim_start().starts_with('#')
}
