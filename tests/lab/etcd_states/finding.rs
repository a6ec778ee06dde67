//! Checks that `up` refuses to run and changes nothing.

use serde_json::Value;

use crate::footprint::Footprint;
use crate::lab::Lab;

/// A blocking finding.
#[derive(Debug)]
pub struct Finding {
    pub code: String,
    /// Empty if the finding is about the whole cluster.
    pub host: String,
    pub message: String,
    pub hint: String,
}

impl Finding {
    /// The commands in the hint between two texts, or from the first text to the end.
    #[track_caller]
    pub fn commands(&self, after: &str, before: &str) -> &str {
        let (_, rest) = self.hint.split_once(after).unwrap_or_else(|| panic!("no `{after}`: {self:?}"));
        let rest = if rest.starts_with('#') { rest.split_once('\n').unwrap().1 } else { rest };
        rest.split_once(before).map_or(rest, |(commands, _)| commands)
    }
}

/// The commands that `kuboard-ha explain CODE` prints below a comment.
#[track_caller]
pub fn explained(code: &str, comment: &str) -> String {
    let page = include_str!("../../../docs/codes/etcd.md");
    let (_, section) = page.split_once(&format!("## {code}\n")).unwrap();
    let section = section.split("\n## ").next().unwrap();
    let (_, rest) = section.split_once(comment).unwrap_or_else(|| panic!("no `{comment}`: {section}"));
    let lines =
        rest.lines().skip(1).map(str::trim_start).skip_while(|line| line.is_empty() || line.starts_with('#'));
    lines
        .take_while(|line| !line.is_empty() && !line.starts_with('#'))
        .collect::<Vec<_>>()
        .join("\n")
        .replace("DATA_DIR", super::DATA)
}

/// `up` must be blocked and must not change these hosts. Returns the blocking findings.
#[track_caller]
pub fn expect_blocked(lab: &Lab, hosts: &[&str], flags: &[&str]) -> Vec<Finding> {
    let before = Footprint::of(lab, hosts);
    let mut arguments = vec!["up", "-o", "json"];
    arguments.extend(flags);
    let outcome = lab.run(&arguments).exits(5);
    before.assert_unchanged(lab);
    let event = outcome.last_event();
    assert_eq!((&event["result"], &event["changed"]), (&"blocked".into(), &0.into()), "{event}");
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let findings = event["findings"].as_array().unwrap().iter();
    findings
        .filter(|finding| finding["severity"] == "blocked")
        .map(|finding| Finding {
            code: text(&finding["code"]),
            host: text(&finding["host"]),
            message: text(&finding["message"]),
            hint: text(&finding["hint"]),
        })
        .collect()
}
