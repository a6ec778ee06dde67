//! Reads files with a size limit: a path of the user may lead to a device, a pipe or a disk image.

use std::fs::File;
use std::io::{Error, ErrorKind, Read, Result};
use std::path::Path;

/// The content of a file; an error if it has more than `limit` bytes.
pub fn read(path: &Path, limit: usize) -> Result<Vec<u8>> {
    bounded(File::open(path)?, limit)
}

/// Everything from `source`; an error if it is more than `limit` bytes.
pub fn bounded(source: impl Read, limit: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > limit {
        return Err(Error::new(ErrorKind::FileTooLarge, format!("it has more than {limit} bytes")));
    }
    Ok(bytes)
}

/// Bytes as text; the error has the position of the first invalid byte.
pub fn text(bytes: Vec<u8>) -> Result<String> {
    String::from_utf8(bytes).map_err(|error| {
        let before = String::from_utf8_lossy(&error.as_bytes()[..error.utf8_error().valid_up_to()]);
        let line = before.split('\n').count();
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        Error::new(ErrorKind::InvalidData, format!("line {line}, column {column}: this is not UTF-8 text"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_files_are_refused() {
        assert_eq!(
            read(Path::new("/dev/zero"), 1000).unwrap_err().to_string(),
            "it has more than 1000 bytes"
        );
        assert_eq!(bounded(b"12".as_slice(), 2).unwrap(), b"12");
    }

    #[test]
    fn invalid_text_is_reported_with_its_position() {
        let error = text(b"a: \xc3\xa4\nb: \xc3\xa4\xff".to_vec()).unwrap_err();
        assert_eq!(error.to_string(), "line 2, column 5: this is not UTF-8 text");
    }
}
