//! Explains a failed login from the log of ssh. Its messages are always in English, but differ between versions of
//! OpenSSH and between C libraries (glibc, musl, macOS).

use super::super::HostErrorKind::{
    self, ConnectionClosed, Forwarding, HostKeyChanged, HostKeyUnknown, Local, Login, NoSuchName, Protocol,
    Refused, Silent, Unreachable,
};
use super::hints::LoginHints;
use super::refusal::Refusal;
use crate::language::{choose, tr};
use crate::limits;

/// A login that failed.
#[derive(Debug)]
pub(super) struct LoginFailure {
    pub(super) kind: HostErrorKind,
    pub(super) what: String,
    pub(super) hint: Option<String>,
    pub(super) has_wrong_credentials: bool,
}

impl LoginFailure {
    pub(super) fn new(kind: HostErrorKind, what: impl Into<String>) -> Self {
        Self { kind, what: what.into(), hint: None, has_wrong_credentials: false }
    }

    pub(super) fn local(what: String) -> Self {
        let hint = choose(
            "the problem is on this machine, not on the host. Fix it, then run the command again",
            "问题出在本机，而不是那台主机。请修正后再次执行命令",
        );
        Self { hint: Some(hint.to_owned()), ..Self::new(Local, what) }
    }

    /// sshd runs, but has not finished a login within the longest limit.
    pub(super) fn stalled() -> Self {
        let seconds = limits::LOGIN.as_secs();
        let what = tr!(
            "sshd answers, but the login took over {seconds} s",
            "sshd 有应答，但登录超过了 {seconds} 秒"
        );
        let hint = choose(
            "sshd may be waiting for DNS, a directory service or systemd. On the host's console:\n  journalctl -t sshd -t sshd-session -n 20",
            "它可能在等待 DNS、目录服务或 systemd。请在主机的控制台执行：\n  journalctl -t sshd -t sshd-session -n 20",
        );
        Self { hint: Some(hint.to_owned()), ..Self::new(Login, what) }
    }
}

/// The log of ssh with `LogLevel=DEBUG1`, or a part of it.
#[derive(Clone, Copy)]
pub(super) struct Log<'a>(pub(super) &'a str);

impl<'a> Log<'a> {
    pub(super) fn lines(self) -> impl Iterator<Item = &'a str> {
        self.0.lines().map(str::trim)
    }

    /// The lines that ssh also prints without debug output.
    pub(super) fn messages(self) -> impl Iterator<Item = &'a str> {
        self.lines().filter(|line| !line.starts_with("debug"))
    }

    /// The rest of the first line with these words, after them.
    fn after(self, words: &str) -> Option<&'a str> {
        self.lines().find_map(|line| line.split_once(words)).map(|(_, rest)| rest)
    }

    pub(super) fn has(self, words: &str) -> bool {
        self.0.contains(words)
    }

    /// Whether PAM has shown the text that systemd writes into /run/nologin.
    pub(super) fn is_booting(self) -> bool {
        self.has("System is booting up") || self.has("System is going down")
    }

    /// Whether the server still accepted this method at the end: `Permission denied (publickey,password).`
    pub(super) fn offers(self, method: &str) -> bool {
        self.lines()
            .filter_map(|line| line.split_once("Permission denied (")?.1.split_once(')'))
            .last()
            .is_some_and(|(methods, _)| methods.split(',').any(|offered| offered == method))
    }

    pub(super) fn has_revoked_key(self) -> bool {
        REVOKED.iter().any(|words| self.has(words))
    }

    /// The login user.
    pub(super) fn user(self) -> Option<&'a str> {
        self.after("Authenticating to ")?.split('\'').nth(1)
    }

    /// The host key of the server: `ssh-ed25519 SHA256:…`.
    fn host_key(self) -> Option<&'a str> {
        self.after("Server host key: ")
    }

    /// The name of the host in `known_hosts`: `[h]:2222`.
    pub(super) fn known_hosts_name(self) -> Option<&'a str> {
        let unknown = self.after("host key is known for ").and_then(|rest| rest.split_once(" and you"));
        let changed = self.after("ost key for ").and_then(|rest| rest.split_once(" has changed"));
        unknown.or(changed).map(|(name, _)| name)
    }

    /// File and line of the old host key in `known_hosts`.
    pub(super) fn known_hosts_entry(self) -> Option<(&'a str, &'a str)> {
        self.lines().find(|line| line.contains("Offending "))?.split_once(" in ")?.1.rsplit_once(':')
    }

    /// The keys that ssh offered: file names, or comments for keys that only the agent has.
    pub(super) fn offered_keys(self) -> Vec<&'a str> {
        self.lines().filter_map(|line| line.strip_prefix("debug1: Offering ")).filter_map(key).collect()
    }

    /// The last key that the server accepted.
    pub(super) fn accepted_key(self) -> Option<&'a str> {
        let (before, rest) = self.0.rsplit_once("debug1: Server accepts key: ")?;
        // Up to 7.8, this line names only the algorithm.
        if rest.starts_with("pkalg ") {
            Self(before).offered_keys().pop()
        } else {
            Self(rest).lines().next().map(name)
        }
    }

    /// Why this bastion could not connect to `target`. The log is that of the connection to the bastion.
    fn forwarding_error(self, target: &str) -> Option<&'a str> {
        // channel_connect_stdio_fwd: 10.0.0.5:22 / channel 2: new stdio-forward / channel 2: open failed: WHY
        let mut channel = None;
        let mut why = None;
        let mut is_next = false;
        for line in self.lines() {
            if let Some((_, to)) = line.split_once("channel_connect_stdio_fwd") {
                is_next = to.trim_start_matches([':', ' ']) == target;
            } else if is_next && let Some(number) = line.strip_prefix("debug1: channel ") {
                channel = number.split(':').next();
                is_next = false;
            } else if let Some((number, cause)) = line
                .strip_prefix("channel ")
                .and_then(|line| line.split_once(": open failed: "))
                .filter(|(number, _)| Some(*number) == channel)
            {
                let _ = number;
                why = Some(cause);
                channel = None;
            }
        }
        why
    }
}

