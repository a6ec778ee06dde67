//! Finds mistakes in the layout of PEM text. OpenSSL skips such a block or stops at it, and HAProxy does not say why.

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
const OWN_LINES: &str = "write each `-----BEGIN …-----` and `-----END …-----` on a line of its own";
const COPY_AGAIN: &str = "copy the file again, with the line `-----END …-----` of each block";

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
                return found(format!("line {number} is empty, inside a block"), "remove the empty lines");
            }
            // An empty line may follow headers such as `Proc-Type: 4,ENCRYPTED`.
            block.has_data |= !content.is_empty() && !content.contains(':');
            continue;
        };

        if content != line {
            return found(
                format!("line {number} is indented"),
                "remove the spaces at the start of all lines",
            );
        }
        let label = match marker.split_once(DASHES) {
            Some((label, "")) => label,
            Some((_, rest)) if rest.contains(BEGIN) && content.starts_with(END) => {
                return found(format!("line {number} has END and BEGIN on one line"), OWN_LINES);
            }
            _ => return found(format!("line {number} does not end after its BEGIN or END"), OWN_LINES),
        };

        match open.take() {
            Some(block) if content.starts_with(BEGIN) => return found(without_end(&block), COPY_AGAIN),
            Some(_) => follows_complete |= label.ends_with(kind),
            None if content.starts_with(BEGIN) => open = Some(OpenBlock { line: number, has_data: false }),
            None => return found(format!("the END in line {number} has no BEGIN"), OWN_LINES),
        }
    }

    match open {
        Some(block) => Some(PemFlaw { cause: without_end(&block), hint: COPY_AGAIN, follows_complete }),
        None if follows_complete => None,
        None => {
            let cause = format!("no line starts with the BEGIN of a {}", kind.to_lowercase());
            Some(PemFlaw { cause, hint: OWN_LINES, follows_complete })
        }
    }
}

fn without_end(block: &OpenBlock) -> String {
    format!("the BEGIN in line {} has no END", block.line)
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
            (BLOCK.trim_end().to_owned() + BLOCK, "line 4 has END and BEGIN on one line", false),
            (indented.clone(), "line 1 is indented", false),
            (format!("{BLOCK}{indented}"), "line 5 is indented", true),
            (BLOCK.replace('\n', " "), "line 1 does not end after its BEGIN or END", false),
            (BLOCK.replace('\n', "\n\n"), "line 4 is empty, inside a block", false),
            (format!("{cut}{BLOCK}"), "the BEGIN in line 1 has no END", false),
            (format!("{BLOCK}{cut}"), "the BEGIN in line 5 has no END", true),
            (format!("tls.crt: {BLOCK}"), "the END in line 4 has no BEGIN", false),
            (format!("{BLOCK:?}"), "no line starts with the BEGIN of a certificate", false),
        ] {
            let flaw = flaw(&text, "CERTIFICATE").unwrap();
            assert_eq!((flaw.cause.as_str(), flaw.follows_complete), (cause, follows_complete), "{text}");
        }
    }
}
