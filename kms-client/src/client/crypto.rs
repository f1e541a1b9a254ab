//! Using keys: encrypt, decrypt, re-encrypt, data keys, signatures, message authentication codes.
//! The functions below make the requests, also for a [`Batch`](super::Batch).

use bytes::Bytes;
use common::error::Error;
use common::signature::Signature;
use envelope::context::EncryptionContext;
use envelope::id::KeyVersion;
use envelope::secret::SecretBytes;
use ward_proto::v1;

use super::Client;
use crate::model::{
    DataKey, DataKeyKind, DataKeys, Decrypted, Encrypted, KeySelector, Mac, UnwrappedDataKey,
    WrappedDataKeys, context_to_wire, key_ref, malformed_answer, signature_from_wire,
    version_to_wire,
};

impl Client {
    /// Encrypts at most 4 096 bytes under a key's primary version. For more, use
    /// [`seal_stream`](crate::stream::seal_stream) or a data key.
    ///
    /// ```no_run
    /// # async fn example(client: kms_client::Client) -> kms_client::Result<()> {
    /// use kms_client::EncryptionContext;
    ///
    /// let mut context = EncryptionContext::new();
    /// context.insert("patient", "4711")?;
    /// let key = "app/billing/invoices";
    /// let sealed = client.encrypt(key, b"no secret is too small", &context).await?;
    /// let opened = client.decrypt(&sealed.blob, &context).await?;
    /// assert_eq!(opened.plaintext.expose(), b"no secret is too small");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`, `KEY_DISABLED`, `DENIED`, `INVALID_ARGUMENT` when it is too long.
    pub async fn encrypt(
        &self,
        key: impl Into<KeySelector>,
        plaintext: &[u8],
        context: &EncryptionContext,
    ) -> Result<Encrypted, Error> {
        let request = encrypt(key, plaintext, context);
        self.call(request).await?.try_into()
    }

    /// Decrypts what [`encrypt`](Self::encrypt) made; the blob names its key.
    ///
    /// # Errors
    ///
    /// `OPEN_FAILED` for a wrong context or a changed blob, `KEY_NOT_FOUND`, `KEY_DISABLED`,
    /// `DENIED`.
    pub async fn decrypt(
        &self,
        blob: &[u8],
        context: &EncryptionContext,
    ) -> Result<Decrypted, Error> {
        self.call(decrypt(blob, context)).await?.try_into()
    }

    /// Moves a blob, or a wrapped data key, to the primary version of a key: its own, or another.
    /// The plaintext stays inside the cluster.
    ///
    /// # Errors
    ///
    /// As [`decrypt`](Self::decrypt) and [`encrypt`](Self::encrypt). With scheduled backups,
    /// `UNAVAILABLE` while no backup has that version: keep the blob, and repeat it later.
    pub async fn re_encrypt(
        &self,
        blob: &[u8],
        source_context: &EncryptionContext,
        key: Option<KeySelector>,
        context: &EncryptionContext,
    ) -> Result<Encrypted, Error> {
        let request = re_encrypt(blob, source_context, key.as_ref(), context);
        self.call(request).await?.try_into()
    }

    /// Makes one data key; see [`generate_data_keys`](Self::generate_data_keys).
    ///
    /// # Errors
    ///
    /// As [`generate_data_keys`](Self::generate_data_keys).
    pub async fn generate_data_key(
        &self,
        key: impl Into<KeySelector>,
        context: &EncryptionContext,
        kind: DataKeyKind,
    ) -> Result<DataKey, Error> {
        let made = self.generate_data_keys(key, context, kind, 1).await?;
        let key = made.keys.into_iter().next();
        key.ok_or_else(|| malformed_answer("data key"))
    }

