//! Starts the `ssh` master process of a connection.
//!
//! The crate `openssh` can start it too, but always with `BatchMode=yes`, which excludes passwords, and without control
//! over the connection to a bastion. So it is started here, and the crate attaches to it.

use std::error::Error;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openssh::Session;
use tempfile::TempDir;
use tokio::process::Command;

use super::super::{Deadlines, HostError, HostErrorKind};
use super::askpass::{self, Password, PromptAnswer};
use super::bastion;
use super::client::SshClient;
use super::failure::{self, Log, LoginFailure};
use super::folder::control_folder;
use super::hints::LoginHints;
use super::persistent::{Place, REUSE_LIMIT};
use crate::inventory::model::HostKeys;
use crate::language::{choose, tr};
use crate::limits;

/// The settings of a login.
#[derive(Clone)]
pub(super) struct Login<'a> {
    pub(super) host: &'a str,
    pub(super) user: Option<&'a str>,
    pub(super) port: Option<u16>,
    pub(super) identity_file: Option<&'a Path>,
    pub(super) host_keys: HostKeys,
    pub(super) config_file: Option<&'a Path>,
    pub(super) password: Option<&'a Password>,
    /// A proxy command that connects to the host.
    pub(super) proxy: Option<String>,
    /// The bastions, in the format of `ssh -J`.
    pub(super) jump: Option<&'a str>,
    /// The log of the connection that `proxy` uses.
    pub(super) bastion: Option<&'a Path>,
    /// How long the connection stays open without a command, in whole seconds.
    pub(super) persist: Duration,
    /// Whether nothing confidential will pass through the connection.
    pub(super) is_public: bool,
    pub(super) is_bastion: bool,
    /// The time limits.
    pub(super) deadlines: &'a Deadlines,
    pub(super) earlier: &'a EarlierLogins,
}

/// What the logins so far have shown about a host.
#[derive(Default)]
pub(super) struct EarlierLogins {
    /// sshd has stalled. It answers no keepalive while it waits for DNS or PAM.
    pub(super) is_slow: AtomicBool,
    /// The last one that failed got a connection, but no word from sshd.
    pub(super) was_accepted: AtomicBool,
    pub(super) had_wrong_credentials: AtomicBool,
}

