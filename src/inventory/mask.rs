//! Masks secrets before the inventory is shown: a line with any problem may also contain a password.

use std::cmp::Reverse;
use std::ops::Range;

use super::problem::Problem;
use super::scalar;
use crate::language::clean;
use crate::secret::{SECRET_WORDS, mask_addresses, secrets_in_addresses};

/// What separates a key from its value. Chinese input methods write the full-width colon.
const SIGNS: [&str; 3] = [":", "=", "："];

/// The start of a private key of age.
const AGE_KEY: &[u8] = b"AGE-SECRET-KEY-";
/// Base64 of this length is a key or a whole file. A digest is shorter.
const LONG_BASE64: usize = 100;
/// Shorter words of a message may occur in a secret by chance.
const SHORTEST_QUOTE: usize = 6;

/// Replaces secrets in the text with `*`: those that a problem marks, the value of a key that has a problem, everything after a word that
/// sounds like a secret, keys, and logins and queries in addresses. Lengths and line breaks stay the same. Runs in linear time.
pub fn masked(text: &str, problems: &[Problem]) -> String {
    let mut spans = secrets_in_text(text.as_bytes());
    spans.extend(keys_in_text(text.as_bytes()));
    spans.extend(problems.iter().filter(|problem| problem.secret).map(|problem| problem.span.clone()));

    let mut value_end = 0;
    for problem in problems {
        // A line with many unknown keys is searched once.
        if problem.span.end >= value_end
            && let Some(value) = value_after(text, &problem.span)
        {
            value_end = value.end;
            spans.push(value);
        }
    }
    hide(text, spans)
}

/// Makes the messages and hints safe to print. They may quote a value that [`masked`] hides, or one with control characters.
pub(super) fn mask_messages(text: &str, problems: &mut [Problem]) {
    let shown = masked(text, problems);
    for problem in problems {
        let hidden = hidden_part(text, &shown, problem);
        problem.message = printable(&without_quotes_of(&problem.message, &hidden));
        problem.hint = problem.hint.as_deref().map(|hint| printable(&without_quotes_of(hint, &hidden)));
    }
}

/// The message without control characters, and without logins and queries in addresses.
pub(super) fn printable(message: &str) -> String {
    clean(&mask_addresses(message))
}

/// The characters of a problem's value that `shown` hides.
fn hidden_part(text: &str, shown: &str, problem: &Problem) -> String {
    let written = text.as_bytes().get(problem.span.clone()).unwrap_or_default();
    let visible = shown.as_bytes().get(problem.span.clone()).unwrap_or_default();
    let is_key = text.get(problem.span.end..).is_some_and(|rest| rest.starts_with(':'));
    if is_key {
        return String::new();
    }

    let hidden = written.iter().zip(visible).filter(|(written, visible)| written != visible);
    String::from_utf8_lossy(&hidden.map(|(byte, _)| *byte).collect::<Vec<_>>()).into_owned()
}

/// The message with `***` for each word that is a part of `hidden`.
fn without_quotes_of(message: &str, hidden: &str) -> String {
    let words = message.split(|c: char| c.is_whitespace() || "`:,@()…（），：。；、？".contains(c));
    let mut quotes: Vec<&str> =
        words.filter(|word| word.len() >= SHORTEST_QUOTE && hidden.contains(word)).collect();
    quotes.sort_by_key(|quote| Reverse(quote.len()));

    quotes.into_iter().fold(message.to_owned(), |message, quote| message.replace(quote, "***"))
}

/// The value after a key, unless it is a list or a mapping. A password may contain anything, so the value ends with its line, or else
/// with the next entry of a mapping in braces.
fn value_after(text: &str, key: &Range<usize>) -> Option<Range<usize>> {
    let value = text.get(key.end..)?.strip_prefix(": ")?.trim_start_matches(' ');
    if key.is_empty() || value.starts_with(['[', '{', '#']) {
        return None;
    }

    let is_in_braces = text.get(..key.start)?.trim_end_matches(' ').ends_with(['{', ',']);
    let is_end = |rest: &[u8]| {
        matches!(rest, [b'\r' | b'\n', ..])
            || (is_in_braces && matches!(rest, [b',', b' ', ..] | [b' ', b'}', ..]))
    };
    let length = (0..value.len()).find(|at| is_end(&value.as_bytes()[*at..])).unwrap_or(value.len());

    let start = text.len() - value.len();
    Some(start..start + length)
}

