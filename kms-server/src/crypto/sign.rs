//! Sign and Verify: messages under a key version that signs.

use envelope::signature;

use super::{CryptoEngine, CryptoError, KeyHandle, MESSAGE_BYTES_MAX, UnauditedSecret};
use crate::policy::{Action, Authorized};

impl CryptoEngine {
    /// Signs a message of at most [`MESSAGE_BYTES_MAX`] bytes, as it is. A signature proves
    /// something, so it is returned only after the audit record of its caller is durable.
    ///
    /// # Errors
    /// [`CryptoError::MessageTooLong`], [`CryptoError::KeyUsage`]; a fault of the node otherwise.
    pub fn sign(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        message: &[u8],
    ) -> Result<UnauditedSecret<Vec<u8>>, CryptoError> {
        key.check(authorized, Action::Sign)?;
        check_message(message)?;
        let material = self.material(key)?;
        let (algorithm, pkcs8) = material.signer()?;
        let signature = signature::sign(algorithm, pkcs8, message);
        signature
            .map(UnauditedSecret::new)
            .map_err(|e| key.damaged(e))
    }

    /// Verifies what [`sign`](Self::sign) made. The public key is taken from the sealed private
    /// one, which is authentic; the clear copy in the state is for others to verify with.
    ///
    /// # Errors
    /// [`CryptoError::VerifyFailed`], whatever about key, message or signature is wrong;
    /// [`CryptoError::MessageTooLong`], [`CryptoError::KeyUsage`].
    pub fn verify(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), CryptoError> {
        key.check(authorized, Action::Verify)?;
        check_message(message)?;
        let material = self.material(key)?;
        let (algorithm, pkcs8) = material.signer()?;
        let public = signature::public_key(algorithm, pkcs8).map_err(|e| key.damaged(e))?;
        Ok(signature::verify(algorithm, &public, message, signature)?)
    }
}

/// Refuses what is beyond the limit of signatures and codes alike.
pub(super) fn check_message(message: &[u8]) -> Result<(), CryptoError> {
    if message.len() <= MESSAGE_BYTES_MAX {
        Ok(())
    } else {
        Err(CryptoError::MessageTooLong)
    }
}
