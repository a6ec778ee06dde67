//! Finds mistakes in the layout of PEM text. OpenSSL skips such a block or stops at it, and HAProxy does not say why.

use crate::language::{Text, choose, tr};

/// The first place at which PEM text cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PemFlaw {
    /// What is wrong, with its line. It contains no part of the text.
    pub cause: String,
    /// What the user does next.
    pub hint: &'static str,
    /// Whether a complete block of the wanted kind comes before it, so that programs can use the text in part.
    pub follows_complete: bool,
}

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
const OWN_LINES: Text = Text(
    "put each `-----BEGIN …-----` and `-----END …-----` on a line of its own",
    "每个 `-----BEGIN …-----` 和 `-----END …-----` 都要单独占一行",
);
const COPY_AGAIN: Text = Text(
    "copy the file again, including the `-----END …-----` line of each block",
    "请重新复制文件，不要漏掉每一段的 `-----END …-----` 行",
);

/// A block whose END has not come yet.
struct OpenBlock {
    line: usize,
    has_data: bool,
}

/// Checks the layout. `kind` is the end of the wanted label: `CERTIFICATE` or `PRIVATE KEY`.
pub(crate) fn flaw(text: &str, kind: &str) -> Option<PemFlaw> {
    let mut open: Option<OpenBlock> = None;
    let mut follows_complete = false;

    for (line, number) in text.lines().map(str::trim_end).zip(1..) {
        let found = |cause: String, hint| Some(PemFlaw { cause, hint, follows_complete });
        let content = line.trim_start();
        let Some(marker) = content.strip_prefix(BEGIN).or_else(|| content.strip_prefix(END)) else {
            let Some(block) = &mut open else { continue };
            if content.is_empty() && block.has_data {
                return found(
                    tr!(
                        "line {number} is an empty line inside a block",
                        "第 {number} 行是 BEGIN 和 END 之间的空行"
                    ),
                    choose("remove the empty lines", "请删除空行"),
                );
            }
            // An empty line may follow headers such as `Proc-Type: 4,ENCRYPTED`.
            block.has_data |= !content.is_empty() && !content.contains(':');
            continue;
        };

        if content != line {
            return found(
                tr!("line {number} is indented", "第 {number} 行有缩进"),
                choose("remove the spaces at the start of all lines", "请删除各行开头的空格"),
            );
        }
        let label = match marker.split_once(DASHES) {
            Some((label, "")) => label,
            Some((_, rest)) if rest.contains(BEGIN) && content.starts_with(END) => {
                return found(
                    tr!("line {number} contains both END and BEGIN", "第 {number} 行同时含有 END 和 BEGIN"),
                    OWN_LINES.get(),
                );
            }
            _ => {
                return found(
                    tr!(
                        "line {number} does not end with the dashes that close its BEGIN or END marker",
                        "第 {number} 行没有在 BEGIN 或 END 标记之后结束"
                    ),
                    OWN_LINES.get(),
                );
            }
        };

        match open.take() {
            Some(block) if content.starts_with(BEGIN) => return found(without_end(&block), COPY_AGAIN.get()),
            Some(_) => follows_complete |= label.ends_with(kind),
            None if content.starts_with(BEGIN) => open = Some(OpenBlock { line: number, has_data: false }),
            None => {
                return found(
                    tr!(
                        "the END on line {number} has no matching BEGIN",
                        "第 {number} 行的 END 没有对应的 BEGIN"
                    ),
                    OWN_LINES.get(),
                );
            }
        }
    }

    match open {
        Some(block) => Some(PemFlaw { cause: without_end(&block), hint: COPY_AGAIN.get(), follows_complete }),
        None if follows_complete => None,
        None => {
            let cause = tr!(
                "no line starts with the BEGIN marker of a {}",
                "没有以 `{}` 的 BEGIN 标记开头的行",
                kind.to_lowercase()
            );
            Some(PemFlaw { cause, hint: OWN_LINES.get(), follows_complete })
        }
    }
}

fn without_end(block: &OpenBlock) -> String {
    tr!("the BEGIN on line {} has no matching END", "第 {} 行的 BEGIN 没有对应的 END", block.line)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN CERTIFICATE-----\nMII\nAAA\n-----END CERTIFICATE-----\n";

    #[test]
    fn layouts_that_openssl_reads_are_accepted() {
        for text in [
            BLOCK.repeat(3),
            BLOCK.replace('\n', "\r\n"),
            BLOCK.replace('\n', "  \n"),
            BLOCK.replace("MII", "  MII"),
            BLOCK.trim_end().to_owned(),
            format!("Bag Attributes\n    friendlyName: a\n{BLOCK}\n\n# -----BEGIN of the issuer\n{BLOCK}"),
        ] {
            assert_eq!(flaw(&text, "CERTIFICATE"), None, "{text}");
        }
    }

    #[test]
    fn flaws_are_named_with_their_line() {
        let indented = format!("  {}", BLOCK.replace('\n', "\n  "));
        let cut = "-----BEGIN CERTIFICATE-----\nMII\n";
        for (text, cause, follows_complete) in [
            (BLOCK.trim_end().to_owned() + BLOCK, "line 4 contains both END and BEGIN", false),
            (indented.clone(), "line 1 is indented", false),
            (format!("{BLOCK}{indented}"), "line 5 is indented", true),
            (
                BLOCK.replace('\n', " "),
                "line 1 does not end with the dashes that close its BEGIN or END marker",
                false,
            ),
            (BLOCK.replace('\n', "\n\n"), "line 4 is an empty line inside a block", false),
            (format!("{cut}{BLOCK}"), "the BEGIN on line 1 has no matching END", false),
            (format!("{BLOCK}{cut}"), "the BEGIN on line 5 has no matching END", true),
            (format!("tls.crt: {BLOCK}"), "the END on line 4 has no matching BEGIN", false),
            (format!("{BLOCK:?}"), "no line starts with the BEGIN marker of a certificate", false),
        ] {
            let flaw = flaw(&text, "CERTIFICATE").unwrap();
            assert_eq!((flaw.cause.as_str(), flaw.follows_complete), (cause, follows_complete), "{text}");
        }
    }
}
