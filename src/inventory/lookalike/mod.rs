//! Names characters that look like ASCII, as Chinese input methods and web pages produce them: `：`, `，`, curly quotes, no-break spaces.
//!
//! Such characters are valid in text. They are reported only where they cause a problem, or change a value in a way that nobody sees.

mod scan;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::mask::masked;
use super::problem::{Position, Problem, ValueError};
use super::tree::{self, Node, Shape};
use crate::language::{choose, tr};
pub(crate) use scan::is_invisible;
use scan::{Lookalike, MarkPlace, MarkedLine, ascii, is_other_space, marked_lines};

/// Longer lines are shortened in the hint. Characters.
const LONGEST: usize = 160;
/// To find the cause of a syntax error, we correct one line and parse the file again, at most this many times.
const MOST_TRIALS: usize = 5;
/// The most lines that are reported.
const MOST_LINES: usize = 100;

/// The problems of a text that is not valid YAML: the characters that cause `error`, or else `error` itself.
pub(super) fn explain_syntax(text: &str, error: Problem) -> Vec<Problem> {
    let lines = marked_lines(text);
    let cause = lines
        .iter()
        .rev()
        .filter(|line| line.number <= error.line)
        .take(MOST_TRIALS)
        .find(|line| causes_error(text, &error, line));

    let is_wrong = |line: &MarkedLine, mark: &Lookalike| {
        mark.place != MarkPlace::Value || cause.is_some_and(|cause| cause.number == line.number)
    };
    let mut found = problems(text, &[], &lines, &is_wrong);
    // The cause is not named if it is inside a secret.
    let is_named = cause.is_some_and(|cause| found.iter().any(|problem| problem.line == cause.number));
    if !is_named && found.first().is_none_or(|first| first.line > error.line) {
        found.insert(0, error);
    }
    found
}

fn causes_error(text: &str, error: &Problem, line: &MarkedLine) -> bool {
    let all: Vec<&Lookalike> = line.marks.iter().collect();
    let trial = [&text[..line.span.start], &corrected(text, line, &all), &text[line.span.end..]].concat();
    tree::parse(&trial).map_or_else(|next| next.line > error.line, |_| true)
}

/// Replaces the problems that such characters cause, and adds those of values that they change.
pub(super) fn explain(text: &str, tree: &Node, mut others: Vec<Problem>) -> Vec<Problem> {
    let lines = marked_lines(text);
    if lines.is_empty() {
        return others;
    }

    let mut edges = Vec::new();
    changed_edges(tree, &mut edges);
    edges.sort_unstable();

    let caused = others.iter().filter(|problem| is_caused(text, problem));
    let refused: BTreeMap<usize, usize> =
        caused.map(|problem| (problem.span.start, problem.span.end)).collect();

    let is_layout = |mark: &Lookalike| !others.is_empty() && mark.place == MarkPlace::Layout;
    let is_wrong = |_: &MarkedLine, mark: &Lookalike| {
        is_layout(mark)
            || mark.place == MarkPlace::BeforeComment
            || edges.binary_search(&mark.at).is_ok()
            || refused.range(..=mark.at).next_back().is_some_and(|(_, end)| mark.at < *end)
    };
    let mut found = problems(text, &others, &lines, &is_wrong);

    // With a wrong layout, keys belong to other mappings than they seem to, so the other problems mislead.
    let has_wrong_layout = lines.iter().flat_map(|line| &line.marks).any(is_layout) && !found.is_empty();
    let is_explained = |problem: &Problem| found.iter().any(|own| problem.span.contains(&own.span.start));
    others.retain(|problem| problem.secret || !has_wrong_layout && !is_explained(problem));

    found.append(&mut others);
    found.sort_by_key(|problem| (problem.line, problem.column));
    found
}

/// The line and the message for the first such character in indentation or keys. It shows nothing else of the text.
pub(super) fn first_in_layout(text: &str) -> Option<(usize, String)> {
    marked_lines(text).iter().find_map(|line| {
        let mark = line.marks.iter().find(|mark| mark.place == MarkPlace::Layout)?;
        Some((line.number, message(mark)))
    })
}

/// Whether the refused text would be ASCII without such characters. A Chinese file name, for example, has another cause.
fn is_caused(text: &str, problem: &Problem) -> bool {
    let refused = text.get(problem.span.clone()).unwrap_or_default();
    !refused.is_ascii() && refused.chars().all(|c| c.is_ascii() || ascii(c).is_some())
}

