//! Runs commands on hosts: the transports, and the resident shell of a session.

mod answer;
mod boot;
pub mod cancel;
mod error;
pub mod fake;
pub mod fleet;
mod frame;
pub mod local;
mod options;
pub(crate) mod pace;
pub mod session;
mod shell_errors;
pub mod ssh;

use std::pin::Pin;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

pub use self::boot::PRELUDE;
pub use self::error::{HostError, HostErrorKind};
pub use self::options::Deadlines;
use crate::resource::HostName;

/// A command for a host's login shell: words in single quotes that every login shell, even fish, passes on unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cmd {
    /// The command line.
    pub text: String,
}

/// A running command. Dropping it closes its standard input but does not kill the process on the host.
pub struct Process {
    /// Its standard input.
    pub stdin: Pin<Box<dyn AsyncWrite + Send>>,
    /// Its standard output.
    pub stdout: Pin<Box<dyn AsyncRead + Send>>,
    /// Its standard error.
    pub stderr: Pin<Box<dyn AsyncRead + Send>>,
}

/// A way to run commands on a host.
pub trait Transport: Send + Sync {
    /// The host's name in the inventory.
    fn name(&self) -> &HostName;

    /// Starts a command, and connects first if necessary.
    fn spawn(&self, cmd: &Cmd, deadlines: &Deadlines) -> BoxFuture<'_, Result<Process, HostError>>;

    /// The same host without the open connection, only to test a new login: send no secret through it. `None` if there is no login.
    fn unconnected(&self) -> Option<Box<dyn Transport>> {
        None
    }

    /// Whether the kernel of the host has accepted the last connection that failed. The host is then frozen, or slow.
    fn has_accepted(&self) -> bool {
        false
    }

    /// Whether the last login failed because of the user, the password or the keys of this machine, so that waiting cannot help.
    fn has_wrong_credentials(&self) -> bool {
        false
    }

    /// Makes new connections tolerate an sshd that starves, and so misses keepalives.
    fn expect_slowness(&self) {}

    /// Makes the next command log in again. sshd reads the user's groups, shell and settings only at the login.
    fn discard_login(&self) {}
}
