//! Parses YAML into a tree with positions.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{
    DuplicateKeyPolicy, ExternalMessageSource, MergeKeyPolicy, NonFiniteFloatPolicy, Options, Spanned,
};

use super::problem::{Position, Problem, ValueError};
use super::{layout, syntax};
use crate::language::{choose, tr};

/// The size limit of an inventory in bytes: far above any real one, small enough to parse quickly.
pub const LARGEST: usize = 1 << 20;
/// Keys, values, lists and mappings each count as one.
const MAX_NODES: usize = 5_000;
const MAX_DEPTH: usize = 32;

/// One value of the file.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub place: Position,
    pub shape: Shape,
}

/// The content of a value. Scalars keep their source text: `3.10` stays `3.10`, `no` stays `no`.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    Null,
    Scalar(String),
    List(Vec<Node>),
    Map(Vec<MapEntry>),
}

/// A key and its value. Duplicate keys are kept so that the reader can report them.
#[derive(Clone, Debug)]
pub(crate) struct MapEntry {
    pub key: String,
    pub key_place: Position,
    pub value: Node,
    /// Whether the value is a written `null`, as generators print an unset variable. A key that was left empty is not.
    pub is_unset: bool,
}

impl Node {
    /// The entries of a mapping.
    pub fn entries(&self) -> &[MapEntry] {
        if let Shape::Map(entries) = &self.shape { entries } else { &[] }
    }

    /// The items of a list.
    pub fn items(&self) -> &[Self] {
        if let Shape::List(items) = &self.shape { items } else { &[] }
    }

    /// The text of a single value.
    pub fn text(&self) -> Option<&str> {
        if let Shape::Scalar(text) = &self.shape { Some(text) } else { None }
    }

    /// The value at a path of keys.
    pub fn get(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| {
            node.entries().iter().find(|entry| entry.key == *key).map(|entry| &entry.value)
        })
    }

    /// The kind of value, as named in messages.
    pub fn kind(&self) -> &'static str {
        match self.shape {
            Shape::Null => choose("an empty value", "空值"),
            Shape::Scalar(_) => choose("a single value", "单个值"),
            Shape::List(_) => choose("a list", "列表"),
            Shape::Map(_) => choose("a mapping", "映射"),
        }
    }
}

/// Parses one YAML document.
pub(crate) fn parse(text: &str) -> Result<Node, Problem> {
    parse_up_to(text, MAX_NODES)
        .map_err(|(ParseError::Refused(problem) | ParseError::Invalid(problem))| problem)
}

pub(crate) enum ParseError {
    /// A limit, or a feature of YAML that is not supported. The message quotes nothing.
    Refused(Problem),
    /// The message may quote the text.
    Invalid(Problem),
}

/// Parses one YAML document with at most `max_nodes` keys and values.
pub(crate) fn parse_up_to(text: &str, max_nodes: usize) -> Result<Node, ParseError> {
    // A byte order mark is not part of the document, but positions count from the text as given.
    let body = text.strip_prefix('\u{feff}').unwrap_or(text);
    let shift = text.len() - body.len();
    if body.len() > LARGEST {
        let error = ValueError::new(
            choose("the file is larger than 1 MiB", "文件超过 1 MiB"),
            choose("check that this is the right file", "请确认没有选错文件"),
        );
        return Err(ParseError::Refused(
            Position { line: 1, column: 1, ..Position::default() }.problem(error, false),
        ));
    }
    let raw = read(body, DuplicateKeyPolicy::LastWins, max_nodes)
        .map_err(|error| syntax_problem(&error, body, shift, max_nodes))?;
    // With this policy both of two equal keys arrive here, except for numbers: the crate keeps only the last
    // one. The strict policy would report only the first duplicate key of the file.
    if let Err(serde_saphyr::Error::DuplicateMappingKey { key: Some(key), location }) =
        read(body, DuplicateKeyPolicy::Error, max_nodes)
        && key.parse::<i128>().is_ok()
    {
        let error = ValueError::new(
            tr!("duplicate key `{key}`", "键 `{key}` 重复"),
            choose("remove one of them", "请删除其中一个"),
        );
        return Err(ParseError::Invalid(place(location, body, shift).problem(error, false)));
    }
    resolve(raw, body, shift).map_err(ParseError::Invalid)
}

