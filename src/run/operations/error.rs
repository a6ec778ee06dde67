//! Why an operation ends without an outcome.

use std::error::Error;

use crate::event::causes;
use crate::host::HostError;
use crate::language::tr;
use crate::resource::HostName;
use crate::run::RunError;

/// Why an operation ends without an outcome.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct OperationError(pub(crate) Box<ErrorCause>);

#[derive(Debug, thiserror::Error)]
pub(crate) enum ErrorCause {
    #[error("{message}")]
    Refused { kind: RefusalKind, message: String, causes: Vec<String> },
    /// An error with what to do next.
    #[error("{error}")]
    Hinted { error: OperationError, hint: String },
    #[error("{}", tr!("cannot use {}", "无法使用 {}", _0))]
    Host(HostName, #[source] HostError),
    #[error(transparent)]
    Run(RunError),
    #[error("interrupted")]
    Interrupted,
}

/// Decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusalKind {
    /// An argument or its file is wrong.
    Usage,
    /// The file of an argument is a damaged backup. The first cause says what is wrong.
    DamagedFile,
    /// A backup on a host is damaged.
    DamagedBackup,
    /// The request does not fit the cluster.
    Blocked,
    /// No host with the answer was read.
    Unreachable,
    /// Something failed on this machine.
    Local,
}

impl OperationError {
    pub(crate) fn new(kind: RefusalKind, message: impl Into<String>) -> Self {
        ErrorCause::Refused { kind, message: message.into(), causes: Vec::new() }.into()
    }

    /// Adds the messages of `source` and its sources to a refusal.
    pub(crate) fn because(mut self, source: &dyn Error) -> Self {
        if let ErrorCause::Refused { causes: known, .. } = &mut *self.0 {
            known.extend(causes(source));
        }
        self
    }

    /// What is wrong with the file, if this error reports a damaged one.
    pub(super) fn into_damage(self) -> Result<String, Self> {
        match *self.0 {
            ErrorCause::Refused { kind: RefusalKind::DamagedFile, causes, .. } => Ok(causes.concat()),
            other => Err(other.into()),
        }
    }

    /// Adds what to do next.
    pub(crate) fn hint(self, hint: impl Into<String>) -> Self {
        ErrorCause::Hinted { error: self, hint: hint.into() }.into()
    }
}

impl From<ErrorCause> for OperationError {
    fn from(cause: ErrorCause) -> Self {
        Self(Box::new(cause))
    }
}

impl From<RunError> for OperationError {
    fn from(error: RunError) -> Self {
        ErrorCause::Run(error).into()
    }
}
