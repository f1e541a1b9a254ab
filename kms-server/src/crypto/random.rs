//! GenerateRandom: random bytes for callers without a good source of their own.

use envelope::secret::SecretBytes;
use ring::rand::{SecureRandom, SystemRandom};

use super::{CryptoEngine, CryptoError, RANDOM_BYTES_MAX, UnauditedSecret};
use crate::policy::{Action, Authorized};

impl CryptoEngine {
    /// Takes random bytes from the operating system. They may be used as a key, so they are
    /// returned as a secret.
    ///
    /// # Errors
    /// [`CryptoError::RandomCount`]; [`CryptoError::NoRandom`] when the system has none.
    pub fn generate_random(
        &self,
        authorized: &Authorized,
        count: u32,
    ) -> Result<UnauditedSecret<SecretBytes>, CryptoError> {
        if authorized.action() != Action::GenerateRandom {
            return Err(CryptoError::NotAuthorized);
        }
        if !(1..=RANDOM_BYTES_MAX).contains(&count) {
            return Err(CryptoError::RandomCount { requested: count });
        }
        let mut bytes = vec![0; count as usize];
        let filled = SystemRandom::new().fill(&mut bytes);
        filled.map_err(|_| CryptoError::NoRandom)?;
        Ok(UnauditedSecret::new(SecretBytes::new(bytes)))
    }
}
