//! Reads the fields of a structure in a request, with a refusal that names what is wrong.

use crate::failure::{Refusal, ResultReason, unsupported};
use crate::ttlv::{Field, Item, Type, Value};

/// The items of a structure. Their order is not checked.
#[derive(Clone, Copy, Default)]
pub(crate) struct Fields<'a>(&'a [Item]);

/// The Rust type of a value.
pub(crate) trait FromValue<'a>: Sized {
    const TYPE: Type;

    fn from_value(value: &'a Value) -> Option<Self>;
}

/// Seconds since 1970-01-01 UTC.
pub(crate) struct DateTime(pub(crate) i64);

/// Seconds.
pub(crate) struct Interval(pub(crate) u32);

impl<'a> Fields<'a> {
    /// Refuses every field but these, since ignoring one could change what the request means.
    pub(crate) fn only(self, known: &[Field]) -> Result<Self, Refusal> {
        let is_known = |item: &&Item| known.iter().any(|field| item.tag == *field);
        match self.0.iter().find(|item| !is_known(item)) {
            Some(other) => Err(unsupported(format_args!("the field {} here", other.tag))),
            None => Ok(self),
        }
    }

    pub(crate) fn items(self, field: Field) -> impl Iterator<Item = &'a Item> {
        self.0.iter().filter(move |item| item.tag == field)
    }

    pub(crate) fn item(self, field: Field) -> Result<&'a Item, Refusal> {
        self.single(field)?.ok_or_else(|| missing(field))
    }

    pub(crate) fn required<T: FromValue<'a>>(self, field: Field) -> Result<T, Refusal> {
        read(self.item(field)?)
    }

    pub(crate) fn optional<T: FromValue<'a>>(self, field: Field) -> Result<Option<T>, Refusal> {
        self.single(field)?.map(read).transpose()
    }

    pub(crate) fn all<T: FromValue<'a>>(self, field: Field) -> Result<Vec<T>, Refusal> {
        self.items(field).map(read).collect()
    }

    fn single(self, field: Field) -> Result<Option<&'a Item>, Refusal> {
        let mut items = self.items(field);
        let first = items.next();

        if let Some(second) = items.next() {
            let message = format!("{} may occur only once", second.tag);
            return Err(ResultReason::InvalidField.because(message));
        }
        Ok(first)
    }
}

pub(crate) fn read<'a, T: FromValue<'a>>(item: &'a Item) -> Result<T, Refusal> {
    T::from_value(&item.value).ok_or_else(|| {
        ResultReason::InvalidField.because(format!("{} must be of type {}", item.tag, T::TYPE))
    })
}

fn missing(field: Field) -> Refusal {
    let name: &str = field.into();
    ResultReason::MissingData.because(format!("{name} is missing"))
}

impl<'a> FromValue<'a> for Fields<'a> {
    const TYPE: Type = Type::Structure;

    fn from_value(value: &'a Value) -> Option<Self> {
        let Value::Structure(items) = value else {
            return None;
        };
        Some(Self(items))
    }
}

impl FromValue<'_> for i32 {
    const TYPE: Type = Type::Integer;

    fn from_value(value: &Value) -> Option<Self> {
        let Value::Integer(number) = value else {
            return None;
        };
        Some(*number)
    }
}

impl FromValue<'_> for u32 {
    const TYPE: Type = Type::Enumeration;

    fn from_value(value: &Value) -> Option<Self> {
        let Value::Enumeration(number) = value else {
            return None;
        };
        Some(*number)
    }
}

impl FromValue<'_> for bool {
    const TYPE: Type = Type::Boolean;

    fn from_value(value: &Value) -> Option<Self> {
        let Value::Boolean(is_true) = value else {
            return None;
        };
        Some(*is_true)
    }
}

impl<'a> FromValue<'a> for &'a str {
    const TYPE: Type = Type::TextString;

    fn from_value(value: &'a Value) -> Option<Self> {
        let Value::TextString(text) = value else {
            return None;
        };
        Some(text)
    }
}

impl<'a> FromValue<'a> for &'a [u8] {
    const TYPE: Type = Type::ByteString;

    fn from_value(value: &'a Value) -> Option<Self> {
        let Value::ByteString(bytes) = value else {
            return None;
        };
        Some(bytes)
    }
}

impl FromValue<'_> for DateTime {
    const TYPE: Type = Type::DateTime;

    fn from_value(value: &Value) -> Option<Self> {
        let Value::DateTime(seconds) = value else {
            return None;
        };
        Some(Self(*seconds))
    }
}

impl FromValue<'_> for Interval {
    const TYPE: Type = Type::Interval;

    fn from_value(value: &Value) -> Option<Self> {
        let Value::Interval(seconds) = value else {
            return None;
        };
        Some(Self(*seconds))
    }
}
