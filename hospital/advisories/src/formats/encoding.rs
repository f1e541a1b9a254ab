//! From the bytes of a file to its text: gzip (RFC 1952), byte order marks, UTF-16.

use std::borrow::Cow;

use miniz_oxide::inflate::{TINFLStatus, decompress_to_vec_with_limit};

use crate::limits::FILE_BYTES_MAX;
use crate::model::ParseError;

/// Bytes that are no UTF-8 are read as Latin-1, as editors on Windows save them.
pub(super) fn decode(content: &[u8]) -> Result<Cow<'_, str>, ParseError> {
    if content.len() > FILE_BYTES_MAX {
        return Err(too_large());
    }
    match content {
        [0x1f, 0x8b, ..] => Ok(Cow::Owned(text(&inflate(content)?).into_owned())),
        [b'P', b'K', 3, 4, ..] => Err(ParseError::new(
            "the file is a ZIP archive; unpack it first",
        )),
        _ => Ok(text(content)),
    }
}

fn text(content: &[u8]) -> Cow<'_, str> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = bytes.as_chunks().0.iter().copied().map(unit);
        let letters = char::decode_utf16(units);
        Cow::Owned(
            letters
                .map(|it| it.unwrap_or(char::REPLACEMENT_CHARACTER))
                .collect(),
        )
    };
    match content {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [1..=0x7f, 0, ..] => utf16(content, u16::from_le_bytes),
        [0, 1..=0x7f, ..] => utf16(content, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => match str::from_utf8(rest) {
            Ok(text) => Cow::Borrowed(text),
            Err(_) => Cow::Owned(rest.iter().copied().map(char::from).collect()),
        },
    }
}

fn inflate(content: &[u8]) -> Result<Vec<u8>, ParseError> {
    let damaged = || ParseError::new("the gzip file is damaged or truncated; download it again");
    let (stream, trailer) = body(content)
        .and_then(<[u8]>::split_last_chunk::<8>)
        .ok_or_else(damaged)?;
    let inflated = decompress_to_vec_with_limit(stream, FILE_BYTES_MAX);
    let inflated = inflated.map_err(|error| {
        if error.status == TINFLStatus::HasMoreOutput {
            too_large()
        } else {
            damaged()
        }
    })?;
    if trailer[..4] == crc32fast::hash(&inflated).to_le_bytes() {
        Ok(inflated)
    } else {
        Err(damaged())
    }
}

fn body(content: &[u8]) -> Option<&[u8]> {
    const CHECKSUM: u8 = 2;
    const EXTRA: u8 = 4;
    const NAME: u8 = 8;
    const COMMENT: u8 = 16;
    let (header, mut rest) = content.split_first_chunk::<10>()?;
    let has = |flag: u8| header[3] & flag != 0;
    if has(EXTRA) {
        let (length, after) = rest.split_first_chunk()?;
        rest = after.get(usize::from(u16::from_le_bytes(*length))..)?;
    }
    for _ in [NAME, COMMENT].into_iter().filter(|flag| has(*flag)) {
        rest = &rest[rest.iter().position(|byte| *byte == 0)? + 1..];
    }
    rest.get(if has(CHECKSUM) { 2 } else { 0 }..)
}

fn too_large() -> ParseError {
    let mib = FILE_BYTES_MAX >> 20;
    ParseError(format!(
        "the file has more than {mib} MiB of content; split it into several files"
    ))
}
