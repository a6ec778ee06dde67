//! Screens and documents: views of results, and renderers of events.

pub(crate) mod backups_view;
pub mod console;
pub mod diff_view;
pub mod document;
pub mod event_lines;
pub mod feed;
pub mod findings_view;
pub mod history_view;
pub mod json;
pub mod moved_view;
pub mod next_installer;
pub mod outcome_event;
pub mod outcome_view;
pub mod plain;
pub mod plan_view;
pub mod progress;
pub mod report;
pub mod status_view;
pub mod text;
pub mod timings;
pub mod timings_view;
pub mod tty;
