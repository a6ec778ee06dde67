//! Builds the tree from the events of the YAML parser.

use std::collections::BTreeMap;

use granit_parser::{ErrorKind, Event, Marker, Parser, ScalarStyle, ScanError, Tag, options};

use super::{MapEntry, Mapping, Node, Shape};
use crate::inventory::problem::{Position, Problem, ValueError};
use crate::inventory::{layout, syntax};
use crate::language::{Text, choose, tr};

const NULLS: [&str; 4] = ["~", "null", "Null", "NULL"];

/// What a kind of file may contain.
pub(crate) struct Dialect {
    /// Keys, values, lists and mappings each count as one. An alias counts as all that it repeats.
    pub values: Limit,
    pub levels: Limit,
    /// Why an event is not allowed, given the number of complete documents before it.
    pub refusal: fn(&Event<'_>, usize) -> Option<ValueError>,
    pub mapping: fn(Vec<MapEntry>) -> Result<Mapping, Problem>,
}

pub(crate) struct Limit {
    pub most: usize,
    pub unit: Text,
    pub hint: Text,
}

/// The documents before the first one with an error.
pub(crate) struct Documents {
    pub complete: Vec<Node>,
    pub error: Option<ParseError>,
}

pub(crate) enum ParseError {
    /// A limit, or a feature of YAML that is not supported. The message quotes nothing.
    Refused(Problem),
    /// The message may quote the text.
    Invalid(Problem),
}

impl ParseError {
    pub fn into_problem(self) -> Problem {
        let (Self::Refused(problem) | Self::Invalid(problem)) = self;
        problem
    }
}

impl Limit {
    pub fn check(&self, count: usize, line: usize) -> Result<(), Problem> {
        if count > self.most { Err(self.exceeded(Position::of_line(line))) } else { Ok(()) }
    }

    fn exceeded(&self, place: Position) -> Problem {
        let message = tr!("the file has more than {} {}", "文件超出了上限：最多 {} {}", self.most, self.unit);
        place.problem(ValueError::new(message, self.hint), false)
    }
}

impl Dialect {
    /// Parses a text that starts on `first_line` of its file.
    pub fn parse(&self, text: &str, first_line: usize) -> Documents {
        // A byte order mark is not part of the document, but positions count from the text as given.
        let body = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut builder = Builder {
            dialect: self,
            text,
            shift: text.len() - body.len(),
            first_line,
            complete: Vec::new(),
            before_current: 0,
            open: Vec::new(),
            anchors: BTreeMap::new(),
            values: 0,
        };

        let options = options! { emit_comments: false, emit_unresolved_aliases: true };
        let result = Parser::new_from_str_with_options(body, options).try_for_each(|event| {
            let (event, span) = event.map_err(|error| builder.syntax_error(&error))?;
            builder.add(event, builder.place(&span.start, &span.end))
        });
        if result.is_err() {
            // A mistake in the indentation can end a document too early.
            builder.complete.truncate(builder.before_current);
        }
        Documents { complete: builder.complete, error: result.err() }
    }
}

/// A value with the size that it would have without aliases.
#[derive(Clone)]
struct Measured {
    node: Node,
    values: usize,
    levels: usize,
}

/// A list or mapping that has not ended yet. The keys and values of a mapping alternate.
struct OpenCollection {
    place: Position,
    anchor: usize,
    items: Vec<Measured>,
}

struct Builder<'a> {
    dialect: &'a Dialect,
    text: &'a str,
    /// The bytes at the start of `text` that the parser does not get.
    shift: usize,
    first_line: usize,
    complete: Vec<Node>,
    /// The number of documents before the one that started last.
    before_current: usize,
    open: Vec<OpenCollection>,
    anchors: BTreeMap<usize, Measured>,
    values: usize,
}

