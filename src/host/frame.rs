//! Reads the output of a resident shell: one frame a line. A line that a step printed starts with `|`.

use std::pin::Pin;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

use super::session::Holder;
use super::{HostError, HostErrorKind};
use crate::language::{choose, tr};

/// The start of a line that proves that the login shell runs commands. The name of the user follows.
pub(super) const LOGIN: &str = "kuboard-ha login ";

/// The first line of the bootstrap.
pub(super) const HELLO: &str = "kuboard-ha hello 1";

/// Longer lines are cut off, in bytes.
const MAX_LINE: usize = 64 * 1024;

/// The largest output before `hello`, such as a banner and the message of the day, in bytes.
const MAX_LOGIN_OUTPUT: usize = 256 * 1024;

/// The output of a login before `hello`.
#[derive(Debug, Default)]
pub(super) struct LoginOutput {
    /// The user for whom the login shell ran the command; `None` if it did not run it.
    pub(super) user: Option<String>,
    /// The last lines that the login itself printed.
    pub(super) lines: Vec<String>,
    size: usize,
}

/// The number of lines to keep. They explain why a login failed.
const LINES_KEPT: usize = 3;

/// One message from the shell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// The shell is ready. The text is its time since the epoch, in nanoseconds, or in seconds if `date` has no `%N`.
    Ready(String),
    /// The answer to a ping.
    Pong,
    /// A read-only script ended: exit status, size of its output, which follows, and the other run that holds the
    /// lease.
    Gathered(i32, usize, Option<Holder>),
    /// This session has the lease. `true` if another run held it since the last observation.
    Leased(bool),
    /// Another run has the lease.
    Busy(Holder),
    /// A step starts.
    Begin(usize),
    /// A line that a step printed.
    Output(String),
    /// A step ended: index, exit status (124 if it timed out), whether it changed anything.
    End(usize, i32, bool),
    /// The precondition with this index failed.
    PreconditionFailed(usize),
    /// The job was cancelled before this step.
    Stopped(usize),
    /// The job ended.
    Done,
    /// The size of a secret, which follows; `None` if the host does not have it.
    Value(Option<usize>),
    /// The secret is stored.
    Stored,
    /// The file is in place and has the expected digest.
    Present,
    /// The host does not have the file.
    Absent,
    /// The file arrived with this wrong digest and was deleted.
    Damaged(String),
    /// The shell cannot continue, for this reason.
    Fatal(String),
    /// The shell ends, and has reported everything it did.
    Bye,
}

impl Frame {
    /// Parses a line; `None` if it is not a frame.
    fn parse(line: &str) -> Option<Self> {
        if let Some(output) = line.strip_prefix('|') {
            return Some(Self::Output(output.to_owned()));
        }

        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        let mut words = rest.split(' ');
        Some(match verb {
            "ready" => Self::Ready(rest.to_owned()),
            "pong" => Self::Pong,
            "gathered" => {
                let (code, rest) = rest.split_once(' ')?;
                let (size, holder) = rest.split_once(' ')?;
                let holder = (!holder.is_empty()).then(|| Holder::parse(holder));
                Self::Gathered(code.parse().ok()?, size.parse().ok()?, holder)
            }
            "leased" => Self::Leased(rest == "stale"),
            "busy" => Self::Busy(Holder::parse(rest)),
            "begin" => Self::Begin(rest.parse().ok()?),
            "end" => {
                Self::End(words.next()?.parse().ok()?, words.next()?.parse().ok()?, words.next()? == "yes")
            }
            "precondition-failed" => Self::PreconditionFailed(rest.parse().ok()?),
            "stopped" => Self::Stopped(rest.parse().ok()?),
            "done" => Self::Done,
            // -1 means that the host does not have the secret.
            "value" => Self::Value(rest.trim().parse::<i64>().ok().and_then(|size| size.try_into().ok())),
            "stored" => Self::Stored,
            "absent" => Self::Absent,
            "present" => Self::Present,
            "damaged" => Self::Damaged(rest.to_owned()),
            "fatal" => Self::Fatal(rest.to_owned()),
            "bye" => Self::Bye,
            _ => return None,
        })
    }
}

/// Reads frames. [`Frames::hello`] and [`Frames::next`] lose no data if they are cancelled.
pub(super) struct Frames {
    from: BufReader<Pin<Box<dyn AsyncRead + Send>>>,
    line: Vec<u8>,
}

impl Frames {
    pub(super) fn new(from: Pin<Box<dyn AsyncRead + Send>>) -> Self {
        Self { from: BufReader::with_capacity(16 * 1024, from), line: Vec::new() }
    }