/// Private keys of age and long runs of Base64, wherever they stand.
fn keys_in_text(text: &[u8]) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    let mut start = 0;
    for word in text.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/=-".contains(byte)) {
        let is_base64 = word.len() >= LONG_BASE64
            && !word.contains(&b'-')
            && word.iter().any(u8::is_ascii_uppercase)
            && word.iter().any(u8::is_ascii_digit);
        if word.starts_with(AGE_KEY) || is_base64 {
            spans.push(start..start + word.len());
        }
        start += word.len() + 1;
    }
    spans
}

/// Replaces these spans, and logins and queries in addresses, with `*`.
fn hide(text: &str, mut spans: Vec<Range<usize>>) -> String {
    spans.extend(secrets_in_addresses(text.as_bytes()));
    let mut bytes = text.as_bytes().to_vec();
    for span in spans {
        let span = span.start.min(bytes.len())..span.end.min(bytes.len());
        for byte in bytes.get_mut(span).into_iter().flatten().filter(|byte| !is_line_end(**byte)) {
            *byte = b'*';
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The end of the first word that indicates a secret.
fn secret_word_end(text: &[u8]) -> Option<usize> {
    let text = text.to_ascii_lowercase();
    let find = |word: &str| text.windows(word.len()).position(|part| part == word.as_bytes());
    SECRET_WORDS
        .iter()
        .filter_map(|word| Some((find(word)?, word.len())))
        .min()
        .map(|(at, length)| at + length)
}

/// The text after words that indicate a secret: the rest of the line, and following lines that may belong to it.
fn secrets_in_text(text: &[u8]) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    let mut at = 0;
    let mut key_column = None;
    while at < text.len() {
        let rest = &text[at..];
        let length = rest.iter().position(|byte| is_line_end(*byte)).unwrap_or(rest.len());
        let line = &rest[..length];

        if key_column.is_some_and(|column| continues_value(line, column)) {
            spans.push(at + indent(line)..at + length);
        } else {
            let value = value_start(line).filter(|value| !names_source(&line[*value..]));
            let is_comment = line[indent(line)..].starts_with(b"#");
            key_column = (value.is_some() && !is_comment).then(|| column(line));
            spans.extend(value.map(|value| at + value..at + length));
        }
        at += length + 1;
    }
    spans
}

/// Whether this is `{ env: NAME }` or `{ file: PATH }`, which only says where a secret is.
fn names_source(value: &[u8]) -> bool {
    let text = std::str::from_utf8(value).unwrap_or_default().trim();
    let inner = text.strip_prefix('{').and_then(|text| text.strip_suffix('}')).unwrap_or_default();
    match inner.split_once(':') {
        Some((key, name)) if key.trim() == "env" => scalar::env_name(name.trim()).is_ok(),
        Some((key, path)) if key.trim() == "file" => !path.contains(['{', '}', ',', ':', '#']),
        _ => false,
    }
}

/// The start of the value after a secret word: after `:` or `=`, or after the first word of the line if that
/// word indicates the secret.
fn value_start(line: &[u8]) -> Option<usize> {
    let word = secret_word_end(line)?;
    let rest = &line[word..];
    if let Some(end) =
        (1..=rest.len()).find(|end| SIGNS.iter().any(|sign| rest[..*end].ends_with(sign.as_bytes())))
    {
        let after = word + end;
        return Some(after + indent(&line[after..]));
    }
    let start = line.iter().position(|byte| !b" \t-?{[,\"'".contains(byte))?;
    let key = start + line[start..].iter().position(|byte| !is_key_byte(*byte))?;
    let key_end = key + usize::from(matches!(line[key], b'"' | b'\''));
    let gap = indent(&line[key_end..]);
    (key >= word && gap > 0).then_some(key_end + gap)
}

/// The column of a line's key, after the dashes of a list.
fn column(line: &[u8]) -> usize {
    line.iter().position(|byte| !b" \t-?".contains(byte)).unwrap_or(line.len())
}

/// Whether a line may continue the value of a key above it: it is indented more than `column`, or it has no key.
fn continues_value(line: &[u8], column: usize) -> bool {
    let depth = indent(line);
    let line = &line[depth..];
    if depth > column || line.is_empty() {
        return true;
    }
    let item = line.iter().take_while(|byte| depth < column && matches!(byte, b'-' | b' ')).count();
    let line = &line[item..];
    let key =
        line.iter().position(|byte| !is_key_byte(*byte) && !b"\"'".contains(byte)).unwrap_or(line.len());
    let is_key = line[key..].starts_with(b":") && line.get(key + 1).is_none_or(u8::is_ascii_whitespace);
    key == 0 || !is_key
}

fn indent(text: &[u8]) -> usize {
    text.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count()
}

fn is_key_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-')
}

fn is_line_end(byte: u8) -> bool {
    matches!(byte, b'\r' | b'\n')
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::*;

    #[test]
    fn secrets_marked_by_problems_are_masked() {
        let problem = |secret| Problem {
            line: 1,
            column: 4,
            span: 3..9,
            message: "in the clear".into(),
            hint: None,
            secret,
        };
        assert_eq!(masked("p: hunter # x\n", &[problem(true)]), "p: ****** # x\n");
        assert_eq!(masked("p: hunter # x\n", &[problem(false)]), "p: hunter # x\n");
    }

    #[test]
    fn text_after_words_for_secrets_is_masked() {
        let texts = [
            "a: { pasword: hunter2, MY_SECRET: \"a b\" }\npassword: { env: X }\r\nPassw: é # the key\n",
            "ssh: { password: poison, user: ops }\nb: 1",
            "{\"password\":\"a, b\",\"b\":1}",
            "token: 'it is not closed\nb: 1",
            "# the password: of the ops\nsecret:",
            "  # the password is elsewhere\nsecret: [a]\n",
            "passwords:\n  - a",
            "pasword: correct, horse battery\nb: 1",
            "sudo_pasword: \"ab\\\"hunter2\" # c",
            "admin_pasword: pa}ss-hunter2",
            "passwrd: 'it''s hunter2'",
            "E_PASSWORD: x\nE_PASSWORD: x, hunter2",
            "{\"pasword\": \"a\\\"hunter2\", \"b\": 1}",
            "{ pasword: correct, horse, b: 1 }",
            "pasword: |\n  one\n\n  two\nb: 1",
            "pasword: one\n  two\nb: 1",
            "pasword:\n  \"one\n  two\"\nb: 1",
            "pasword:\n  of: [a, 1]\n  b: { c: d }",
            "pasword: {hunter2}",
            "pasword: #hunter2\nb: 1",
            "ssh: { pasword: ab #hunter2\n } # c",
            "pasword: { env: not a name }",
            "pasword: { file: secrets/a.txt }",
            "a: secrets/a.txt\nb: 1 # token: x",
            "a: |\n  secret = x\nb: 1",
            "pasword: 'it's hunter2'\nb: 1",
            "pasword: \"a\\\"b\" c\nb: [",
            "{ pasword: pa}ss, b: 1 }",
            "a:\n  pasword:hunter2\n  b: 1",
            "a:\n  pasword hunter2\n  b: 1",
            "pasword = a = b\nb: 1",
            "pasword: |\n  one\n two\nb: 1",
            "pasword: |\nline\r\nline\nb: [",
            "pasword: \"one\ntwo\"\nb: 1",
            "- pasword: \"one\n- two\n: x\"\n- b: 1",
            "- pasword: a\n  b: c\n- d: [",
            "- secrets:\n  - a\n    b: c\n  d: e\n- f: [",
            "pasword: &hunter2 x\nb: 1",
        ];
        let shown: Vec<String> = texts
            .iter()
            .map(|text| format!("{text}\n=>\n{}\n", masked(text, &[])).replace('\r', "\\r"))
            .collect();
        expect_file!["mask_cases.txt"].assert_eq(&shown.join("\n"));
    }

    #[test]
    fn logins_and_queries_in_addresses_are_masked() {
        for (text, shown) in [
            ("url: http://ops:poison@h:80/a@b", "url: http://**********@h:80/a@b"),
            ("url: http://ops:poi/son@h/a\nb: 1", "url: http://***********@h/a\nb: 1"),
            ("{ url: \"https://h/a?sig=poison\", b: 1 }", "{ url: \"https://h/a?**********\", b: 1 }"),
            ("url: https://h:8443/@scope/a.tgz", "url: https://h:8443/@scope/a.tgz"),
        ] {
            assert_eq!(masked(text, &[]), shown);
        }
    }

    #[test]
    fn masking_takes_linear_time() {
        let start = world::cpu::thread_time();
        let pieces = [
            "passw",
            "password: ",
            "token:\"",
            "a://b:c",
            "://@?",
            "secret: 'x, ",
            "secret: 'x",
            "password: a, ",
        ];
        for piece in world::sampling::subset("pieces", 2, pieces) {
            let text = piece.repeat((1 << 20) / piece.len());
            assert_eq!(masked(&text, &[]).len(), text.len());
        }

        let cost = world::cpu::thread_time().saturating_sub(start);
        assert!(cost.as_secs() < 30, "{cost:?}");
    }
}
