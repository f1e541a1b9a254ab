//! Ciphertexts of any size that need nothing but the caller's context to open: what `ward agent`
//! puts behind `vault:vN:` (docs/reference/formats.md).

use bytes::Bytes;
use common::error::{Error, Result};
use common::reason::Reason;
use envelope::OpenFailed;
use envelope::blob::{BlobHeader, PLAINTEXT_MAX, Purpose};
use envelope::context::{EncryptionContext, reserved};
use envelope::id::{DataKeyId, KeyId, KeyVersion};
use envelope::object::Prologue;
use envelope::secret::SecretBytes;
use envelope::stream::StreamHeader;

use crate::model::{BatchResult, DataKeyKind, KeySelector, malformed_answer};
use crate::{Batch, KeyStream, stream};

/// A blob, a wrapped data key with its id, or a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ciphertext {
    /// The part that is under the key of the cluster.
    blob: Vec<u8>,
    header: BlobHeader,
    form: Form,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Form {
    Data,
    DataKey(DataKeyId),
    /// With the object, which the blob's data key encrypts.
    Stream(Bytes),
}

impl Ciphertext {
    /// Reads the bytes that [`to_bytes`](Self::to_bytes) wrote. Only their layout is checked: a
    /// forgery is noticed when the ciphertext is decrypted.
    ///
    /// There are three forms. A stream has large data, encrypted under a data key of its own. A
    /// blob has small data, encrypted directly under a key of the cluster. The third form is an
    /// encrypted data key, followed by its id.
    ///
    /// # Errors
    ///
    /// `OPEN_FAILED` if the bytes have none of these forms.
    pub fn parse(mut bytes: Vec<u8>) -> Result<Self> {
        if let Ok(Some((header, header_length))) = StreamHeader::parse(&bytes) {
            let encrypted_data = Bytes::from(bytes).split_off(header_length);

            // The data key must have been made for a stream. Otherwise a client that was handed a
            // data key of another kind could forge streams with it.
            let context = object_context(&encrypted_data)?;
            let has_stream_key = context.get(reserved::KIND) == Some(DataKeyKind::Stream.as_str());
            if !has_stream_key {
                return Err(OpenFailed.into());
            }
            return Self::new(header.wrapped, Form::Stream(encrypted_data));
        }

        let header = BlobHeader::parse(&bytes).map_err(|_| OpenFailed)?;
        if header.purpose == Purpose::Data {
            return Self::new(bytes, Form::Data);
        }

        // Only the third form is left. The id at its end is no part of the encrypted data key.
        let id = DataKeyId::from_bytes(*bytes.last_chunk().ok_or(OpenFailed)?);
        bytes.truncate(bytes.len() - id.as_bytes().len());
        Self::new(bytes, Form::DataKey(id))
    }

    /// Makes the ciphertext of a data key of the kind [`DataKeyKind::Object`]. It opens to the 32
    /// bytes of that key.
    ///
    /// # Errors
    ///
    /// `OPEN_FAILED` if `wrapped` is no blob.
    pub fn of_data_key(id: DataKeyId, wrapped: Vec<u8>) -> Result<Self> {
        Self::new(wrapped, Form::DataKey(id))
    }

    /// The key that it claims to be under.
    #[must_use]
    pub fn key_id(&self) -> KeyId {
        self.header.key_id
    }

    /// The version of that key.
    #[must_use]
    pub fn key_version(&self) -> KeyVersion {
        self.header.key_version
    }

    /// Writes it for storage.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a stream whose blob is no wrapped data key.
    pub fn to_bytes(&self) -> Result<Vec<u8>> {
        let wrapped = self.blob.clone();
        Ok(match &self.form {
            Form::Data => wrapped,
            Form::DataKey(id) => [wrapped.as_slice(), id.as_bytes()].concat(),
            Form::Stream(object) => [StreamHeader { wrapped }.write()?.as_slice(), object].concat(),
        })
    }

    fn new(blob: Vec<u8>, form: Form) -> Result<Self> {
        let header = BlobHeader::parse(&blob).map_err(|_| OpenFailed)?;
        Ok(Self { blob, header, form })
    }

    /// The context of the blob: the caller's pairs, and those that a node adds to a data key.
    fn blob_context(&self, given: &EncryptionContext) -> Result<EncryptionContext> {
        match &self.form {
            Form::Data => Ok(given.clone()),
            Form::DataKey(id) => {
                let mut context = given.clone();
                context.write_reserved(reserved::DATA_KEY, id)?;
                context.insert_reserved(reserved::KIND, DataKeyKind::Object.as_str())?;
                Ok(context)
            }
            Form::Stream(object) => Ok(stream::wrap_context(&object_context(object)?, given)?),
        }
    }
}

impl KeyStream {
    /// Encrypts any number of bytes: up to 4 096 in the cluster, more here under a new data key.
    ///
    /// # Errors
    ///
    /// As [`Client::encrypt`](crate::Client::encrypt).
    pub async fn seal(
        &self,
        key: impl Into<KeySelector>,
        plaintext: &[u8],
        context: &EncryptionContext,
    ) -> Result<Ciphertext> {
        if plaintext.len() > PLAINTEXT_MAX {
            let mut sealed = Vec::new();
            let sealing = stream::seal_stream(self.client(), key, context, plaintext, &mut sealed);
            Box::pin(sealing).await?;
            return Ciphertext::parse(sealed);
        }
        let mut batch = Batch::new();
        batch.encrypt(key, plaintext, context);
        let BatchResult::Encrypted(encrypted) = self.single(batch).await? else {
            return Err(malformed_answer("ciphertext"));
        };
        Ciphertext::new(encrypted.blob, Form::Data)
    }

