//! The options that say which values a device accepts.

use clap::Args;
use common::error::Error;
use common::reason::Reason as KmsReason;
use kms_client::Client;
use kms_client::model::{CharacterClass, PasswordRules};

use crate::error::{Failure, Reason};

/// Each option replaces one of the secret's rules.
#[derive(Args, Debug, Default, PartialEq, Eq)]
pub(crate) struct RuleArguments {
    /// Characters of a generated value, 4 to 128 [first default: 20].
    #[arg(long, value_name = "N")]
    length: Option<u32>,
    /// Its classes of characters, of lower, upper, digits and symbols [first default:
    /// lower,upper,digits].
    #[arg(long, value_name = "CLASSES", value_delimiter = ',', value_parser = class)]
    alphabet: Option<Vec<CharacterClass>>,
    /// The classes that must occur in it [first default: all of the alphabet].
    #[arg(long, value_name = "CLASSES", value_delimiter = ',', value_parser = class)]
    require: Option<Vec<CharacterClass>>,
    /// The symbols that the device accepts; adds them to the alphabet.
    ///
    /// The default symbols are `!#%+-.=?@_`.
    #[arg(long, value_name = "CHARACTERS", allow_hyphen_values = true)]
    symbols: Option<String>,
    /// Characters that must not occur; '' for none [first default: 0O1Il].
    #[arg(long, value_name = "CHARACTERS", allow_hyphen_values = true)]
    exclude: Option<String>,
    /// Whether it must begin with a letter: true or false [first default: false].
    #[arg(long, value_name = "BOOL")]
    letter_first: Option<bool>,
    /// Digits only: 6 unless --length is given. Replaces all former rules.
    #[arg(long, conflicts_with_all = ["alphabet", "require", "symbols", "letter_first"])]
    pin: bool,
}

impl RuleArguments {
    /// The secret's rules with these changes; none without changes.
    pub(super) async fn for_secret(
        self,
        client: &Client,
        name: &str,
    ) -> Result<Option<PasswordRules>, Failure> {
        if self == Self::default() {
            return Ok(None);
        }
        let former = match client.describe_secret(name).await {
            Ok(secret) => secret.rules,
            Err(error) if error.reason() == KmsReason::ObjectNotFound => None,
            Err(error) => return Err(error.into()),
        };
        Ok(Some(self.applied_to(former.unwrap_or_default())))
    }

    /// Refuses rules for a value that is not generated.
    pub(super) fn check_absent(&self) -> Result<(), Failure> {
        if *self == Self::default() {
            return Ok(());
        }
        let sentence = "rules such as --length are for generated values: add --generate";
        Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
    }

    fn applied_to(self, former: PasswordRules) -> PasswordRules {
        let mut rules = if self.pin {
            PasswordRules::pin()
        } else {
            former
        };
        if let Some(alphabet) = self.alphabet {
            rules.required.clone_from(&alphabet);
            rules.alphabet = alphabet;
        }
        if self.symbols.is_some() && !rules.alphabet.contains(&CharacterClass::Symbols) {
            rules.alphabet.push(CharacterClass::Symbols);
            rules.required.push(CharacterClass::Symbols);
        }
        PasswordRules {
            length: self.length.unwrap_or(rules.length),
            alphabet: rules.alphabet,
            required: self.require.unwrap_or(rules.required),
            symbols: self.symbols.unwrap_or(rules.symbols),
            excluded: self.exclude.unwrap_or(rules.excluded),
            letter_first: self.letter_first.unwrap_or(rules.letter_first),
        }
    }
}

fn class(text: &str) -> Result<CharacterClass, Error> {
    text.parse()
}
