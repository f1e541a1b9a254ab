//! Opens the values of secrets, and makes their fingerprints.

use envelope::secret::{SecretBytes, SecretVec};

use super::{CryptoEngine, CryptoError, UnauditedSecret};
use crate::policy::{Action, Authorized};
use crate::state::{RecordPath, Sealed};

impl CryptoEngine {
    /// Opens the value of a secret or of a KMIP object.
    ///
    /// # Errors
    /// As [`Self::open_record`].
    pub(crate) fn open_secret(
        &self,
        authorized: &Authorized,
        path: &RecordPath,
        sealed: &Sealed,
    ) -> Result<UnauditedSecret<SecretBytes>, CryptoError> {
        if ![Action::ReadSecret, Action::ServeKmip].contains(&authorized.action()) {
            return Err(CryptoError::NotAuthorized);
        }
        self.open_record(path, sealed).map(UnauditedSecret::new)
    }

    /// Replaces a value wherever requests are hashed or shown.
    ///
    /// # Security
    /// It is keyed, so that nobody can test guesses against it; and it depends on the caller, so
    /// that an approver cannot have the cluster compute it for a guess.
    ///
    /// # Errors
    /// [`CryptoError::Sealed`].
    pub(crate) fn secret_fingerprint(
        &self,
        caller: &str,
        name: &str,
        value: &[u8],
    ) -> Result<[u8; 32], CryptoError> {
        let mut input = SecretVec::new();
        for part in [caller.as_bytes(), b"\0", name.as_bytes(), b"\0", value] {
            input.extend_from_slice(part);
        }
        Ok(self.ring()?.value_fingerprint(input.expose()))
    }
}
