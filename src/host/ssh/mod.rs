//! Hosts over OpenSSH. The user's `ssh`, `~/.ssh/config`, agent and known hosts apply unless the inventory says
//! otherwise. All commands on a host share one connection.

pub mod askpass;
mod bastion;
mod client;
mod failure;
mod folder;
mod hints;
mod master;
mod persistent;
mod refusal;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use openssh::{Child, ChildStdout, Session, Stdio};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::Mutex;

use self::askpass::Password;
use self::bastion::Route;
pub use self::client::SshClient;
use self::failure::LoginFailure;
use self::master::{Connection, EarlierLogins, Login};
use self::persistent::REUSE_LIMIT;
use super::{Cmd, Deadlines, HostError, HostErrorKind, Process, Transport};
use crate::inventory::model;
use crate::language::tr;
use crate::limits;
use crate::resource::HostName;

/// A host over SSH. It connects when a command needs it, and again after the connection was lost.
pub struct SshTransport {
    name: HostName,
    settings: model::Ssh,
    password: Option<Password>,
    client: SshClient,
    connection: Mutex<Option<Arc<Connection>>>,
    is_public: bool,
    earlier: Arc<EarlierLogins>,
}

impl SshTransport {
    /// Creates a host that is not connected yet. Hosts with the same `client` share the connections to bastions.
    pub fn new(name: HostName, settings: model::Ssh, password: Option<Password>, client: &SshClient) -> Self {
        let (client, connection) = (client.clone(), Mutex::default());
        Self { name, settings, password, client, connection, is_public: false, earlier: Arc::default() }
    }

    /// The command with which a user runs a program as root on a host.
    pub(crate) fn command_as_root(name: &HostName, settings: &model::Ssh, program: &str) -> String {
        let transport = Self::new(name.clone(), settings.clone(), None, &SshClient::default());
        let deadlines = Deadlines::default();
        let hints = hints::LoginHints(&transport.login(&deadlines));

        match settings.user.as_deref() {
            Some("root") => format!("{} {program}", hints.connection("")),
            _ => format!("{} sudo {program}", hints.connection("-t")),
        }
    }

    /// Returns the connection, and whether it is new.
    async fn connection(&self, deadlines: &Deadlines) -> Result<(Arc<Connection>, bool), HostError> {
        let mut connection = self.connection.lock().await;
        if let Some(connection) = &*connection {
            return Ok((Arc::clone(connection), false));
        }
        let login = self.login(deadlines);
        let (open, is_new) = match login.open_connection(&self.client).await {
            Some(open) => (open, false),
            None => (self.connect(&login).await?, true),
        };
        let open = Arc::new(open);
        *connection = Some(Arc::clone(&open));
        Ok((open, is_new))
    }

    fn login<'a>(&'a self, deadlines: &'a Deadlines) -> Login<'a> {
        Login {
            host: &self.settings.host,
            user: self.settings.user.as_deref(),
            port: self.settings.port,
            identity_file: self.settings.identity_file.as_deref(),
            host_keys: self.settings.host_keys,
            config_file: self.settings.config_file.as_deref(),
            password: self.password.as_ref(),
            proxy: None,
            jump: self.settings.proxy_jump.as_deref(),
            bastion: None,
            persist: self.settings.persist.unwrap_or_default(),
            is_public: self.is_public,
            is_bastion: false,
            deadlines,
            earlier: &self.earlier,
        }
    }

    /// Logs in, through the bastion if there is one.
    async fn connect(&self, login: &Login<'_>) -> Result<Connection, HostError> {
        let Some(jump) = login.jump else { return login.connect(&self.client).await };
        let bastions = &self.client.bastions;
        let route = bastions.route(jump, login, &self.client, None).await?;
        let Some(reused) = &route.reused else { return self.connect_by(&route, login).await };
        let short = Deadlines { accept: login.deadlines.accept.min(REUSE_LIMIT), ..*login.deadlines };
        match self.connect_by(&route, &Login { deadlines: &short, ..login.clone() }).await {
            // The old connection to the bastion may be the reason. A new one also has a log that explains the error.
            Err(error) if error.kind == HostErrorKind::Forwarding || !error.kind.may_be_up() => {
                let route = bastions.route(jump, login, &self.client, Some(reused)).await?;
                self.connect_by(&route, login).await
            }
            result => result,
        }
    }

    async fn connect_by(&self, route: &Route, login: &Login<'_>) -> Result<Connection, HostError> {
        let (proxy, bastion) = (Some(route.command.clone()), route.log.as_deref());
        Login { proxy, bastion, ..login.clone() }.connect(&self.client).await
    }

