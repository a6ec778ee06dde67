//! Describes what the journal and Docker have in common: a script that prints a log from where the last one ended.

use std::time::Duration;

use super::sources::LogSource;
use crate::shell::{quote, without_comments};

/// One line of a message, as a host logged it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LogRecord {
    /// Since the epoch, on the host's clock.
    pub(super) time: Duration,
    pub(super) source: LogSource,
    pub(super) text: String,
}

/// A kind of log. It remembers what it has returned, so that a new script continues without duplicates.
pub(super) trait LogFormat: Send + Sync {
    /// Says what it reads, for messages.
    fn title(&self) -> &'static str;

    /// The next script. `since` is the start on the host's clock, and counts until the first record.
    fn script(&mut self, since: Duration, follow: bool) -> String;

    /// Adds the records that a line of the script completes. Returns `false` if the line is no part of the log.
    fn read(&mut self, line: &str, records: &mut Vec<LogRecord>) -> bool;
}

/// A script with its variables and the function `copy_log`.
pub(super) fn script(text: &str, follow: bool, variables: &[(&str, &str)]) -> String {
    let follow = [("follow", if follow { "yes" } else { "" })];
    let all = variables.iter().chain(&follow);
    let assignments: String = all.map(|(name, value)| format!("{name}={}\n", quote(value))).collect();
    let text = without_comments(&format!("{}{text}", include_str!("copy.sh")));
    format!("{assignments}{text}")
}
