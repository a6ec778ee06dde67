//! Why sshd or PAM refused a user, as far as the client's log shows it.

use super::failure::{Log, without_prefix};
use crate::host::HostErrorKind;
use crate::language::tr;

#[derive(Clone, Copy)]
pub(super) enum Refusal<'a> {
    ExpiredAccount,
    /// PAM checks the account after the authentication. sshd then closes the connection.
    Pam,
    TooManyKeys,
    /// With the message of ssh.
    UnusableKey(&'a str),
    /// With the name of the key.
    Passphrase(&'a str),
    /// `PermitRootLogin`, which sshd applies after it has accepted the key.
    Root,
    /// `AuthenticationMethods`.
    SecondMethod,
    OnlyPasswords,
    OnlyKeys,
    Password,
    NoKey,
    /// A rule such as `AllowUsers` looks the same.
    Keys,
}

impl<'a> Refusal<'a> {
    pub(super) fn of(kind: HostErrorKind, log: Log<'a>, has_password: bool) -> Option<Self> {
        let sent_password = log.has("authentication method: password")
            || log.has("authentication method: keyboard-interactive");
        let after_key = log.0.rsplit_once("Server accepts key: ").and_then(|(_, rest)| rest.lines().nth(1));
        if kind == HostErrorKind::ConnectionClosed {
            let is_refused = (sent_password || after_key.is_some()) && log.has("Connection closed by");
            return is_refused
                .then(|| if log.has("account has expired") { Self::ExpiredAccount } else { Self::Pam });
        }
        if kind != HostErrorKind::Login {
            return None;
        }

        Some(if log.has("Too many authentication failures") {
            Self::TooManyKeys
        } else if let Some(error) = log.messages().find(|line| is_key_error(line)) {
            Self::UnusableKey(error)
        } else if sent_password {
            Self::Password
        } else if log.has("with partial success") {
            Self::SecondMethod
        } else if after_key.is_some_and(|line| line.contains("Authentications that can continue")) {
            Self::Root
        } else if let Some(key) = log.accepted_key() {
            Self::Passphrase(key)
        } else if has_password {
            Self::OnlyKeys
        } else if log.has("Permission denied (") && !log.offers("publickey") {
            Self::OnlyPasswords
        } else if log.offered_keys().is_empty() {
            Self::NoKey
        } else {
            Self::Keys
        })
    }

    pub(super) fn explain(self, log: Log<'_>) -> String {
        let user =
            log.user().map_or_else(|| tr!("the user", "该用户"), |user| tr!("user {user}", "用户 {user} "));
        let keys = log.offered_keys();

        let cause = match self {
            Self::ExpiredAccount => tr!("the account of {user} has expired", "{user}的账号已过期"),
            Self::Pam => {
                tr!("PAM refused {user} after authentication", "{user}通过了认证，但被 PAM 拒绝")
            }
            Self::TooManyKeys => tr!(
                "too many authentication failures: ssh offered {} keys, and none was accepted",
                "认证失败次数过多：ssh 尝试了 {} 个密钥，均未被接受",
                keys.len()
            ),
            Self::UnusableKey(error) => {
                tr!("ssh cannot use the key ({})", "ssh 无法使用该密钥（{}）", without_prefix(error))
            }
            Self::Passphrase(key) => tr!(
                "the host accepts the key {key}, but the key has a passphrase and is not in the SSH agent",
                "主机接受密钥 {key}，但它设有口令，且不在 SSH agent 中"
            ),
            Self::Root => tr!(
                "the host accepts the key, but does not allow {user} to log in",
                "主机接受该密钥，但禁止{user}登录"
            ),
            Self::SecondMethod => {
                tr!("the host accepts the key, but also requires a password", "主机接受该密钥，但还要求密码")
            }
            Self::OnlyPasswords => tr!("the host does not accept keys", "主机不接受密钥登录"),
            Self::OnlyKeys => tr!("the host requires a key", "主机要求使用密钥登录"),
            Self::Password => tr!("the host refused the password for {user}", "主机拒绝了{user}的密码"),
            Self::NoKey => tr!("ssh has no key to offer for {user}", "ssh 没有可供{user}使用的密钥"),
            Self::Keys => tr!(
                "the host accepted none of these keys for {user}: {}",
                "主机不接受{user}的这些密钥：{}",
                keys.join(", ")
            ),
        };

        let methods = log
            .messages()
            .filter_map(|line| line.split_once("Permission denied (")?.1.split(')').next())
            .last();
        methods
            .map(|methods| tr!("Permission denied ({methods}): ", "登录被拒绝（{methods}）："))
            .unwrap_or_default()
            + &cause
    }
}

/// Whether ssh could not read or use a key, which explains why none was accepted.
fn is_key_error(line: &str) -> bool {
    [
        "not accessible",
        "bad permissions",
        "invalid format",
        "error in libcrypto",
        "signing failed",
        "no such identity",
    ]
    .iter()
    .any(|words| line.contains(words))
}
