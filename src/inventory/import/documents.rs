//! The YAML or JSON of installers. Unlike an inventory, it may have several documents, anchors, merge keys and tags.

use granit_parser::Event;

use super::limits::{LEVELS, NAME, VALUES};
use crate::inventory::problem::{Problem, ValueError};
use crate::inventory::tree::{Dialect, Documents, MapEntry, Mapping, Node};
use crate::language::choose;

/// Parses a text that starts on `first_line` of the file.
pub(super) fn parse(text: &str, first_line: usize) -> Documents {
    Dialect { values: VALUES, levels: LEVELS, refusal, mapping }.parse(text, first_line)
}

fn refusal(event: &Event<'_>, _documents: usize) -> Option<ValueError> {
    matches!(event, Event::UnresolvedAlias(_)).then(|| {
        ValueError::new(
            choose(
                "this alias (`*`) has no anchor (`&`) above it",
                "这个别名（`*`）前面没有对应的锚点（`&`）",
            ),
            choose(
                "correct the alias name, or quote the value if it starts with a literal `*`",
                "请更正名称；以 `*` 开头的值要加引号",
            ),
        )
    })
}

/// The mapping's own keys win over merged ones, and an earlier merged mapping wins over a later one.
fn mapping(entries: Vec<MapEntry>) -> Result<Mapping, Problem> {
    for entry in &entries {
        NAME.check(entry.key.len(), entry.key_place.line)?;
    }

    let (merges, own): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| &*entry.key == "<<");
    let mut mapping = Mapping::default();
    for MapEntry { value, .. } in &merges {
        let sources = value.items().iter().rev().chain([value]);
        mapping.extend(sources.flat_map(Node::entries).cloned());
    }
    mapping.extend(own);
    Ok(mapping)
}
