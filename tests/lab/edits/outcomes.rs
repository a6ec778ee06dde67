//! How `up -o json` may end after an edit.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::tool::Outcome;

/// Fails the test unless `up -o json` has succeeded.
#[track_caller]
pub fn assert_succeeded(outcome: &Outcome) {
    assert!(outcome.code == Some(0), "up must succeed\n{}", story(outcome));
}

/// The codes that have blocked `up -o json`. Fails the test unless the manual lists each, and nothing was changed.
#[track_caller]
pub fn listed_refusal(outcome: &Outcome) -> Vec<String> {
    let ending = outcome.last_event();
    assert!(
        outcome.code == Some(5) && ending["changed"] == 0,
        "up must succeed or refuse\n{}",
        story(outcome)
    );

    let codes: Vec<String> =
        blockers(&ending).map(|found| found["code"].as_str().unwrap().to_owned()).collect();
    let is_listed = !codes.is_empty() && codes.iter().all(|code| manual_lists(code));
    assert!(is_listed, "the manual does not list this refusal\n{}", story(outcome));
    codes
}

fn blockers(ending: &Value) -> impl Iterator<Item = &Value> {
    let findings = ending["findings"].as_array().into_iter().flatten();
    findings.filter(|finding| finding["severity"] == "blocked" || finding["severity"] == "unknown")
}

fn manual_lists(code: &str) -> bool {
    let page = include_str!("../../../docs/operations.md");
    let (_, section) = page.split_once("\n### Refused edits\n").unwrap();
    let (section, _) = section.split_once("\n#").unwrap();

    section.contains(&format!("`{code}`"))
}

/// The jobs of `up -o json` with their times, its questions and its end, for the message of a failure.
pub fn story(outcome: &Outcome) -> String {
    let mut text =
        format!("{}: ended with {:?} after {:.1} s\n", outcome.command, outcome.code, outcome.seconds);
    for event in outcome.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let time = event["time"].as_str().unwrap_or_default();
        let _ = match event["kind"].as_str().unwrap_or_default() {
            "job-started" => writeln!(text, "{time} {}", event["job"]),
            "planned" | "job-fenced" | "host-unreachable" => writeln!(text, "{event}"),
            "outcome" => {
                let blockers: Vec<&Value> = blockers(&event).collect();
                writeln!(text, "{:#}", json!([event["error"], event["hints"], event["failures"], blockers]))
            }
            _ => Ok(()),
        };
    }
    let screen: Vec<&str> = outcome.stderr.lines().collect();
    text + &screen[screen.len().saturating_sub(12)..].join("\n")
}
