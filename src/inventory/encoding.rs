//! Turns the bytes of a user's file into text: UTF-8, unless a byte order mark (BOM) says UTF-16.
//!
//! Valid UTF-8 keeps its bytes, also `\r\n`: hosts get keys and certificates as they are, and other bytes would restart services. Only
//! byte order marks are removed, and the line ends of a file that has only `\r` are replaced.

use crate::language::{choose, tr};

const BOM: char = '\u{feff}';

/// Why bytes are not text. No message contains a part of them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotText {
    #[error("{}", tr!("the text is not UTF-8, so line {line} cannot be decoded", "文本不是 UTF-8 编码，第 {line} 行无法解码"))]
    Encoding { line: usize },
    #[error(
        "{}",
        choose("it is a binary certificate or key (DER or PFX)", "文件是二进制的证书或私钥（DER 或 PFX）")
    )]
    Der,
}

impl NotText {
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Encoding { .. } => choose("save the file as UTF-8", "请把文件另存为 UTF-8"),
            Self::Der => choose(
                "convert it to PEM. For DER:\n  openssl x509 -inform der -in FILE -out certificate.pem\n  \
                 openssl pkey -inform der -in FILE -out key.pem\nfor PFX:\n  \
                 openssl pkcs12 -in FILE -nokeys -out certificate.pem\n  openssl pkcs12 -in FILE -nocerts -nodes -out key.pem",
                "请把它转换为 PEM。DER 格式：\n  openssl x509 -inform der -in FILE -out certificate.pem\n  \
                 openssl pkey -inform der -in FILE -out key.pem\nPFX 格式：\n  \
                 openssl pkcs12 -in FILE -nokeys -out certificate.pem\n  openssl pkcs12 -in FILE -nocerts -nodes -out key.pem",
            ),
        }
    }
}

/// The text of a file whose comments may be in any encoding.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, NotText> {
    decode_checking(bytes, without_comment)
}

/// A password has no comments.
pub(crate) fn decode_password(bytes: &[u8]) -> Result<String, NotText> {
    decode_checking(bytes, |line| line)
}

/// The text of a file in which only ASCII matters.
pub(crate) fn decode_lossy(bytes: &[u8]) -> String {
    cleaned(&encoding_rs::UTF_8.decode(bytes).0)
}

/// `content` returns the part of a line that must be readable.
fn decode_checking(bytes: &[u8], content: fn(&str) -> &str) -> Result<String, NotText> {
    let (text, _, is_other_encoding) = encoding_rs::UTF_8.decode(bytes);
    // The header of a sequence of ASN.1, with a length of 128 bytes or more, or before the version of a key.
    if is_other_encoding && matches!(bytes, [0x30, 0x80..=0x83, ..] | [0x30, _, 2, 1, ..]) {
        return Err(NotText::Der);
    }

    let text = cleaned(&text);
    if !is_other_encoding && !text.contains('\0') {
        return Ok(text);
    }

    // Some GBK is also valid UTF-8, with another meaning. So only ASCII can be trusted in such a file.
    let is_garbled = |c: char| is_other_encoding && !c.is_ascii();
    match text.lines().position(|line| line.contains('\0') || content(line).contains(is_garbled)) {
        Some(index) => Err(NotText::Encoding { line: index + 1 }),
        None => Ok(text.replace(is_garbled, "?")),
    }
}

/// For YAML and INI. A `#` after an open quote belongs to a value.
fn without_comment(line: &str) -> &str {
    if line.trim_start().starts_with(['#', ';']) {
        return "";
    }

    let is_closed =
        |text: &str| ['"', '\''].iter().all(|quote| text.matches(*quote).count().is_multiple_of(2));
    let mut starts =
        line.match_indices('#').map(|(at, _)| &line[..at]).filter(|before| before.ends_with([' ', '\t']));
    starts.next().filter(|before| is_closed(before)).unwrap_or(line)
}

/// `cat` of several files leaves a BOM at the start of later lines.
fn cleaned(text: &str) -> String {
    let text = if text.contains('\n') { text } else { &text.replace('\r', "\n") };
    text.split_inclusive('\n').map(|line| line.trim_start_matches(BOM)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# 生产集群，勿改\nname: 运维\n";

    fn gbk(text: &str) -> Vec<u8> {
        encoding_rs::GBK.encode(text).0.into_owned()
    }

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn byte_order_mark_selects_the_encoding() {
        let marked = format!("{BOM}{TEXT}");
        for bytes in [utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into()] {
            assert_eq!(decode(&bytes).unwrap(), TEXT);
        }
    }

    #[test]
    fn utf8_keeps_its_bytes() {
        for text in ["a\r\nb\r\n", "a\rb\n", " a \n\n", "a\u{feff}b", "密码", "\u{fffd}", ""] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
        }
    }

    #[test]
    fn marks_of_joined_files_and_old_line_ends_are_removed() {
        assert_eq!(decode("\u{feff}\u{feff}a\r\n\u{feff}b\n".as_bytes()).unwrap(), "a\r\nb\n");
        assert_eq!(decode(b"a\rb\r").unwrap(), "a\nb\n");
    }

    #[test]
    fn comments_may_have_any_encoding() {
        let text = decode(&gbk("# 生产\na: 'b' # 集群\n  ; 勿改\n")).unwrap();
        assert_eq!(text.replace('?', ""), "# \na: 'b' # \n  ; \n");
        assert_eq!(decode(b"# M\xfcller\n").unwrap(), "# M?ller\n");
    }

    #[test]
    fn values_in_other_encodings_are_refused_with_their_line() {
        assert!(str::from_utf8(&gbk("系统")).is_ok());
        for line in ["name: 运维", "name: 系统", "name: a#运维", "name: 'a # 运维'", "name：a"] {
            assert_eq!(
                decode(&gbk(&format!("# 生产\n{line}\n"))),
                Err(NotText::Encoding { line: 2 }),
                "{line}"
            );
        }
        assert_eq!(decode_password(&gbk("#密码")), Err(NotText::Encoding { line: 1 }));
        for bytes in
            [&utf16(TEXT, u16::to_le_bytes)[..], b"\xff\xfe\0\0a\0\0\0", b"\xff\xfea\0b", b"\x1f\x8b\x08\0"]
        {
            assert_eq!(decode(bytes), Err(NotText::Encoding { line: 1 }));
        }
    }

    #[test]
    fn binary_certificates_and_keys_are_named() {
        for bytes in [b"\x30\x82\x01\xb3\x30\x82\x01\x59", b"\x30\x77\x02\x01\x01\x04\x20\xc9"] {
            assert_eq!(decode(bytes), Err(NotText::Der));
        }
    }
}
