//! The encryption context: pairs of text that are authenticated with the data, and not secret.
//!
//! Callers give their pairs; Ward adds its own under names that begin with `ward:`. The encoded
//! form is canonical: the same pairs are always the same bytes.

use std::fmt::{self, Write as _};

use crate::id::DataKeyId;
use crate::limits::{CONTEXT_BYTES_MAX, CONTEXT_PAIRS_MAX};
use crate::wire::{self, Reader};
use crate::{FormatError, OpenFailed};

/// The names of Ward's own pairs.
pub mod reserved {
    /// What every reserved name begins with.
    pub const PREFIX: &str = "ward:";
    /// The data key's id, in hexadecimal.
    pub const DATA_KEY: &str = "ward:dk";
    /// What is protected: `object`, `stream` or `data-key`.
    pub const KIND: &str = "ward:kind";
    /// The device whose data it is.
    pub const DEVICE: &str = "ward:device";
    /// Which way the bytes went: `to-service` or `to-device`.
    pub const DIRECTION: &str = "ward:direction";
    /// The protocol of the bytes.
    pub const PROTOCOL: &str = "ward:protocol";
    /// The flow the bytes belong to, in hexadecimal.
    pub const FLOW: &str = "ward:flow";
    /// The first byte's offset in its direction of the flow, in decimal.
    pub const OFFSET: &str = "ward:offset";
    /// When the first byte was seen: RFC 3339, UTC, milliseconds.
    pub const TIME: &str = "ward:time";
    /// Which of those that had their ids one after the other the device and its gateways were,
    /// where one was not the first: `gateway/edge#2`, with blanks between several.
    pub const INCARNATIONS: &str = "ward:incarnations";
    /// The kind of message, as the protocol names it and its sender wrote it.
    pub const MESSAGE: &str = "ward:message";
    /// How an answer judges what it answers, a code of the protocol.
    pub const STATUS: &str = "ward:status";
    /// The application that sent it, as it calls itself.
    pub const SENDING_APPLICATION: &str = "ward:sending-application";
    /// The application entity that called, as the sender of the bytes wrote it.
    pub const CALLING_AE: &str = "ward:calling-ae";
    /// The application entity that was called, as the sender of the bytes wrote it.
    pub const CALLED_AE: &str = "ward:called-ae";
    /// The SOP class of a DIMSE message, a UID.
    pub const SOP_CLASS: &str = "ward:sop-class";
    /// The abstract syntaxes in the request for an association, UIDs with blanks between them.
    pub const ABSTRACT_SYNTAXES: &str = "ward:abstract-syntaxes";
}

const WHAT: &str = "an encryption context";

/// A set of named texts, within the limits of [`crate::limits`].
#[derive(Clone, Default)]
pub struct EncryptionContext {
    /// Names and values in the order in which they were added. One allocation for all: the archive
    /// makes a context for each message.
    text: String,
    /// Sorted by the names' bytes, which is the order of the encoded form.
    pairs: Vec<Pair>,
}

/// Offsets in the text of a context.
#[derive(Clone, Copy)]
struct Pair {
    key: u16,
    value: u16,
    end: u16,
}

impl EncryptionContext {
    /// Makes a context without pairs.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a caller's pair.
    ///
    /// # Errors
    ///
    /// Refuses names that begin with `ward:`, a name that is there already, and what would exceed
    /// the limits. The context is unchanged then.
    pub fn insert(
        &mut self,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Result<(), FormatError> {
        let key = key.into();
        if key.starts_with(reserved::PREFIX) {
            return Err(FormatError::ContextKeyReserved);
        }
        self.add(&key, &value.into())
    }

    /// Adds one of Ward's own pairs.
    ///
    /// # Errors
    ///
    /// Refuses names that do not begin with `ward:`, a name that is there already, and what would
    /// exceed the limits. The context is unchanged then.
    pub fn insert_reserved(
        &mut self,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Result<(), FormatError> {
        self.write_reserved(&key.into(), &value.into())
    }

    /// As [`insert_reserved`](Self::insert_reserved), without a string for the name or the value.
    ///
    /// # Errors
    ///
    /// Those of `insert_reserved`.
    pub fn write_reserved(
        &mut self,
        key: &str,
        value: &dyn fmt::Display,
    ) -> Result<(), FormatError> {
        if !key.starts_with(reserved::PREFIX) {
            return Err(FormatError::ContextKeyNotReserved);
        }
        self.add(key, value)
    }

    /// Returns the value of a name.
    pub fn get(&self, key: &str) -> Option<&str> {
        let at = self.search(key).ok()?;
        Some(self.texts(self.pairs[at]).1)
    }

    /// Goes through the pairs, sorted by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.pairs.iter().map(|pair| self.texts(*pair))
    }

    /// Returns the number of pairs.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Whether there are no pairs.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Whether every pair of `other` is here too.
    pub fn includes(&self, other: &Self) -> bool {
        other
            .iter()
            .all(|(key, value)| self.get(key) == Some(value))
    }

    /// Writes the canonical form: `u16 count`, then the pairs sorted by name, name and value each
    /// as `u16 length ‖ bytes`.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(2 + 4 * self.len() + self.text.len());
        out.extend_from_slice(&length(self.pairs.len()).to_be_bytes());
        for (key, value) in self.iter() {
            for text in [key, value] {
                out.extend_from_slice(&length(text.len()).to_be_bytes());
                out.extend_from_slice(text.as_bytes());
            }
        }
        out
    }

