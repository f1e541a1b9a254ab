//! Names and limits of the cluster's secrets, and the rules by which their values are generated.

mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use rules::{CharacterClass, PasswordRules};

use crate::error::Error;
use crate::reason::Reason;

/// The value of one version.
pub const SECRET_BYTES_MAX: usize = 48 << 10;

/// The versions that a secret without `max_versions` retains, the one in use among them.
pub const VERSIONS_MAX: usize = 16;

/// For how much confirmed time a hidden version can be brought back.
pub const UNDELETE_PERIOD: Duration = Duration::from_hours(7 * 24);

/// A whole name. Audit records and the headers of sealed records limit it.
pub const NAME_BYTES_MAX: usize = 240;

const PLAIN_NAME_BYTES_MAX: usize = 128;
const OWNER_BYTES_MAX: usize = 128;
const METADATA_ENTRIES_MAX: usize = 64;
const METADATA_KEY_BYTES_MAX: usize = 128;
const METADATA_VALUE_BYTES_MAX: usize = 512;

/// Why a version of a secret is hidden.
// The state stores the positions of the variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum HiddenCause {
    /// It was deleted, and whoever may delete can undo that.
    Deleted,
    /// A newer version exceeded the number that the secret retains.
    Displaced,
    /// It was deleted, and only an operator can undo that.
    Destroyed,
    /// The whole secret was deleted.
    Removed,
}

impl HiddenCause {
    /// The cause of this name; `None` for that of a newer version.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        let all = [
            Self::Deleted,
            Self::Displaced,
            Self::Destroyed,
            Self::Removed,
        ];
        all.into_iter().find(|cause| cause.as_str() == name)
    }

    /// Its name in messages and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Displaced => "displaced",
            Self::Destroyed => "destroyed",
            Self::Removed => "removed",
        }
    }

    /// Whether only an operator can bring the version back.
    #[must_use]
    pub fn needs_operator(self) -> bool {
        matches!(self, Self::Destroyed | Self::Removed)
    }
}

/// Checks the name of a secret. Programs choose what follows the first part, so that has more
/// characters. No name has `*`, the wildcard of grants.
///
/// # Errors
///
/// `INVALID_ARGUMENT`. The message does not repeat the name, which may be a misplaced value.
pub fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._=+@:~,".contains(&byte);
    let is_part = |part: &str| !["", ".", ".."].contains(&part) && part.bytes().all(is_allowed);

    let mut parts = name.split('/');
    require(
        name.len() <= NAME_BYTES_MAX
            && parts.next().is_some_and(is_plain_name)
            && parts.all(is_part),
        "a secret's name is like device/pump-7/admin: it begins with a letter or digit, and has \
         letters, digits and `- . _`, at most 128 before the first `/` and 240 in all. After that \
         `/` it may also have `/ = + @ : ~ ,`, but no part that is empty, `.` or `..`",
    )
}

/// Whether releases before 0.4.0 accept this name.
#[must_use]
pub fn is_plain_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_part = |part: &str| {
        part.starts_with(|it: char| it.is_ascii_alphanumeric()) && part.bytes().all(is_allowed)
    };
    name.len() <= PLAIN_NAME_BYTES_MAX && name.split('/').all(is_part)
}

/// Whether this may be the custom metadata of a secret. The limits are Vault's.
#[must_use]
pub fn is_custom_metadata(entries: &BTreeMap<String, String>) -> bool {
    let is_text = |text: &str, bytes_max: usize| {
        (1..=bytes_max).contains(&text.len()) && !text.contains(char::is_control)
    };
    entries.len() <= METADATA_ENTRIES_MAX
        && entries
            .keys()
            .all(|key| is_text(key, METADATA_KEY_BYTES_MAX))
        && entries
            .values()
            .all(|value| is_text(value, METADATA_VALUE_BYTES_MAX))
}

/// Checks the owner of a secret; an empty one stands for none.
///
/// # Errors
///
/// `INVALID_ARGUMENT`.
pub fn check_owner(owner: &str) -> Result<(), Error> {
    require(
        owner.len() <= OWNER_BYTES_MAX && !owner.contains(char::is_control),
        "an owner has at most 128 bytes and no control characters",
    )
}

/// Checks the size of a value.
///
/// # Errors
///
/// `INVALID_ARGUMENT`.
pub fn check_value(value: &[u8]) -> Result<(), Error> {
    require(!value.is_empty(), "the value is empty; nothing was stored")?;
    require(
        value.len() <= SECRET_BYTES_MAX,
        "a secret has at most 48 KiB; nothing was stored. `ward encrypt` takes larger files",
    )
}

/// Checks the reason for a reading.
///
/// # Errors
///
/// `INVALID_ARGUMENT`.
pub fn check_reason(reason: &str) -> Result<(), Error> {
    require(
        reason.contains(char::is_alphanumeric)
            && reason.len() <= crate::archive_read::REASON_BYTES_MAX
            && !reason.contains(char::is_control),
        "reading a secret needs a reason: one line of at most 200 bytes, with a word or a number",
    )
}

fn require(holds: bool, message: &str) -> Result<(), Error> {
    if holds {
        Ok(())
    } else {
        Err(Error::new(Reason::InvalidArgument, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_parts_of_a_name_have_further_characters_but_no_wildcard() {
        for path in [
            "db1/+zQ4Xw==",
            "ann@lab:5432",
            ".dockerconfigjson",
            &"x".repeat(233),
        ] {
            assert!(check_name(&format!("app/db/{path}")).is_ok(), "{path}");
            assert!(!is_plain_name(&format!("app/db/{path}")), "{path}");
        }
        for path in [
            "",
            "*",
            "a*",
            "a#1",
            "a b",
            "a//b",
            "../b",
            "a/.",
            "a\"",
            &"x".repeat(234),
        ] {
            assert!(check_name(&format!("app/db/{path}")).is_err(), "{path}");
        }
        assert!(check_name("app/*/a").is_err());
    }

    #[test]
    fn a_name_has_no_empty_or_relative_part() {
        for good in [
            "a",
            "device/pump-7/admin",
            "AD/svc_pacs.2",
            &"x".repeat(128),
        ] {
            assert!(check_name(good).is_ok(), "{good}");
        }
        let long = "x".repeat(129);
        for bad in [
            "", "/a", "a/", "a//b", "a/../b", "a b", "a=b", "a#1", "a*", "ü", &long,
        ] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
