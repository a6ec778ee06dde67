//! The lease of a session, and the pings that keep it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use super::{Frame, Lease, Session, ShellInput};
use crate::host::{HostError, boot};

/// The time between pings to a shell that holds the lease. Without them its watchdog ends it.
const PING_INTERVAL: Duration = Duration::from_secs(5);

impl Session {
    /// Takes the lease, unless another run holds it.
    pub async fn lease(&mut self) -> Result<Lease, HostError> {
        let input = self.send("lease\n").await?;
        let answer = self
            .timer()
            .answer(async {
                match self.answer().await? {
                    Frame::Leased(stale) => Ok(Lease::Leased { stale }),
                    Frame::Busy(holder) => Ok(Lease::Busy(holder)),
                    other => Err(self.unexpected(&other)),
                }
            })
            .await?;
        drop(input);
        if matches!(answer, Lease::Leased { .. }) && self.ping_task.is_none() {
            self.ping_task = Some(tokio::spawn(ping(Arc::clone(&self.input), self.stall())));
        }
        Ok(answer)
    }

    /// Gives the lease back. The shell does not answer this.
    pub(crate) async fn release(&mut self) -> Result<(), HostError> {
        let _input = self.send("release\n").await?;
        if let Some(ping_task) = self.ping_task.take() {
            ping_task.abort();
        }
        Ok(())
    }

    /// Whether it holds the lease.
    pub(crate) fn is_leased(&self) -> bool {
        self.ping_task.is_some()
    }
}

async fn ping(input: Arc<Mutex<ShellInput>>, stall: Duration) {
    loop {
        tokio::time::sleep(PING_INTERVAL).await;
        if boot::write(&mut *input.lock().await, b"ping\n", stall).await.is_err() {
            return;
        }
    }
}
