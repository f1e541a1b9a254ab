//! The latest value of something that is observed again and again, such as a device's names, and
//! when that is worth a record.
//!
//! | The value | is logged |
//! |---|---|
//! | is new to this process | at once |
//! | has changed back | at once; if that happens all the time, a few times an hour |
//! | is the same | once a day |

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Instant;

use super::limits::{CHANGE_BURST, CHANGE_INTERVAL, REPEAT_INTERVAL, UNUSED_TIME, VALUES_MAX};

pub(super) struct Latest<T>(Option<Observed<T>>);

struct Observed<T> {
    value: T,
    seen_at: Instant,
    logged_at: Instant,
    /// The value is not the one that was logged last.
    is_unlogged: bool,
    /// Hashes of the values that were logged since the last repetition.
    logged: Vec<u64>,
    /// When the whole burst of changes is available again.
    refilled_at: Instant,
}

impl<T> Default for Latest<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Hash + PartialEq> Latest<T> {
    pub(super) fn get(&self) -> Option<&T> {
        self.0.as_ref().map(|observed| &observed.value)
    }

    /// The same value was observed.
    pub(super) fn touch(&mut self, now: Instant) {
        if let Some(observed) = &mut self.0 {
            observed.seen_at = observed.seen_at.max(now);
        }
    }

    /// A value was observed. Returns it if it is to be logged now.
    pub(super) fn set(&mut self, value: T, now: Instant) -> Option<&T> {
        if self.get() == Some(&value) {
            self.touch(now);
            return None;
        }
        let hash = hash(&value);
        let former = self.0.take().map(|it| (it.logged, it.refilled_at));
        let (logged, refilled_at) = former.unwrap_or((Vec::new(), now));
        let observed = self.0.insert(Observed {
            value,
            seen_at: now,
            logged_at: now,
            is_unlogged: false,
            logged,
            refilled_at,
        });
        if observed.logged.len() < VALUES_MAX && !observed.logged.contains(&hash) {
            observed.logged.push(hash);
        } else {
            observed.is_unlogged = !observed.take_change(now);
        }
        (!observed.is_unlogged).then_some(&observed.value)
    }

    /// Returns the value, and when it was last observed, if it is to be logged now: late, after a
    /// day, or because records were lost (`is_forced`).
    pub(super) fn due(&mut self, now: Instant, is_forced: bool) -> Option<(&T, Instant)> {
        let observed = self.0.as_mut()?;
        let is_old = now >= observed.logged_at + REPEAT_INTERVAL;
        if is_forced || (is_old && observed.seen_at > observed.logged_at) {
            observed.logged = vec![hash(&observed.value)];
        } else if !(observed.is_unlogged && observed.take_change(now)) {
            return None;
        }
        (observed.logged_at, observed.is_unlogged) = (now, false);
        Some((&observed.value, observed.seen_at))
    }

    /// Whether it can be forgotten.
    pub(super) fn is_unused(&self, now: Instant) -> bool {
        let observed = self.0.as_ref();
        observed.is_none_or(|observed| now >= observed.seen_at + UNUSED_TIME)
    }
}

impl<T> Observed<T> {
    fn take_change(&mut self, now: Instant) -> bool {
        let refilled_at = self.refilled_at.max(now) + CHANGE_INTERVAL;
        let is_available = refilled_at <= now + CHANGE_BURST * CHANGE_INTERVAL;
        if is_available {
            self.refilled_at = refilled_at;
        }
        is_available
    }
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_alternates_is_logged_a_few_times_and_the_last_one_later() {
        let mut latest = Latest::default();
        let now = sys::clock::monotonic();
        let logged = (0..1_000).filter(|n| latest.set(n % 2, now).is_some());
        assert_eq!(logged.count(), 2 + CHANGE_BURST as usize);
        assert_eq!(latest.set(7, now), Some(&7), "a new value never waits");
        assert_eq!(latest.set(1, now), None);
        assert_eq!(latest.due(now, false), None);
        assert_eq!(latest.due(now + CHANGE_INTERVAL, false), Some((&1, now)));
        assert_eq!(latest.due(now + 9 * CHANGE_INTERVAL, false), None);
    }

    #[test]
    fn values_that_are_always_new_are_bounded() {
        let mut latest = Latest::default();
        let now = sys::clock::monotonic();
        let logged = (0..10_000).filter(|n| latest.set(*n, now).is_some());
        assert_eq!(logged.count(), VALUES_MAX + CHANGE_BURST as usize);
    }

    #[test]
    fn a_value_is_repeated_after_a_day_only_if_it_was_observed_again() {
        let mut latest = Latest::default();
        let start = sys::clock::monotonic();
        latest.set(1, start);
        let next_day = start + REPEAT_INTERVAL;
        assert_eq!(latest.due(next_day, false), None);
        assert_eq!(latest.set(1, next_day), None);
        assert_eq!(latest.due(next_day, false), Some((&1, next_day)));
        assert_eq!(latest.due(next_day, false), None);
        assert_eq!(latest.due(next_day, true), Some((&1, next_day)));
        assert!(!latest.is_unused(next_day) && latest.is_unused(next_day + UNUSED_TIME));
    }
}
