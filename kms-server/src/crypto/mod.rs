//! The crypto engine: everything that touches key material, and nothing else.
//!
//! It has the open key ring while the node is unsealed, and a small cache of unwrapped key
//! versions. The API passes a key's metadata ([`KeyHandle`]) and the proof that a policy permits
//! the call ([`crate::policy::Authorized`]). It receives ciphertext, or a secret inside an
//! [`UnauditedSecret`], which only a durable audit record opens. The engine uses neither Raft nor
//! the network, and does not know whether a key is enabled: the caller checks that after the read
//! barrier, and again before it responds.

mod cache;
mod data_key;
mod encryption;
mod error;
mod import;
mod key;
mod limits;
mod mac;
mod material;
mod password;
mod random;
mod re_encrypt;
mod recent_uses;
mod rewrap;
mod secret;
mod sign;
#[cfg(test)]
mod tests;
mod unaudited;

use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwapOption;
use cache::Cache;
pub use data_key::{DataKey, DataKeyKind, UnwrappedDataKey, WrappedDataKey};
pub(crate) use encryption::refuse_reserved;
use envelope::id::ClusterId;
use envelope::secret::SecretBytes;
pub use error::CryptoError;
pub use import::{ImportedVersion, NewImport};
pub use key::KeyHandle;
pub use limits::{CACHE_LIMITS, CacheLimits, DATA_KEYS_MAX, MESSAGE_BYTES_MAX, RANDOM_BYTES_MAX};
pub use material::NewVersion;
pub(crate) use password::generate_password;
pub use re_encrypt::{Destination, Source};
pub(crate) use recent_uses::{RecentUses, USE_PRECISION_MS};
pub use rewrap::Wrapped;
pub use unaudited::UnauditedSecret;

use crate::seal::KeyRing;
use crate::state::{RecordPath, Sealed};

/// Key material in use. One per node, shared by all requests.
pub struct CryptoEngine {
    ring: ArcSwapOption<KeyRing>,
    cache: Mutex<Cache>,
    /// The versions that were unwrapped recently.
    pub(crate) uses: RecentUses,
}

impl CryptoEngine {
    /// An engine without its key ring: every operation answers [`CryptoError::Sealed`].
    #[must_use]
    pub fn sealed() -> Self {
        Self {
            ring: ArcSwapOption::empty(),
            cache: Mutex::new(Cache::new()),
            uses: RecentUses::default(),
        }
    }

    pub fn unseal(&self, ring: KeyRing) {
        self.ring.store(Some(Arc::new(ring)));
    }

    /// Drops the ring and every unwrapped key. Calls already running finish with what they hold.
    pub fn seal(&self) {
        self.ring.store(None);
        self.cache().clear();
    }

    /// Seals under this term from now on.
    pub(crate) fn activate_term(&self, term: u32) {
        if let Some(ring) = &*self.ring.load() {
            ring.activate(term);
        }
    }

    pub(crate) fn clear_cache(&self) {
        self.cache().clear();
    }

    /// Whether the ring is missing.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        self.ring.load().is_none()
    }

    /// The cluster whose ring this is, while unsealed.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.ring.load().as_ref().map(|ring| ring.cluster())
    }

    /// Seals `plaintext` for its place in the replicated state; `revision` is the previous one plus
    /// 1.
    ///
    /// # Errors
    /// [`CryptoError::Sealed`], or beyond the limits of a record.
    pub fn seal_record(
        &self,
        path: &RecordPath,
        revision: u64,
        created_ms: u64,
        plaintext: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        let record = self.ring()?.seal(path, revision, created_ms, plaintext);
        record.map_err(CryptoError::Record)
    }

    /// Opens a record that was sealed for `path` at the revision recorded in the state.
    ///
    /// # Errors
    /// [`CryptoError::Sealed`], or the record does not belong there.
    pub fn open_record(
        &self,
        path: &RecordPath,
        sealed: &Sealed,
    ) -> Result<SecretBytes, CryptoError> {
        self.ring()?.open(path, sealed).map_err(CryptoError::Record)
    }

    /// Wipes unwrapped keys that are older than the cache may keep them. The node calls it every
    /// few seconds, so that a key no longer in use does not wait in memory for the next request.
    pub fn sweep(&self) {
        self.cache().sweep(sys::clock::boottime());
    }

    /// The open ring, for rotations and backups.
    pub(crate) fn ring(&self) -> Result<Arc<KeyRing>, CryptoError> {
        self.ring.load_full().ok_or(CryptoError::Sealed)
    }

    fn cache(&self) -> std::sync::MutexGuard<'_, Cache> {
        // A panic elsewhere leaves whole entries: every change of the cache is one insertion or
        // removal.
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
