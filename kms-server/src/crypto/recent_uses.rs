//! When key versions were last used at this node, until the state has recorded it. The destruction
//! of a key in use is refused.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use envelope::id::KeyId;

use crate::state::Index;
use crate::state::commands::KeyUse;

/// A use is recorded only if the last recorded one is older than this: one write an hour for each
/// key in use.
pub(crate) const USE_PRECISION_MS: u64 = 60 * 60 * 1_000;

/// The time of each version's last use, by `sys::clock::boottime`: this node's wall clock may be
/// wrong.
#[derive(Default)]
pub(crate) struct RecentUses(Mutex<BTreeMap<(KeyId, u32), Duration>>);

impl RecentUses {
    pub(super) fn note(&self, key_id: KeyId, version: u32, now: Duration) {
        let mut uses = self.uses();
        if uses.len() < USES_MAX {
            uses.insert((key_id, version), now);
        }
    }

    /// Some uses, of one key or of any. They are dated by `now_ms`, which is the time at `now`.
    pub(crate) fn some(&self, of: Option<KeyId>, now: Duration, now_ms: u64) -> Vec<KeyUse> {
        let ids = of.map_or((LOWEST, HIGHEST), |key_id| (key_id, key_id));
        let uses = self.uses();
        let uses = uses
            .range((ids.0, 0)..=(ids.1, u32::MAX))
            .take(USES_PER_REPORT_MAX);
        let uses = uses.map(|(&(key_id, version), &used)| {
            let age_ms = u64::try_from(now.saturating_sub(used).as_millis()).unwrap_or(u64::MAX);
            KeyUse {
                key_id,
                version,
                // 0 means that it was never used.
                used_ms: now_ms.saturating_sub(age_ms).max(1),
            }
        });
        uses.collect()
    }

    /// Forgets those of `uses` that the state has recorded, and returns the others.
    pub(crate) fn forget_recorded(&self, mut uses: Vec<KeyUse>, index: &Index) -> Vec<KeyUse> {
        uses.retain(|used| {
            let recorded_ms = index.last_use_ms(used.key_id, used.version);
            let is_recorded = recorded_ms > 0 && used.used_ms <= recorded_ms + USE_PRECISION_MS;
            if is_recorded {
                self.uses().remove(&(used.key_id, used.version));
            }
            !is_recorded
        });
        uses
    }

    fn uses(&self) -> MutexGuard<'_, BTreeMap<(KeyId, u32), Duration>> {
        // Every change is one insertion or removal.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Some 10 MB. The leader collects them every minute.
const USES_MAX: usize = 250_000;
const USES_PER_REPORT_MAX: usize = 1_024;
const LOWEST: KeyId = KeyId::from_bytes([0; 16]);
const HIGHEST: KeyId = KeyId::from_bytes([0xff; 16]);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_use_is_dated_by_its_age_when_it_is_reported() {
        let uses = RecentUses::default();
        uses.note(LOWEST, 1, Duration::from_secs(10));
        for now_ms in [9_000_000, 50_000] {
            let reported = uses.some(None, Duration::from_secs(13), now_ms);
            assert_eq!(reported[0].used_ms, now_ms - 3_000);
        }
    }
}
