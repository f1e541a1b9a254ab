//! Writes TTLV. Equal items have equal bytes, on which the nodes' searches rely.

use super::{ALIGNMENT, HEADER_BYTES, Item, Type, Value};

impl Item {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.encoded_bytes());
        self.append_to(&mut bytes);
        bytes
    }

    /// The length of [`Self::encode`].
    pub(crate) fn encoded_bytes(&self) -> usize {
        HEADER_BYTES + self.value.length().next_multiple_of(ALIGNMENT)
    }

    fn append_to(&self, out: &mut Vec<u8>) {
        let length = u32::try_from(self.value.length()).expect("no message has 4 GiB");
        out.extend(&self.tag.0.to_be_bytes()[1..]);
        out.push(Type::from(&self.value) as u8);
        out.extend(length.to_be_bytes());

        match &self.value {
            Value::Structure(items) => items.iter().for_each(|item| item.append_to(out)),
            Value::Integer(number) => out.extend(number.to_be_bytes()),
            Value::LongInteger(number) | Value::DateTime(number) => {
                out.extend(number.to_be_bytes());
            }
            Value::Enumeration(number) | Value::Interval(number) => {
                out.extend(number.to_be_bytes());
            }
            Value::Boolean(is_true) => out.extend(u64::from(*is_true).to_be_bytes()),
            Value::TextString(text) => out.extend(text.as_bytes()),
            Value::BigInteger(bytes) | Value::ByteString(bytes) => out.extend(bytes),
        }
        out.resize(out.len().next_multiple_of(ALIGNMENT), 0);
    }
}

impl Value {
    /// Without header and padding.
    fn length(&self) -> usize {
        match self {
            Self::Structure(items) => items.iter().map(Item::encoded_bytes).sum(),
            Self::Integer(_) | Self::Enumeration(_) | Self::Interval(_) => 4,
            Self::LongInteger(_) | Self::Boolean(_) | Self::DateTime(_) => 8,
            Self::TextString(text) => text.len(),
            Self::BigInteger(bytes) | Self::ByteString(bytes) => bytes.len(),
        }
    }
}
