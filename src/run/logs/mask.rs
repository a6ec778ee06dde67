//! Makes a logged line safe to print. The hosts have already masked the secrets that they store.

use std::borrow::Cow;
use std::collections::BTreeSet;

use regex::{Regex, RegexBuilder};

use crate::run::Secrets;
use crate::secret::{mask, with_words};

/// Longer lines are cut, in bytes. Docker splits lines at 16 KiB, and puts a time between the parts.
const MAX_LINE: usize = 8 * 1024;
/// Shorter secrets are masked only as whole words, as on the hosts.
const SHORT: usize = 6;

/// Escape sequences (CSI, strings such as OSC, short ones), other control characters except the tab, and marks that reorder text.
const CONTROLS: &str = concat!(
    r"(?:\x1b\[|\x{9b})[0-?]*[ -/]*[@-~]|\x1b[\]PX^_][^\x07\x1b]*(?:\x07|\x1b\\)|\x1b[ -/]*[0-~]|",
    r"[\x00-\x08\x0a-\x1f\x7f-\x{9f}\x{61c}\x{200e}\x{200f}\x{2028}-\x{202e}\x{2066}-\x{2069}]",
);

/// The secrets in a kubeconfig, a configuration of rclone or a private key. Their other words occur in ordinary lines.
const IN_FILES: &str =
    r#"(?im)(?:WORDS|pass|key)[a-z_-]*"? ?[=:] ?["']?([^\s"',]+)|^([A-Za-z0-9+/=]{16,})\r?$"#;

/// Removes control characters and secrets.
pub(super) struct LogMask {
    controls: Regex,
    /// The secrets of the inventory; `None` if it names none.
    values: Option<Regex>,
}

impl LogMask {
    /// The error may contain a secret.
    pub(super) fn new(secrets: &Secrets) -> Result<Self, regex::Error> {
        let mut values = Vec::from_iter(values(secrets)?);
        // Of two secrets with the same start, the longer one must match.
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        let patterns: Vec<String> = values.into_iter().map(pattern).collect();
        let values = RegexBuilder::new(&patterns.join("|")).size_limit(usize::MAX).build()?;
        Ok(Self { controls: Regex::new(CONTROLS)?, values: (!patterns.is_empty()).then_some(values) })
    }

    /// Masks before it cuts, so that no part of a secret remains.
    pub(super) fn apply(&self, line: &str) -> String {
        let mut text = self.controls.replace_all(line, "").into_owned();
        if let Some(values) = &self.values {
            replace(&mut text, values, "***");
        }
        let text = mask(&text);
        if text.len() > MAX_LINE {
            return format!("{} [cut]", &text[..text.floor_char_boundary(MAX_LINE)]);
        }
        text
    }
}

fn replace(text: &mut String, pattern: &Regex, replacement: &str) {
    if let Cow::Owned(replaced) = pattern.replace_all(text, replacement) {
        *text = replaced;
    }
}

/// The values of all secrets that the inventory names.
fn values(secrets: &Secrets) -> Result<BTreeSet<&str>, regex::Error> {
    let in_files = with_words(IN_FILES)?;
    let logins = secrets.logins.values().flat_map(|login| [&login.password, &login.sudo_password]).flatten();
    let mut values = BTreeSet::new();
    for secret in secrets.supplied.values().chain(logins) {
        let text = secret.reveal().trim_end();
        if text.contains('\n') || text.starts_with('{') {
            let found = in_files.captures_iter(text).filter_map(|found| found.get(1).or(found.get(2)));
            values.extend(found.map(|value| value.as_str()));
        }
        if !text.contains('\n') && !text.is_empty() {
            values.insert(text);
        }
    }
    Ok(values)
}

/// Matches the value, also if it is percent-encoded or has backslashes.
fn pattern(value: &str) -> String {
    let pattern: String = value.chars().map(forms).collect();
    format!("{}{pattern}{}", boundary(value, value.chars().next()), boundary(value, value.chars().last()))
}

fn boundary(value: &str, edge: Option<char>) -> &'static str {
    match edge {
        Some(edge) if value.len() < SHORT && edge.is_ascii_alphanumeric() => r"(?-u:\b)",
        _ => "",
    }
}

