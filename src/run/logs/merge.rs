//! Merges sorted logs by time. Each log has a short queue, and its reader waits while the queue is full.

use std::task::{Context, Poll};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::Instant;

use super::{LogEvent, LogLine};
use crate::resource::HostName;

/// The most lines in the queue of one log.
const QUEUE: usize = 64;
/// How long a new line waits for earlier ones that are still on their way.
const HOLD: Duration = Duration::from_millis(300);

/// What a reader sends to the merge.
pub(super) enum LogItem {
    Line(LogLine),
    /// Lines of the past follow. This is the state at the start.
    Behind,
    /// Only new lines follow, if any.
    CaughtUp,
}

struct MergeInput {
    host: HostName,
    queue: Receiver<LogItem>,
    /// Its oldest line, and when that may be printed although other logs are silent.
    head: Option<(LogLine, Instant)>,
    is_behind: bool,
    is_closed: bool,
}

impl MergeInput {
    fn is_empty(&self) -> bool {
        self.head.is_none() && !self.is_closed
    }

    fn accept(&mut self, item: Option<LogItem>) {
        match item {
            Some(LogItem::Line(line)) => {
                let age = SystemTime::now()
                    .duration_since(UNIX_EPOCH)
                    .unwrap_or_default()
                    .saturating_sub(line.time);
                self.head = Some((line, Instant::now() + HOLD.saturating_sub(age)));
            }
            Some(LogItem::Behind) => self.is_behind = true,
            Some(LogItem::CaughtUp) => self.is_behind = false,
            None => self.is_closed = true,
        }
    }
}

/// The logs to merge.
#[derive(Default)]
pub(super) struct LogMerge {
    inputs: Vec<MergeInput>,
}

impl LogMerge {
    /// Adds a log. It ends when the sender is dropped.
    pub(super) fn add(&mut self, host: &HostName) -> Sender<LogItem> {
        let (sender, queue) = channel(QUEUE);
        self.inputs.push(MergeInput {
            host: host.clone(),
            queue,
            head: None,
            is_behind: true,
            is_closed: false,
        });
        sender
    }

    /// Sends the lines of all logs to `output`, until they have ended. They wait for `timeout` for a log that is behind.
    pub(super) async fn run(mut self, output: &Sender<LogEvent>, timeout: Duration) {
        loop {
            for host in self.wait_for_past(timeout).await {
                let _ = output.send(LogEvent::Slow(host)).await;
            }
            let is_complete = !self.inputs.iter().any(MergeInput::is_empty);
            let heads = self.inputs.iter_mut().map(|input| &mut input.head).filter(|head| head.is_some());
            let oldest = heads.min_by_key(|head| head.as_ref().map(|(line, _)| line.time));
            let Some(oldest) = oldest else {
                if is_complete {
                    return;
                }
                self.receive().await;
                continue;
            };
            if let Some((line, _)) = oldest.take_if(|(_, due)| is_complete || *due <= Instant::now()) {
                let _ = output.send(LogEvent::Line(line)).await;
            } else if let Some((_, due)) = *oldest {
                let _ = tokio::time::timeout_at(due, self.receive()).await;
            }
        }
    }

    /// Waits until each log that is behind has a line. Returns the hosts that took too long; no line waits for them again.
    async fn wait_for_past(&mut self, timeout: Duration) -> Vec<HostName> {
        let deadline = Instant::now() + timeout;
        let mut slow = Vec::new();
        for input in &mut self.inputs {
            while input.is_empty() {
                if let Ok(item) = input.queue.try_recv() {
                    input.accept(Some(item));
                } else if !input.is_behind {
                    break;
                } else if let Ok(item) = tokio::time::timeout_at(deadline, input.queue.recv()).await {
                    input.accept(item);
                } else {
                    input.is_behind = false;
                    slow.push(input.host.clone());
                }
            }
        }
        slow.dedup();
        slow
    }

    /// Waits for an item of any log that has no line.
    async fn receive(&mut self) {
        std::future::poll_fn(|context| self.poll_empty(context)).await;
    }

    fn poll_empty(&mut self, context: &mut Context<'_>) -> Poll<()> {
        for input in self.inputs.iter_mut().filter(|input| input.is_empty()) {
            if let Poll::Ready(item) = input.queue.poll_recv(context) {
                input.accept(item);
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::logs::sources::REPLICA;

    const LONG: Duration = Duration::from_secs(600);

    /// Starts a merge of the logs of `a` and `b`.
    fn merge(timeout: Duration) -> ([Sender<LogItem>; 2], Receiver<LogEvent>) {
        let mut merge = LogMerge::default();
        let logs = ["a", "b"].map(|host| merge.add(&HostName::new(host)));
        let (output, events) = channel(100);
        tokio::spawn(async move { merge.run(&output, timeout).await });
        (logs, events)
    }

    fn send(log: &Sender<LogItem>, seconds: &[u64]) {
        for second in seconds {
            let (time, text) = (Duration::from_secs(*second), second.to_string());
            let line = LogLine { time, host: HostName::new("host"), source: REPLICA, text };
            assert!(log.try_send(LogItem::Line(line)).is_ok());
        }
    }

    async fn expect(events: &mut Receiver<LogEvent>, texts: &[&str]) {
        for text in texts {
            match tokio::time::timeout(LONG / 10, events.recv()).await.unwrap().unwrap() {
                LogEvent::Line(line) => assert_eq!(line.text, *text),
                other => assert_eq!(format!("{other:?}"), *text),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lines_wait_for_the_past_of_other_logs() {
        let ([a, b], mut events) = merge(LONG);
        send(&a, &[2, 3]);
        tokio::time::sleep(2 * HOLD).await;
        send(&b, &[1, 4]);
        drop((a, b));
        expect(&mut events, &["1", "2", "3", "4"]).await;
        assert!(events.recv().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_host_holds_up_the_others_only_once() {
        let ([a, b], mut events) = merge(Duration::from_millis(10));
        send(&a, &[2, 3]);
        drop(a);
        expect(&mut events, &["Slow(HostName(\"b\"))", "2", "3"]).await;
        send(&b, &[1]);
        expect(&mut events, &["1"]).await;
    }

    #[tokio::test(start_paused = true)]
    async fn new_line_waits_only_a_moment_for_a_silent_log() {
        let ([a, b], mut events) = merge(LONG);
        let started = Instant::now();
        assert!(b.try_send(LogItem::CaughtUp).is_ok());
        send(&a, &[9_000_000_000]);
        expect(&mut events, &["9000000000"]).await;
        assert!(started.elapsed() >= HOLD);
    }
}
