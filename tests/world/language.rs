//! Finds English in text that should be Chinese.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::LazyLock;

use regex::Regex;

/// Terms of several words that Chinese operators write in English.
const TERMS: [&str; 1] = ["Prometheus exporter"];

/// Code, quoted output, a duration, and a setting with its old and new value.
static LITERAL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"`[^`]*`|"[^"]*"|“[^”]*”|[0-9] (?:ms|min)(?-u:\b)|[!-~]+ -> [!-~]+"#).unwrap()
});

/// Words that are English prose even between two Chinese words or two names.
const FUNCTION_WORDS: &str =
    "an the is are was were has have it its not of and or with for that then by to from";

/// A command outside backticks reaches from its program to the next Chinese character.
static COMMAND: LazyLock<Regex> = LazyLock::new(|| {
    let programs = "apt-get|dnf|docker|etcdctl|etcdutl|haproxy|ip|journalctl|kubectl|sudo|systemctl";
    let own = "kuboard-ha (?:backup|bundle|check|down|exec|explain|init|logs|plan|status|up)";
    Regex::new(&format!(r"(?:^|[^ -~] ?|: )(?:{programs}|{own})(?: [a-z-][ -~]*|$)")).unwrap()
});

/// Names, paths, options and addresses are single tokens, so the words inside them do not count.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| Regex::new("[!-~]+").unwrap());

/// Whether the text contains a Chinese character.
pub fn has_chinese(text: &str) -> bool {
    text.contains(|letter| ('\u{4e00}'..='\u{9fff}').contains(&letter))
}

/// The lines of `text` that contain English prose: two English words in a row, or a single word such as "and".
///
/// Code in backticks, text in quotes, commands and indented lines do not count. Neither do words for which `is_quoted` returns true, such as the output
/// of a program on a host.
pub fn english_lines(text: &str, is_quoted: impl Fn(&str) -> bool) -> Vec<&str> {
    let prose = text.lines().filter(|line| !line.starts_with("  "));
    prose.filter(|line| english_phrases(line).iter().any(|phrase| !is_quoted(phrase))).collect()
}

fn english_phrases(line: &str) -> Vec<String> {
    let outside_code = LITERAL.replace_all(line, "码");
    let outside_commands = COMMAND.replace_all(&outside_code, "码").into_owned();
    let prose = TERMS.iter().fold(outside_commands, |prose, term| prose.replace(term, "码"));
    let tokens: Vec<_> = TOKEN.find_iter(&prose).collect();

    let mut phrases = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let before = tokens[..index].last().filter(|before| &prose[before.end()..token.start()] == " ");
        let word = token.as_str().trim_end_matches(['.', ',', ':', ';', '?', ')']);
        let is_lower_case = word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase());
        let is_function_word = is_lower_case && FUNCTION_WORDS.split(' ').any(|known| known == word);

        match before.map(regex::Match::as_str) {
            Some(before) if is_function_word || is_lower_case && is_word(before) => {
                phrases.push(format!("{before} {word}"));
            }
            // The space tells a word of a sentence from a part of a name.
            None if is_function_word => phrases.push(format!(" {word} ")),
            _ => {}
        }
    }
    phrases
}

/// Whether a token can be the first of two English words. A number can, as in "2 arguments".
fn is_word(token: &str) -> bool {
    let word = token.trim_start_matches('(');
    word.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'\'')
        || word.bytes().all(|byte| byte.is_ascii_digit())
}
