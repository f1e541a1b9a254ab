//! `[seal.pkcs11]`, and the errors of a module in its terms.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cryptoki::error::{Error as ModuleError, RvError};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::error::TokenError;

/// How a node reaches its token. No secret is stored with it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TokenSettings {
    /// The vendor's PKCS#11 library.
    pub module: PathBuf,
    /// The token's label, which no other token may have.
    pub token: String,
    /// A file with the user's PIN, which only its owner may read.
    pub pin_file: PathBuf,
    /// Used instead of the file.
    #[serde(skip)]
    pub typed_pin: Option<TypedPin>,
    /// The folder in which a refused PIN is remembered across restarts.
    #[serde(skip)]
    pub data_dir: Option<PathBuf>,
    /// How long a caller waits, including the wait for earlier calls.
    #[serde(skip, default = "default_timeout")]
    pub timeout: Duration,
}

impl TokenSettings {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "PKCS#11 has a hundred codes"
    )]
    pub(super) fn describe(&self, error: &ModuleError) -> TokenError {
        let ModuleError::Pkcs11(code, function) = error else {
            return self.failed(error);
        };
        let token = self.token.clone();
        match code {
            RvError::PinIncorrect | RvError::PinInvalid | RvError::PinLenRange => {
                if self.typed_pin.is_some() {
                    TokenError::WrongTypedPin(token)
                } else {
                    TokenError::WrongPin(self.pin_file.clone())
                }
            }
            RvError::PinLocked | RvError::PinExpired => TokenError::PinLocked(token),
            RvError::SessionCount => TokenError::Sessions(token),
            RvError::DeviceRemoved
            | RvError::TokenNotPresent
            | RvError::TokenNotRecognized
            | RvError::SlotIdInvalid => TokenError::Away(token),
            code => self.failed(&format_args!("{function:?}: {code:?}")),
        }
    }

    pub(super) fn failed(&self, why: &dyn fmt::Display) -> TokenError {
        TokenError::Failed {
            token: self.token.clone(),
            why: why.to_string(),
        }
    }
}

/// A PIN that a person has entered. Its user must not repeat one that the token has refused.
#[derive(Clone, PartialEq, Eq)]
pub struct TypedPin(pub(super) Arc<Zeroizing<Vec<u8>>>);

impl TypedPin {
    pub fn new(pin: Zeroizing<Vec<u8>>) -> Self {
        Self(Arc::new(pin))
    }
}

impl fmt::Debug for TypedPin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("TypedPin(..)")
    }
}

/// Short, since a node that waits for its token tries no other seal meanwhile.
fn default_timeout() -> Duration {
    Duration::from_secs(5)
}