    /// Reads the output of the login until `hello`. Returns `false` if it ends before.
    pub(super) async fn hello(&mut self, login: &mut LoginOutput) -> Result<bool, HostError> {
        while let Some(line) = self.line().await? {
            match line.trim() {
                HELLO => return Ok(true),
                "" => {}
                line if line.starts_with(LOGIN) => login.user = Some(line[LOGIN.len()..].to_owned()),
                other => {
                    login.lines.push(other.to_owned());
                    let surplus = login.lines.len().saturating_sub(LINES_KEPT);
                    login.lines.drain(..surplus);
                }
            }
            login.size += line.len() + 1;
            if login.size > MAX_LOGIN_OUTPUT {
                let message = choose(
                    "the login shell prints endless output instead of running the command",
                    "登录 shell 没有执行命令，而是不停地输出",
                );
                return Err(HostError::new(HostErrorKind::Shell, message));
            }
        }
        Ok(false)
    }

    /// The next frame; `None` at the end of the output. Skips other lines.
    pub(super) async fn next(&mut self) -> Result<Option<Frame>, HostError> {
        while let Some(line) = self.line().await? {
            if let Some(frame) = Frame::parse(&line) {
                return Ok(Some(frame));
            }
        }
        Ok(None)
    }

    /// Reads exactly `size` bytes.
    pub(super) async fn bytes(&mut self, size: usize) -> Result<Vec<u8>, HostError> {
        let mut bytes = vec![0; size];
        self.from.read_exact(&mut bytes).await.map_err(|error| disconnected(&error))?;
        Ok(bytes)
    }

    /// The next line, whether it is a frame or not; `None` at the end of the output.
    pub(super) async fn line(&mut self) -> Result<Option<String>, HostError> {
        loop {
            let chunk = self.from.fill_buf().await.map_err(|error| disconnected(&error))?;
            if chunk.is_empty() {
                // A line without a newline was cut off and may be half a frame.
                return Ok(None);
            }
            let end = chunk.iter().position(|byte| *byte == b'\n');
            let text = &chunk[..end.unwrap_or(chunk.len())];
            let room = MAX_LINE.saturating_sub(self.line.len());
            self.line.extend_from_slice(&text[..text.len().min(room)]);
            let used = text.len() + usize::from(end.is_some());
            self.from.consume(used);
            if end.is_some() {
                let line = String::from_utf8_lossy(&self.line).into_owned();
                self.line.clear();
                return Ok(Some(line));
            }
        }
    }
}

fn disconnected(error: &std::io::Error) -> HostError {
    HostError::new(HostErrorKind::Disconnected, tr!("the connection ended: {error}", "连接已断开：{error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn all(text: &str) -> Vec<Frame> {
        let mut frames = Frames::new(Box::pin(std::io::Cursor::new(text.to_owned())));
        let mut observed = Vec::new();
        while let Some(frame) = frames.next().await.unwrap() {
            observed.push(frame);
        }
        observed
    }

    #[tokio::test]
    async fn other_lines_are_skipped() {
        let busy = "busy r1 job/2 17 60 4711 5 alice on the bastion";
        let observed = all(&format!("\nleased \n\nnoise\n|end 0 0 yes\n\nend 3 124 no\n\n{busy}\n")).await;
        let holder = Holder {
            run: "r1".into(),
            step: "job/2".into(),
            since: 17,
            limit: 60,
            leased_at: 5,
            started_by: Some("alice on the bastion".into()),
        };
        assert_eq!(
            observed,
            [
                Frame::Leased(false),
                Frame::Output("end 0 0 yes".into()),
                Frame::End(3, 124, false),
                Frame::Busy(holder)
            ]
        );
    }

    #[tokio::test]
    async fn frame_without_newline_is_ignored() {
        assert_eq!(all("\nleased \n\nbye").await, [Frame::Leased(false)]);
    }

    #[tokio::test]
    async fn banner_before_hello_is_skipped() {
        let mut frames = Frames::new(Box::pin(&b"Welcome!\r\n\nkuboard-ha hello 1\n\nready 1\n"[..]));
        let mut login = LoginOutput::default();
        assert!(frames.hello(&mut login).await.unwrap());
        assert_eq!((login.user, login.lines.as_slice()), (None, &["Welcome!".to_owned()][..]));
        assert_eq!(frames.next().await.unwrap(), Some(Frame::Ready("1".into())));
        let mut silent = Frames::new(Box::pin(&b"This account is currently not available.\n"[..]));
        assert!(!silent.hello(&mut LoginOutput::default()).await.unwrap());
    }
}
