//! ReEncrypt: from one key version to another; the plaintext never leaves the crypto engine.

use envelope::blob::{self, BlobHeader, Purpose};
use envelope::context::EncryptionContext;
use envelope::context::reserved::PREFIX;

use super::data_key::data_key_id;
use super::encryption::refuse_reserved;
use super::{CryptoEngine, CryptoError, KeyHandle};
use crate::policy::{Action, Authorized};

pub struct Source<'a> {
    /// The proof for `ReEncryptFrom` on the key.
    pub authorized: &'a Authorized,
    /// The key and version that the blob names.
    pub key: KeyHandle<'a>,
    pub context: &'a EncryptionContext,
    pub blob: &'a [u8],
}

pub struct Destination<'a> {
    /// The proof for `ReEncryptTo` on the key.
    pub authorized: &'a Authorized,
    /// The key and its primary version.
    pub key: KeyHandle<'a>,
    pub context: &'a EncryptionContext,
}

impl CryptoEngine {
    /// Opens the source and seals it for the destination, with the same purpose.
    ///
    /// A wrapped data key keeps its `ward:` pairs, and with them its id, kind and device: it can
    /// move to a new version of its key, or between keys that belong to the same device or none.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`] for whatever is wrong with the source;
    /// [`CryptoError::ContextMoved`] or [`CryptoError::ReservedContext`] for the destination.
    pub fn re_encrypt(
        &self,
        source: &Source<'_>,
        destination: &Destination<'_>,
    ) -> Result<Vec<u8>, CryptoError> {
        source.key.check(source.authorized, Action::ReEncryptFrom)?;
        destination
            .key
            .check(destination.authorized, Action::ReEncryptTo)?;
        let header = BlobHeader::parse(source.blob).map_err(|_| CryptoError::OpenFailed)?;
        match header.purpose {
            Purpose::Data => refuse_reserved(destination.context)?,
            Purpose::WrappedDataKey => {
                data_key_id(source.context, source.key.device)?;
                let same_pairs =
                    reserved_pairs(source.context).eq(reserved_pairs(destination.context));
                if !same_pairs || source.key.device != destination.key.device {
                    return Err(CryptoError::ContextMoved);
                }
            }
        }
        let plaintext = self.open(&source.key, header.purpose, source.context, source.blob)?;
        let to = &destination.key;
        let material = self.material(to)?;
        let purpose = header.purpose;
        let context = destination.context;
        Ok(blob::seal(
            material.cipher()?,
            to.key_id,
            to.version,
            purpose,
            context,
            plaintext.expose(),
        )?)
    }
}

fn reserved_pairs(context: &EncryptionContext) -> impl Iterator<Item = (&str, &str)> {
    context.iter().filter(|(key, _)| key.starts_with(PREFIX))
}
