//! TTLV, the encoding of KMIP (version 1.4, section 9.1): a tree of items.
//!
//! ```text
//! tag (3) │ type (1) │ length (4) │ value (length) │ zeros, up to a multiple of 8
//! ```

mod decode;
mod encode;
mod tag;
#[cfg(test)]
mod tests;

pub use decode::DecodeError;
pub(crate) use decode::{HEADER_BYTES, Header};
pub(crate) use tag::Field;
pub use tag::Tag;

/// It may hold a key, so only tests can print it.
#[derive(Clone, PartialEq, Eq)]
#[cfg_attr(test, derive(Debug))]
pub struct Item {
    pub(crate) tag: Tag,
    pub(crate) value: Value,
}

#[derive(Clone, PartialEq, Eq, strum::EnumDiscriminants)]
#[cfg_attr(test, derive(Debug))]
#[strum_discriminants(name(Type), vis(pub(crate)), derive(strum::FromRepr, strum::Display))]
#[strum_discriminants(strum(serialize_all = "title_case"))]
#[repr(u8)]
pub(crate) enum Value {
    Structure(Vec<Item>) = 1,
    Integer(i32) = 2,
    LongInteger(i64) = 3,
    /// In two's complement, as a multiple of 8 bytes.
    BigInteger(Vec<u8>) = 4,
    Enumeration(u32) = 5,
    Boolean(bool) = 6,
    TextString(String) = 7,
    ByteString(Vec<u8>) = 8,
    /// Seconds since 1970-01-01 UTC.
    DateTime(i64) = 9,
    /// Seconds.
    Interval(u32) = 10,
}

impl Item {
    pub(crate) fn new(field: Field, value: Value) -> Self {
        Self {
            tag: field.into(),
            value,
        }
    }

    pub(crate) fn structure(field: Field, items: impl IntoIterator<Item = Self>) -> Self {
        Self::new(field, Value::Structure(items.into_iter().collect()))
    }

    pub(crate) fn integer(field: Field, number: i32) -> Self {
        Self::new(field, Value::Integer(number))
    }

    pub(crate) fn enumeration(field: Field, number: u32) -> Self {
        Self::new(field, Value::Enumeration(number))
    }

    pub(crate) fn text(field: Field, text: impl Into<String>) -> Self {
        Self::new(field, Value::TextString(text.into()))
    }

    pub(crate) fn bytes(field: Field, bytes: impl Into<Vec<u8>>) -> Self {
        Self::new(field, Value::ByteString(bytes.into()))
    }
}

const ALIGNMENT: usize = 8;
