//! Hosts behind a bastion share one connection to it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;

use super::super::{HostError, HostErrorKind};
use super::client::SshClient;
use super::master::{Connection, Login};
use crate::language::tr;

/// Hosts that connect later share a refusal for this time, because a bastion may count failed logins.
const REFUSAL_LASTS: Duration = Duration::from_secs(20);

/// The connections to bastions. Copies share them.
#[derive(Clone, Default)]
pub(super) struct Bastions(Arc<Mutex<BTreeMap<BastionKey, Slot>>>);

/// The arguments for ssh, and how long the connection stays open without a command.
type BastionKey = (Vec<OsString>, Duration);

/// The last attempt to connect to a bastion: when it ended, and its result.
type Slot = Arc<Mutex<Option<(Instant, Result<Connection, HostError>)>>>;

/// How to connect to a host through a bastion.
pub(super) struct Route {
    /// A proxy command for `%h:%p`.
    pub(super) command: String,
    /// The log of the connection to the bastion. It explains why the bastion could not forward.
    pub(super) log: Option<PathBuf>,
    /// The control socket, if an earlier command opened the connection. Then it may no longer work.
    pub(super) reused: Option<PathBuf>,
}

impl Bastions {
    /// Connects to the bastion of a login if necessary. `broken` is a socket that does not work.
    pub(super) async fn route(
        &self,
        jump: &str,
        host: &Login<'_>,
        client: &SshClient,
        broken: Option<&Path>,
    ) -> Result<Route, HostError> {
        let (before, last) = split_last(jump);
        let login = login(last, before, host);
        let arguments = login.destination();
        let slot = Arc::clone(self.0.lock().await.entry((arguments.clone(), login.persist)).or_default());

        let asked = Instant::now();
        let mut slot = slot.lock().await;
        if slot.is_none()
            && let Some(connection) = login.open_connection(client).await
        {
            *slot = Some((asked, Ok(connection)));
        }

        let is_alive = match &*slot {
            // Hosts that waited for an attempt share its result, so a dead bastion costs one attempt and not one per
            // host.
            Some((ended, Err(error))) if *ended >= asked => return Err(error.clone()),
            Some((ended, Err(error)))
                if error.kind == HostErrorKind::Login && ended.elapsed() < REFUSAL_LASTS =>
            {
                return Err(error.clone());
            }
            Some((_, Ok(connection))) if broken == Some(connection.session.control_socket()) => false,
            Some((_, Ok(connection))) => {
                let check = connection.session.check();
                tokio::time::timeout(host.deadlines.answer, check).await.is_ok_and(|alive| alive.is_ok())
            }
            _ => false,
        };

        if !is_alive {
            if let Some((_, Ok(connection))) = &*slot {
                connection.hide();
            }
            let attempt = login.connect(client).await.map_err(|error| at_bastion(last, &error));
            *slot = Some((Instant::now(), attempt));
        }

        match &*slot {
            Some((_, Ok(connection))) => {
                let socket = connection.session.control_socket();
                Ok(Route {
                    command: command(&socket.to_string_lossy(), &arguments),
                    log: connection.log.clone(),
                    reused: connection.log.is_none().then(|| socket.to_owned()),
                })
            }
            Some((_, Err(error))) => Err(error.clone()),
            None => Err(HostError::new(
                HostErrorKind::Local,
                tr!("bastion {last}: no connection was attempted", "跳板机 {last}：没有尝试连接"),
            )),
        }
    }
}

/// The login at a bastion, through those before it. The key and the configuration file of the host also apply to the
/// bastion.
pub(super) fn login<'a>(jump: &'a str, before: Option<&'a str>, host: &Login<'a>) -> Login<'a> {
    let (user, address, port) = parse_jump(jump);
    Login {
        host: address,
        user,
        port,
        password: None,
        proxy: None,
        jump: before,
        bastion: None,
        is_public: false,
        is_bastion: true,
        ..host.clone()
    }
}

