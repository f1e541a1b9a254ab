//! The names of devices, services and gateways, checked when they are made.

use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;
use std::sync::Arc;

pub use envelope::id::FlowId;

/// A device's id, as enrolled in the KMS and as the last part of its SPIFFE id.
pub type DeviceId = Name<kind::Device>;
/// What a core gateway calls one server behind it.
pub type ServiceName = Name<kind::Service>;
/// A gateway's own id, the last part of its SPIFFE id.
pub type GatewayId = Name<kind::Gateway>;

/// A checked name of one kind. Cloning is cheap: every flow carries several.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name<K> {
    text: Arc<str>,
    kind: PhantomData<K>,
}

/// The kinds of a [`Name`]. The types have no values; they only distinguish the kinds.
pub mod kind {
    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Device {}
    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Service {}
    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Gateway {}
}

/// A name that is empty, too long, or has characters that do not belong in a name.
#[derive(Debug, thiserror::Error)]
#[error("not a name: give 1 to {NAME_BYTES_MAX} visible ASCII characters without `/`")]
pub struct BadName;

impl<K> Name<K> {
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl<K> FromStr for Name<K> {
    type Err = BadName;

    fn from_str(text: &str) -> Result<Self, BadName> {
        if !is_name(text) {
            return Err(BadName);
        }
        Ok(Self {
            text: text.into(),
            kind: PhantomData,
        })
    }
}

impl<K> fmt::Display for Name<K> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl<K> fmt::Debug for Name<K> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// Names become file names, SPIFFE path segments and log fields: nothing is allowed that could be
/// read as structure in any of them.
fn is_name(text: &str) -> bool {
    is_service_name(text) && text != "." && text != ".."
}

/// Whether this is 1 to 128 visible ASCII characters without `/`: what a core gateway may call a
/// server behind it.
#[must_use]
pub fn is_service_name(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_graphic() && byte != b'/';
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(allowed)
}

/// Whether this is 1 to `bytes_max` of `a-z 0-9 - . _`: what ids of devices, gateways, applications
/// and operators are made of.
#[must_use]
pub fn is_id(text: &str, bytes_max: usize) -> bool {
    let allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_');
    (1..=bytes_max).contains(&text.len()) && text.bytes().all(allowed)
}

pub const NAME_BYTES_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_slashes_blanks_or_dots_alone_are_refused() {
        for bad in [
            "",
            ".",
            "..",
            "a/b",
            "a b",
            "a\nb",
            "é",
            &"x".repeat(NAME_BYTES_MAX + 1),
        ] {
            assert!(bad.parse::<DeviceId>().is_err(), "{bad:?} was let in");
        }
        for good in ["mon-1", "hl7@127.0.0.1:6661", &"x".repeat(NAME_BYTES_MAX)] {
            assert_eq!(good.parse::<ServiceName>().unwrap().as_str(), good);
        }
    }
}
