//! `accept`: codes of findings that are not shown.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use crate::codes;
use crate::inventory::read::{Reading, SectionReader, title};

/// Longer texts are not typing mistakes, and comparing them takes time.
const LONGEST: usize = 64;

/// Reads the key `accept`. An unknown code is a problem.
pub(super) fn accept(reading: Reading<'_>, root: &SectionReader<'_>) -> BTreeSet<String> {
    let accepted = root.list("accept").unwrap_or_default();
    let known = LazyCell::new(codes::all);
    for (index, code) in accepted.iter().enumerate().filter(|(_, code)| !known.contains_key(code.as_str())) {
        let path = format!("{}/{index}", root.at("accept"));
        let closest = (code.len() <= LONGEST).then(|| codes::closest(code)).flatten();
        let hint = closest.map_or_else(
            || "`kuboard-ha explain` lists all codes".to_owned(),
            |close| format!("did you mean `{close}`?"),
        );
        reading.report.problem(&path, format!("{}: unknown code `{code}`", title(&path)), hint);
    }

    if let Some(index) = accepted.iter().position(|code| code == codes::LIFTED_BLOCK) {
        let path = format!("{}/{index}", root.at("accept"));
        let message = format!("{}: `{}` cannot be hidden", title(&path), codes::LIFTED_BLOCK);
        reading.report.problem(&path, message, "remove it: a block that `accept` lifts is always printed");
    }
    accepted.into_iter().collect()
}
