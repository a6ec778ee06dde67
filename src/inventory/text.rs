//! Lines of the inventories that `init` prints.

use std::net::Ipv4Addr;

/// A line with a comment, which starts in the same column where possible.
pub fn row(line: &str, comment: &str) -> String {
    format!("{line:<38}  # {}\n", comment.replace(char::is_control, " "))
}

/// Says what the user does next, as comments with numbers.
pub fn numbered<'s>(steps: impl IntoIterator<Item = &'s str>) -> String {
    steps.into_iter().zip(1..).map(|(step, number)| format!("# {number}. {step}\n")).collect()
}

/// Words that are not text in YAML.
const NO_TEXT: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];

/// A text in YAML, with quotes if it needs them. JSON is valid YAML.
pub fn quoted(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"/._-@".contains(&b))
        && !NO_TEXT.iter().any(|word| text.eq_ignore_ascii_case(word));
    if is_plain || text.parse::<Ipv4Addr>().is_ok() {
        text.to_owned()
    } else {
        serde_json::Value::from(text).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn text_that_yaml_reads_differently_gets_quotes() {
        for text in ["admin", "/etc/key.pem", "ana@example.com"] {
            assert_eq!(quoted(text), text);
        }
        for (text, expected) in
            [("yes", r#""yes""#), ("0123", r#""0123""#), ("a: b", r#""a: b""#), ("one\ntwo", r#""one\ntwo""#)]
        {
            assert_eq!(quoted(text), expected);
        }
    }
}
