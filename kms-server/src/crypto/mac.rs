//! GenerateMac and VerifyMac: codes over messages under an HMAC key version.

use envelope::mac;

use super::sign::check_message;
use super::{CryptoEngine, CryptoError, KeyHandle, UnauditedSecret};
use crate::policy::{Action, Authorized};

impl CryptoEngine {
    /// Makes the HMAC-SHA-256 of a message of at most
    /// [`MESSAGE_BYTES_MAX`](super::MESSAGE_BYTES_MAX) bytes.
    ///
    /// # Errors
    /// [`CryptoError::MessageTooLong`], [`CryptoError::KeyUsage`]; a fault of the node otherwise.
    pub fn generate_mac(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        message: &[u8],
    ) -> Result<UnauditedSecret<Vec<u8>>, CryptoError> {
        key.check(authorized, Action::GenerateMac)?;
        check_message(message)?;
        let material = self.material(key)?;
        Ok(UnauditedSecret::new(
            mac::generate(material.mac()?, message).to_vec(),
        ))
    }

    /// Verifies what [`generate_mac`](Self::generate_mac) made.
    ///
    /// # Errors
    /// [`CryptoError::VerifyFailed`], whatever about key, message or code is wrong;
    /// [`CryptoError::MessageTooLong`], [`CryptoError::KeyUsage`].
    pub fn verify_mac(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        message: &[u8],
        mac: &[u8],
    ) -> Result<(), CryptoError> {
        key.check(authorized, Action::VerifyMac)?;
        check_message(message)?;
        let material = self.material(key)?;
        Ok(mac::verify(material.mac()?, message, mac)?)
    }
}
