//! Names of applications, as text that can be listed, compared and written in settings, whatever
//! their charset: neither DICOM's titles nor the beginning of an HL7 message have one.

use std::fmt::Write as _;

/// A name without its padding, which is blanks around it and NULs behind it; `None` where nothing
/// is left.
///
/// It is read as UTF-8 if it is valid, and as ISO 8859-1 otherwise. Whatever is then no letter, no
/// digit and not of ASCII is written as its bytes, `\x8F`, and so is a backslash: two names of one
/// charset are two texts, and none can control a terminal.
pub(crate) fn readable(bytes: &[u8]) -> Option<String> {
    let end = bytes.iter().rposition(|byte| !matches!(byte, 0 | b' '))? + 1;
    let begin = bytes.iter().position(|byte| *byte != b' ')?;
    let bytes = &bytes[begin..end];
    let mut text = String::new();
    match std::str::from_utf8(bytes) {
        Ok(name) => name.char_indices().for_each(|(at, letter)| {
            add(&mut text, letter, &bytes[at..at + letter.len_utf8()]);
        }),
        Err(_) => bytes.iter().for_each(|byte| {
            add(&mut text, char::from(*byte), &[*byte]);
        }),
    }
    Some(text)
}

/// Whether a letter of a name is written as it is.
pub(crate) fn is_plain(letter: char) -> bool {
    letter != '\\' && (matches!(letter, ' '..='~') || letter.is_alphanumeric())
}

fn add(text: &mut String, letter: char, bytes: &[u8]) {
    if is_plain(letter) {
        return text.push(letter);
    }
    for byte in bytes {
        write!(text, "\\x{byte:02X}").expect("a string takes what is written to it");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutations: only blanks are padding; bytes that are not UTF-8 are no name.
    #[test]
    fn padding_is_no_part_of_a_name() {
        for (bytes, text) in [
            (&b"MEDISON         "[..], Some("MEDISON")),
            (b"MEDISON\0\0\0\0\0\0\0\0\0", Some("MEDISON")),
            (b"  CT 1 \0\0 ", Some("CT 1")),
            (b"R\xd6NTGEN", Some("RÖNTGEN")),
            ("RÖNTGEN\0".as_bytes(), Some("RÖNTGEN")),
            ("УЗИ-1".as_bytes(), Some("УЗИ-1")),
            // Shift JIS; what a server makes of it is not known here.
            (b"\x83\x8c\x83\x93", Some(r"\x83\x8C\x83\x93")),
            (b"CT\0OLD", Some(r"CT\x00OLD")),
            (b"A\\B\x1b[2J", Some(r"A\x5CB\x1B[2J")),
            ("A\u{202e}B".as_bytes(), Some(r"A\xE2\x80\xAEB")),
            (&[0; 16], None),
            (b"                ", None),
            (b"", None),
        ] {
            assert_eq!(readable(bytes).as_deref(), text, "{bytes:?}");
        }
    }
}