/// Collects the offsets of curly quotes around a value, and of spaces and invisible characters at its ends.
fn changed_edges(node: &Node, offsets: &mut Vec<usize>) {
    match &node.shape {
        Shape::Null | Shape::Encrypted(_) => {}
        Shape::List(items) => items.iter().for_each(|item| changed_edges(item, offsets)),
        Shape::Map(entries) => entries.iter().for_each(|entry| changed_edges(&entry.value, offsets)),
        Shape::Scalar(value) => {
            let Some((first, last)) = value.chars().next().zip(value.chars().next_back()) else { return };
            let is_quoted = [first, last].iter().all(|c| "“”‘’＂＇".contains(*c));
            let last_offset = node.place.end.saturating_sub(last.len_utf8());
            for (c, offset) in [(first, node.place.start), (last, last_offset)] {
                if is_quoted || is_other_space(c) || is_invisible(c) {
                    offsets.push(offset);
                }
            }
        }
    }
}

/// One problem for each line with a wrong character. A character inside a secret is not named.
fn problems(
    text: &str,
    known: &[Problem],
    lines: &[MarkedLine],
    is_wrong: &dyn Fn(&MarkedLine, &Lookalike) -> bool,
) -> Vec<Problem> {
    // A key is unknown if it has a wrong character, and its value is no secret for that reason.
    let secrets: Vec<Problem> = known.iter().filter(|problem| problem.secret).cloned().collect();
    let shown = masked(text, &secrets);

    lines.iter().filter_map(|line| line_problem(text, &shown, is_wrong, line)).take(MOST_LINES).collect()
}

fn line_problem(
    text: &str,
    shown: &str,
    is_wrong: &dyn Fn(&MarkedLine, &Lookalike) -> bool,
    line: &MarkedLine,
) -> Option<Problem> {
    let visible = line.marks.iter().filter(|mark| is_at(shown, mark));
    let (wrong, rest): (Vec<_>, Vec<_>) = visible.partition(|mark| is_wrong(line, mark));
    let first = *wrong.first()?;
    let mut replaced = wrong;
    if !line.has_prose {
        replaced.extend(rest);
    }
    replaced.sort_by_key(|mark| mark.at);

    let written: String = corrected(shown, line, &replaced).trim_end().chars().take(LONGEST).collect();
    let hint = if written.is_empty() {
        choose("remove it", "请删除它").to_owned()
    } else {
        tr!("write `{written}`", "请写 `{written}`")
    };

    let column = text[line.span.start..first.at].chars().count() + 1;
    let place =
        Position { line: line.number, column, start: first.at, end: first.at + first.found.len_utf8() };
    Some(place.problem(ValueError::new(message(first), hint), false))
}

fn is_at(text: &str, mark: &Lookalike) -> bool {
    text.get(mark.at..).is_some_and(|rest| rest.starts_with(mark.found))
}

/// The line with these characters in their ASCII form.
fn corrected(text: &str, line: &MarkedLine, marks: &[&Lookalike]) -> String {
    let mut written = String::new();
    let mut from = line.span.start;
    for mark in marks {
        written.push_str(text.get(from..mark.at).unwrap_or_default());
        written.push_str(&mark.ascii);
        from = mark.at + mark.found.len_utf8();
    }
    written + text.get(from..line.span.end).unwrap_or_default()
}

fn message(mark: &Lookalike) -> String {
    let name = match mark.found {
        '：' => choose("a full-width colon", "全角冒号"),
        '，' | '、' => choose("a full-width comma", "全角逗号"),
        '。' | '．' => choose("a full-width period", "全角句号"),
        '【' | '】' | '［' | '］' | '｛' | '｝' => choose("a full-width bracket", "全角括号"),
        '“' | '”' | '‘' | '’' => choose("a curly quote", "中文引号"),
        '\u{3000}' => choose("a full-width space", "全角空格"),
        '\u{a0}' | '\u{202f}' => choose("a no-break space", "不换行空格"),
        '\u{2010}'..='\u{2014}' | '\u{2212}' => choose("a typographic dash", "破折号"),
        c if is_invisible(c) => choose("an invisible character", "不可见字符"),
        c if is_other_space(c) => choose("a typographic space", "特殊空格"),
        _ => choose("a full-width character", "全角字符"),
    };
    let character = tr!("{name} (U+{:04X})", "{name}（U+{:04X}）", u32::from(mark.found));
    match (mark.place, mark.ascii.trim()) {
        (MarkPlace::BeforeComment, _) => tr!(
            "{character} comes before `#`, so YAML does not treat the rest of the line as a comment",
            "`#` 前面是{character}，所以 YAML 不把它当作注释"
        ),
        _ if mark.ascii.is_empty() => tr!("the line contains {character}", "这一行含有{character}"),
        (_, "") => tr!("the line contains {character} instead of a space", "这一行把空格写成了{character}"),
        (_, plain) => {
            tr!("the line contains {character} instead of `{plain}`", "这一行把 `{plain}` 写成了{character}")
        }
    }
}
