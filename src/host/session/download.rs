//! Copies a folder from a host to this machine.

use tokio::io::{AsyncWrite, AsyncWriteExt as _};

use super::{Frame, Session, local};
use crate::host::HostError;
use crate::limits::{self, Pace};

const PIECE: usize = 256 * 1024;

impl Session {
    /// Writes the folder with the absolute `path` to `into`, as a tar archive. If a file cannot be read, the archive is damaged.
    pub async fn send_folder(
        &mut self,
        path: &str,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<(), HostError> {
        self.send_folder_counted(path, into, |_, _| {}).await
    }

    /// The same, and `progress` gets the bytes so far and the total.
    pub(crate) async fn send_folder_counted(
        &mut self,
        path: &str,
        into: &mut (dyn AsyncWrite + Send + Unpin),
        mut progress: impl FnMut(u64, Option<u64>),
    ) -> Result<(), HostError> {
        let _input = self.send(&format!("send-folder {path}\n")).await?;
        let total = match self.timer().after_work(Pace::NORMAL, limits::INSTALL, self.answer()).await? {
            Frame::Value(Some(size)) => size,
            Frame::Value(None) => return Err(self.protocol_error(&format!("there is no folder {path}"))),
            other => return Err(self.unexpected(&other)),
        };

        let mut left = total;
        while left > 0 {
            let piece = self
                .timer()
                .after_work(Pace::NORMAL, self.deadlines.stall, self.frames.bytes(left.min(PIECE)))
                .await?;
            into.write_all(&piece).await.map_err(|error| local(&error.to_string()))?;
            left -= piece.len();
            progress((total - left) as u64, Some(total as u64));
        }
        into.shutdown().await.map_err(|error| local(&error.to_string()))
    }
}
