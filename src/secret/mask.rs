//! The one mask for secrets whose values are unknown. It finds them by their place: after a name, or in an address.

use std::borrow::Cow;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

use super::{SECRET_WORDS, names_secret};

/// The first two groups stay. WORDS stands for [`SECRET_WORDS`].
const PLACES: [&str; 11] = [
    // A variable in a file, in a script or in a unit, and one in quotes. Its value may have spaces.
    r#"(^[ \t]*(?:export |Environment=)?(?-u:\w)*(?i-u:WORDS)(?-u:\w)*=)[^"'].*"#,
    r#"("(?-u:\w)*(?i-u:WORDS)(?-u:\w)*=)(?:[^"\\]|\\[^"])+"#,
    // Kuboard's entrypoint prints the SSO secret, the first password of admin, and QuestDB's URI.
    r#"((?i-u:WORDS)[A-Za-z0-9_-]*\\?"?[ \t]*[=:][ \t]*\\?")(?:[^"\\]|\\.)+"#,
    r"((?i-u:WORDS)[A-Za-z0-9_-]*'?[ \t]*[=:][ \t]*')[^']+",
    r#"((?i-u:WORDS)[A-Za-z0-9_-]*\\?"?[ \t]*[=:][ \t]*)[^\\"', \t}][^", }]*"#,
    r#"((?i-u:authorization)\\?"?[ \t]*[=:][ \t\[\\"']*(?:[A-Za-z]+ +)?)[A-Za-z0-9+/=_.-]+"#,
    r"(的默认密码[^ ]* ).+",
    // etcd prints its environment.
    r#"((?i-u:WORDS)[A-Z_]*","variable-value":")[^"]+"#,
    r"(Bearer )[A-Za-z0-9+/=_.-]{8,}",
    r"(KuboardAccessKey=)[^; ]+",
    // Keys and tokens of Kubernetes clusters.
    r"()[A-Za-z0-9+/=_.-]{200,}",
];

/// The first one matches if any other does. Most lines need only that search.
static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let any = PLACES.join("|");
    [any.as_str()].into_iter().chain(PLACES).filter_map(|pattern| with_words(pattern).ok()).collect()
});

pub(crate) fn with_words(pattern: &str) -> Result<Regex, regex::Error> {
    Regex::new(&pattern.replace("WORDS", &SECRET_WORDS.join("|")))
}

/// The text with `***` for each secret.
pub(crate) fn mask(text: &str) -> String {
    text.split('\n').map(mask_line).collect::<Vec<_>>().join("\n")
}

fn mask_line(line: &str) -> String {
    let mut line = mask_addresses(line);
    let Some((any, places)) = PATTERNS.split_first() else { return line };
    if any.is_match(&line) {
        for place in places {
            if let Cow::Owned(masked) = place.replace_all(&line, "${1}***") {
                line = masked;
            }
        }
    }
    line
}

/// The part of [`mask`] for our own sentences, which have words such as "password:" without a secret.
pub(crate) fn mask_addresses(text: &str) -> String {
    let mut masked = String::new();
    let mut copied = 0;
    for span in secrets_in_addresses(text.as_bytes()).into_iter().filter(|span| !span.is_empty()) {
        // A password with a question mark also looks like the start of a query.
        if span.start >= copied {
            masked.push_str(&text[copied..span.start]);
            masked.push_str("***");
        }
        copied = span.end.max(copied);
    }
    masked + &text[copied..]
}

/// Whether an address in the text has a login, or a query that names a secret.
pub(crate) fn has_secret_address(text: &str) -> bool {
    let spans = secrets_in_addresses(text.as_bytes());
    spans.into_iter().any(|span| text[span.end..].starts_with('@') || names_secret(&text[span]))
}

/// The login and the query in `scheme://LOGIN@host/path?QUERY`, and the password in `user:PASSWORD@host`, in their order.
pub(crate) fn secrets_in_addresses(text: &[u8]) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    if !text.contains(&b'@') && !text.contains(&b'?') {
        return spans;
    }

    let mut start = 0;
    for word in text.split(|byte| byte.is_ascii_whitespace() || b"\"`".contains(byte)) {
        let found = secrets_in_word(word);
        spans.extend(found.into_iter().map(|span| start + span.start..start + span.end));
        start += word.len() + 1;
    }
    spans
}