fn read(
    body: &str,
    duplicate_keys: DuplicateKeyPolicy,
    max_nodes: usize,
) -> Result<Spanned<Raw>, serde_saphyr::Error> {
    let mut options = options(max_nodes);
    options.duplicate_keys = duplicate_keys;
    serde_saphyr::from_str_with_options(body, options)
}

/// Anchors and aliases are refused, which stops YAML bombs at their first anchor; nothing else can make the tree
/// larger than the text.
fn options(max_nodes: usize) -> Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            max_anchors: 0,
            max_aliases: 0,
            max_nodes: max_nodes,
            max_depth: MAX_DEPTH,
            max_documents: 2,
        },
        merge_keys: MergeKeyPolicy::AsOrdinary,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        reject_unsupported_tags: true,
        emit_comments: false,
        with_snippet: false,
    }
}

/// The tree as the crate returns it; scalars are later filled in from the source text.
enum Raw {
    Null,
    /// A number or a boolean; its text is read from the source.
    Plain,
    Text(String),
    List(Vec<Spanned<Raw>>),
    Map(Vec<(Spanned<Raw>, Spanned<Raw>)>),
}

impl<'de> Deserialize<'de> for Raw {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(RawVisitor)
    }
}

struct RawVisitor;

impl<'de> Visitor<'de> for RawVisitor {
    type Value = Raw;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Raw, E> {
        Ok(Raw::Null)
    }

