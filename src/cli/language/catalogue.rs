//! Translations of finished English texts.
//!
//! A catalogue has pairs of lines: a pattern, then its translation. `{name}` stands for one word. `{name…}` stands for any text,
//! which is translated too if it can be, and `{hosts…}` for a list of names. The first pattern that matches wins.
//! Lines that start with `##` are headings.

/// The texts of `--help`.
pub(super) const HELP: Catalogue = Catalogue(include_str!("help.txt"));
/// The comments of `init`.
pub(super) const COMMENTS: Catalogue = Catalogue(include_str!("comments.txt"));

/// Longer texts come from hosts or files, and would make the search slow.
const LONGEST: usize = 1000;

pub(super) struct Catalogue(&'static str);

impl Catalogue {
    /// Each pattern with its translation.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let mut lines = self.0.lines().filter(|line| !line.is_empty() && !line.starts_with("##"));
        std::iter::from_fn(move || Some((lines.next()?, lines.next().unwrap_or_default())))
    }

    /// `None` if no pattern matches. A full stop at the end does not count, and further lines are commands, which stay.
    pub(super) fn translate(&self, text: &str) -> Option<String> {
        let (line, commands) = text.split_at(text.find('\n').unwrap_or(text.len()));
        let line = Some(line.strip_suffix('.').unwrap_or(line)).filter(|line| line.len() <= LONGEST)?;
        let (values, translation) =
            self.entries().find_map(|(pattern, chinese)| Some((values(pattern, line)?, chinese)))?;
        let mut result = String::new();
        let mut rest = translation;
        while let Some((before, name, after)) = placeholder(rest) {
            let value = values.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value);
            let inner = match name {
                "hosts…" => Some(value.replace(" and ", "、").replace(" or ", " 或 ")),
                _ => name.ends_with('…').then(|| self.translate(value)).flatten(),
            };
            result.extend([before, inner.as_deref().unwrap_or(value)]);
            rest = after;
        }
        Some(result + rest + commands)
    }

    /// Translates each sentence that it can.
    pub(super) fn translate_sentences(&self, text: &str) -> String {
        let mut result = String::new();
        for sentence in text.split_inclusive(". ") {
            match self.translate(sentence.trim_end()) {
                Some(chinese) if sentence.trim_end().ends_with('.') => result.extend([&chinese, "。"]),
                Some(chinese) => result.push_str(&chinese),
                None => result.push_str(sentence),
            }
        }
        result
    }
}

/// The text before the first placeholder, its name, and the text after it.
pub(super) fn placeholder(pattern: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = pattern.split_once('{')?;
    let (name, after) = rest.split_once('}')?;
    Some((before, name, after))
}

/// The value of each placeholder, as short as possible; `None` if the text does not match.
fn values<'p, 't>(pattern: &'p str, text: &'t str) -> Option<Vec<(&'p str, &'t str)>> {
    let Some((before, name, after)) = placeholder(pattern) else { return (pattern == text).then(Vec::new) };
    let text = text.strip_prefix(before)?;
    let longest = if name.ends_with('…') { text.len() } else { text.find(' ').unwrap_or(text.len()) };
    (1..=longest).filter(|end| text.is_char_boundary(*end)).find_map(|end| {
        let mut found = values(after, &text[end..])?;
        found.push((name, &text[..end]));
        Some(found)
    })
}
