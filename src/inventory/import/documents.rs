//! Parses the YAML or JSON of installers. Unlike an inventory, it may have several documents, anchors, merge keys and tags.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, Tag, options};

use super::limits::{LEVELS, NAME, VALUES};
use super::value::{FileEntry, FileMapping, FileValue, ValueShape};
use super::{mistake, refused};
use crate::inventory::problem::Problem;
use crate::inventory::{layout, syntax};
use crate::language::choose;

const MERGE_KEY: &str = "<<";

/// The documents before the first one with a problem.
pub(super) struct YamlDocuments {
    pub complete: Vec<FileValue>,
    pub problem: Option<Problem>,
}

/// A value with the size that it would have without aliases.
#[derive(Clone)]
struct MeasuredValue {
    value: FileValue,
    values: usize,
    levels: usize,
}

/// A list or mapping that has not ended yet. The keys and values of a mapping alternate.
struct OpenCollection {
    line: usize,
    anchor: usize,
    items: Vec<MeasuredValue>,
}

#[derive(Default)]
struct DocumentBuilder {
    complete: Vec<FileValue>,
    /// The number of documents before the one that started last.
    before_current: usize,
    open: Vec<OpenCollection>,
    anchors: BTreeMap<usize, MeasuredValue>,
    values: usize,
}

/// Parses a text that starts on `first_line` of the file.
pub(super) fn parse(text: &str, first_line: usize) -> YamlDocuments {
    let mut builder = DocumentBuilder::default();
    let mut events = Parser::new_from_str_with_options(text, options! { emit_comments: false });
    let result = events.try_for_each(|event| {
        let (event, span) = event.map_err(|error| syntax_problem(&error, text))?;
        builder.add(event, span.start.line().saturating_sub(1) + first_line)
    });
    if result.is_err() {
        // A mistake in the indentation can end a document too early.
        builder.complete.truncate(builder.before_current);
    }
    YamlDocuments { complete: builder.complete, problem: result.err() }
}

impl DocumentBuilder {
    fn add(&mut self, event: Event<'_>, line: usize) -> Result<(), Problem> {
        match event {
            Event::DocumentStart(..) => self.before_current = self.complete.len(),
            Event::Scalar(text, style, anchor, tag) => {
                self.count(1, 0, line)?;
                let value = FileValue { line, shape: scalar(&text, style, tag.as_deref()) };
                self.place(MeasuredValue { value, values: 1, levels: 0 }, anchor);
            }
            Event::Alias(anchor) => {
                let repeated = self.anchors.get(&anchor).cloned().ok_or_else(|| {
                    mistake(
                        line,
                        choose(
                            "this alias refers to the value that contains it",
                            "这个别名引用了包含它自己的值",
                        ),
                        choose("remove the alias", "请删除这个别名"),
                    )
                })?;
                self.count(repeated.values, repeated.levels, line)?;
                self.place(repeated, 0);
            }
            Event::SequenceStart(_, anchor, _) | Event::MappingStart(_, anchor, _) => {
                self.count(1, 1, line)?;
                self.open.push(OpenCollection { line, anchor, items: Vec::new() });
            }
            Event::SequenceEnd => self.close(|items| Ok(ValueShape::List(items.into())))?,
            Event::MappingEnd => self.close(|items| mapping(&items))?,
            _ => {}
        }
        Ok(())
    }

    fn count(&mut self, values: usize, levels: usize, line: usize) -> Result<(), Problem> {
        self.values += values;
        VALUES.check(self.values, line)?;
        LEVELS.check(self.open.len() + levels, line)
    }

    fn close(&mut self, shape: fn(Vec<FileValue>) -> Result<ValueShape, Problem>) -> Result<(), Problem> {
        let Some(OpenCollection { line, anchor, items }) = self.open.pop() else { return Ok(()) };
        let values = 1 + items.iter().map(|item| item.values).sum::<usize>();
        let levels = 1 + items.iter().map(|item| item.levels).max().unwrap_or(0);
        let shape = shape(items.into_iter().map(|item| item.value).collect())?;
        self.place(MeasuredValue { value: FileValue { line, shape }, values, levels }, anchor);
        Ok(())
    }

    /// The parser gives the anchor 0 to values without one.
    fn place(&mut self, measured: MeasuredValue, anchor: usize) {
        if anchor != 0 {
            self.anchors.insert(anchor, measured.clone());
        }
        match self.open.last_mut() {
            Some(collection) => collection.items.push(measured),
            None => self.complete.push(measured.value),
        }
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> ValueShape {
    match tag {
        Some(tag) if tag.suffix().starts_with("vault") => ValueShape::Encrypted(text.into()),
        None if style == ScalarStyle::Plain && ["", "~", "null", "Null", "NULL"].contains(&text) => {
            ValueShape::Null
        }
        _ => ValueShape::Text(text.into()),
    }
}

/// The mapping's own keys win over merged ones, and an earlier merged mapping wins over a later one.
fn mapping(items: &[FileValue]) -> Result<ValueShape, Problem> {
    let (mut merged, mut own) = (FileMapping::default(), Vec::new());
    for [key, value] in items.as_chunks().0 {
        match &key.shape {
            ValueShape::Text(text) if &**text == MERGE_KEY => {
                let sources = value.items().iter().rev().chain([value]);
                merged.extend(sources.flat_map(FileValue::entries).cloned());
            }
            ValueShape::Text(text) => {
                NAME.check(text.len(), key.line)?;
                own.push(FileEntry { key: text.clone(), line: key.line, value: value.clone() });
            }
            ValueShape::Null => {}
            _ => {
                let hint = choose(
                    "use `key: value`; quote the value if it starts with `{{`",
                    "请写成 `key: value`；以 `{{` 开头的值要加引号",
                );
                return Err(mistake(
                    key.line,
                    choose("a key must be a single value", "键必须是单个值"),
                    hint,
                ));
            }
        }
    }
    merged.extend(own);
    Ok(ValueShape::Map(merged.into()))
}

fn syntax_problem(error: &ScanError, text: &str) -> Problem {
    let line = error.marker().line().max(1);
    match error.kind() {
        ErrorKind::RecursionLimitExceeded => LEVELS.exceeded(line),
        ErrorKind::UnknownAnchor => mistake(
            line,
            choose(
                "this alias (`*`) has no anchor (`&`) above it",
                "这个别名（`*`）前面没有对应的锚点（`&`）",
            ),
            choose(
                "correct the alias name, or quote the value if it starts with a literal `*`",
                "请更正名称；以 `*` 开头的值要加引号",
            ),
        ),
        _ => match layout::mistake(text, line) {
            Some((place, error)) => place.problem(error, false),
            None => refused(line, syntax::explain(error)),
        },
    }
}
