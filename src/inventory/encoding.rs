//! Turns the bytes of a user's file into text, however an editor saved it.
//!
//! Valid UTF-8 keeps its bytes, also `\r\n`: hosts get keys and certificates as they are, and other bytes would restart services. Only
//! byte order marks (BOM) are removed, and the line ends of a file that has only `\r` are replaced.

use encoding_rs::{Encoding, GBK, UTF_16BE, UTF_16LE};

use crate::language::{choose, tr};

const BOM: char = '\u{feff}';
const SAVE_AS_UTF8: &str = "save the file as UTF-8";

/// Why bytes are not text. No message contains a part of them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotText {
    #[error("{}", tr!("line {line}, column {column}: this is not UTF-8 text", "第 {line} 行第 {column} 列：不是 UTF-8 文本"))]
    Encoding { line: usize, column: usize },
    #[error("{}", choose("it is either damaged UTF-16 or UTF-32", "文件是损坏的 UTF-16，或者是 UTF-32"))]
    Utf16,
    #[error("{}", choose("it is a binary certificate or key (DER)", "文件是二进制的证书或私钥（DER）"))]
    Der,
    #[error(
        "{}",
        choose("it is a binary certificate archive (PFX, PKCS#12)", "文件是二进制的证书包（PFX、PKCS#12）")
    )]
    Pfx,
    #[error("{}", choose("it is a binary file", "这是二进制文件"))]
    Binary,
}

impl NotText {
    /// Says what the user does next.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Encoding { .. } | Self::Utf16 => choose(SAVE_AS_UTF8, "请把文件另存为 UTF-8"),
            Self::Der => choose(
                "convert the certificate or key to PEM:\n  openssl x509 -inform der -in FILE -out certificate.pem\n  openssl pkey -inform der -in FILE -out key.pem",
                "请把证书或私钥转换为 PEM：\n  openssl x509 -inform der -in FILE -out certificate.pem\n  openssl pkey -inform der -in FILE -out key.pem",
            ),
            Self::Pfx => choose(
                "extract the certificates and the key as PEM:\n  openssl pkcs12 -in FILE -nokeys -out certificate.pem\n  \
                 openssl pkcs12 -in FILE -nocerts -nodes -out key.pem",
                "请把证书和私钥导出为 PEM：\n  openssl pkcs12 -in FILE -nokeys -out certificate.pem\n  openssl pkcs12 -in FILE -nocerts -nodes -out key.pem",
            ),
            Self::Binary => choose("check that this is the right file", "请确认没有选错文件"),
        }
    }

    /// The position of the first byte that is not UTF-8.
    pub fn at_first_invalid(bytes: &[u8]) -> Self {
        let before = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        let line = before.split('\n').count();
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        Self::Encoding { line, column }
    }
}

/// Decodes UTF-8, UTF-16 or GBK.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, NotText> {
    if let Some(text) = unmarked_utf16(bytes) {
        return Ok(cleaned(text));
    }
    decode_without_guess(bytes).or_else(|error| match error {
        NotText::Encoding { .. } => chinese(bytes).map(cleaned).ok_or(error),
        _ => Err(error),
    })
}

/// Decodes UTF-8, or UTF-16 with a BOM. This is for passwords, where nobody would see a wrong guess.
pub(crate) fn decode_without_guess(bytes: &[u8]) -> Result<String, NotText> {
    if let Some((encoding, _)) = Encoding::for_bom(bytes)
        && [UTF_16LE, UTF_16BE].contains(&encoding)
    {
        return utf16(encoding, bytes).map(cleaned).ok_or(NotText::Utf16);
    }
    match str::from_utf8(bytes) {
        Ok(text) => Ok(cleaned(text.to_owned())),
        Err(_) => Err(binary(bytes).unwrap_or_else(|| NotText::at_first_invalid(bytes))),
    }
}

/// Like [`decode`], for files of programs that allow comments in any encoding: other bytes become U+FFFD.
pub(crate) fn decode_lossy(bytes: &[u8]) -> String {
    decode(bytes).unwrap_or_else(|_| cleaned(String::from_utf8_lossy(bytes).into_owned()))
}

fn strictly(encoding: &'static Encoding, bytes: &[u8]) -> Option<String> {
    encoding.decode_without_bom_handling_and_without_replacement(bytes).map(Into::into)
}

fn utf16(encoding: &'static Encoding, bytes: &[u8]) -> Option<String> {
    strictly(encoding, bytes).filter(|text| !text.contains('\0'))
}

/// UTF-16 without a BOM, if it starts with an ASCII character. YAML 1.2 has the same rule (section 5.2).
fn unmarked_utf16(bytes: &[u8]) -> Option<String> {
    match bytes {
        [1..=0x7f, 0, ..] => utf16(UTF_16LE, bytes),
        [0, 1..=0x7f, ..] => utf16(UTF_16BE, bytes),
        _ => None,
    }
}

