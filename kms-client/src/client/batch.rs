//! Many uses of keys in one request.

use common::error::Error;
use envelope::context::EncryptionContext;
use envelope::id::KeyVersion;
use ward_proto::v1;
use ward_proto::v1::batch_item::Use;

use super::{Client, crypto};
use crate::model::{BatchResult, DataKeyKind, KeySelector, malformed_answer};

/// Uses of keys that are requested together: 1 to 256, and at most 1 000 data keys.
///
/// Each is authorized, done, recorded and answered by itself, as the verb of the same name would
/// be; together they share a read barrier and a sync of the audit log.
///
/// ```no_run
/// # async fn example(client: kms_client::Client, blobs: Vec<Vec<u8>>) -> kms_client::Result<()> {
/// use kms_client::{Batch, EncryptionContext};
///
/// let context = EncryptionContext::new();
/// let mut batch = Batch::new();
/// for blob in &blobs {
///     batch.decrypt(blob, &context);
/// }
/// for opened in client.batch(batch).await? {
///     match opened {
///         Ok(_plaintext) => {}
///         Err(refused) => eprintln!("{refused}"),
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
pub struct Batch(Vec<v1::BatchItem>);

impl Batch {
    /// Creates an empty batch.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// How many uses it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether it has none; nodes refuse such a batch.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds an `encrypt` call to the batch.
    pub fn encrypt(
        &mut self,
        key: impl Into<KeySelector>,
        plaintext: &[u8],
        context: &EncryptionContext,
    ) {
        self.add(Use::Encrypt(crypto::encrypt(key, plaintext, context)));
    }

    /// Adds a `decrypt` call to the batch.
    pub fn decrypt(&mut self, blob: &[u8], context: &EncryptionContext) {
        self.add(Use::Decrypt(crypto::decrypt(blob, context)));
    }

    /// Adds a `re_encrypt` call to the batch.
    pub fn re_encrypt(
        &mut self,
        blob: &[u8],
        source_context: &EncryptionContext,
        key: Option<&KeySelector>,
        context: &EncryptionContext,
    ) {
        let request = crypto::re_encrypt(blob, source_context, key, context);
        self.add(Use::ReEncrypt(request));
    }

    /// Adds a `generate_data_keys` call to the batch.
    pub fn generate_data_keys(
        &mut self,
        key: impl Into<KeySelector>,
        context: &EncryptionContext,
        kind: DataKeyKind,
        count: u32,
    ) {
        let request = crypto::data_keys(key, context, kind, count);
        self.add(Use::GenerateDataKey(request));
    }

    /// Adds a `generate_data_keys_without_plaintext` call to the batch.
    pub fn generate_data_keys_without_plaintext(
        &mut self,
        key: impl Into<KeySelector>,
        context: &EncryptionContext,
        kind: DataKeyKind,
        count: u32,
    ) {
        let request = crypto::data_keys_without_plaintext(key, context, kind, count);
        self.add(Use::GenerateDataKeyWithoutPlaintext(request));
    }

    /// Adds an `unwrap_data_key` call to the batch.
    pub fn unwrap_data_key(&mut self, wrapped: &[u8], context: &EncryptionContext) {
        self.add(Use::UnwrapDataKey(crypto::unwrap(wrapped, context)));
    }

    /// Adds a `sign` call to the batch.
    pub fn sign(
        &mut self,
        key: impl Into<KeySelector>,
        message: &[u8],
        version: Option<KeyVersion>,
    ) {
        self.add(Use::Sign(crypto::sign(key, message, version)));
    }

    /// Adds a `verify` call to the batch.
    pub fn verify(
        &mut self,
        key: impl Into<KeySelector>,
        version: KeyVersion,
        message: &[u8],
        signature: &[u8],
    ) {
        let request = crypto::verify(key, version, message, signature);
        self.add(Use::Verify(request));
    }

    /// Adds a `generate_mac` call to the batch.
    pub fn generate_mac(
        &mut self,
        key: impl Into<KeySelector>,
        message: &[u8],
        version: Option<KeyVersion>,
    ) {
        let request = crypto::generate_mac(key, message, version);
        self.add(Use::GenerateMac(request));
    }

    /// Adds a `verify_mac` call to the batch.
    pub fn verify_mac(
        &mut self,
        key: impl Into<KeySelector>,
        version: KeyVersion,
        message: &[u8],
        mac: &[u8],
    ) {
        let request = crypto::verify_mac(key, version, message, mac);
        self.add(Use::VerifyMac(request));
    }

    /// Adds a `generate_random` call for `count` bytes to the batch.
    pub fn generate_random(&mut self, count: u32) {
        self.add(Use::GenerateRandom(v1::GenerateRandomRequest { count }));
    }

    pub(super) fn into_items(self) -> Vec<v1::BatchItem> {
        self.0
    }

    fn add(&mut self, item: Use) {
        self.0.push(v1::BatchItem { r#use: Some(item) });
    }
}

impl Client {
    /// Sends a batch; answers the result of each use, in its order.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an empty or too large batch, and what prevents all uses on every
    /// node. The refusal of a single use is its result.
    pub async fn batch(&self, batch: Batch) -> Result<Vec<Result<BatchResult, Error>>, Error> {
        let uses = batch.len();
        let request = v1::BatchRequest { items: batch.0 };
        let results = self.call(request).await?.results;
        if results.len() != uses {
            return Err(malformed_answer("number of results"));
        }
        Ok(results.into_iter().map(BatchResult::try_from).collect())
    }
}
