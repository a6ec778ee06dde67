//! Finds layout mistakes in invalid YAML: tabs, missing spaces, wrong indentation. The parser does not name
//! them and often reports another line.

use super::mask;
use super::problem::{Position, ValueError};
use crate::language::{choose, counted, tr};

/// Longer lines are shortened in the hint. Characters.
const LONGEST: usize = 80;

/// A line with content.
struct SourceLine<'t> {
    number: usize,
    /// The offset of its first byte in the text.
    start: usize,
    /// The whitespace before the content.
    margin: &'t str,
    content: &'t str,
}

/// What the lines so far allow in the next line.
#[derive(Default)]
struct LayoutState {
    /// The open mappings and lists: the indentation of each, and whether it is a list.
    levels: Vec<(usize, bool)>,
    /// Whether the last line opened a mapping or list that has no content yet.
    expects_child: bool,
    /// The indentation of a key with a text block (`|`, `>`) as its value.
    text_block: Option<usize>,
    /// The number of open `{` and `[`.
    brackets: usize,
}

/// Returns the first layout mistake, up to the line after the one that the parser reported.
pub(super) fn mistake(text: &str, error_line: usize) -> Option<(Position, ValueError)> {
    let mut state = LayoutState::default();
    let mut start = 0;
    let (mut section, mut before) = ("", None);
    for (index, line) in text.split_inclusive('\n').enumerate().take(error_line + 1) {
        let content = line.trim_start_matches([' ', '\t']);
        let margin = &line[..line.len() - content.len()];
        let line_start = start;
        start += line.len();
        let content = content.trim_end();
        if content.is_empty() || content.starts_with('#') || content == "---" {
            continue;
        }
        if line.starts_with("```") {
            let place =
                Position { line: index + 1, column: 1, start: line_start, end: line_start + content.len() };
            let error = ValueError::new(
                choose(
                    "this line is a Markdown code fence, not YAML",
                    "这一行是 Markdown 的代码块标记，不是 YAML",
                ),
                choose("remove the lines that start with ```", "请删除以 ``` 开头的行"),
            );
            return Some((place, error));
        }
        let line = SourceLine { number: index + 1, start: line_start, margin, content };
        if let Some(found) = state.mistake(&line, error_line) {
            let indent = line.margin.len();
            return Some(match &before {
                Some(stray) if is_stray(stray, section) && matches!(found, Mistake::Indentation { .. }) => {
                    Mistake::Indentation { indent }.describe(stray, text)
                }
                _ => found.describe(&line, text),
            });
        }

        state.advance(&line);
        if line.margin.is_empty() && state.expects_child {
            section = entry(content).map_or("", |(colon, _)| &content[..colon]);
        }
        before = Some(line);
    }
    None
}

/// Whether a line at the margin has a key of the section above it. Then that line is wrong, and not the indented one that follows.
fn is_stray(line: &SourceLine<'_>, section: &str) -> bool {
    let key = entry(line.content).map_or("", |(colon, _)| &line.content[..colon]);
    line.margin.is_empty() && !section.is_empty() && super::misplaced::belongs_to(section, key)
}

/// A mistake with what is needed to correct the line.
enum Mistake {
    Tab { indent: usize },
    NoSpace { colon: usize },
    Indentation { indent: usize },
}

impl LayoutState {
    fn mistake(&self, line: &SourceLine<'_>, error_line: usize) -> Option<Mistake> {
        let indent = line.margin.len();
        if self.text_block.is_some_and(|key| indent > key) {
            return None;
        }

        if line.margin.contains('\t') && (self.brackets == 0 || line.number >= error_line) {
            let last = self.levels.last().map_or(0, |(indent, _)| *indent);
            return Some(Mistake::Tab { indent: if self.expects_child { last + 2 } else { last } });
        }
        if self.brackets > 0 {
            return None;
        }

        let is_item = is_item(line.content);
        if !is_item && let Some((colon, rest)) = entry(line.content) {
            // `http://…` and `fd00::1` are values, not keys.
            if rest.starts_with(|c: char| !c.is_whitespace() && c != ':' && c != '/') {
                return Some(Mistake::NoSpace { colon });
            }
        } else if !is_item {
            // This line continues the value above.
            return None;
        }

        let is_open = self.levels.iter().any(|(level, _)| *level == indent);
        let goes_deeper = self.levels.last().is_none_or(|(level, _)| indent > *level);
        let may_go_deeper = self.expects_child || self.levels.is_empty();
        if is_open || goes_deeper && may_go_deeper {
            return None;
        }

        let same_kind = self.levels.iter().rev().filter(|(_, list)| *list == is_item);
        let (nearest, _) = same_kind.min_by_key(|(level, _)| level.abs_diff(indent))?;
        Some(Mistake::Indentation { indent: *nearest })
    }

