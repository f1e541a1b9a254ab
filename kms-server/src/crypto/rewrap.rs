//! Rewrapping: a wrapped data key moves to another version of its own key, under its own context.
//! Nothing of it leaves the crypto engine.

use envelope::blob::{self, BlobHeader, Purpose};
use envelope::context::EncryptionContext;
use envelope::secret::SecretBytes;
use subtle::ConstantTimeEq;

use super::data_key::data_key_id;
use super::{CryptoEngine, CryptoError, KeyHandle};
use crate::policy::{Action, Authorized};

/// A wrapped data key, and the version of the key that it names.
pub struct Wrapped<'a> {
    pub key: KeyHandle<'a>,
    pub blob: &'a [u8],
}

impl CryptoEngine {
    /// Opens a wrapped data key and wraps it under `to`, another version of the same key. One that
    /// is under that version is answered as it is, once it has opened.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`] for whatever is wrong with it, and for another key.
    pub fn rewrap(
        &self,
        authorized: &Authorized,
        from: &Wrapped<'_>,
        to: &KeyHandle<'_>,
        context: &EncryptionContext,
    ) -> Result<Vec<u8>, CryptoError> {
        if from.key.key_id != to.key_id {
            return Err(CryptoError::OpenFailed);
        }
        let data_key = self.opened(authorized, from, context)?;
        if from.key.version == to.version {
            return Ok(from.blob.to_vec());
        }
        let material = self.material(to)?;
        Ok(blob::seal(
            material.cipher()?,
            to.key_id,
            to.version,
            Purpose::WrappedDataKey,
            context,
            data_key.expose(),
        )?)
    }

    /// Opens two wrapped data keys and says whether they hold the same one.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`] when one of them does not open, or they differ.
    pub fn check_same_data_key(
        &self,
        authorized: &Authorized,
        one: &Wrapped<'_>,
        other: &Wrapped<'_>,
        context: &EncryptionContext,
    ) -> Result<(), CryptoError> {
        let one = self.opened(authorized, one, context)?;
        let other = self.opened(authorized, other, context)?;
        if bool::from(one.expose().ct_eq(other.expose())) {
            Ok(())
        } else {
            Err(CryptoError::OpenFailed)
        }
    }

    fn opened(
        &self,
        authorized: &Authorized,
        wrapped: &Wrapped<'_>,
        context: &EncryptionContext,
    ) -> Result<SecretBytes, CryptoError> {
        let Wrapped { key, blob } = wrapped;
        key.check(authorized, Action::RewrapDataKeys)?;
        let header = BlobHeader::parse(blob).map_err(|_| CryptoError::OpenFailed)?;
        if header.purpose != Purpose::WrappedDataKey {
            return Err(CryptoError::OpenFailed);
        }
        data_key_id(context, key.device)?;
        self.open(key, Purpose::WrappedDataKey, context, blob)
    }
}
