//! Selects the functions of the runtime that a script needs. Each step starts a shell, and reading all of them would take it longer than
//! most steps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::{RUNTIME, without_comments};

/// The definitions by name. The empty name has the lines outside of functions.
static DEFINITIONS: LazyLock<BTreeMap<&str, String>> = LazyLock::new(|| {
    let (mut definitions, mut name) = (BTreeMap::<&str, String>::new(), "");
    for line in RUNTIME.lines() {
        let opened =
            line.split_once("() {").map(|(start, _)| start).filter(|start| start.chars().all(is_in_name));
        name = opened.unwrap_or(name);
        definitions.entry(name).or_default().push_str(&without_comments(line));

        if line.starts_with('}') || opened.is_some() && line.ends_with('}') {
            name = "";
        }
    }
    definitions
});

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The runtime with only the functions that `script` names, and those that they name. So no script may put a name together from parts.
pub(crate) fn runtime_for(script: &str) -> String {
    let (mut needed, mut unread) = (BTreeSet::from([""]), vec![script]);
    while let Some(text) = unread.pop() {
        for word in text.split(|letter| !is_in_name(letter)) {
            if let Some(definition) = DEFINITIONS.get(word)
                && needed.insert(word)
            {
                unread.push(definition);
            }
        }
    }
    needed.into_iter().map(|name| DEFINITIONS[name].as_str()).collect()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn bash(runtime: &str, command: &str) -> String {
        let output =
            Command::new("bash").env_clear().args(["-ec", &format!("{runtime}{command}")]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn script_gets_the_functions_that_it_reaches() {
        let defined = |script| bash(&runtime_for(script), "compgen -A function || true");

        assert_eq!(defined("x=$(record a b)"), "record\nrecord_with\nreplace_entry\n");
        assert_eq!(defined("records"), "");
    }

    #[test]
    fn each_function_is_cut_out_as_bash_reads_it() {
        let whole = without_comments(RUNTIME);
        let names = bash(&whole, "compgen -A function");
        let alone: String = names.lines().map(|name| bash(&DEFINITIONS[name], "declare -f")).collect();
        assert_eq!(alone, bash(&whole, "declare -f"));

        let settings = "umask; declare -p | grep '^declare -[-x] [a-z]'; export -p";
        assert_eq!(bash(&runtime_for(""), settings), bash(&whole, settings));
    }
}
