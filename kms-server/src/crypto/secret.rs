//! Seals and opens the values of secrets.

use envelope::secret::{SecretBytes, SecretVec};

use super::limits::SECRET_BLOCK_BYTES;
use super::{CryptoEngine, CryptoError, UnauditedSecret};
use crate::policy::{Action, Authorized};
use crate::seal::RecordError;
use crate::state::{RecordPath, Sealed};

impl CryptoEngine {
    /// Pads and seals the value of a new version.
    ///
    /// # Errors
    /// As [`Self::seal_record`].
    pub(crate) fn seal_secret(
        &self,
        path: &RecordPath,
        created_ms: u64,
        value: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        let padded_bytes = (value.len() + 1).next_multiple_of(SECRET_BLOCK_BYTES);
        let mut padded = SecretVec::with_capacity(padded_bytes);
        padded.extend_from_slice(value);
        padded.extend_from_slice(&[PADDING_START]);
        padded.extend_from_slice(&vec![0; padded_bytes - padded.len()]);
        self.seal_record(path, 1, created_ms, padded.expose())
    }

    /// Opens the value of a version.
    ///
    /// # Errors
    /// As [`Self::open_record`].
    pub(crate) fn open_secret(
        &self,
        authorized: &Authorized,
        path: &RecordPath,
        sealed: &Sealed,
    ) -> Result<UnauditedSecret<SecretBytes>, CryptoError> {
        if authorized.action() != Action::ReadSecret {
            return Err(CryptoError::NotAuthorized);
        }
        let padded = self.open_record(path, sealed)?;
        let end = padded.expose().iter().rposition(|it| *it == PADDING_START);
        let end = end.ok_or(CryptoError::Record(RecordError::Changed))?;
        let value = SecretBytes::new(padded.expose()[..end].to_vec());
        Ok(UnauditedSecret::new(value))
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

/// Zeros follow it.
const PADDING_START: u8 = 0x80;
