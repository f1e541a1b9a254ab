//! A leased data key and what may still be done under it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::backoff::jitter;
use envelope::context::EncryptionContext;
use envelope::id::{DataKeyId, KeyId, KeyVersion};
use envelope::secret::SecretKey;

use crate::model::{CacheLimits, DataKey};

/// A leased data key. Its holder may finish the object that was begun under it, and gets a lease
/// from the cache for the next one.
pub struct Lease {
    key: DataKey,
    key_id: KeyId,
    key_version: KeyVersion,
    limits: CacheLimits,
    /// On the clock that also runs while the machine sleeps; the age counts from here.
    sent_at: Duration,
    renew_ahead_at: Duration,
    used: Mutex<Used>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Used {
    objects: u64,
    bytes: u64,
}

impl Lease {
    pub(super) fn new(
        key: DataKey,
        key_id: KeyId,
        key_version: KeyVersion,
        limits: CacheLimits,
        sent_at: Duration,
    ) -> Self {
        let age_part = RENEW_AHEAD_LATEST - RENEW_AHEAD_SPREAD * jitter();

        Self {
            key,
            key_id,
            key_version,
            limits,
            sent_at,
            renew_ahead_at: sent_at + limits.max_age.mul_f64(age_part),
            used: Mutex::default(),
        }
    }

    /// The data key's own id.
    #[must_use]
    pub fn id(&self) -> DataKeyId {
        self.key.id
    }

    /// Returns the plaintext data key.
    #[must_use]
    pub fn secret(&self) -> &SecretKey {
        &self.key.secret
    }

    /// What to store beside the data.
    #[must_use]
    pub fn wrapped(&self) -> &[u8] {
        &self.key.wrapped
    }

    /// The whole context it was wrapped under; every object's context contains it.
    #[must_use]
    pub fn context(&self) -> &EncryptionContext {
        &self.key.context
    }

    /// Returns the id of the KMS key that wrapped the data key.
    #[must_use]
    pub fn key_id(&self) -> KeyId {
        self.key_id
    }

    /// Returns the version of the KMS key that wrapped the data key.
    #[must_use]
    pub fn key_version(&self) -> KeyVersion {
        self.key_version
    }

    /// Gives back what an object did not need of the bytes reserved for it.
    pub fn refund(&self, bytes: u64) {
        let mut used = self.lock();
        used.bytes = used.bytes.saturating_sub(bytes);
    }

    /// The name of [`refund`](Self::refund) in the first release.
    #[doc(hidden)]
    pub fn give_back(&self, bytes: u64) {
        self.refund(bytes);
    }

    /// Reserves one object of at most `bytes`; answers whether the limits leave fits for it.
    pub(super) fn reserve(&self, now: Duration, bytes: u64) -> bool {
        if self.is_too_old(now) {
            return false;
        }
        let mut used = self.lock();
        let after = Used {
            objects: used.objects.saturating_add(1),
            bytes: used.bytes.saturating_add(bytes),
        };
        let fits = after.objects <= self.limits.max_objects && after.bytes <= self.limits.max_bytes;
        if fits {
            *used = after;
        }
        fits
    }

    /// Whether a successor should be fetched while this one can still be used: half of any limit
    /// is used up.
    pub(super) fn should_renew(&self, now: Duration) -> bool {
        let used = *self.lock();
        now.saturating_sub(self.sent_at) >= self.limits.max_age / 2
            || used.objects >= self.limits.max_objects / 2
            || used.bytes >= self.limits.max_bytes / 2
    }

    /// When its successor is fetched if it is pinned.
    pub(super) fn renew_ahead_at(&self) -> Duration {
        self.renew_ahead_at
    }

    pub(super) fn is_too_old(&self, now: Duration) -> bool {
        now.saturating_sub(self.sent_at) >= self.limits.max_age
    }

    fn lock(&self) -> MutexGuard<'_, Used> {
        // Two numbers, changed together: nothing can panic between them.
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Gateways seal what they archive under leases of this cache.
impl archive::kms::Lease for Lease {
    fn secret(&self) -> &SecretKey {
        Self::secret(self)
    }

    fn refund(&self, bytes: u64) {
        Self::refund(self, bytes);
    }
}

/// The part of its maximum age at which a pinned lease is renewed at the latest, so that the
/// successor has arrived at half of it.
const RENEW_AHEAD_LATEST: f64 = 0.49;

/// It is renewed earlier by up to this part, so that leases that began together drift apart.
const RENEW_AHEAD_SPREAD: f64 = 0.04;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lease(limits: CacheLimits, sent_at: Duration) -> Lease {
        let key = DataKey {
            id: DataKeyId::random(),
            secret: SecretKey::generate(),
            wrapped: vec![1],
            context: EncryptionContext::new(),
        };
        Lease::new(key, KeyId::random(), KeyVersion(1), limits, sent_at)
    }

    #[derive(Debug, Clone)]
    enum Step {
        Reserve(u64),
        RefundOfLast(u64),
        Wait(u64),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            (0..400_u64).prop_map(Step::Reserve),
            (0..400_u64).prop_map(Step::RefundOfLast),
            (0..30_u64).prop_map(Step::Wait),
        ];
        prop::collection::vec(step, 0..200)
    }

    proptest! {
        #![proptest_config(testkit::random::cases(256))]

        #[test]
        fn no_limit_is_ever_exceeded(
            max_age_ms in 0..2000_u64,
            max_objects in 0..60_u64,
            max_bytes in 0..10_000_u64,
            steps in steps(),
        ) {
            let limits =
                CacheLimits { max_age: Duration::from_millis(max_age_ms), max_objects, max_bytes };
            let sent_at = Duration::from_secs(1000);
            let lease = lease(limits, sent_at);
            let mut now = sent_at;
            let mut objects = 0;
            let mut bytes = 0;
            let mut last = 0;
            for step in steps {
                match step {
                    Step::Wait(ms) => now += Duration::from_millis(ms),
                    Step::RefundOfLast(part) => {
                        let unused = part.min(last);
                        lease.refund(unused);
                        bytes -= unused;
                        last -= unused;
                    }
                    Step::Reserve(want) => {
                        let fits = now < sent_at + limits.max_age
                            && objects < max_objects
                            && bytes + want <= max_bytes;
                        prop_assert_eq!(lease.reserve(now, want), fits);
                        if fits {
                            (objects, bytes, last) = (objects + 1, bytes + want, want);
                        }
                    }
                }
                prop_assert!(objects <= max_objects && bytes <= max_bytes);
            }
        }
    }

    #[test]
    fn a_successor_is_wanted_at_half_of_any_limit() {
        let limits = CacheLimits {
            max_age: Duration::from_secs(10),
            max_objects: 4,
            max_bytes: 100,
        };
        let sent_at = Duration::from_secs(50);
        let fresh = lease(limits, sent_at);
        assert!(!fresh.should_renew(sent_at + Duration::from_secs(4)));
        assert!(fresh.should_renew(sent_at + Duration::from_secs(5)));
        assert!(fresh.reserve(sent_at, 50));
        assert!(fresh.should_renew(sent_at));
        fresh.refund(10);
        assert!(!fresh.should_renew(sent_at));
        assert!(fresh.reserve(sent_at, 0));
        assert!(fresh.should_renew(sent_at));
    }
}
