//! Converts the rules for generated secrets between their message and the type of `common`.

use common::error::Error;
use common::secret::{CharacterClass, PasswordRules};

use crate::v1;

impl From<&PasswordRules> for v1::PasswordRules {
    fn from(rules: &PasswordRules) -> Self {
        let names = |classes: &[CharacterClass]| classes.iter().map(ToString::to_string).collect();
        Self {
            length: rules.length,
            alphabet: names(&rules.alphabet),
            required: names(&rules.required),
            symbols: rules.symbols.clone(),
            excluded: rules.excluded.clone(),
            letter_first: rules.letter_first,
        }
    }
}

impl TryFrom<v1::PasswordRules> for PasswordRules {
    type Error = Error;

    fn try_from(rules: v1::PasswordRules) -> Result<Self, Error> {
        let classes = |names: &[String]| -> Result<Vec<CharacterClass>, Error> {
            names.iter().map(|name| name.parse()).collect()
        };
        let rules = Self {
            length: rules.length,
            alphabet: classes(&rules.alphabet)?,
            required: classes(&rules.required)?,
            symbols: rules.symbols,
            excluded: rules.excluded,
            letter_first: rules.letter_first,
        };
        rules.check().map(|()| rules)
    }
}