    /// Makes `count` data keys, 1 to 1 000, wrapped under a key's primary version. All or none.
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`, `KEY_DISABLED`, `DENIED`, `INVALID_ARGUMENT`.
    pub async fn generate_data_keys(
        &self,
        key: impl Into<KeySelector>,
        context: &EncryptionContext,
        kind: DataKeyKind,
        count: u32,
    ) -> Result<DataKeys, Error> {
        let request = data_keys(key, context, kind, count);
        self.call(request).await?.try_into()
    }

    /// Makes data keys and answers only their wrapped form: for programs that store keys which
    /// others use.
    ///
    /// # Errors
    ///
    /// As [`generate_data_keys`](Self::generate_data_keys).
    pub async fn generate_data_keys_without_plaintext(
        &self,
        key: impl Into<KeySelector>,
        context: &EncryptionContext,
        kind: DataKeyKind,
        count: u32,
    ) -> Result<WrappedDataKeys, Error> {
        let request = data_keys_without_plaintext(key, context, kind, count);
        self.call(request).await?.try_into()
    }

    /// Opens a wrapped data key. `context` is the whole context it was wrapped under.
    ///
    /// # Errors
    ///
    /// As [`decrypt`](Self::decrypt).
    pub async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> Result<UnwrappedDataKey, Error> {
        self.call(unwrap(wrapped, context)).await?.try_into()
    }

    /// Signs a message of at most 4 096 bytes, as it is; of something larger, sign its digest.
    /// `version` is the primary when not given: an older one is for verifiers that do not have the
    /// new public key yet.
    ///
    /// ```no_run
    /// # async fn example(client: kms_client::Client) -> kms_client::Result<()> {
    /// let signed = client.sign("reports", b"all is well", None).await?;
    /// client
    ///     .verify("reports", signed.key_version, b"all is well", &signed.bytes)
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`, `KEY_DISABLED`, `DENIED`, `KEY_USAGE` when the key is of another type,
    /// `INVALID_ARGUMENT` when the message is too long.
    pub async fn sign(
        &self,
        key: impl Into<KeySelector>,
        message: &[u8],
        version: Option<KeyVersion>,
    ) -> Result<Signature, Error> {
        signature_from_wire(self.call(sign(key, message, version)).await?)
    }

    /// Verifies a signature of this key and version. `key` is the one that the caller expects,
    /// never one that came with the signature.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` for another key, version or message, or a changed signature; otherwise as
    /// [`sign`](Self::sign).
    pub async fn verify(
        &self,
        key: impl Into<KeySelector>,
        version: KeyVersion,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Error> {
        let request = verify(key, version, message, signature);
        self.call(request).await.map(drop)
    }

    /// Makes the HMAC-SHA-256 of a message of at most 4 096 bytes.
    ///
    /// # Errors
    ///
    /// As [`sign`](Self::sign).
    pub async fn generate_mac(
        &self,
        key: impl Into<KeySelector>,
        message: &[u8],
        version: Option<KeyVersion>,
    ) -> Result<Mac, Error> {
        let request = generate_mac(key, message, version);
        self.call(request).await?.try_into()
    }

    /// Verifies a code of this key and version.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` for another key, version or message, or a changed code; otherwise as
    /// [`sign`](Self::sign).
    pub async fn verify_mac(
        &self,
        key: impl Into<KeySelector>,
        version: KeyVersion,
        message: &[u8],
        mac: &[u8],
    ) -> Result<(), Error> {
        let request = verify_mac(key, version, message, mac);
        self.call(request).await.map(drop)
    }

    /// Gets `count` random bytes, 1 to 1 024, of a node's operating system: for callers without a
    /// good source of their own.
    ///
    /// # Errors
    ///
    /// `DENIED`, `INVALID_ARGUMENT`.
    pub async fn generate_random(&self, count: u32) -> Result<SecretBytes, Error> {
        let response = self.call(v1::GenerateRandomRequest { count }).await?;
        Ok(SecretBytes::new(response.random.into()))
    }
}

pub(super) fn encrypt(
    key: impl Into<KeySelector>,
    plaintext: &[u8],
    context: &EncryptionContext,
) -> v1::EncryptRequest {
    v1::EncryptRequest {
        key: key_ref(key),
        plaintext: Bytes::copy_from_slice(plaintext),
        context: context_to_wire(context),
    }
}

pub(super) fn decrypt(blob: &[u8], context: &EncryptionContext) -> v1::DecryptRequest {
    v1::DecryptRequest {
        blob: Bytes::copy_from_slice(blob),
        context: context_to_wire(context),
    }
}

pub(super) fn re_encrypt(
    blob: &[u8],
    source_context: &EncryptionContext,
    key: Option<&KeySelector>,
    context: &EncryptionContext,
) -> v1::ReEncryptRequest {
    v1::ReEncryptRequest {
        blob: Bytes::copy_from_slice(blob),
        source_context: context_to_wire(source_context),
        key: key.and_then(key_ref),
        context: context_to_wire(context),
    }
}

pub(super) fn data_keys(
    key: impl Into<KeySelector>,
    context: &EncryptionContext,
    kind: DataKeyKind,
    count: u32,
) -> v1::GenerateDataKeyRequest {
    v1::GenerateDataKeyRequest {
        key: key_ref(key),
        context: context_to_wire(context),
        count,
        kind: kind.as_str().into(),
    }
}

pub(super) fn data_keys_without_plaintext(
    key: impl Into<KeySelector>,
    context: &EncryptionContext,
    kind: DataKeyKind,
    count: u32,
) -> v1::GenerateDataKeyWithoutPlaintextRequest {
    v1::GenerateDataKeyWithoutPlaintextRequest {
        key: key_ref(key),
        context: context_to_wire(context),
        count,
        kind: kind.as_str().into(),
    }
}

pub(super) fn unwrap(wrapped: &[u8], context: &EncryptionContext) -> v1::UnwrapDataKeyRequest {
    v1::UnwrapDataKeyRequest {
        archive_read: None,
        wrapped: Bytes::copy_from_slice(wrapped),
        context: context_to_wire(context),
    }
}

pub(super) fn sign(
    key: impl Into<KeySelector>,
    message: &[u8],
    version: Option<KeyVersion>,
) -> v1::SignRequest {
    v1::SignRequest {
        key: key_ref(key),
        message: Bytes::copy_from_slice(message),
        key_version: version_to_wire(version),
    }
}

pub(super) fn verify(
    key: impl Into<KeySelector>,
    version: KeyVersion,
    message: &[u8],
    signature: &[u8],
) -> v1::VerifyRequest {
    v1::VerifyRequest {
        key: key_ref(key),
        key_version: version.0,
        message: Bytes::copy_from_slice(message),
        signature: Bytes::copy_from_slice(signature),
    }
}

pub(super) fn generate_mac(
    key: impl Into<KeySelector>,
    message: &[u8],
    version: Option<KeyVersion>,
) -> v1::GenerateMacRequest {
    v1::GenerateMacRequest {
        key: key_ref(key),
        message: Bytes::copy_from_slice(message),
        key_version: version_to_wire(version),
    }
}

pub(super) fn verify_mac(
    key: impl Into<KeySelector>,
    version: KeyVersion,
    message: &[u8],
    mac: &[u8],
) -> v1::VerifyMacRequest {
    v1::VerifyMacRequest {
        key: key_ref(key),
        key_version: version.0,
        message: Bytes::copy_from_slice(message),
        mac: Bytes::copy_from_slice(mac),
    }
}
