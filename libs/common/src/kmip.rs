//! KMIP objects as the cluster stores them, and their limits (ADR 0124). Only the crate `kmip`
//! reads the values of attributes.
//!
//! The state stores these types by the positions of their fields and variants.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::Error;

/// The unique identifier of an object. Its text is a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectId(pub [u8; 16]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum ObjectKind {
    SymmetricKey,
    SecretData,
    OpaqueObject,
}

/// The states of KMIP, in the order in which an object passes them.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
)]
#[strum(serialize_all = "kebab-case")]
pub enum ObjectState {
    #[default]
    PreActive,
    Active,
    Deactivated,
    Compromised,
}

/// All that a client can change of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The state that requests have set. [`Self::state_at`] also follows the dates.
    pub state: ObjectState,
    /// Seconds since 1970-01-01 UTC.
    pub activation_s: Option<i64>,
    pub deactivation_s: Option<i64>,
    /// The texts of its attributes [`NAME`]. No two live objects of a scope share one.
    pub names: Vec<String>,
    pub attributes: Vec<Attribute>,
}

/// One instance of an attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribute {
    pub name: String,
    pub index: u32,
    /// The item Attribute Value, in TTLV.
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

impl ObjectId {
    /// Marks random bytes as a UUID of version 4.
    #[must_use]
    pub fn from_random(mut bytes: [u8; 16]) -> Self {
        bytes[6] = (bytes[6] & 0x0f) | 0x40;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        Self(bytes)
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = format!("{:032x}", u128::from_be_bytes(self.0));
        let groups = [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &digits[range]);
        out.write_str(&groups.join("-"))
    }
}

impl FromStr for ObjectId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let number = u128::from_str_radix(&text.replace('-', ""), 16).ok();
        let id = number.map(|number| Self(number.to_be_bytes()));

        id.filter(|id| id.to_string().eq_ignore_ascii_case(text))
            .ok_or_else(|| Error::invalid("an object's id is a UUID; `ward kmip list` shows them"))
    }
}

impl Content {
    /// The state at this time. It is never stored, so a wrong clock changes no object for good.
    #[must_use]
    pub fn state_at(&self, now_ms: u64) -> ObjectState {
        let now_s = i64::try_from(now_ms / 1_000).unwrap_or(i64::MAX);
        let has_come = |date_s: Option<i64>| date_s.is_some_and(|date_s| date_s <= now_s);

        let is_activated = self.state >= ObjectState::Active || has_come(self.activation_s);
        let by_dates = match (is_activated, has_come(self.deactivation_s)) {
            (false, _) => ObjectState::PreActive,
            (true, false) => ObjectState::Active,
            (true, true) => ObjectState::Deactivated,
        };
        self.state.max(by_dates)
    }

    /// Whether it is within the limits of one object, and has no name twice.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let is_name = |(at, name): (usize, &String)| {
            (1..=NAME_BYTES_MAX).contains(&name.len()) && !self.names[..at].contains(name)
        };

        self.attributes.len() <= ATTRIBUTES_MAX
            && self.attribute_bytes() <= ATTRIBUTES_BYTES_MAX
            && self.names.len() <= NAMES_MAX
            && self.names.iter().enumerate().all(is_name)
    }

    /// Roughly what it takes of a node's memory.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        let names: usize = self.names.iter().map(|name| 2 * name.len()).sum();
        let entries = self.attributes.len() + 2 * self.names.len();
        (self.attribute_bytes() + names + entries * ENTRY_BYTES) as u64
    }

    pub fn remove_names(&mut self) {
        self.names.clear();
        self.attributes.retain(|attribute| attribute.name != NAME);
    }

    fn attribute_bytes(&self) -> usize {
        let attributes = self.attributes.iter();
        attributes.map(|it| it.name.len() + it.value.len()).sum()
    }
}

/// Checks the name of a scope or of a client.
///
/// # Errors
///
/// `INVALID_ARGUMENT`.
pub fn check_id(id: &str) -> Result<(), Error> {
    if crate::ids::is_id(id, ID_BYTES_MAX) {
        return Ok(());
    }
    Err(Error::invalid(
        "the name of a KMIP client or scope is 1 to 64 of a-z 0-9 - . _",
    ))
}

/// The attribute by which clients find their objects.
pub const NAME: &str = "Name";

/// For how much confirmed time a destroyed object cannot be erased.
pub const ERASURE_WAIT: Duration = Duration::from_hours(30 * 24);

/// The key or other value of an object, in TTLV.
pub const VALUE_BYTES_MAX: usize = 32 << 10;
/// The names and values of all attributes of an object.
pub const ATTRIBUTES_BYTES_MAX: usize = 16 << 10;
pub const ATTRIBUTES_MAX: usize = 128;
pub const NAMES_MAX: usize = 16;
pub const NAME_BYTES_MAX: usize = 512;

/// The objects of a new scope.
pub const QUOTA_DEFAULT: u32 = 10_000;
/// The ids of so many objects fit into one response of a node.
pub const QUOTA_MAX: u32 = 200_000;

const ID_BYTES_MAX: usize = 64;
const ENTRY_BYTES: usize = 96;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_only_in_the_form_of_a_uuid() {
        let id = ObjectId::from_random([0xab; 16]);
        assert_eq!(id.to_string(), "abababab-abab-4bab-abab-abababababab");
        assert_eq!(id.to_string().to_uppercase().parse().ok(), Some(id));

        for text in ["", "1", "abababababab4bababababababababab", "é"] {
            assert!(text.parse::<ObjectId>().is_err(), "{text}");
        }
    }

    #[test]
    fn dates_advance_a_state_and_never_take_it_back() {
        use ObjectState::{Active, Compromised, Deactivated, PreActive};

        for (state, activation_s, deactivation_s, expected) in [
            (PreActive, None, None, PreActive),
            (PreActive, Some(11), None, PreActive),
            (PreActive, Some(10), Some(11), Active),
            (PreActive, None, Some(5), PreActive),
            (PreActive, Some(4), Some(5), Deactivated),
            (Active, Some(11), None, Active),
            (Deactivated, Some(4), Some(11), Deactivated),
            (Compromised, Some(4), Some(5), Compromised),
        ] {
            let content = Content {
                state,
                activation_s,
                deactivation_s,
                ..Content::default()
            };
            assert_eq!(content.state_at(10_500), expected, "{content:?}");
        }
    }
}