/// The text if it is Chinese in GBK. Much of Latin-1 and of UTF-8 is valid GBK too, so validity is not enough.
fn chinese(bytes: &[u8]) -> Option<String> {
    let has_utf8_chinese = |line: &[u8]| str::from_utf8(line).is_ok_and(|line| line.chars().any(is_han));
    if bytes.split(|byte| *byte == b'\n').any(has_utf8_chinese) {
        return None;
    }
    let text = strictly(GBK, bytes)?;
    let characters = text.chars().filter(|c| !c.is_ascii()).count();
    // Both bytes of a common character (GB 2312) are above 0xa0. In Latin-1, an ASCII letter follows most accented ones.
    let common: usize = bytes.split(|byte| *byte <= 0xa0).map(|run| run.len() / 2).sum();
    (2 * common > characters).then_some(text)
}

fn is_han(c: char) -> bool {
    ('\u{4e00}'..='\u{9fff}').contains(&c)
}

/// The kind of file, if it has control bytes that no text has.
fn binary(bytes: &[u8]) -> Option<NotText> {
    if !bytes.iter().any(|byte| *byte < b'\t') {
        return None;
    }
    // Both are a sequence of ASN.1. That of PKCS#12 starts with the version, 3 (RFC 7292, section 4).
    let [0x30, length, rest @ ..] = bytes else { return Some(NotText::Binary) };
    let content = rest.get(usize::from(length.saturating_sub(0x80))..).unwrap_or_default();
    Some(if content.starts_with(&[2, 1, 3]) { NotText::Pfx } else { NotText::Der })
}

/// `cat` of several files leaves a BOM at the start of later lines.
fn cleaned(mut text: String) -> String {
    if text.contains('\r') && !text.contains('\n') {
        text = text.replace('\r', "\n");
    }
    if text.contains(BOM) {
        text = text.split_inclusive('\n').map(|line| line.trim_start_matches(BOM)).collect();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# 生产集群，勿改\nname: 运维\n";

    fn gbk(text: &str) -> Vec<u8> {
        GBK.encode(text).0.into_owned()
    }

    #[test]
    fn all_encodings_give_the_same_text() {
        let marked = format!("{BOM}{TEXT}");
        let little = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        let big = |text: &str| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<_>>();
        for bytes in
            [marked.clone().into_bytes(), little(&marked), big(&marked), TEXT.replace('\n', "\r").into()]
        {
            assert_eq!(decode(&bytes).unwrap(), TEXT);
            assert_eq!(decode_without_guess(&bytes).unwrap(), TEXT);
        }
        for bytes in [gbk(TEXT), little(TEXT), big(TEXT)] {
            assert_eq!(decode(&bytes).unwrap(), TEXT);
            assert!(decode_without_guess(&bytes).is_err());
        }
    }

    #[test]
    fn utf8_keeps_its_bytes() {
        for text in ["a\r\nb\r\n", "a\rb\n", " a \n\n", "a\u{feff}b", "密码", ""] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
        }
    }

    #[test]
    fn marks_of_joined_files_are_removed() {
        assert_eq!(decode("\u{feff}\u{feff}a\r\n\u{feff}b\n".as_bytes()).unwrap(), "a\r\nb\n");
    }

    #[test]
    fn other_encodings_are_not_mistaken_for_gbk() {
        let latin1 = b"a: b\nname: M\xfcller\n";
        assert!(strictly(GBK, latin1).is_some());
        assert_eq!(decode(latin1), Err(NotText::Encoding { line: 2, column: 8 }));
        assert_eq!(decode_lossy(latin1), "a: b\nname: M\u{fffd}ller\n");
        let mixed = ["name: 管理\n# ".as_bytes(), &gbk("生产集群的管理员")].concat();
        assert!(strictly(GBK, &mixed).is_some());
        assert!(matches!(decode(&mixed), Err(NotText::Encoding { line: 2, .. })));
        assert_eq!(decode(b"\xff\xfe\0\0a\0\0\0"), Err(NotText::Utf16));
        assert_eq!(decode(b"\xff\xfea\0b"), Err(NotText::Utf16));
    }

    #[test]
    fn binary_files_are_named() {
        assert_eq!(decode(b"\x30\x82\x01\xb3\x30\x82\x01\x59"), Err(NotText::Der));
        assert_eq!(decode(b"\x30\x77\x02\x01\x01\x04\x20\xc9"), Err(NotText::Der));
        assert_eq!(decode(b"\x30\x82\x04\x11\x02\x01\x03\x30"), Err(NotText::Pfx));
        assert_eq!(decode(b"\x30\x80\x02\x01\x03\x30"), Err(NotText::Pfx));
        assert_eq!(decode(b"\x1f\x8b\x08\0"), Err(NotText::Binary));
    }
}