    /// Reads the canonical form.
    ///
    /// # Errors
    ///
    /// Refuses everything that [`encode`](Self::encode) would not have written: another order, a
    /// name given twice, bytes behind the last pair, text that is not UTF-8, too much of anything.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        if bytes.len() > CONTEXT_BYTES_MAX {
            return Err(wire::too_long(WHAT, CONTEXT_BYTES_MAX));
        }
        let mut reader = Reader::new(WHAT, bytes);
        let count = reader.u16()?;
        let mut context = Self {
            text: String::with_capacity(bytes.len()),
            pairs: Vec::with_capacity(usize::from(count).min(CONTEXT_PAIRS_MAX)),
        };
        let mut last_key = None;
        let mut is_sorted = true;
        for _ in 0..count {
            let key = reader.prefixed_text("a context key", CONTEXT_BYTES_MAX)?;
            let value = reader.prefixed_text("a context value", CONTEXT_BYTES_MAX)?;
            context.add(key, &value)?;
            is_sorted &= last_key.replace(key) < Some(key);
        }
        reader.end()?;
        if !is_sorted {
            return Err(FormatError::NotCanonical { what: WHAT });
        }
        Ok(context)
    }

    /// Whether this is the id under `ward:dk`.
    pub(crate) fn names_data_key(&self, id: DataKeyId) -> bool {
        self.get(reserved::DATA_KEY) == Some(&id.to_string())
    }

    /// Demands that `wrap_context` is that of the data key `id`, and that all its pairs are here.
    pub(crate) fn check_extends(
        &self,
        wrap_context: &Self,
        id: DataKeyId,
    ) -> Result<(), OpenFailed> {
        if !wrap_context.names_data_key(id) || !self.includes(wrap_context) {
            return Err(OpenFailed);
        }
        Ok(())
    }

    fn texts(&self, pair: Pair) -> (&str, &str) {
        let key = usize::from(pair.key);
        let value = usize::from(pair.value);
        (&self.text[key..value], &self.text[value..pair.end.into()])
    }

    /// Where the pair of this name is, or else where it belongs.
    fn search(&self, key: &str) -> Result<usize, usize> {
        let text = self.text.as_bytes();
        let key = key.as_bytes();
        let name = |pair: &Pair| &text[pair.key.into()..pair.value.into()];
        // Decoding adds each pair at the end.
        if self.pairs.last().is_none_or(|last| name(last) < key) {
            return Err(self.pairs.len());
        }
        self.pairs.binary_search_by(|pair| name(pair).cmp(key))
    }

    fn add(&mut self, key: &str, value: &dyn fmt::Display) -> Result<(), FormatError> {
        if self.pairs.len() == CONTEXT_PAIRS_MAX {
            return Err(FormatError::TooMany {
                what: "context pairs",
                max: CONTEXT_PAIRS_MAX,
            });
        }
        let start = self.text.len();
        self.text.push_str(key);
        write!(self.text, "{value}").expect("writing to a string does not fail");
        let at = match self.search(key) {
            _ if 2 + 4 * (self.len() + 1) + self.text.len() > CONTEXT_BYTES_MAX => {
                Err(wire::too_long(WHAT, CONTEXT_BYTES_MAX))
            }
            Ok(_) => Err(FormatError::ContextKeyTwice),
            Err(at) => Ok(at),
        };
        let at = at.inspect_err(|_| self.text.truncate(start))?;
        let pair = Pair {
            key: length(start),
            value: length(start + key.len()),
            end: length(self.text.len()),
        };
        self.pairs.insert(at, pair);
        Ok(())
    }
}

/// The order in which pairs were added makes no difference.
impl PartialEq for EncryptionContext {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for EncryptionContext {}

/// Shows the names alone: values may name patients, and contexts end up in logs.
impl fmt::Debug for EncryptionContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = self.iter().map(|(key, _)| key);
        f.debug_set().entries(keys).finish()
    }
}

fn length(len: usize) -> u16 {
    u16::try_from(len).expect("a context is at most 16 KiB, so each length in it fits 16 bits")
}
