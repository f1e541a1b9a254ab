//! Where an archive's reader gets data keys from.

use std::future::Future;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::secret::SecretKey;
use envelope::segment::SideCarKey;

/// Opens wrapped data keys. `kms_client::Client` does it by asking the KMS.
pub trait DataKeySource {
    /// Opens a data key that was wrapped under `context`.
    fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> impl Future<Output = Result<SecretKey>> + Send;

    /// Opens at most 256 data keys, and returns one result for each, in their order. By default
    /// they are opened one by one.
    ///
    /// # Errors
    ///
    /// What prevents all of them.
    fn unwrap_data_keys(
        &self,
        keys: &[SideCarKey],
    ) -> impl Future<Output = Result<Vec<Result<SecretKey>>>> + Send {
        unwrap_each(self, keys)
    }
}

/// Opens keys one by one. A failure that concerns all keys is also the result of the later ones,
/// since each would wait for its own deadline.
pub(super) fn unwrap_each<K: DataKeySource + ?Sized>(
    source: &K,
    keys: &[SideCarKey],
) -> impl Future<Output = Result<Vec<Result<SecretKey>>>> + Send {
    // Made outside the future, which could hold `source` only if that were `Sync`.
    let mut requests = Vec::with_capacity(keys.len());
    for key in keys {
        requests.push(source.unwrap_data_key(&key.wrapped, &key.context));
    }
    await_each(requests)
}

async fn await_each<F>(requests: Vec<F>) -> Result<Vec<Result<SecretKey>>>
where
    F: Future<Output = Result<SecretKey>>,
{
    let mut results: Vec<Result<SecretKey>> = Vec::with_capacity(requests.len());
    for request in requests {
        let result = match results.last() {
            Some(Err(error)) if !concerns_one_key(error) => Err(copy_of(error)),
            Some(_) | None => request.await,
        };
        results.push(result);
    }
    Ok(results)
}

/// Whether the KMS has refused the key that was sent, and may still open others.
pub(super) fn concerns_one_key(error: &Error) -> bool {
    is_withheld(error) || OF_THE_WRAPPED_KEY.contains(&error.reason())
}

pub(super) fn is_withheld(error: &Error) -> bool {
    WITHHELD.contains(&error.reason())
}

/// An answer of the KMS once more, without its source.
pub(super) fn copy_of(error: &Error) -> Error {
    error
        .reworded(error.message())
        .with_retry_after(error.retry_after())
        .with_identity_refusal(error.identity_refusal())
}

/// Most keys that the KMS opens in one request.
pub(super) const BATCH_KEYS_MAX: usize = 256;

/// Reasons for which the KMS does not provide a key that it could open.
const WITHHELD: &[Reason] = &[
    Reason::Denied,
    Reason::KeyDisabled,
    Reason::VersionDisabled,
    Reason::VersionTooOld,
    Reason::DeviceRevoked,
];

/// Reasons that concern the wrapped key that was sent; all others concern the KMS or the caller.
const OF_THE_WRAPPED_KEY: &[Reason] = &[
    Reason::OpenFailed,
    Reason::KeyNotFound,
    Reason::InvalidArgument,
];