impl Login<'_> {
    /// The open connection of an earlier command with the same login. It may no longer work.
    pub(super) async fn open_connection(&self, client: &SshClient) -> Option<Connection> {
        Some(Connection::of_earlier_command(&Place::of(self, client).await?.find()?))
    }

    /// Logs in and starts a master process. Without `persist` it ends when the connection is dropped or, if this program
    /// was killed, 3 s after its last channel closed.
    pub(super) async fn connect(&self, client: &SshClient) -> Result<Connection, HostError> {
        let Some(password) = self.password else {
            return self.start(client, None).await.map_err(|failed| self.error(&failed));
        };

        let login = self.prompt(client).await?;
        // One method at a time: two attempts with a wrong password could lock the account.
        match self.start(client, Some(("password", &[format!("{login}'s password: ")], password))).await {
            Err(failed)
                if Log(&failed.log).offers("keyboard-interactive")
                    && !Log(&failed.log).offers("password") =>
            {
                // The prompt of PAM. OpenSSH 8.5 and later put the login before it.
                let prompts = [format!("({login}) Password: "), "Password: ".to_owned()];
                self.start(client, Some(("keyboard-interactive", &prompts, password)))
                    .await
                    .map_err(|failed| self.error(&failed))
            }
            // `AuthenticationMethods` may require a key as well.
            Err(failed) if Log(&failed.log).offers("publickey") && !Log(&failed.log).offers("password") => {
                let prompts = [
                    format!("{login}'s password: "),
                    format!("({login}) Password: "),
                    "Password: ".to_owned(),
                ];
                self.start(client, Some(("publickey,password,keyboard-interactive", &prompts, password)))
                    .await
                    .map_err(|failed| self.error(&failed))
            }
            other => other.map_err(|failed| self.error(&failed)),
        }
    }

    /// The arguments of every `ssh` command.
    pub(super) fn arguments(&self) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = Vec::new();
        let host_keys = match self.host_keys {
            HostKeys::Strict => "StrictHostKeyChecking=yes",
            HostKeys::AcceptNew => "StrictHostKeyChecking=accept-new",
        };
        // These override settings for interactive logins. Port forwardings would collide.
        for option in [
            host_keys,
            "ServerAliveInterval=5",
            "ServerAliveCountMax=4",
            "ClearAllForwardings=yes",
            "ForwardAgent=no",
            "ForwardX11=no",
            "PermitLocalCommand=no",
            "RequestTTY=no",
        ] {
            arguments.extend(["-o".into(), option.into()]);
        }

        if let Some(file) = self.config_file {
            arguments.extend(["-F".into(), file.into()]);
        }
        if let Some(file) = self.identity_file {
            arguments.extend(["-o".into(), "IdentitiesOnly=yes".into()]);
            arguments.extend(key_option(file));
        }
        if let Some(user) = self.user {
            arguments.extend(["-l".into(), user.into()]);
        }
        if let Some(port) = self.port {
            arguments.extend(["-p".into(), port.to_string().into()]);
        }

        let proxy = self.proxy.clone().or_else(|| Some(bastion::jump_command(self.jump?, self.config_file)));
        if let Some(proxy) = proxy {
            arguments.extend(["-o".into(), format!("ProxyCommand={proxy}").into()]);
        }
        arguments
    }

    /// The arguments and the host.
    pub(super) fn destination(&self) -> Vec<OsString> {
        let mut arguments = self.arguments();
        arguments.extend(["--".into(), self.host.into()]);
        arguments
    }

    /// Starts ssh, and once more with longer limits if sshd stalls after the key exchange. Those limits also delay the news that a
    /// connection is lost, so only a slow host gets them.
    async fn start(
        &self,
        client: &SshClient,
        secret: Option<(&str, &[String], &Password)>,
    ) -> Result<Connection, FailedLogin> {
        loop {
            match self.attempt(client, secret).await {
                Err(failed) if failed.has_stalled() && self.earlier.is_slow.swap(true, Ordering::Relaxed) => {
                    return Err(FailedLogin { cause: Some(LoginFailure::stalled()), ..failed });
                }
                Err(failed) if failed.has_stalled() => {}
                result => return result,
            }
        }
    }

    /// `secret` is an authentication method, its prompts and the password.
    async fn attempt(
        &self,
        client: &SshClient,
        secret: Option<(&str, &[String], &Password)>,
    ) -> Result<Connection, FailedLogin> {
        let no_socket = |error: std::io::Error| {
            let what = tr!(
                "cannot create a control socket in $XDG_RUNTIME_DIR or /tmp on this machine: {error}",
                "无法在本机的 $XDG_RUNTIME_DIR 或 /tmp 中创建控制套接字：{error}"
            );
            FailedLogin { cause: Some(LoginFailure::local(what)), log: String::new() }
        };

        let folder = control_folder().map_err(no_socket)?;
        let log = folder.path().join(LOG);
        let persistent = Place::of(self, client).await.map(|place| place.new_socket());
        let persist = if persistent.is_some() { self.persist } else { Duration::from_secs(3) };

        let mut ssh = detached_ssh(secret.is_some());
        for variable in client.hidden() {
            ssh.env_remove(variable);
        }
        // The hints need the offered keys and the last stage of the login, which only DEBUG1 logs.
        ssh.args(["-M", "-N", "-f", "-o", "LogLevel=DEBUG1"]);
        ssh.args(["-o", &format!("ControlPersist={}s", persist.as_secs().max(1))]);
        ssh.args(["-o", &format!("ConnectTimeout={}", self.deadlines.accept.as_secs().max(1))]);

        let mut limit = self.deadlines.accept + self.deadlines.login;
        if self.earlier.is_slow.load(Ordering::Relaxed) {
            limit = limit.max(limits::LOGIN);
            // The first value of an option counts.
            ssh.args(["-o", &format!("ServerAliveCountMax={}", limits::LOGIN.as_secs() / 5)]);
        }
        ssh.arg("-S").arg(persistent.clone().unwrap_or_else(|| folder.path().join("master")));
        ssh.arg("-E").arg(&log);
        if self.is_public
            && let Some(algorithms) = client.cheap_key_exchanges(self.destination()).await
        {
            ssh.args(["-o", &format!("KexAlgorithms={algorithms}")]);
        }

        let answer = match secret {
            None => {
                ssh.args(["-o", "BatchMode=yes"]);
                None
            }
            Some((method, prompts, password)) => {
                let socket = folder.path().join("askpass");
                ssh.args(["-o", "BatchMode=no", "-o", "NumberOfPasswordPrompts=1"]);
                ssh.args(["-o", &format!("PreferredAuthentications={method}")]);
                ssh.env("SSH_ASKPASS", &password.program).env("SSH_ASKPASS_REQUIRE", "force");
                ssh.env(askpass::VARIABLE, &socket);
                if std::env::var_os("DISPLAY").is_none() {
                    // Clients before 8.4 start the program only if a display is set.
                    ssh.env("DISPLAY", ":0");
                }
                Some(PromptAnswer::listen(&socket, prompts, &password.value).map_err(no_socket)?)
            }
        };

        ssh.args(self.destination());
        // For messages of proxy commands, and those of ssh before it opens its log.
        let stderr = std::fs::File::options().create(true).append(true).open(&log).map_err(no_socket)?;
        ssh.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr).kill_on_drop(true);

        let login = async {
            let mut ssh = ssh.spawn()?;
            let process = ssh.id().unwrap_or_default();
            let answering = async {
                match &answer {
                    Some(answer) => answer.serve(process).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                status = ssh.wait() => status,
                () = answering => Err(std::io::ErrorKind::Other.into()),
            }
        };

        let cause = match tokio::time::timeout(limit, login).await {
            Ok(Ok(status)) if status.success() => return Ok(Connection::new(folder, persistent)),
            Ok(Ok(status)) if status.code() == Some(NOT_FOUND) => {
                Some(not_started(choose("it is not installed", "尚未安装")))
            }
            Ok(Ok(_)) => None,
            Ok(Err(error)) => Some(not_started(&error.to_string())),
            Err(_) => {
                let what = tr!(
                    "connection timed out: no login within {} s",
                    "连接超时：{} 秒内未能登录",
                    limit.as_secs()
                );
                Some(LoginFailure::new(HostErrorKind::Silent, what))
            }
        };
        Err(FailedLogin { cause, log: std::fs::read_to_string(&log).unwrap_or_default() })
    }

    /// `USER@HOST` as in the password prompt of ssh, which depends on `~/.ssh/config`.
    async fn prompt(&self, client: &SshClient) -> Result<String, HostError> {
        let failed = |why: &str| {
            self.error(&FailedLogin {
                cause: Some(LoginFailure::local(format!("ssh -G: {why}"))),
                log: String::new(),
            })
        };

        let login = Self { proxy: None, ..self.clone() };
        let text = client.configuration(login.destination()).await.map_err(|why| failed(&why))?;

        let value = |key: &str| text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        let user = value("user").ok_or_else(|| failed("the output has no user"))?;
        let host = value("hostkeyalias").or(value("hostname")).unwrap_or(self.host);
        Ok(format!("{user}@{}", host.to_ascii_lowercase()))
    }

    fn error(&self, failed: &FailedLogin) -> HostError {
        self.earlier
            .was_accepted
            .store(Log(&failed.log).has("timed out during banner exchange"), Ordering::Relaxed);
        let hints = LoginHints(self);
        let failure = if let Some(cause) = &failed.cause {
            let hint = cause.hint.clone().or_else(|| hints.hint(cause.kind, Log(&failed.log)));
            LoginFailure { hint, ..LoginFailure::new(cause.kind, &cause.what) }
        } else {
            let bastion = self.bastion.and_then(|file| std::fs::read_to_string(file).ok());
            failure::classify(&failed.log, bastion.as_deref(), &hints)
        };
        self.earlier.had_wrong_credentials.store(failure.has_wrong_credentials, Ordering::Relaxed);
        let user = self.user.map_or_else(String::new, |user| format!("{user}@"));
        let port = self.port.map_or_else(String::new, |port| tr!(" port {port}", " 端口 {port}"));
        let message =
            tr!("ssh to {user}{}{port}: {}", "ssh 连接 {user}{}{port}：{}", self.host, failure.what);
        failure.hint.into_iter().fold(HostError::new(failure.kind, message), HostError::hint)
    }
}