fn secrets_in_word(word: &[u8]) -> Vec<Range<usize>> {
    let schemes = word.windows(3).enumerate().filter(|(_, three)| three == b"://");
    let starts: Vec<usize> = schemes.map(|(at, _)| at + 3).collect();
    let Some(&first) = starts.first() else { return Vec::from_iter(bare_password(word)) };

    let ends = starts[1..].iter().map(|next| next - 3).chain([word.len()]);
    let logins = starts
        .iter()
        .zip(ends)
        .filter_map(|(&start, end)| Some(start..start + login_length(word.get(start..end)?)?));
    let mut spans: Vec<Range<usize>> = logins.collect();

    // A password may have an apostrophe, so only one after the last login ends the address.
    let after_logins = spans.last().map_or(first, |login| login.end);
    let end = word[after_logins..]
        .iter()
        .position(|byte| *byte == b'\'')
        .map_or(word.len(), |at| after_logins + at);
    spans.extend(word[first..end].iter().position(|byte| *byte == b'?').map(|at| first + at + 1..end));
    spans.sort_by_key(|span| span.start);
    spans
}

/// The length of the login in what follows `://`.
fn login_length(address: &[u8]) -> Option<usize> {
    let at_sign = |part: &[u8]| part.iter().rposition(|byte| *byte == b'@');
    let authority = address.split(|byte| *byte == b'/').next()?;
    if let Some(length) = at_sign(authority) {
        return Some(length);
    }

    // In `user:20/24@host`, the text that looks like a port is half a password.
    let colon = authority.iter().rposition(|byte| *byte == b':')?;
    let host = String::from_utf8_lossy(&authority[..colon]);
    let is_host = host.starts_with('[') || host.parse::<IpAddr>().is_ok();
    let length = at_sign(address)?;
    let is_path = address[..length].ends_with(b"/") || is_digest(&address[length..]);

    let has_port = authority[colon + 1..].iter().all(u8::is_ascii_digit);
    (!(is_host || has_port && is_path)).then_some(length)
}

fn bare_password(word: &[u8]) -> Option<Range<usize>> {
    let end = word.iter().rposition(|byte| *byte == b'@')?;
    let colon = word[..end].iter().position(|byte| *byte == b':')?;
    let has_user = word[..colon].last().is_some_and(u8::is_ascii_alphanumeric);
    // As in `0::/user.slice/user@0.service`.
    let is_path = matches!(word[colon + 1], b':' | b'/');

    (has_user && !is_path && !is_digest(&word[end..])).then_some(colon + 1..end)
}

fn is_digest(text: &[u8]) -> bool {
    text.starts_with(b"@sha256:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_ways_to_write_a_password_are_masked() {
        assert_eq!(PATTERNS.len(), PLACES.len() + 1);
        let key = format!("client-key-data: {}", "poison".repeat(40));
        let logins = [
            "ops:poison@proxy:3128",
            "http://ops:poison@proxy:3128",
            "http://ops:it's-poison@proxy",
            "http://ops:2024/poison@proxy",
            "http://ops:poi/s?poison@proxy",
            "ldap://a:poison@h/x,ldap://b:poison@h/y",
            "https://poison@h/",
            "https://h/send?access_token=poison",
        ];
        let others = ["https://h/?key=poison", "https://h/a?X-Amz-Signature=poison", "MY_TOKEN=poison", &key];
        let places = ["{}", "A={}", "export A={}", "Environment={}", "  \"{}\",", "ssh -J '{}' h", "a {} b"];

        for value in logins.into_iter().chain(others) {
            for line in places.map(|place| place.replace("{}", value)) {
                assert!(!mask(&line).contains("poison"), "{line} -> {}", mask(&line));
            }
        }
        assert!(logins.into_iter().all(has_secret_address));
        for line in ["MY_TOKEN=a poison", "export AWS_SECRET_ACCESS_KEY=a poison", "  \"MY_TOKEN=a poison\","]
        {
            assert!(!mask(line).contains("poison"), "{line}");
        }
    }

    #[test]
    fn other_text_stays() {
        for line in [
            "KUBOARD_ENDPOINT=https://10.0.0.1:8443/a@b",
            "https://h:8443/@scope/a.tgz",
            "eipwork/kuboard:v3@sha256:0a0a",
            "git@host:path root@[fd00::1] eth0@if5:",
            "0::/user.slice/user@0.service",
            r#"{"user":"ana@example.com"}"#,
            "token expired",
        ] {
            assert_eq!((mask(line).as_str(), has_secret_address(line)), (line, false));
        }
        assert_eq!(mask("curl 'https://h/start?lang=zh' -s"), "curl 'https://h/start?***' -s");
    }
}
