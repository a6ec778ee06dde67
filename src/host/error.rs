//! Errors of hosts, and whether another attempt may help.

use std::time::Duration;

use crate::secret::mask_addresses;

/// Why a host could not be used.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct HostError {
    /// The kind, which decides about further attempts.
    pub kind: HostErrorKind,
    /// What failed and why. Contains no secrets.
    pub message: String,
    /// What to do about it. Lines that start with two spaces are commands to paste.
    pub hint: Option<String>,
}

/// The kinds of errors of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostErrorKind {
    /// No route to the host, or the name server does not answer.
    Unreachable,
    /// No process listens on the port.
    Refused,
    /// No answer in time.
    Silent,
    /// sshd closed the connection before the login: too many connections, or it is starting or stopping.
    ConnectionClosed,
    /// The connection ended during a request. Its command may still be running.
    Disconnected,
    /// The host's name does not resolve.
    NoSuchName,
    /// The bastion does not forward connections.
    Forwarding,
    /// The host key is not in `known_hosts`.
    HostKeyUnknown,
    /// The host key differs from the one in `known_hosts`.
    HostKeyChanged,
    /// The host accepted no key or password.
    Login,
    /// The login shell does not run commands.
    Shell,
    /// sudo needs a password, refused it, or is not allowed for this user.
    Sudo,
    /// sudo needs a terminal.
    SudoTty,
    /// An unexpected answer from the host.
    Protocol,
    /// The host lacks something that every run needs: disk space, a writable disk, a basic tool.
    Broken,
    /// A file arrived with a wrong digest.
    Damaged,
    /// An error of this machine, such as a missing ssh client or a wrong configuration file.
    Local,
}

const SECOND: Duration = Duration::from_secs(1);
const TWO: Duration = Duration::from_secs(2);
const THREE: Duration = Duration::from_secs(3);
const HALF: Duration = Duration::from_millis(500);

impl HostError {
    /// Creates an error without a hint.
    pub fn new(kind: HostErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: mask_addresses(&message.into()), hint: None }
    }

    /// Adds a hint.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(mask_addresses(&hint.into())), ..self }
    }
}

impl HostErrorKind {
    /// Whether another attempt may succeed.
    pub fn is_retryable(self) -> bool {
        !self.pauses().is_empty()
    }

    /// Whether the host may be up: it answered, or the error is on this machine or a bastion.
    pub fn may_be_up(self) -> bool {
        use HostErrorKind::{ConnectionClosed, Disconnected, NoSuchName, Refused, Silent, Unreachable};
        !matches!(self, Unreachable | Refused | Silent | ConnectionClosed | Disconnected | NoSuchName)
    }

    /// The pauses before further attempts; empty if they cannot help.
    pub fn pauses(self) -> &'static [Duration] {
        match self {
            // Long enough for a restart of sshd, not for a reboot.
            Self::Refused | Self::Disconnected => &[SECOND, TWO],
            // On the local network each attempt takes 3 s if the host is off.
            Self::Unreachable => &[SECOND],
            // Each attempt has already waited.
            Self::Silent => &[Duration::ZERO],
            // By default sshd accepts ten logins at a time (MaxStartups).
            Self::ConnectionClosed => &[HALF, SECOND, TWO, THREE],
            _ => &[],
        }
    }
}
