//! Times in the zone of this machine (`TZ`, or else /etc/localtime), for a person at a terminal.

use chrono::{Local, NaiveDateTime, TimeZone as _};

use crate::cli::output::text::Canvas;

/// `12-17 22:02` for `2026-12-17T14:02:11Z` in China; `None` without a terminal, or if the local time is UTC.
pub(super) fn of_record(started: &str, canvas: &Canvas) -> Option<String> {
    local(NaiveDateTime::parse_from_str(started, "%Y-%m-%dT%H:%M:%SZ").ok()?, canvas)
}

/// Like [`of_record`], for the name of a backup: `20261217T140211Z-etcd2`, or the same after `audit-log/`.
pub(super) fn of_backup(name: &str, canvas: &Canvas) -> Option<String> {
    let (time, _host) =
        NaiveDateTime::parse_and_remainder(name.rsplit('/').next()?, "%Y%m%dT%H%M%SZ").ok()?;
    local(time, canvas)
}

fn local(utc: NaiveDateTime, canvas: &Canvas) -> Option<String> {
    let local = Local.from_utc_datetime(&utc).naive_local();
    (canvas.terminal && local != utc).then(|| local.format("%m-%d %H:%M").to_string())
}