    /// Drops a lost connection, unless it was already replaced.
    async fn forget(&self, old: &Arc<Connection>) {
        old.hide();
        let mut connection = self.connection.lock().await;
        if connection.as_ref().is_some_and(|current| Arc::ptr_eq(current, old)) {
            *connection = None;
        }
    }
}

impl Transport for SshTransport {
    fn name(&self) -> &HostName {
        &self.name
    }

    fn has_accepted(&self) -> bool {
        self.earlier.was_accepted.load(Ordering::Relaxed)
    }

    fn has_wrong_credentials(&self) -> bool {
        self.earlier.had_wrong_credentials.load(Ordering::Relaxed)
    }

    fn expect_slowness(&self) {
        self.earlier.is_slow.store(true, Ordering::Relaxed);
    }

    fn discard_login(&self) {
        if let Some(connection) = self.connection.try_lock().ok().and_then(|mut open| open.take()) {
            connection.hide();
        }
    }

    fn unconnected(&self) -> Option<Box<dyn Transport>> {
        let settings = model::Ssh { persist: None, ..self.settings.clone() };
        let is_public = self.password.is_none() && settings.sudo_password.is_none();
        let new = Self::new(self.name.clone(), settings, self.password.clone(), &self.client);
        Some(Box::new(Self { is_public, earlier: Arc::clone(&self.earlier), ..new }))
    }

    fn spawn(&self, cmd: &Cmd, deadlines: &Deadlines) -> BoxFuture<'_, Result<Process, HostError>> {
        let (cmd, deadlines) = (cmd.clone(), *deadlines);
        async move {
            let mut may_log_in_again = true;
            loop {
                let (connection, is_new) = self.connection(&deadlines).await?;
                let was_slow = self.earlier.is_slow.load(Ordering::Relaxed);
                let limit = if was_slow { deadlines.answer.max(limits::LOGIN) } else { deadlines.answer };
                let limit = connection.time_limit(limit);

                let (error, has_stalled) = match tokio::time::timeout(limit, start(&connection, &cmd)).await {
                    Ok(Ok(process)) => return Ok(process),
                    Ok(Err(error)) => (error, false),
                    Err(_) => {
                        let why = tr!("no answer within {} s", "{} 秒内没有响应", limit.as_secs());
                        (not_started(HostErrorKind::Unreachable, &why), true)
                    }
                };

                self.forget(&connection).await;
                // PAM opens its session after ssh has reported the login.
                if is_new && has_stalled && !was_slow {
                    self.earlier.is_slow.store(true, Ordering::Relaxed);
                    continue;
                }
                if is_new && has_stalled {
                    let LoginFailure { kind, what, hint, .. } = LoginFailure::stalled();
                    return Err(hint.into_iter().fold(HostError::new(kind, what), HostError::hint));
                }

                // An old connection ended after its last use. Sessions that used it report that themselves. A new one ends unused if
                // this program stands still for a few seconds after the login.
                let has_ended = error.kind == HostErrorKind::Disconnected;
                if is_new && !(has_ended && std::mem::take(&mut may_log_in_again)) {
                    return Err(error);
                }
            }
        }
        .boxed()
    }
}

fn not_started(kind: HostErrorKind, why: &str) -> HostError {
    HostError::new(kind, tr!("cannot start a command: {why}", "无法启动命令：{why}"))
}

async fn start(connection: &Arc<Connection>, cmd: &Cmd) -> Result<Process, HostError> {
    use HostErrorKind::{Disconnected, Unreachable};
    let mut command = Arc::clone(&connection.session).arc_raw_command(&cmd.text);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().await.map_err(|error| {
        let kind = if matches!(error, openssh::Error::Disconnected) { Disconnected } else { Unreachable };
        not_started(kind, &master::chain(&error))
    })?;
    connection.works();
    let (Some(stdin), Some(stdout), Some(stderr)) =
        (child.stdin().take(), child.stdout().take(), child.stderr().take())
    else {
        return Err(not_started(Unreachable, "its pipes are missing"));
    };
    let stdout = Stdout { stdout, _child: child };
    Ok(Process { stdin: Box::pin(stdin), stdout: Box::pin(stdout), stderr: Box::pin(stderr) })
}

/// Standard output together with the command's connection to the ssh master process. The master drops output that was
/// not yet delivered when that connection closes, and the exit status may arrive before the last output. So the
/// connection stays open until the output was read, and frames report success instead of the exit status.
struct Stdout {
    stdout: ChildStdout,
    _child: Child<Arc<Session>>,
}

impl AsyncRead for Stdout {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stdout).poll_read(context, buffer)
    }
}