/// `public key: /root/.ssh/id ED25519 SHA256:… explicit`, in old versions `RSA public key: /root/.ssh/id`.
fn key(offer: &str) -> Option<&str> {
    Some(name(offer.split_once("public key: ")?.1))
}

/// Up to 7.8, the name follows the fingerprint: `RSA SHA256:… /root/.ssh/id`.
fn name(key: &str) -> &str {
    let Some((before, after)) = key.split_once(" SHA256:") else { return key };
    match (before.rsplit_once(' '), after.split_once(' ')) {
        (Some((name, _)), _) | (None, Some((_, name))) => name,
        (None, None) => before,
    }
}

/// For `@revoked` in `known_hosts`, and for `RevokedHostKeys`.
const REVOKED: [&str; 2] = ["REVOKED HOST KEY", "revoked by file"];

/// Messages of ssh and the kinds of error they mean. The first match counts, so causes come before their consequences.
const MEANINGS: &[(&str, HostErrorKind)] = &[
    ("REMOTE HOST IDENTIFICATION HAS CHANGED", HostKeyChanged),
    (REVOKED[0], HostKeyChanged),
    (REVOKED[1], HostKeyChanged),
    ("Host key verification failed", HostKeyUnknown),
    ("Too many authentication failures", Login),
    ("Permission denied", Login),
    ("Bad owner or permissions", Local),
    ("onfiguration option", Local),
    ("Can't open user config file", Local),
    ("No user exists for uid", Local),
    ("too long for Unix domain socket", Local),
    ("Unable to negotiate", Protocol),
    ("administratively prohibited", Forwarding),
    ("Temporary failure in name resolution", Unreachable),
    ("Try again", Unreachable),
    ("Could not resolve hostname", NoSuchName),
    ("hostname contains invalid characters", NoSuchName),
    ("Name or service not known", NoSuchName),
    ("ame does not resolve", NoSuchName),
    ("onnection refused", Refused),
    ("timed out", Silent),
    ("not responding", Silent),
    ("No route to host", Unreachable),
    ("Host is unreachable", Unreachable),
    ("Network is unreachable", Unreachable),
    ("Network unreachable", Unreachable),
    ("Connection closed by", ConnectionClosed),
    ("Connection reset by", ConnectionClosed),
    ("Connection to UNKNOWN", ConnectionClosed),
    ("Session open refused by peer", ConnectionClosed),
    ("Broken pipe", ConnectionClosed),
];

