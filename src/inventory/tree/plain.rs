//! The YAML of inventories and kubeconfigs: one document, without anchors or custom tags. So the tree is never larger than the text.

use granit_parser::Event;

use super::{Dialect, Documents, Limit, Mapping, Node, ParseError};
use crate::inventory::problem::{Position, Problem, ValueError};
use crate::language::{Text, choose};

/// The size limit of an inventory in bytes: far above any real one, small enough to parse quickly.
pub const LARGEST: usize = 1 << 20;
const MAX_NODES: usize = 5_000;
const WRONG_FILE: Text = Text("check that this is the right file", "请确认没有选错文件");

pub(crate) fn parse(text: &str) -> Result<Node, Problem> {
    parse_up_to(text, MAX_NODES).map_err(ParseError::into_problem)
}

/// The text of a single YAML value, without its quotes and its comment.
pub(crate) fn yaml_scalar(text: &str) -> Option<String> {
    parse(text).ok()?.text().map(str::to_owned)
}

/// Parses a document with at most `max_nodes` keys and values.
pub(crate) fn parse_up_to(text: &str, max_nodes: usize) -> Result<Node, ParseError> {
    if text.len() > LARGEST {
        let error = ValueError::new(choose("the file is larger than 1 MiB", "文件超过 1 MiB"), WRONG_FILE);
        return Err(ParseError::Refused(Position::of_line(1).problem(error, false)));
    }

    let dialect = Dialect {
        values: Limit { most: max_nodes, unit: Text("keys and values", "个键和值"), hint: WRONG_FILE },
        levels: Limit {
            most: 32,
            unit: Text("levels of lists and mappings", "层列表和映射"),
            hint: WRONG_FILE,
        },
        refusal,
        mapping: |entries| Ok(Mapping::with_duplicates(entries)),
    };
    let Documents { mut complete, error } = dialect.parse(text, 1);
    error.map_or_else(|| Ok(complete.pop().unwrap_or_default()), Err)
}

fn refusal(event: &Event<'_>, documents: usize) -> Option<ValueError> {
    if matches!(event, Event::DocumentStart(..)) && documents > 0 {
        return Some(ValueError::new(
            choose("the file contains more than one YAML document", "文件包含多个 YAML 文档"),
            choose(
                "use one file per cluster: move everything after the `---` line to a separate file",
                "每个集群使用一个文件：请把 `---` 之后的内容移到另一个文件",
            ),
        ));
    }
    if event.anchor_id().is_some() || matches!(event, Event::UnresolvedAlias(_)) {
        return Some(ValueError::new(
            choose(
                "YAML anchors and aliases (`&`, `*`) are not supported here",
                "这里不支持 YAML 锚点和别名（`&`、`*`）",
            ),
            choose(
                "use the value itself; quote it if it starts with `&` or `*`",
                "请直接写出值；以 `&` 或 `*` 开头的值要加引号",
            ),
        ));
    }

    // The message does not repeat the tag: it may be the start of a password.
    let is_custom = event.tag().is_some_and(|tag| !tag.is_yaml_core_schema() && tag.original() != "!");
    is_custom.then(|| {
        ValueError::new(
            choose("YAML tags (`!…`) are not supported here", "这里不支持 YAML 标签（`!…`）"),
            choose(
                "remove the tag; quote the value if it starts with `!`",
                "请删除标签；以 `!` 开头的值要加引号",
            ),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::tree::Shape;

    fn scalars(text: &str) -> Vec<String> {
        parse(text).unwrap().entries().iter().map(|entry| entry.value.text().unwrap().to_owned()).collect()
    }

    #[test]
    fn standard_tags_are_allowed() {
        assert_eq!(scalars("a: !!str null\nb: !!int 1\nc: ! x\n"), ["null", "1", "x"]);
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
        assert_eq!(entries.iter().map(|entry| &*entry.key).collect::<Vec<_>>(), ["a", "b", "a"]);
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