    fn advance(&mut self, line: &SourceLine<'_>) {
        let indent = line.margin.len();
        if self.text_block.is_some_and(|key| indent > key) {
            return;
        }

        self.text_block = None;
        if self.brackets > 0 {
            self.brackets = brackets(self.brackets, line.content);
            return;
        }

        let is_item = is_item(line.content);
        let content = line.content.trim_start_matches(['-', ' ']);
        let entry = entry(content);
        if !is_item && entry.is_none() {
            return;
        }

        self.levels.retain(|(level, _)| *level <= indent);
        if self.levels.last().is_none_or(|(level, _)| *level < indent) {
            self.levels.push((indent, is_item));
        }

        let value = entry.map_or(content, |(_, rest)| rest.trim_start());
        if is_item && entry.is_some() {
            self.levels.push((indent + line.content.len() - content.len(), false));
        }

        self.expects_child = value.is_empty() || value.starts_with('#');
        if value.starts_with(['|', '>']) {
            self.text_block = Some(indent);
        } else if value.starts_with(['{', '[']) {
            self.brackets = brackets(0, value);
        }
    }
}

impl Mistake {
    fn describe(&self, line: &SourceLine<'_>, text: &str) -> (Position, ValueError) {
        let content_start = line.start + line.margin.len();
        // The line may contain a password.
        let masked = mask::masked(text, &[]);
        let shown = masked.get(content_start..content_start + line.content.len()).unwrap_or_default();

        let (from, message, written) = match self {
            Self::Tab { indent } => (
                line.start,
                tr!(
                    "the line is indented with a tab; YAML allows only spaces",
                    "这一行用了 Tab 缩进，而 YAML 只允许空格"
                ),
                " ".repeat(*indent) + shown,
            ),
            Self::NoSpace { colon } => (
                content_start,
                tr!("a space is missing after `{}`", "`{}` 后面缺少空格", &shown[..=*colon]),
                format!("{} {}", &shown[..=*colon], &shown[colon + 1..]),
            ),
            Self::Indentation { indent } => (
                content_start,
                tr!(
                    "wrong indentation: {} instead of {indent}",
                    "缩进有误：应为 {indent} 个空格，实际是 {}",
                    counted(line.margin.len(), "space", "个")
                ),
                " ".repeat(*indent) + shown,
            ),
        };

        let written: String = written.chars().take(LONGEST).collect();
        let place = Position {
            line: line.number,
            column: from - line.start + 1,
            start: from,
            end: content_start + line.content.len(),
        };
        (place, ValueError::new(message, tr!("write `{written}`", "请写成 `{written}`")))
    }
}

fn is_item(content: &str) -> bool {
    content == "-" || content.starts_with("- ")
}

/// The position of the colon in `key: …`, and the text after it.
fn entry(content: &str) -> Option<(usize, &str)> {
    let colon = content.find(|c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c))?;
    let rest = content[colon..].strip_prefix(':')?;
    (colon > 0).then_some((colon, rest))
}

/// The number of open brackets after a text, without quoted text and comments.
fn brackets(mut open: usize, text: &str) -> usize {
    let (mut quote, mut before) = (None, ' ');
    for c in text.chars() {
        match (quote, c) {
            (Some(sign), _) if sign == c => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '#') if before.is_whitespace() => break,
            (None, '{' | '[') => open += 1,
            (None, '}' | ']') => open = open.saturating_sub(1),
            _ => {}
        }
        before = c;
    }
    open
}
