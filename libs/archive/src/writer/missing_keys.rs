//! Devices of which something is missing in the archive for want of a data key. Their keys are
//! requested also while they send nothing.
//!
//! The KMS records each request. So only some are requested at a time, and less and less often for
//! the same device.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::backoff::Backoff;
use common::ids::DeviceId;

use super::data_keys::DataKeyProvider;
use super::limits::{MISSING_KEY_PAUSE, MISSING_KEY_PAUSE_MAX, MISSING_KEYS_REQUESTED_MAX};

/// Shared by the archive's thread, which adds devices, and the task that requests their keys.
#[derive(Debug, Default)]
pub(super) struct MissingKeys(Mutex<HashMap<DeviceId, Search>>);

/// When a device's data key is requested next. Times are of `CLOCK_BOOTTIME`.
#[derive(Debug)]
struct Search {
    next: Duration,
    backoff: Backoff,
    /// The last check has requested it; the next one checks whether it arrived.
    is_requested: bool,
}

impl MissingKeys {
    pub(super) fn add(&self, device: &DeviceId) {
        let mut searches = self.lock();
        if !searches.contains_key(device) {
            searches.insert(device.clone(), Search::new());
        }
    }

    pub(super) fn remove(&self, device: &DeviceId) {
        self.lock().remove(device);
    }

    pub(super) fn contains(&self, device: &DeviceId) -> bool {
        self.lock().contains_key(device)
    }

    /// Removes the devices whose data keys have arrived, and revoked ones: they get none. Requests
    /// keys for some of the others.
    pub(super) fn check(
        &self,
        keys: &dyn DataKeyProvider,
        now: Duration,
        is_revoked: impl Fn(&DeviceId) -> bool,
    ) {
        self.lock().retain(|device, _| !is_revoked(device));
        for device in self.due(now) {
            if let Some(leased) = keys.lease(&device, 1) {
                leased.lease.refund(1);
                self.remove(&device);
            } else if let Some(search) = self.lock().get_mut(&device) {
                search.schedule_next(now);
            }
        }
    }

    /// Those that were requested, and some that have waited longest.
    fn due(&self, now: Duration) -> Vec<DeviceId> {
        let searches = self.lock();
        let due = searches.iter().filter(|(_, search)| search.next <= now);
        let (requested, mut others): (Vec<_>, Vec<_>) =
            due.partition(|(_, search)| search.is_requested);
        others.sort_unstable_by_key(|(_, search)| search.next);
        others.truncate(MISSING_KEYS_REQUESTED_MAX);
        let due = requested.into_iter().chain(others);
        due.map(|(device, _)| device.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<DeviceId, Search>> {
        // Nothing behind this lock can be left half done.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Search {
    fn new() -> Self {
        Self {
            next: Duration::ZERO,
            backoff: Backoff::new(MISSING_KEY_PAUSE, MISSING_KEY_PAUSE_MAX),
            is_requested: false,
        }
    }

    /// There was no data key.
    fn schedule_next(&mut self, now: Duration) {
        self.is_requested = !self.is_requested;
        if !self.is_requested {
            self.next = now + self.backoff.next_pause();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::writer::ObjectKey;
    use crate::writer::tests::fixture::TestKeys;

    /// A KMS that provides a data key for each device but one, and a cache of the newest keys.
    struct Cache {
        keys: TestKeys,
        requested: Mutex<Vec<DeviceId>>,
        refused: DeviceId,
    }

    /// As many leases as the client library's cache holds.
    const CACHED: usize = 4096;

    impl DataKeyProvider for Cache {
        fn prefetch(&self, _device: &DeviceId) {}

        fn is_refused(&self, device: &DeviceId) -> bool {
            *device == self.refused
        }

        fn lease(&self, device: &DeviceId, bytes_max: u64) -> Option<ObjectKey> {
            let mut requested = self.requested.lock().unwrap();
            let mut cached = requested.iter().rev().take(CACHED);
            if *device != self.refused && cached.any(|other| other == device) {
                return self.keys.lease(&self.refused, bytes_max);
            }
            requested.push(device.clone());
            None
        }
    }

    fn device(number: usize) -> DeviceId {
        format!("mon-{number}").parse().unwrap()
    }

    fn cache() -> Cache {
        Cache {
            keys: TestKeys::new(),
            requested: Mutex::default(),
            refused: device(0),
        }
    }

    /// Checks each second; answers after how many seconds none or `left` are missing.
    fn check_until(missing: &MissingKeys, cache: &Cache, left: usize, seconds: u64) -> u64 {
        let is_over = |second: &u64| {
            missing.check(cache, Duration::from_secs(*second), |_| false);
            missing.lock().len() == left
        };
        (0..seconds).find(is_over).unwrap_or(seconds)
    }

    // Mutation: the KMS records a refused request each second, for ever.
    #[test]
    fn a_missing_data_key_is_requested_less_and_less_often() {
        let missing = MissingKeys::default();
        let cache = cache();
        missing.add(&cache.refused);
        let day = 24 * 60 * 60;
        assert_eq!(check_until(&missing, &cache, 0, day), day);
        let requested = cache.requested.lock().unwrap().len();
        assert!((500..2_000).contains(&requested), "{requested}");
        missing.check(&cache, Duration::from_secs(day), |_| true);
        assert!(!missing.contains(&cache.refused), "it is revoked");
    }

    // Mutation: each check requests all keys, and the cache drops them before the next one.
    #[test]
    fn more_devices_than_the_cache_holds_have_data_keys_again() {
        let missing = MissingKeys::default();
        let cache = cache();
        let count = 2 * CACHED + 100;
        (0..count).for_each(|number| missing.add(&device(number)));
        let seconds = check_until(&missing, &cache, 1, 600);
        assert!(seconds < 600, "{} are left", missing.lock().len());
        assert!(missing.contains(&cache.refused));
    }
}