    /// Decrypts a ciphertext. It names its key: compare [`Ciphertext::key_id`] if that matters.
    ///
    /// # Errors
    ///
    /// As [`Client::decrypt`](crate::Client::decrypt).
    pub async fn open(
        &self,
        ciphertext: &Ciphertext,
        context: &EncryptionContext,
    ) -> Result<SecretBytes> {
        let mut batch = Batch::new();
        match &ciphertext.form {
            Form::Data => batch.decrypt(&ciphertext.blob, context),
            Form::DataKey(_) => {
                batch.unwrap_data_key(&ciphertext.blob, &ciphertext.blob_context(context)?);
            }
            Form::Stream(_) => {
                let sealed = ciphertext.to_bytes()?;
                // Large enough never to move, which would leave a copy of the plaintext.
                let mut opened = Vec::with_capacity(sealed.len());
                let opening = stream::open_stream(self.client(), context, &*sealed, &mut opened);
                let result = Box::pin(opening).await;
                let opened = SecretBytes::new(opened);
                return result.map(|_| opened).map_err(reveal_unknown_key);
            }
        }
        let result = self.single(batch).await?;
        if let BatchResult::DataKey(key) = &result {
            return Ok(SecretBytes::new(key.secret.expose().to_vec()));
        }
        let BatchResult::Decrypted(decrypted) = result else {
            return Err(malformed_answer("plaintext"));
        };
        Ok(decrypted.plaintext)
    }

    /// Moves a ciphertext to the primary version of its key. No plaintext leaves the cluster, so of
    /// a stream only the data key is authenticated.
    ///
    /// # Errors
    ///
    /// As [`Client::re_encrypt`](crate::Client::re_encrypt).
    pub async fn rewrap(
        &self,
        ciphertext: Ciphertext,
        context: &EncryptionContext,
    ) -> Result<Ciphertext> {
        let context = ciphertext.blob_context(context)?;
        let mut batch = Batch::new();
        batch.re_encrypt(&ciphertext.blob, &context, None, &context);
        let BatchResult::Encrypted(moved) = self.single(batch).await? else {
            return Err(malformed_answer("ciphertext"));
        };
        Ciphertext::new(moved.blob, ciphertext.form)
    }
}

/// The context that an object claims to have.
fn object_context(object: &[u8]) -> Result<EncryptionContext> {
    let (prologue, _) = Prologue::parse(object).ok().flatten().ok_or(OpenFailed)?;
    Ok(prologue.context)
}

/// A stream hides that its key is unknown. Here that is the answer, since it may name a restore.
fn reveal_unknown_key(error: Error) -> Error {
    let source = std::error::Error::source(&error).and_then(|it| it.downcast_ref::<Error>());
    match source.filter(|source| source.reason() == Reason::KeyNotFound) {
        Some(source) => Error::new(Reason::KeyNotFound, source.message()),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use envelope::id::ObjectId;
    use envelope::object::Sealer;
    use envelope::secret::SecretKey;

    use super::*;

    fn blob(purpose: Purpose) -> Vec<u8> {
        let key = SecretKey::generate();
        let context = EncryptionContext::new();
        let id = KeyId::random();
        let version = KeyVersion(3);
        envelope::blob::seal(&key, id, version, purpose, &context, &[7; 32]).unwrap()
    }

    fn stream_of_kind(kind: DataKeyKind) -> Vec<u8> {
        let mut context = EncryptionContext::new();
        context
            .insert_reserved(reserved::KIND, kind.as_str())
            .unwrap();
        let data_key_id = DataKeyId::random();
        context
            .write_reserved(reserved::DATA_KEY, &data_key_id)
            .unwrap();
        let prologue = Prologue {
            object_id: ObjectId::random(),
            data_key_id,
            context,
        };
        let sealer = Sealer::new(&SecretKey::generate(), &prologue).unwrap();
        let wrapped = blob(Purpose::WrappedDataKey);
        let mut bytes = StreamHeader { wrapped }.write().unwrap();
        bytes.extend_from_slice(sealer.header());
        sealer.finish(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn each_form_is_written_as_it_was_read() {
        let data_key = [blob(Purpose::WrappedDataKey), vec![9; 16]].concat();
        for bytes in [
            blob(Purpose::Data),
            data_key,
            stream_of_kind(DataKeyKind::Stream),
        ] {
            let read = Ciphertext::parse(bytes.clone()).unwrap();
            assert_eq!(read.key_version(), KeyVersion(3));
            assert_eq!(read.to_bytes().unwrap(), bytes);
        }
    }

    #[test]
    fn a_data_key_that_was_handed_out_makes_no_stream() {
        let refused = Ciphertext::parse(stream_of_kind(DataKeyKind::Object)).unwrap_err();
        assert_eq!(refused.reason(), Reason::OpenFailed);
    }
}
