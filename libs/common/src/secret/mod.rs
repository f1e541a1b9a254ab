//! Names and limits of the cluster's secrets, and the rules by which their values are generated.

mod rules;

pub use rules::{CharacterClass, PasswordRules};

use crate::error::Error;
use crate::reason::Reason;

/// The value of one version.
pub const SECRET_BYTES_MAX: usize = 48 << 10;

/// The versions that a secret retains, the one in use among them.
pub const VERSIONS_MAX: usize = 16;

const NAME_BYTES_MAX: usize = 128;
const OWNER_BYTES_MAX: usize = 128;

/// Checks the name of a secret.
///
/// # Errors
///
/// `INVALID_ARGUMENT`. The message does not repeat the name, which may be a misplaced value.
pub fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_part = |part: &str| {
        part.starts_with(|it: char| it.is_ascii_alphanumeric()) && part.bytes().all(is_allowed)
    };
    require(
        name.len() <= NAME_BYTES_MAX && name.split('/').all(is_part),
        "a secret's name is like device/pump-7/admin: at most 128 letters, digits and `/ - . _`, \
         with a letter or digit at its beginning and after each `/`",
    )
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
