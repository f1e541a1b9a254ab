//! Reads text files that people write: settings and policies, as whatever editor saved them.

use std::io::{self, ErrorKind};
use std::path::Path;

/// Reads a file as text. A byte order mark is no part of it, and with one UTF-16 is read too, which
/// editors on Windows write.
///
/// # Errors
///
/// When the file cannot be read. `InvalidData`, with the line, when it is in another charset, which
/// cannot be determined.
pub fn read(path: &Path) -> io::Result<String> {
    decode(std::fs::read(path)?)
}

/// For PEM, PINs and credentials, in which other charsets do no harm: converts UTF-16 to UTF-8, and
/// removes the byte order mark at the start of each line, where joined files have theirs.
#[must_use]
pub fn without_byte_order_marks(bytes: &[u8]) -> Vec<u8> {
    let is_utf_16 = matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    let decoded = is_utf_16.then(|| decode(bytes.to_vec()).ok()).flatten();
    let bytes = decoded.as_ref().map_or(bytes, String::as_bytes);
    // It never grows, for that would leave a copy of a secret.
    let mut text = Vec::with_capacity(bytes.len());
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        text.extend(line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line));
    }
    text
}

fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let sixteen = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = bytes.chunks(2).map(|pair| match pair {
            [one, other] => unit([*one, *other]),
            // Half a letter is none.
            _ => 0xd800,
        });
        let text: Result<String, _> = char::decode_utf16(units).collect();
        text.map_err(|_| io::Error::new(ErrorKind::InvalidData, "it is damaged UTF-16"))
    };
    match &*bytes {
        [0xef, 0xbb, 0xbf, text @ ..] => utf_8(text.to_vec()),
        [0xff, 0xfe, text @ ..] => sixteen(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => sixteen(text, u16::from_be_bytes),
        _ => utf_8(bytes),
    }
}

fn utf_8(bytes: Vec<u8>) -> io::Result<String> {
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = valid.iter().filter(|byte| **byte == b'\n').count() + 1;
        let problem = format!("line {line} is not UTF-8: save the file in that charset");
        io::Error::new(ErrorKind::InvalidData, problem)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_editors_save_is_read_and_another_charset_is_named_with_its_line() {
        let text = "# Störung\r\nid = \"edge\"\r\n";
        let with_mark = format!("\u{feff}{text}");
        let units = || with_mark.encode_utf16();
        for bytes in [
            text.as_bytes().to_vec(),
            with_mark.as_bytes().to_vec(),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(
                without_byte_order_marks(&bytes.repeat(2)),
                text.repeat(2).as_bytes()
            );
            assert_eq!(decode(bytes).unwrap(), text);
        }
        let error = decode(b"id = \"edge\"\n# St\xf6rung\n".to_vec()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        assert!(error.to_string().starts_with("line 2 "), "{error}");
        assert!(decode(b"\xff\xfea\0b".to_vec()).is_err());
    }
}
