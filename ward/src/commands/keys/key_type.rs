//! The type of a key as it is typed.

use clap::ValueEnum;
use clap::builder::PossibleValue;
use common::signature::KeyType;

/// A type of key, by the word that the cluster's answers have.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeyTypeArgument(pub(crate) KeyType);

impl ValueEnum for KeyTypeArgument {
    fn value_variants<'a>() -> &'a [Self] {
        const ALL: [KeyTypeArgument; 4] = [
            KeyTypeArgument(KeyType::ALL[0]),
            KeyTypeArgument(KeyType::ALL[1]),
            KeyTypeArgument(KeyType::ALL[2]),
            KeyTypeArgument(KeyType::ALL[3]),
        ];
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        let help = match self.0 {
            KeyType::Aes256Gcm => "encrypts and wraps data keys: encrypt, decrypt",
            KeyType::HmacSha256 => "authenticates messages: mac, verify-mac",
            KeyType::Ed25519 | KeyType::EcdsaP256 => "signs messages: sign, verify",
        };
        Some(PossibleValue::new(self.0.as_str()).help(help))
    }
}
