//! What an edit may leave on the hosts after its way back.

use std::collections::BTreeSet;

use crate::lab::Lab;

/// The files, units, listening ports and packet rules of all hosts, as lines that start with the host.
pub struct Traces(BTreeSet<String>);

impl Traces {
    pub fn of(lab: &Lab) -> Self {
        let printed = lab.exec_all(lab.hosts.keys(), include_str!("traces.sh"));
        let lines = printed.iter().flat_map(|(host, text)| text.lines().map(move |line| (host, line)));
        let secrets: BTreeSet<&str> = lines.clone().filter_map(|(_, line)| secret_in(line)).collect();

        // A rotation changes the secrets for good, so only their places count.
        let masked = |line: String| secrets.iter().fold(line, |line, secret| line.replace(secret, "SECRET"));
        Self(lines.map(|(host, line)| masked(format!("{host}: {line}"))).collect())
    }

    /// The lines that are gone and the new ones; `None` if there are none.
    pub fn difference(&self, later: &Self) -> Option<String> {
        let gone = self.0.difference(&later.0).map(|line| format!("- {line}\n"));
        let new = later.0.difference(&self.0).map(|line| format!("+ {line}\n"));
        let text: String = gone.chain(new).collect();

        (!text.is_empty()).then_some(text)
    }
}

fn secret_in(line: &str) -> Option<&str> {
    let (_name, value) = line.strip_prefix("secret ")?.split_once(' ')?;
    (!value.is_empty()).then_some(value)
}