    fn visit_none<E>(self) -> Result<Raw, E> {
        Ok(Raw::Null)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Raw, E> {
        Ok(Raw::Plain)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Raw, E> {
        Ok(Raw::Plain)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Raw, E> {
        Ok(Raw::Plain)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Raw, E> {
        Ok(Raw::Plain)
    }

    fn visit_str<E>(self, text: &str) -> Result<Raw, E> {
        Ok(Raw::Text(text.to_owned()))
    }

    fn visit_string<E>(self, text: String) -> Result<Raw, E> {
        Ok(Raw::Text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Raw, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element()? {
            list.push(item);
        }
        Ok(Raw::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Raw, A::Error> {
        let mut map = Vec::new();
        while let Some(entry) = entries.next_entry()? {
            map.push(entry);
        }
        Ok(Raw::Map(map))
    }
}

fn resolve(raw: Spanned<Raw>, body: &str, shift: usize) -> Result<Node, Problem> {
    let place = place(raw.referenced, body, shift);
    let shape = match raw.value {
        Raw::Null => Shape::Null,
        Raw::Plain => {
            Shape::Scalar(body.get(place.start - shift..place.end - shift).unwrap_or("").to_owned())
        }
        Raw::Text(text) => Shape::Scalar(text),
        Raw::List(items) => {
            Shape::List(items.into_iter().map(|item| resolve(item, body, shift)).collect::<Result<_, _>>()?)
        }
        Raw::Map(entries) => {
            let entries = entries.into_iter().map(|(key, value)| resolve_entry(key, value, body, shift));
            Shape::Map(entries.collect::<Result<_, _>>()?)
        }
    };
    Ok(Node { place, shape })
}

fn resolve_entry(
    key: Spanned<Raw>,
    value: Spanned<Raw>,
    body: &str,
    shift: usize,
) -> Result<MapEntry, Problem> {
    let key = resolve(key, body, shift)?;
    let Shape::Scalar(text) = key.shape else {
        let error = ValueError::new(
            tr!("a key must be a single value, not {}", "键必须是单个值，不能是{}", key.kind()),
            choose(
                "use `key: value`; quote the value if it contains `{`, `[` or `: `",
                "请写成 `key: value`；含有 `{`、`[` 或 `: ` 的值要加引号",
            ),
        );
        return Err(key.place.problem(error, false));
    };

    let value = resolve(value, body, shift)?;
    let source = body.get(value.place.start - shift..value.place.end - shift);
    let is_unset = matches!((&value.shape, source), (Shape::Null, Some("null" | "Null" | "NULL" | "~")));
    Ok(MapEntry { key: text, key_place: key.place, value, is_unset })
}

fn place(location: serde_saphyr::Location, body: &str, shift: usize) -> Position {
    let whole = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
    let (line, column) = (whole(location.line()).max(1), whole(location.column()).max(1));
    // A scan error has only a line and a column.
    let start = location.span().byte_offset().map_or_else(|| offset(body, line, column), whole);
    let start = start.min(body.len());
    let end = start.saturating_add(location.span().byte_len().map_or(0, whole)).min(body.len());
    Position { line, column, start: start + shift, end: end + shift }
}

/// The byte offset of a line and a column, both from 1; the nearest offset if the position does not exist.
fn offset(body: &str, line: usize, column: usize) -> usize {
    let mut start = 0;
    for _ in 1..line {
        let rest = &body[start..];
        // In YAML a carriage return alone also ends a line.
        let Some(end) = rest.find(['\n', '\r']) else { return body.len() };
        start += end + if rest[end..].starts_with("\r\n") { 2 } else { 1 };
    }
    let rest = body[start..].split(['\n', '\r']).next().unwrap_or("");
    start + rest.char_indices().nth(column - 1).map_or(rest.len(), |(at, _)| at)
}

fn syntax_problem(error: &serde_saphyr::Error, body: &str, shift: usize, max_nodes: usize) -> ParseError {
    use serde_saphyr::Error;

    let place = error.location().map_or(Position { line: 1, column: 1, ..Position::default() }, |location| {
        place(location, body, shift)
    });

    let error = match error.without_snippet() {
        Error::Eof { .. } => ValueError::new(
            choose("the file is empty", "文件是空的"),
            choose("start with one of the samples in `inventories/`", "可以从 `inventories/` 中的示例开始"),
        ),
        Error::MultipleDocuments { .. } | Error::Budget { breach: BudgetBreach::Documents { .. }, .. } => {
            ValueError::new(
                choose("the file contains more than one YAML document", "文件包含多个 YAML 文档"),
                choose(
                    "use one file per cluster: move everything after the `---` line to a separate file",
                    "每个集群使用一个文件：请把 `---` 之后的内容移到另一个文件",
                ),
            )
        }
        Error::Budget { breach: BudgetBreach::Anchors { .. } | BudgetBreach::Aliases { .. }, .. }
        | Error::UnknownAnchor { .. } => ValueError::new(
            choose(
                "YAML anchors and aliases (`&`, `*`) are not supported here",
                "这里不支持 YAML 锚点和别名（`&`、`*`）",
            ),
            choose(
                "use the value itself; quote it if it starts with `&` or `*`",
                "请直接写出值；以 `&` 或 `*` 开头的值要加引号",
            ),
        ),
        Error::Budget { breach: BudgetBreach::Depth { .. }, .. } => ValueError::new(
            tr!(
                "the file has more than {MAX_DEPTH} levels of lists and mappings",
                "文件中列表和映射的嵌套超过 {MAX_DEPTH} 层"
            ),
            choose("check that this is the right file", "请确认没有选错文件"),
        ),
        Error::Budget { .. } => ValueError::new(
            tr!("the file has more than {max_nodes} keys and values", "文件中的键和值超过 {max_nodes} 个"),
            choose("check that this is the right file", "请确认没有选错文件"),
        ),
        // The message does not repeat the tag: it may be the start of a password.
        Error::UnsupportedTag { .. } => ValueError::new(
            choose("YAML tags (`!…`) are not supported here", "这里不支持 YAML 标签（`!…`）"),
            choose(
                "remove the tag; quote the value if it starts with `!`",
                "请删除标签；以 `!` 开头的值要加引号",
            ),
        ),
        other => {
            if let Some((place, error)) = layout::mistake(body, place.line) {
                let place = Position { start: place.start + shift, end: place.end + shift, ..place };
                return ParseError::Invalid(place.problem(error, false));
            }

            return ParseError::Invalid(place.problem(explained(other), false));
        }
    };
    ParseError::Refused(place.problem(error, false))
}

fn explained(error: &serde_saphyr::Error) -> ValueError {
    if let serde_saphyr::Error::ExternalMessage { source, .. } = error
        && let ExternalMessageSource::Parser(cause) = &**source
    {
        return syntax::explain(cause);
    }
    syntax::unexplained(&first_line(&error.to_string()))
}

/// The crate appends its own position, which the problem already has.
fn first_line(text: &str) -> String {
    let line = text.lines().next().unwrap_or("");
    line.split(" at line ").next().unwrap_or(line).trim_start_matches("error: ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scalars(text: &str) -> Vec<String> {
        let Shape::Map(entries) = parse(text).unwrap().shape else { panic!("no map") };
        entries
            .into_iter()
            .map(|entry| match entry.value.shape {
                Shape::Scalar(text) => text,
                other => format!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn scalars_keep_their_source_text() {
        let text =
            "a: 3.10\nb: no\nc: 0x10\nd: \"q\\tq\"\ne: 1e3\nf: 010\ng: .inf\nh: 99999999999999999999\n";
        assert_eq!(
            scalars(text),
            ["3.10", "no", "0x10", "q\tq", "1e3", "010", ".inf", "99999999999999999999"]
        );
    }

    #[test]
    fn positions_count_a_byte_order_mark() {
        for (text, start) in [("ä: 1\nb: two\n", 9), ("\u{feff}ä: 1\nb: two\n", 12)] {
            let Shape::Map(entries) = parse(text).unwrap().shape else { panic!("no map") };
            let place = entries[1].value.place;
            assert_eq!((place.line, place.column, place.start), (2, 4, start));
            assert_eq!(&text[place.start..place.end], "two");
        }
    }

    #[test]
    fn syntax_errors_have_positions() {
        for (text, line, column, from) in [
            ("a: b\nc: d: e\n", 2, 5, ": e"),
            ("\u{feff}a: b\r\né: é: e\r\n", 2, 5, ": e"),
            ("a: b\rc: d: e\r", 2, 5, ": e"),
            ("a: b\nc: [d\n", 2, 4, "[d"),
            ("a: b\nc: 'd", 2, 4, "'d"),
            ("a:\n  - b\n c: d\n", 3, 2, "c: d"),
        ] {
            let problem = parse(text).unwrap_err();
            assert_eq!((problem.line, problem.column), (line, column), "{text:?}");
            assert!(text[problem.span.start..].starts_with(from), "{text:?}: {problem:?}");
        }
    }

    #[test]
    fn duplicate_keys_are_kept() {
        let Shape::Map(entries) = parse("a: 1\nb: 2\na: 3\n").unwrap().shape else { panic!("no map") };
        assert_eq!(entries.iter().map(|entry| entry.key.as_str()).collect::<Vec<_>>(), ["a", "b", "a"]);
    }

    #[test]
    fn yaml_bomb_stops_at_first_anchor() {
        let level = |level: usize| format!("a{level}: &a{level} [*a{0}, *a{0}]\n", level - 1);
        let bomb = "a0: &a0 [x, x]\n".to_owned() + &(1..40).map(level).collect::<String>();
        let problem = parse(&bomb).unwrap_err();
        assert_eq!(
            (problem.line, problem.message.as_str()),
            (1, "YAML anchors and aliases (`&`, `*`) are not supported here")
        );
    }
}
