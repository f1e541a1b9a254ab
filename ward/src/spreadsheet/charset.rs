//! The charsets in which spreadsheets save text. Unlike settings files, whose charset is never
//! guessed, a table that is not Unicode is read as Windows-1252.

/// The text of a file, without a byte order mark.
///
/// # Errors
/// What to do about a file that is not text.
pub(super) fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    let text = match bytes {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            return Err("it is a workbook: open it, and save the sheet as CSV");
        }
        [0xff, 0xfe, text @ ..] => utf_16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf_16(text, u16::from_be_bytes),
        [1..=255, 0, ..] => utf_16(bytes, u16::from_le_bytes),
        [0, 1..=255, ..] => utf_16(bytes, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => Some(match str::from_utf8(text) {
            Ok(text) => text.to_owned(),
            Err(_) => text.iter().copied().map(windows_1252).collect(),
        }),
    };
    let text = text.filter(|text| !text.contains('\0'));
    text.ok_or("it is not text: save the sheet as CSV in UTF-8")
}

fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else {
        return None;
    };
    let letters = char::decode_utf16(pairs.iter().copied().map(unit));
    letters.collect::<Result<_, _>>().ok()
}

/// Latin-1, but for the bytes 0x80 to 0x9f.
fn windows_1252(byte: u8) -> char {
    const FROM_0X80: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";
    let index = byte.checked_sub(0x80).map(usize::from);
    let letter = index.and_then(|index| FROM_0X80.chars().nth(index));
    letter.unwrap_or(char::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_the_same_in_every_charset() {
        let text = "Röntgen – Ÿ€";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            b"R\xf6ntgen \x96 \x9f\x80".to_vec(),
        ] {
            assert_eq!(decode(&bytes).unwrap(), text);
        }
        assert!(decode(b"PK\x03\x04").unwrap_err().contains("workbook"));
        assert!(decode(b"\xff\xfea\0b").is_err());
    }
}
