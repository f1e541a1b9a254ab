//! Generates a password by a device's rules.

use common::secret::PasswordRules;
use envelope::secret::SecretBytes;
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use super::CryptoError;
use super::limits::PASSWORD_ATTEMPTS_MAX;

/// Generates a password by rules that were checked.
///
/// # Security
/// Every password that the rules allow is equally likely. A candidate without a required class is
/// discarded as a whole: inserting a character would favour some passwords.
///
/// # Errors
/// [`CryptoError::NoRandom`].
pub(crate) fn generate_password(rules: &PasswordRules) -> Result<SecretBytes, CryptoError> {
    let first = rules.first_characters();
    let alphabet = rules.characters(&rules.alphabet);
    let required = rules.required.iter();
    let required: Vec<_> = required.map(|class| rules.characters(&[*class])).collect();
    let mut random = RandomBytes::default();
    for _ in 0..PASSWORD_ATTEMPTS_MAX {
        let mut candidate = Zeroizing::new(Vec::with_capacity(rules.length as usize));
        candidate.push(random.choose(&first)?);
        for _ in 1..rules.length {
            candidate.push(random.choose(&alphabet)?);
        }
        let has = |class: &Vec<u8>| candidate.iter().any(|byte| class.contains(byte));
        if required.iter().all(has) {
            return Ok(SecretBytes::new(std::mem::take(&mut *candidate)));
        }
    }
    Err(CryptoError::NoRandom)
}

/// Bytes of the operating system, fetched in blocks.
#[derive(Default)]
struct RandomBytes(Zeroizing<Vec<u8>>);

impl RandomBytes {
    /// One of `characters`, each equally likely.
    fn choose(&mut self, characters: &[u8]) -> Result<u8, CryptoError> {
        let mask = characters.len().next_power_of_two() - 1;
        for _ in 0..PASSWORD_ATTEMPTS_MAX {
            // More than half of the numbers up to the mask are positions; the others are discarded.
            if let Some(chosen) = characters.get(usize::from(self.next()?) & mask) {
                return Ok(*chosen);
            }
        }
        Err(CryptoError::NoRandom)
    }

    fn next(&mut self) -> Result<u8, CryptoError> {
        if self.0.is_empty() {
            self.0.resize(256, 0);
            let filled = SystemRandom::new().fill(&mut self.0);
            filled.map_err(|_| CryptoError::NoRandom)?;
        }
        self.0.pop().ok_or(CryptoError::NoRandom)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use common::secret::CharacterClass;

    use super::*;

    fn of_all_classes(excluded: &str) -> PasswordRules {
        PasswordRules {
            length: 4,
            alphabet: CharacterClass::ALL.to_vec(),
            required: CharacterClass::ALL.to_vec(),
            symbols: ('!'..='~').filter(char::is_ascii_punctuation).collect(),
            excluded: excluded.to_owned(),
            letter_first: true,
        }
    }

    #[test]
    fn the_narrowest_rules_are_met() {
        let rules = of_all_classes("bcdefghijklmnopqrstuvwxyzBCDEFGHIJKLMNOPQRSTUVWXYZ012345678");
        rules.check().unwrap();
        for _ in 0..10 {
            let mut password = generate_password(&rules).unwrap().expose().to_vec();
            assert!(password[0].is_ascii_alphabetic());
            password.retain(u8::is_ascii_alphanumeric);
            password.sort_unstable();
            assert_eq!(password, b"9Aa");
        }
    }

    // Mutation: a required character that is inserted at a random position fails this.
    #[test]
    fn every_allowed_password_is_equally_likely() {
        let rules = PasswordRules {
            length: 4,
            alphabet: vec![CharacterClass::Digits, CharacterClass::Symbols],
            required: vec![CharacterClass::Symbols],
            symbols: "!!".to_owned(),
            excluded: "23456789".to_owned(),
            letter_first: false,
        };
        // All strings of `0`, `1` and `!`, less those without `!`.
        let allowed = 81 - 16;
        let expected = 200;
        let mut counts: HashMap<Vec<u8>, i32> = HashMap::new();
        for _ in 0..allowed * expected {
            let password = generate_password(&rules).unwrap();
            *counts.entry(password.expose().to_vec()).or_default() += 1;
        }
        assert_eq!(counts.len(), 65);
        let squares: i32 = counts.values().map(|count| (count - expected).pow(2)).sum();
        // Chi-squared with 64 degrees of freedom is above 170 less than once in 10^10 runs.
        assert!(squares / expected < 170, "{counts:?}");
    }
}
