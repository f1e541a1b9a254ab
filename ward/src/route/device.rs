//! The id of a device as the KMS takes it.

use std::fmt;
use std::str::FromStr;

use common::error::Error;

/// 1 to 64 of `a-z 0-9 - . _`, beginning with a letter or a digit: it names a key, a SPIFFE
/// identity and a directory, and must mean nothing else in any of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct DeviceName(String);

impl DeviceName {
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DeviceName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        routes::values::check_device_id(text)?;
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for DeviceName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}
