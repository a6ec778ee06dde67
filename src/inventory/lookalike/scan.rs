//! Finds the characters that look like ASCII, outside comments, quotes and text blocks.

use std::ops::Range;

/// A line with at least one such character.
pub(super) struct MarkedLine {
    /// From 1.
    pub number: usize,
    /// Its bytes in the text, without the line end.
    pub span: Range<usize>,
    pub marks: Vec<Lookalike>,
    /// Whether it has other characters outside ASCII. Then its punctuation may be meant.
    pub has_prose: bool,
}

/// A character in place of an ASCII one.
pub(super) struct Lookalike {
    /// Its offset in the text.
    pub at: usize,
    pub found: char,
    /// What to write instead.
    pub ascii: String,
    pub place: MarkPlace,
}

/// Where a character is in its line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MarkPlace {
    /// In the indentation, in a key, or in place of the colon and the space after a key.
    Layout,
    /// In place of the space before a comment.
    BeforeComment,
    Value,
}

/// The ASCII form of a character; empty for an invisible one.
pub(super) fn ascii(c: char) -> Option<String> {
    let plain = match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0)?,
        '。' => '.',
        '、' => ',',
        '【' => '[',
        '】' => ']',
        '“' | '”' => '"',
        '‘' | '’' => '\'',
        '\u{2010}'..='\u{2014}' | '\u{2212}' => '-',
        _ if is_invisible(c) => return Some(String::new()),
        _ if is_other_space(c) => ' ',
        _ => return None,
    };
    Some(plain.into())
}

pub(crate) fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

pub(super) fn is_other_space(c: char) -> bool {
    c.is_whitespace() && !c.is_ascii()
}

/// The lines of a text that have such characters.
pub(super) fn marked_lines(text: &str) -> Vec<MarkedLine> {
    let mut lines = Vec::new();
    let mut text_block = None;
    let mut end = 0;
    for (whole, number) in text.split_inclusive('\n').zip(1..) {
        end += whole.len();
        let whole = if number == 1 { whole.strip_prefix('\u{feff}').unwrap_or(whole) } else { whole };
        let start = end - whole.len();
        let line = whole.trim_end_matches(['\r', '\n']);
        let indent = line.len() - line.trim_start_matches(' ').len();
        if text_block.is_some_and(|key| indent > key || indent == line.len()) {
            continue;
        }
        let scanned = LineScan::of(line, start);
        text_block = scanned.opens_text_block().then_some(indent);
        if !scanned.marks.is_empty() {
            let LineScan { marks, has_prose, .. } = scanned;
            lines.push(MarkedLine { number, span: start..start + line.len(), marks, has_prose });
        }
    }
    lines
}

/// The state within one line.
#[derive(Default)]
struct LineScan {
    marks: Vec<Lookalike>,
    has_prose: bool,
    /// The line so far in its ASCII form, without quoted text.
    code: String,
    /// The open brackets.
    brackets: Vec<char>,
    /// Whether the key of the present entry has ended.
    is_in_value: bool,
    /// The last character of `code` that is not a space.
    last: Option<char>,
    /// The quote that is open, and whether it was written in ASCII.
    quote: Option<(char, bool)>,
}

impl LineScan {
    fn of(line: &str, start: usize) -> Self {
        let mut scan = Self::default();
        let mut characters = line.char_indices();
        while let Some((offset, c)) = characters.next() {
            if scan.quote == Some(('"', true)) && c == '\\' {
                characters.next();
            } else if !scan.advance(c, start + offset, &line[offset + c.len_utf8()..]) {
                break;
            }
        }
        scan
    }

    /// Reads one character; `false` at the start of a comment.
    fn advance(&mut self, c: char, at: usize, rest: &str) -> bool {
        let replacement = ascii(c);
        let plain = replacement.as_ref().map_or(Some(c), |ascii| ascii.chars().next());

        if let Some((sign, is_ascii)) = self.quote {
            let closes = c == sign || !is_ascii && plain == Some(sign);
            if closes {
                self.quote = None;
                self.marks.extend(replacement.map(|ascii| Lookalike {
                    at,
                    found: c,
                    ascii,
                    place: MarkPlace::Value,
                }));
            }
            return true;
        }

        match replacement {
            Some(ascii) => self.mark(c, ascii, at, rest),
            None => self.has_prose |= !c.is_ascii(),
        }

        let Some(plain) = plain else { return true };
        match plain {
            '#' if self.code.is_empty() || self.code.ends_with([' ', '\t']) => return false,
            // The second quote of `''` opens the text again.
            '"' | '\'' if self.last.is_none_or(|last| ":,[{-'".contains(last)) => {
                self.quote = Some((plain, c.is_ascii()));
            }
            '{' | '[' => {
                self.brackets.push(plain);
                self.is_in_value = plain == '[';
            }
            '}' | ']' => {
                self.brackets.pop();
                self.is_in_value = true;
            }
            ',' if self.brackets.last() == Some(&'{') => self.is_in_value = false,
            ':' => self.is_in_value = true,
            '-' if self.last.is_none() => self.is_in_value = true,
            _ => {}
        }

        self.code.push(plain);
        if !plain.is_whitespace() {
            self.last = Some(plain);
        }
        true
    }

    fn mark(&mut self, found: char, mut ascii: String, at: usize, rest: &str) {
        let is_margin = self.last.is_none();
        let is_key = !self.is_in_value && !self.has_prose;
        let follows_indicator =
            self.code.ends_with(':') || self.last == Some('-') && self.code.ends_with('-');
        let place = match ascii.as_str() {
            " " if rest.starts_with('#') => MarkPlace::BeforeComment,
            " " if follows_indicator && !self.has_prose => MarkPlace::Layout,
            _ if is_key => MarkPlace::Layout,
            _ => MarkPlace::Value,
        };
        // A full-width character includes the space after it, and a full-width space is two columns wide.
        let is_separator = ascii == ":" && !self.is_in_value || ascii == "," && !self.brackets.is_empty();
        if is_separator && rest.starts_with(|c: char| !c.is_whitespace()) || is_margin && found == '\u{3000}'
        {
            ascii.push(' ');
        }
        self.marks.push(Lookalike { at, found, ascii, place });
    }

    fn opens_text_block(&self) -> bool {
        let last_word = self.code.split_whitespace().next_back().unwrap_or_default();
        last_word.starts_with(['|', '>']) && last_word.len() <= 3
    }
}