fn not_started(why: &str) -> LoginFailure {
    LoginFailure::local(tr!("cannot start ssh on this machine: {why}", "无法在本机启动 ssh：{why}"))
}

/// The option that gives ssh a key. With `-i`, it would look for the file before it expands `%`.
pub(super) fn key_option(file: &Path) -> [OsString; 2] {
    match file.to_str().filter(|path| path.contains('%')) {
        Some(path) => {
            let escaped = path.replace('\\', r"\\").replace('"', "\\\"");
            ["-o".into(), format!("IdentityFile=\"{escaped}\"").into()]
        }
        None => ["-i".into(), file.into()],
    }
}

/// An open connection.
pub(super) struct Connection {
    pub(super) session: Arc<Session>,
    /// The log of its ssh process, if this run started it.
    pub(super) log: Option<PathBuf>,
    /// Contains the log of a connection that stays open.
    _folder: Option<TempDir>,
    /// Whether other commands can use it.
    is_persistent: bool,
    has_worked: AtomicBool,
}

impl Connection {
    /// A new connection, with the folder of its log and the socket by which later commands find it.
    fn new(folder: TempDir, persistent: Option<PathBuf>) -> Self {
        let log = Some(folder.path().join(LOG));
        let is_persistent = persistent.is_some();
        let (session, folder) = match persistent {
            Some(socket) => (Session::resume_mux(socket.into(), None), Some(folder)),
            None => (Session::new_native_mux(folder), None),
        };
        Self { session: Arc::new(session), log, _folder: folder, is_persistent, has_worked: true.into() }
    }

