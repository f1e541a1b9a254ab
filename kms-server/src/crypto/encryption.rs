//! Encrypt and Decrypt: small values under a key version, in blobs of purpose 2.

use envelope::blob::{self, BlobHeader, Purpose};
use envelope::context::EncryptionContext;
use envelope::context::reserved::PREFIX;
use envelope::secret::SecretBytes;

use super::{CryptoEngine, CryptoError, KeyHandle, UnauditedSecret};
use crate::policy::{Action, Authorized};

impl CryptoEngine {
    /// Encrypts at most 4 096 bytes.
    ///
    /// # Errors
    /// [`CryptoError::Format`] or [`CryptoError::ReservedContext`] for bad input; a fault of the
    /// node otherwise.
    pub fn encrypt(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        context: &EncryptionContext,
        plaintext: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        key.check(authorized, Action::Encrypt)?;
        refuse_reserved(context)?;
        let material = self.material(key)?;
        Ok(blob::seal(
            material.cipher()?,
            key.key_id,
            key.version,
            Purpose::Data,
            context,
            plaintext,
        )?)
    }

    /// Decrypts what [`encrypt`](Self::encrypt) made, and nothing else.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`], whatever about the request is wrong.
    pub fn decrypt(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        context: &EncryptionContext,
        blob: &[u8],
    ) -> Result<UnauditedSecret<SecretBytes>, CryptoError> {
        key.check(authorized, Action::Decrypt)?;
        self.open(key, Purpose::Data, context, blob)
            .map(UnauditedSecret::new)
    }

    /// Opens a blob of `purpose` that names this very key and version.
    pub(super) fn open(
        &self,
        key: &KeyHandle<'_>,
        purpose: Purpose,
        context: &EncryptionContext,
        blob: &[u8],
    ) -> Result<SecretBytes, CryptoError> {
        let header = BlobHeader::parse(blob).map_err(|_| CryptoError::OpenFailed)?;
        if header.key_id != key.key_id || header.key_version != key.version {
            return Err(CryptoError::OpenFailed);
        }
        let material = self.material(key)?;
        Ok(blob::open(material.cipher()?, purpose, context, blob)?)
    }
}

/// Refuses reserved pairs in a caller's context.
pub(crate) fn refuse_reserved(context: &EncryptionContext) -> Result<(), CryptoError> {
    if context.iter().any(|(key, _)| key.starts_with(PREFIX)) {
        return Err(CryptoError::ReservedContext);
    }
    Ok(())
}
