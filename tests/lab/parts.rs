//! The table in `parts.txt`: in which part of `make soak` each lab runs, and what is built for it.

use std::collections::BTreeSet;
use std::process::Command;

/// The extras of a lab, separated by commas.
pub fn extras(lab: &str) -> &'static str {
    let mut rows = include_str!("parts.txt").lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let row = rows.find(|row| row.first() == Some(&lab));

    row.unwrap_or_else(|| panic!("add {lab} to tests/lab/parts.txt")).get(2).copied().unwrap_or_default()
}

fn stdout(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");

    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn every_lab_is_in_a_part_that_runs() {
    let listed = stdout(Command::new(std::env::current_exe().unwrap()).args(["--list", "--ignored"]));
    let tests = listed.lines().filter_map(|line| line.split_once("::"));
    let labs: BTreeSet<&str> = tests
        .filter(|(lab, test)| *lab != "starved" && !test.starts_with("benchmark_"))
        .map(|(lab, _)| lab)
        .collect();

    let parts = stdout(Command::new("tests/run").arg("--list"));
    let in_parts: BTreeSet<&str> = parts.lines().flat_map(|line| line.split_whitespace().skip(1)).collect();

    assert!(labs.contains("lifecycle"), "{listed}");
    assert_eq!(labs, in_parts, "each lab needs a row in tests/lab/parts.txt, with a part of tests/run");
}
