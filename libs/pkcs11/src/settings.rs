//! `[seal.pkcs11]`, and the errors of a module in its terms.

use std::path::PathBuf;
use std::time::Duration;

use cryptoki::error::{Error as ModuleError, RvError};
use serde::{Deserialize, Serialize};

use super::error::TokenError;
use super::pin::TypedPin;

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

    pub(super) fn failed(&self, why: &dyn std::fmt::Display) -> TokenError {
        TokenError::Failed {
            token: self.token.clone(),
            why: why.to_string(),
        }
    }
}

/// Short, since a node that waits for its token tries no other seal meanwhile.
fn default_timeout() -> Duration {
    Duration::from_secs(5)
}
