//! Limits the wait for an answer of the resident shell.

use std::time::Duration;

use crate::host::pace::Paces;
use crate::host::{HostError, HostErrorKind};
use crate::language::tr;
use crate::limits::Pace;
use crate::resource::HostName;

/// The limits of one session. It does not borrow the session, which the awaited work needs.
pub(super) struct Timer {
    pub(super) host: HostName,
    pub(super) paces: Paces,
    pub(super) answer: Duration,
}

impl Timer {
    /// Waits for an answer that needs no work on the host.
    pub(super) async fn answer<T>(
        self,
        answer: impl Future<Output = Result<T, HostError>>,
    ) -> Result<T, HostError> {
        self.after_work(Pace::NORMAL, Duration::ZERO, answer).await
    }

    /// Waits for the answer after work that the host has started at this pace.
    pub(super) async fn after_work<T>(
        self,
        pace: Pace,
        work: Duration,
        answer: impl Future<Output = Result<T, HostError>>,
    ) -> Result<T, HostError> {
        let limit = |pace: Pace| pace.stretch(work) + pace.stretch(self.answer);
        self.paces.within(&self.host, pace, limit, answer).await.map_err(timed_out)?
    }
}

fn timed_out(limit: Duration) -> HostError {
    let message = tr!(
        "no answer within {} s; the command may still be running on the host",
        "{} 秒内没有响应；命令可能仍在主机上运行",
        limit.as_secs()
    );
    HostError::new(HostErrorKind::Disconnected, message)
}