fn forms(character: char) -> String {
    let text = character.to_string();
    if character.is_ascii_alphanumeric() {
        return text;
    }
    let encoded: String = text.bytes().map(|byte| format!("%{byte:02x}")).collect();
    format!(r"(?:\\?{}|(?i-u:{encoded}))", regex::escape(&text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::HostName;
    use crate::run::LoginSecrets;
    use crate::secret::{SECRET_WORDS, Secret, SecretId};

    fn masked(line: &str) -> String {
        let mut secrets = Secrets::default();
        for (id, value) in [
            (SecretId::env("LDAP"), "p@ss\"w\u{f6}rd"),
            (SecretId::env("LONGER"), "p@ss\"w\u{f6}rd-2"),
            (SecretId::kubeconfig("lab"), "kind: Config\nusers:\n- user:\n    token: abc.def\n"),
            (
                SecretId::new(SecretId::TLS_KEY),
                "-----BEGIN KEY-----\r\nMIIEvQIBADANBgkq\r\n-----END KEY-----",
            ),
        ] {
            secrets.supplied.insert(id, Secret::new(value.to_owned()));
        }
        let login = LoginSecrets { password: None, sudo_password: Some(Secret::new("ops".to_owned())) };
        secrets.logins.insert(HostName::new("etcd1"), login);
        LogMask::new(&secrets).unwrap().apply(line)
    }

    #[test]
    fn secrets_of_the_inventory_are_masked_in_all_forms() {
        assert_eq!(masked("p@ss\"w\u{f6}rd-2 p@ss\\\"w\u{f6}rd p%40ss%22w%C3%B6rd"), "*** *** ***");
        assert_eq!(masked("kind: Config abc.\x1b[1mdef MIIEvQIBADANBgkq"), "kind: Config *** ***");
        assert_eq!(masked("ops stops"), "*** stops");
    }

    #[test]
    fn whole_value_is_masked_after_each_word() {
        for word in SECRET_WORDS {
            for form in [r#"_X="one two" end"#, "='one two' end", "   : one end", r#"": "one \" two", end"#] {
                let line = masked(&format!("{}{form}", word.to_uppercase()));
                assert!(!line.contains("one") && !line.contains("two") && line.ends_with("end"), "{line}");
            }
        }
        assert_eq!(masked("Authorization: Basic b25lOnR3bw== end"), "Authorization: Basic *** end");
    }

    #[test]
    fn former_secrets_are_masked_by_their_place() {
        let lines = [
            "使用环境变量中的 KUBOARD_SSO_CLIENT_SECRET: former",
            "设置 KuboardAdmin 的默认密码（仅第一次启动时设置） former one",
            "QuestDB连接参数: postgresql://admin:former@former@10.0.0.1:8812/qdb",
            r#"{"initial-cluster-token":"former","variable-name":"ETCD_TOKEN","variable-value":"former"}"#,
            "token expired at http://10.0.0.1:80/a@b",
        ];
        expect_test::expect![[r#"
            使用环境变量中的 KUBOARD_SSO_CLIENT_SECRET: ***
            设置 KuboardAdmin 的默认密码（仅第一次启动时设置） ***
            QuestDB连接参数: postgresql://***@10.0.0.1:8812/qdb
            {"initial-cluster-token":"***","variable-name":"ETCD_TOKEN","variable-value":"***"}
            token expired at http://10.0.0.1:80/a@b"#]]
        .assert_eq(&lines.map(masked).join("\n"));
    }

    #[test]
    fn control_characters_are_removed() {
        let line = "\x1b[31ma\x1b]0;title\x07b\u{9b}2Jc\x1bcd\u{202e}\u{200f}e\r\0\u{85}\t\u{4e2d}\x1b";
        assert_eq!(masked(line), "abcde\t\u{4e2d}");
    }

    #[test]
    fn long_line_is_cut_after_masking() {
        let start = "x ".repeat(MAX_LINE / 2 - 2);
        assert_eq!(masked(&format!("{start}abc.def\u{4e2d}")), format!("{start}*** [cut]"));
    }
}