    fn of_earlier_command(socket: &Path) -> Self {
        let session = Arc::new(Session::resume_mux(socket.into(), None));
        Self { session, log: None, _folder: None, is_persistent: true, has_worked: false.into() }
    }

    /// How long to wait for an answer; `limit` if the connection has worked in this run.
    pub(super) fn time_limit(&self, limit: Duration) -> Duration {
        if self.has_worked.load(Ordering::Relaxed) { limit } else { limit.min(REUSE_LIMIT) }
    }

    /// Records an answer.
    pub(super) fn works(&self) {
        self.has_worked.store(true, Ordering::Relaxed);
    }

    /// Prevents that other commands find a connection that does not work.
    pub(super) fn hide(&self) {
        if self.is_persistent {
            let _ = std::fs::remove_file(self.session.control_socket());
        }
    }
}

/// A failed login with the log of ssh.
struct FailedLogin {
    /// The cause, if it is not in the log.
    cause: Option<LoginFailure>,
    log: String,
}

impl FailedLogin {
    /// Whether sshd has exchanged keys, and then no longer answered.
    fn has_stalled(&self) -> bool {
        let log = Log(&self.log);
        let is_silent =
            self.cause.as_ref().map_or(log.has("timed out"), |cause| cause.kind == HostErrorKind::Silent);
        is_silent && log.has("SSH2_MSG_NEWKEYS received")
    }
}

/// The exit status of a shell if a program is missing.
const NOT_FOUND: i32 = 127;

/// Runs a program that can write files of at most 8 MiB and no core dump. A hostile server can send endless debug
/// messages, which ssh writes to its log, and a core dump would contain the password. The kernel kills the program at
/// the limit.
fn limited(program: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    // The unit of `ulimit -f` is 512 bytes.
    command.args(["-c", "ulimit -c 0; ulimit -f 16384 2>/dev/null; exec \"$0\" \"$@\"", program]);
    command
}

/// ssh in a process group of its own, so that Ctrl-C in a terminal reaches neither it nor its proxy command. For a password, it
/// also gives up the terminal, because clients before 8.4 would ask there.
fn detached_ssh(has_password: bool) -> Command {
    let setsid =
        ["/usr/bin/setsid", "/bin/setsid"].into_iter().find(|path| has_password && Path::new(path).exists());
    let mut command = limited(setsid.unwrap_or("ssh"));
    // setsid keeps its process id, which the askpass program reports, only if it does not lead a group.
    match setsid {
        Some(_) => command.arg("ssh"),
        None => command.process_group(0),
    };
    command
}

/// The name of the log in the temporary directory of a login.
const LOG: &str = "log";

/// An error and its causes in one line.
pub(super) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn log_size_is_limited() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        let endless = format!("ulimit -c; exec cat /dev/zero >{}", log.display());
        let output = limited("sh").args(["-c", &endless]).output().await.unwrap();
        assert!(!output.status.success());
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), "0", "core dumps are not disabled");
        assert_eq!(std::fs::metadata(&log).unwrap().len(), 8 << 20);
    }
}
