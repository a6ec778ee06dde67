//! Ranges of names: `node[1:3]`.

use super::limits::{HOSTS, NAME};
use super::mistake;
use crate::inventory::problem::Problem;
use crate::language::{Text, choose};

const TOO_MANY: Text = Text("the name expands to more than 5000 hosts", "这个名称展开后超过 5000 台主机");

/// The names that a name on this line stands for.
pub(super) fn names(name: &str, line: usize) -> Result<Vec<String>, Problem> {
    NAME.check(name.len(), line)?;
    expand(name).map_err(|why| mistake(line, why, choose("correct the host name", "请更正主机名")))
}

/// Expands all ranges of a name. `[01:10]` keeps the zeros, `[a:c]` counts letters, and a third number is the step. The error
/// says what is wrong with the name.
fn expand(name: &str) -> Result<Vec<String>, &'static str> {
    let mut names = vec![String::new()];
    let mut rest = name;
    while let Some((before, after)) = rest.split_once('[') {
        let (range, tail) =
            after.split_once(']').ok_or(choose("`[` has no closing `]`", "`[` 缺少对应的 `]`"))?;
        let values = values(range)?;
        if names.len() * values.len() > HOSTS.most {
            return Err(TOO_MANY.get());
        }
        names = names
            .iter()
            .flat_map(|name| values.iter().map(move |value| format!("{name}{before}{value}")))
            .collect();
        rest = tail;
    }
    Ok(names.into_iter().map(|name| name + rest).collect())
}

fn values(range: &str) -> Result<Vec<String>, &'static str> {
    let parts: Vec<&str> = range.split(':').collect();
    let (start, end, step) = match parts[..] {
        [start, end] => (start, end, 1),
        [start, end, step] => (start, end, step.parse().ok().filter(|step| *step > 0).unwrap_or(0)),
        _ => return Err(choose("a range must look like `[1:3]`", "范围应写成 `[1:3]` 的形式")),
    };
    let all: Vec<String> = match (single_letter(start), single_letter(end)) {
        (Some(start), Some(end)) => (start..=end).map(|letter| char::from(letter).to_string()).collect(),
        _ => numbers(if start.is_empty() { "0" } else { start }, end)?,
    };
    if all.is_empty() || step == 0 {
        return Err(choose(
            "the range is empty: put the smaller value first",
            "范围为空：请把较小的值写在前面",
        ));
    }
    Ok(all.into_iter().step_by(step).collect())
}

fn single_letter(text: &str) -> Option<u8> {
    match text.as_bytes() {
        [letter] if letter.is_ascii_alphabetic() => Some(*letter),
        _ => None,
    }
}

fn numbers(start: &str, end: &str) -> Result<Vec<String>, &'static str> {
    let number = |text: &str| {
        text.parse::<u32>().map_err(|_| choose("a range must look like `[1:3]`", "范围应写成 `[1:3]` 的形式"))
    };
    let width = if start.starts_with('0') && start.len() > 1 { start.len() } else { 0 };
    if width > 0 && width != end.len() {
        return Err(choose(
            "both ends of the range need the same number of digits",
            "范围两端的位数必须相同",
        ));
    }
    let (start, end) = (number(start)?, number(end)?);
    if end.saturating_sub(start) > 100_000 {
        return Err(TOO_MANY.get());
    }
    Ok((start..=end).map(|number| format!("{number:0width$}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_expanded() {
        for (name, names) in [
            ("node1", "node1"),
            ("node[1:3]", "node1 node2 node3"),
            ("node[08:10].lan", "node08.lan node09.lan node10.lan"),
            ("r[a:b]-[1:5:2]", "ra-1 ra-3 ra-5 rb-1 rb-3 rb-5"),
            ("10.0.0.[9:10]", "10.0.0.9 10.0.0.10"),
            ("n[:1]", "n0 n1"),
        ] {
            assert_eq!(expand(name).unwrap().join(" "), names);
        }
    }

    #[test]
    fn wrong_and_huge_ranges_are_errors() {
        for name in [
            "n[1:2",
            "n[1]",
            "n[3:1]",
            "n[01:100]",
            "n[1:]",
            "n[1:3:0]",
            "n[1:4294967295]",
            "n[1:99][1:99]",
            "n[c:a]",
        ] {
            assert!(expand(name).is_err(), "{name}");
        }
    }
}
