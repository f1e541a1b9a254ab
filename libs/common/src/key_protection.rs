//! How an operator's key is stored, as its holder declares. The cluster cannot check it.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// What a thief needs in addition to the folder. The cluster stores it by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyProtection {
    /// The key's file is encrypted.
    Passphrase,
    /// The key is in a PKCS#11 token.
    Token,
}

impl KeyProtection {
    /// As the wire writes it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Passphrase => "passphrase",
            Self::Token => "token",
        }
    }
}

impl FromStr for KeyProtection {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::Passphrase, Self::Token].into_iter();
        let found = all.find(|protection| protection.as_str() == text);
        found.ok_or("the protection of a key is passphrase or token")
    }
}
