//! Reads text files that people write: settings and policies, as whatever editor saved them.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// Reads a file as text. A byte order mark is no part of it, and with one UTF-16 is read too, which
/// editors on Windows write.
///
/// # Errors
///
/// As [`read_bytes`]. `InvalidData`, with the line, when it is in another charset, which cannot be
/// determined.
pub fn read(path: &Path) -> io::Result<String> {
    decode(read_bytes(path)?)
}

/// Reads a file of settings, certificates or keys as it is.
///
/// # Errors
///
/// When the file cannot be read. `FileTooLarge` when it has more than any such file has.
pub fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let too_large = || {
        let mib = FILE_BYTES_MAX >> 20;
        let problem = format!("it has more than {mib} MiB; check that it is the right file");
        io::Error::new(ErrorKind::FileTooLarge, problem)
    };
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    if size > FILE_BYTES_MAX {
        return Err(too_large());
    }

    // A buffer that grows leaves copies of a secret. A pipe or a device states no size.
    let mut bytes = Vec::with_capacity(size as usize);
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(too_large());
    }
    Ok(bytes)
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

/// Enough for a gateway's settings with tens of thousands of routes.
const FILE_BYTES_MAX: u64 = 32 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_huge_or_endless_file_is_refused() {
        let huge = tempfile::NamedTempFile::new().unwrap();
        huge.as_file().set_len(8 << 30).unwrap();
        for path in [huge.path(), Path::new("/dev/zero")] {
            assert_eq!(read(path).unwrap_err().kind(), ErrorKind::FileTooLarge);
        }
    }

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
