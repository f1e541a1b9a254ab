//! Reads TTLV. No length is used before it is compared with the bytes that are there.

use super::{ALIGNMENT, Item, Tag, Type, Value};
use crate::limits::DEPTH_MAX;

/// Why bytes are no TTLV. It has none of their values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("an item is longer than what contains it")]
    Truncated,
    #[error("bytes follow the end of the item")]
    Surplus,
    #[error("structures are nested more than 16 deep")]
    TooDeep,
    #[error("{0} has an unknown type")]
    UnknownType(Tag),
    #[error("{0} has a length that its type does not permit")]
    WrongLength(Tag),
    #[error("{0} is a text that is not UTF-8")]
    NotUtf8(Tag),
}

pub(crate) const HEADER_BYTES: usize = 8;

/// The beginning of an item.
pub(crate) struct Header {
    pub(crate) tag: Tag,
    kind: u8,
    /// Of its value, without the padding.
    pub(crate) length: usize,
}

impl Header {
    pub(crate) fn read(bytes: [u8; HEADER_BYTES]) -> Self {
        let [high, middle, low, kind, length @ ..] = bytes;
        Self {
            tag: Tag(u32::from_be_bytes([0, high, middle, low])),
            kind,
            length: u32::from_be_bytes(length) as usize,
        }
    }
}

impl Item {
    /// Reads exactly one item.
    ///
    /// # Errors
    ///
    /// What is wrong with the first item that cannot be read.
    pub fn decode(mut bytes: &[u8]) -> Result<Self, DecodeError> {
        let item = next_item(&mut bytes, DEPTH_MAX)?;
        if bytes.is_empty() {
            Ok(item)
        } else {
            Err(DecodeError::Surplus)
        }
    }
}

/// Reads the item at the beginning of `input`, and removes it from there.
fn next_item(input: &mut &[u8], depth_left: usize) -> Result<Item, DecodeError> {
    let (header, rest) = input.split_first_chunk().ok_or(DecodeError::Truncated)?;
    let Header { tag, kind, length } = Header::read(*header);

    let padded = length.checked_next_multiple_of(ALIGNMENT);
    let parts = padded.and_then(|padded| rest.split_at_checked(padded));
    let (bytes, rest) = parts.ok_or(DecodeError::Truncated)?;
    let bytes = &bytes[..length];
    *input = rest;

    let value = match Type::from_repr(kind).ok_or(DecodeError::UnknownType(tag))? {
        Type::Structure => Value::Structure(items(bytes, depth_left)?),
        Type::Integer => Value::Integer(i32::from_be_bytes(fixed(tag, bytes)?)),
        Type::LongInteger => Value::LongInteger(i64::from_be_bytes(fixed(tag, bytes)?)),
        Type::BigInteger if length.is_multiple_of(ALIGNMENT) => Value::BigInteger(bytes.to_vec()),
        Type::BigInteger => return Err(DecodeError::WrongLength(tag)),
        Type::Enumeration => Value::Enumeration(u32::from_be_bytes(fixed(tag, bytes)?)),
        Type::Boolean => Value::Boolean(u64::from_be_bytes(fixed(tag, bytes)?) != 0),
        Type::TextString => {
            let text = str::from_utf8(bytes).map_err(|_| DecodeError::NotUtf8(tag))?;
            Value::TextString(text.to_owned())
        }
        Type::ByteString => Value::ByteString(bytes.to_vec()),
        Type::DateTime => Value::DateTime(i64::from_be_bytes(fixed(tag, bytes)?)),
        Type::Interval => Value::Interval(u32::from_be_bytes(fixed(tag, bytes)?)),
    };
    Ok(Item { tag, value })
}

fn items(mut bytes: &[u8], depth_left: usize) -> Result<Vec<Item>, DecodeError> {
    let depth_left = depth_left.checked_sub(1).ok_or(DecodeError::TooDeep)?;

    let mut items = Vec::new();
    while !bytes.is_empty() {
        items.push(next_item(&mut bytes, depth_left)?);
    }
    Ok(items)
}

fn fixed<const N: usize>(tag: Tag, bytes: &[u8]) -> Result<[u8; N], DecodeError> {
    bytes.try_into().map_err(|_| DecodeError::WrongLength(tag))
}