/// Adds the name of the bastion to an error.
fn at_bastion(jump: &str, error: &HostError) -> HostError {
    let jump = crate::secret::mask_addresses(jump);
    HostError { message: tr!("bastion {jump}: {}", "跳板机 {jump}：{}", error.message), ..error.clone() }
}

/// The proxy command. If the shared connection has ended, ssh opens a new one.
fn command(socket: &str, arguments: &[OsString]) -> String {
    let words: Vec<_> = arguments.iter().map(|word| proxy_word(&word.to_string_lossy())).collect();
    let socket = proxy_word(socket);
    format!("ssh -S {socket} -o ControlMaster=no -o BatchMode=yes -W '[%h]:%p' {}", words.join(" "))
}

/// The proxy command that does what `-J` does. With `-J`, ssh gives the path of the configuration file to a shell without quotes.
pub(super) fn jump_command(jump: &str, config_file: Option<&Path>) -> String {
    let (before, last) = split_last(jump);
    let (user, host, port) = parse_jump(last);

    let mut arguments = Vec::new();
    if let Some(file) = config_file {
        arguments.extend(["-F".to_owned(), file.to_string_lossy().into_owned()]);
    }
    if let Some(user) = user {
        arguments.extend(["-l".to_owned(), user.to_owned()]);
    }
    if let Some(port) = port {
        arguments.extend(["-p".to_owned(), port.to_string()]);
    }
    if let Some(before) = before {
        arguments.extend(["-o".to_owned(), format!("ProxyCommand={}", jump_command(before, config_file))]);
    }
    arguments.extend(["--".to_owned(), host.to_owned()]);

    let words: Vec<_> = arguments.iter().map(|word| proxy_word(word)).collect();
    format!("ssh -W '[%h]:%p' {}", words.join(" "))
}

/// Quotes one word of a proxy command. ssh checks the quotes before the shell gets them, and takes a backslash for an escape even
/// between apostrophes (`argv_split` in its `misc.c`). So no backslash may stand there, also after a second quoting.
fn proxy_word(text: &str) -> String {
    let escaped = text.replace('\'', r#"'"'"'"#).replace('\\', r"'\\'").replace('%', "%%");
    format!("'{escaped}'")
}

/// The bastions before the last one, and the last one.
pub(super) fn split_last(jump: &str) -> (Option<&str>, &str) {
    jump.rsplit_once(',').map_or((None, jump), |(before, last)| (Some(before), last))
}

/// Splits `[ssh://][USER@]HOST[:PORT]`. An IPv6 address with a port is in brackets.
fn parse_jump(jump: &str) -> (Option<&str>, &str, Option<u16>) {
    let jump = jump.strip_prefix("ssh://").unwrap_or(jump).trim_end_matches('/');
    let (user, rest) = match jump.rsplit_once('@') {
        Some((user, rest)) => (Some(user), rest),
        None => (None, jump),
    };
    let (host, port) = match rest.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => match port.parse() {
            Ok(port) => (host, Some(port)),
            Err(_) => (rest, None),
        },
        _ => (rest, None),
    };
    (user, host.trim_start_matches('[').trim_end_matches(']'), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jump_host_is_parsed_like_ssh() {
        assert_eq!(parse_jump("b.example"), (None, "b.example", None));
        assert_eq!(parse_jump("ops@b.example:2222"), (Some("ops"), "b.example", Some(2222)));
        assert_eq!(parse_jump("[fd00::1]:22"), (None, "fd00::1", Some(22)));
        assert_eq!(parse_jump("fd00::1"), (None, "fd00::1", None));
        assert_eq!(parse_jump("ssh://a@b:1"), (Some("a"), "b", Some(1)));
    }

    #[test]
    fn proxy_command_escapes_arguments() {
        let text = command("/tmp/k", &["-i".into(), "/home/a b/%h'key".into()]);
        assert!(text.ends_with(r#"'-i' '/home/a b/%%h'"'"'key'"#), "{text}");
    }
}