impl Builder<'_> {
    fn add(&mut self, event: Event<'_>, place: Position) -> Result<(), ParseError> {
        if let Some(error) = (self.dialect.refusal)(&event, self.complete.len()) {
            return Err(ParseError::Refused(place.problem(error, false)));
        }

        match event {
            Event::DocumentStart(..) => self.before_current = self.complete.len(),
            Event::Scalar(text, style, anchor, tag) => {
                self.count(1, 0, place)?;
                let node = Node { place, shape: scalar(&text, style, tag.as_deref()) };
                self.push(Measured { node, values: 1, levels: 0 }, anchor);
            }
            Event::Alias(anchor) => {
                let repeated = self.anchors.get(&anchor).cloned().ok_or_else(|| circular_alias(place))?;
                self.count(repeated.values, repeated.levels, place)?;
                self.push(repeated, 0);
            }
            Event::SequenceStart(_, anchor, _) | Event::MappingStart(_, anchor, _) => {
                self.count(1, 1, place)?;
                self.open.push(OpenCollection { place, anchor, items: Vec::new() });
            }
            Event::SequenceEnd | Event::MappingEnd => self.close(&event).map_err(ParseError::Invalid)?,
            _ => {}
        }
        Ok(())
    }

    fn count(&mut self, values: usize, levels: usize, place: Position) -> Result<(), ParseError> {
        self.values += values;
        self.dialect.values.check(self.values, place.line).map_err(ParseError::Refused)?;
        self.dialect.levels.check(self.open.len() + levels, place.line).map_err(ParseError::Refused)
    }

    fn close(&mut self, end: &Event<'_>) -> Result<(), Problem> {
        let Some(OpenCollection { place, anchor, items }) = self.open.pop() else { return Ok(()) };
        let values = 1 + items.iter().map(|item| item.values).sum::<usize>();
        let levels = 1 + items.iter().map(|item| item.levels).max().unwrap_or(0);

        let shape = if matches!(end, Event::MappingEnd) {
            let entries = items.as_chunks().0.iter().map(|[key, value]| self.entry(&key.node, &value.node));
            Shape::Map((self.dialect.mapping)(entries.collect::<Result<_, _>>()?)?.into())
        } else {
            Shape::List(items.into_iter().map(|item| item.node).collect())
        };
        self.push(Measured { node: Node { place, shape }, values, levels }, anchor);
        Ok(())
    }

    fn entry(&self, key: &Node, value: &Node) -> Result<MapEntry, Problem> {
        let Shape::Scalar(text) = &key.shape else {
            let error = ValueError::new(
                tr!("a key must be a single value, not {}", "键必须是单个值，不能是{}", key.kind()),
                choose(
                    "use `key: value`; quote the value if it contains `{`, `[` or `: `",
                    "请写成 `key: value`；含有 `{`、`[` 或 `: ` 的值要加引号",
                ),
            );
            return Err(key.place.problem(error, false));
        };

        let source = self.text.get(value.place.start..value.place.end).unwrap_or_default();
        let is_unset = matches!(value.shape, Shape::Null) && NULLS.contains(&source);
        Ok(MapEntry { key: text.clone(), key_place: key.place, value: value.clone(), is_unset })
    }

    /// The parser gives the anchor 0 to values without one.
    fn push(&mut self, measured: Measured, anchor: usize) {
        if anchor != 0 {
            self.anchors.insert(anchor, measured.clone());
        }
        match self.open.last_mut() {
            Some(collection) => collection.items.push(measured),
            None => self.complete.push(measured.node),
        }
    }

    fn place(&self, start: &Marker, end: &Marker) -> Position {
        let offset =
            |marker: &Marker| self.text.floor_char_boundary(marker.byte_offset().unwrap_or(0) + self.shift);
        Position {
            line: start.line().saturating_sub(1) + self.first_line,
            column: start.col() + 1,
            start: offset(start),
            end: offset(end).max(offset(start)),
        }
    }

    fn syntax_error(&self, error: &ScanError) -> ParseError {
        let place = self.place(error.marker(), error.marker());
        if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) {
            return ParseError::Refused(self.dialect.levels.exceeded(place));
        }

        let (place, error) = match layout::mistake(&self.text[self.shift..], error.marker().line()) {
            Some((at, mistake)) => {
                (Position { start: at.start + self.shift, end: at.end + self.shift, ..at }, mistake)
            }
            None => (place, syntax::explain(error)),
        };
        ParseError::Invalid(place.problem(error, false))
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Shape {
    match tag {
        Some(tag) if tag.suffix().starts_with("vault") => Shape::Encrypted(text.into()),
        Some(tag) if tag.is_yaml_core_schema_tag("null") => Shape::Null,
        None if style == ScalarStyle::Plain && (text.is_empty() || NULLS.contains(&text)) => Shape::Null,
        _ => Shape::Scalar(text.into()),
    }
}

fn circular_alias(place: Position) -> ParseError {
    let error = ValueError::new(
        choose("this alias refers to the value that contains it", "这个别名引用了包含它自己的值"),
        choose("remove the alias", "请删除这个别名"),
    );
    ParseError::Refused(place.problem(error, false))
}