/// Classifies a failed login by its log. `bastion` is the log of the connection to the bastion.
pub(super) fn classify(log: &str, bastion: Option<&str>, hints: &LoginHints<'_>) -> LoginFailure {
    let log = Log(log);
    if log.is_booting() {
        return LoginFailure::new(
            ConnectionClosed,
            choose("the host is booting or shutting down", "主机正在启动或关机"),
        );
    }

    let forwarding_error =
        bastion.zip(proxy_target(log)).and_then(|(bastion, target)| Log(bastion).forwarding_error(&target));
    let mut failure = match forwarding_error {
        Some(why) => {
            let kind = meaning(std::iter::once(why)).map_or(Unreachable, |(kind, _)| kind);
            LoginFailure::new(kind, tr!("the bastion says: {}", "跳板机报告：{}", why.to_lowercase()))
        }
        None => explain(log),
    };

    if let Some(refusal) = Refusal::of(failure.kind, log, hints.0.password.is_some()) {
        return LoginFailure {
            kind: Login,
            what: refusal.explain(log),
            hint: Some(hints.refused(refusal, log)),
            has_wrong_credentials: matches!(
                refusal,
                Refusal::Password
                    | Refusal::UnusableKey(_)
                    | Refusal::Passphrase(_)
                    | Refusal::NoKey
                    | Refusal::Root
            ),
        };
    }
    failure.hint = hints.hint(failure.kind, log);
    failure
}

/// The target of the proxy command: `-W '[10.0.0.5]:22'`.
fn proxy_target(log: Log<'_>) -> Option<String> {
    let target = log.after("Executing proxy command: ")?.split_once("-W '[")?.1.split('\'').next()?;
    Some(target.replacen("]:", ":", 1))
}

fn meaning<'a>(mut lines: impl Iterator<Item = &'a str> + Clone) -> Option<(HostErrorKind, &'a str)> {
    MEANINGS.iter().find_map(|(words, kind)| {
        let mut lines = lines.by_ref().clone();
        lines.find(|line| line.contains(words)).map(|line| (*kind, line))
    })
}

fn explain(log: Log<'_>) -> LoginFailure {
    let Some((kind, line)) = meaning(log.messages().collect::<Vec<_>>().into_iter()) else {
        let last = log
            .messages()
            .map(without_prefix)
            .filter(|line| !line.is_empty() && !line.starts_with("Warning:"))
            .last();
        return LoginFailure::new(
            Unreachable,
            last.unwrap_or_else(|| {
                choose("ssh failed without an error message", "ssh 失败，但没有错误信息").to_owned()
            }),
        );
    };

    let key = log.host_key().map_or_else(String::new, |key| format!(": {key}"));
    let what = match kind {
        HostKeyChanged if log.has_revoked_key() => {
            tr!("the host key is revoked{key}", "主机密钥已被吊销{key}")
        }
        HostKeyChanged => {
            tr!("the host key changed{}", "主机密钥已变更{}", key.replacen(": ", choose(" to ", "为 "), 1))
        }
        HostKeyUnknown => tr!("the host key is unknown{key}", "主机密钥未知{key}"),
        Refused => choose("connection refused", "连接被拒绝").to_owned(),
        NoSuchName => choose("the host name does not resolve", "无法解析主机名").to_owned(),
        Silent if log.has("Connection established.") || log.has("banner exchange") => choose(
            "connection timed out: the host accepted the connection, but sshd did not answer",
            "连接超时：主机接受了连接，但 sshd 没有应答",
        )
        .to_owned(),
        Silent => choose("connection timed out", "连接超时").to_owned(),
        ConnectionClosed if log.has("MaxStartups") || log.has("Not allowed at this time") => choose(
            "sshd refused the connection: too many connections, or too many recent failed logins",
            "sshd 拒绝连接：连接数过多，或此前登录失败次数过多",
        )
        .to_owned(),
        ConnectionClosed => tr!(
            "sshd closed the connection before the login ({})",
            "sshd 在登录前关闭了连接（{}）",
            without_prefix(line)
        ),
        Unreachable if line.contains("No route to host") => tr!("no route to host", "没有到主机的路由"),
        Unreachable if line.contains("Network is unreachable") => tr!("network is unreachable", "网络不可达"),
        // The caller adds the host and the port.
        Unreachable => lower_first(without_prefix(line).rsplit(": ").next().unwrap_or_default()),
        _ => lower_first(&without_prefix(line)),
    };
    LoginFailure::new(kind, what)
}

pub(super) fn without_prefix(line: &str) -> String {
    let line = line.trim().trim_end_matches('.');
    line.strip_prefix("ssh: ").or(line.strip_prefix("Warning: ")).unwrap_or(line).to_owned()
}

fn lower_first(text: &str) -> String {
    let mut chars = text.chars();
    match (chars.next(), chars.clone().next()) {
        // Keeps abbreviations such as `DNS`.
        (Some(first), Some(second)) if second.is_lowercase() => first.to_lowercase().chain(chars).collect(),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
#[path = "failure_tests.rs"]
mod tests;
