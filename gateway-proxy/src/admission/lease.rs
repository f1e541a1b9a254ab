//! The gateway's lease: until when what it knows of the cluster may be acted on. Renewed by the
//! control runtime, read before every write of every flow.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::generation::Generation;
use common::offline_allowance::NO_LIMIT;

/// Times are nanoseconds on `CLOCK_BOOTTIME`, which also runs while the machine sleeps.
#[derive(Debug, Default)]
pub struct ForwardingLease {
    /// The end of the lease; 0 before the first one since the machine's start.
    until_ns: AtomicU64,
    /// From when devices without an offline allowance are served; 0 until orders and policies are
    /// known as they were at some lease.
    unlimited_from_ns: AtomicU64,
}

/// Holds a granted lease back until everything that was ordered before it is known here.
///
/// The KMS names the index at which a lease was granted. If it were used before the watch has
/// delivered every change up to there, the lease would cover an order that is still on its way.
#[derive(Debug)]
pub struct PendingLease {
    lease: Arc<ForwardingLease>,
    state: Mutex<PendingState>,
}

#[derive(Debug, Default)]
struct PendingState {
    /// The newest generation that was met. The indexes below are of it.
    generation: Generation,
    /// Every change up to this index is known, even if later ones are missed; `None` before the
    /// first table.
    through: Option<u64>,
    /// Granted, and not yet usable. A newer one replaces it: heartbeats come more often than
    /// leases, so none waits for ever.
    granted: Option<Granted>,
}

#[derive(Clone, Copy, Debug)]
struct Granted {
    index: u64,
    until: Duration,
}

impl ForwardingLease {
    /// When it ends; `None` when there never was one.
    pub fn until(&self) -> Option<Duration> {
        match self.until_ns.load(Ordering::Relaxed) {
            0 => None,
            nanoseconds => Some(Duration::from_nanos(nanoseconds)),
        }
    }

    /// Moves its end, never back.
    pub fn extend(&self, until: Duration) {
        self.until_ns
            .fetch_max(nanoseconds(until), Ordering::Relaxed);
        self.unlimited_from_ns.store(AT_ONCE, Ordering::Relaxed);
    }

    /// Whether there ever was one, also before the machine's last start.
    pub fn was_granted(&self) -> bool {
        self.unlimited_from_ns.load(Ordering::Relaxed) != 0
    }

    /// The state of a lease from before the machine's start is loaded. Devices without an offline
    /// allowance are served on it from this time on, or sooner with [`Self::resume_now`].
    pub fn resume_at(&self, boottime: Duration) {
        let from_ns = nanoseconds(boottime).max(AT_ONCE);
        let if_unset = |known_ns| (known_ns == 0).then_some(from_ns);
        let from = &self.unlimited_from_ns;
        from.try_update(Ordering::Relaxed, Ordering::Relaxed, if_unset)
            .ok();
    }

    /// The KMS has nothing newer than the loaded state, if there is one.
    pub fn resume_now(&self) {
        self.unlimited_from_ns.fetch_min(AT_ONCE, Ordering::Relaxed);
    }

    /// Whether a device with this offline allowance may be served now. For the byte path.
    pub(super) fn covers(&self, allowance_ns: u64) -> bool {
        // The boot clock cannot be set.
        let now_ns = nanoseconds(sys::clock::boottime());

        if allowance_ns >= nanoseconds(NO_LIMIT) {
            let from_ns = self.unlimited_from_ns.load(Ordering::Relaxed);
            return from_ns > 0 && now_ns >= from_ns;
        }
        let until_ns = self.until_ns.load(Ordering::Relaxed);
        until_ns > 0 && now_ns < until_ns.saturating_add(allowance_ns)
    }
}

const AT_ONCE: u64 = 1;

impl PendingLease {
    /// With no lease, and no known index.
    pub fn new(lease: Arc<ForwardingLease>) -> Self {
        Self {
            lease,
            state: Mutex::default(),
        }
    }

    /// This generation was met. If it is a later one, the lease ends now: each device is served for
    /// its offline allowance, until the table of that generation is known.
    pub fn meet(&self, generation: Generation) {
        drop(self.state_in(generation));
    }

    /// Uses a lease that was saved with the table of this generation.
    pub fn saved(&self, generation: Generation, until: Option<Duration>) {
        if let (Some(_state), Some(until)) = (self.state_in(generation), until) {
            self.lease.extend(until);
        }
    }

    /// The KMS has granted a lease at this index. `until` counts from when it was requested.
    /// Returns whether a lease was taken into use by that.
    pub fn granted(&self, index: u64, until: Duration) -> bool {
        let Some(mut state) = self.state_in(Generation::of_index(index)) else {
            return false;
        };
        state.granted = Some(Granted { index, until });
        self.use_granted(&mut state)
    }

    /// Everything up to this index is known. Returns whether a lease was taken into use by that.
    pub fn known_through(&self, index: u64) -> bool {
        let Some(mut state) = self.state_in(Generation::of_index(index)) else {
            return false;
        };
        state.through = Some(state.through.map_or(index, |through| through.max(index)));
        self.use_granted(&mut state)
    }

    /// Puts the lease that the KMS granted last into effect, if this gateway has received every
    /// change that the KMS made before granting it. The lease is the gateway's time-limited right
    /// to forward traffic.
    ///
    /// For example, a lease granted at log index 7 waits while changes are known only through index
    /// 6, since entry 7 might be an order to isolate a device.
    ///
    /// Returns `false` if no lease is waiting, or if the lease has to wait longer.
    fn use_granted(&self, state: &mut PendingState) -> bool {
        let Some(known_through) = state.through else {
            // The first table of devices has not arrived yet.
            return false;
        };

        let is_caught_up = |granted: &mut Granted| known_through >= granted.index;
        let Some(granted) = state.granted.take_if(is_caught_up) else {
            return false;
        };

        self.lease.extend(granted.until);
        true
    }

    /// The state, unless a later generation than this one was met.
    fn state_in(&self, generation: Generation) -> Option<MutexGuard<'_, PendingState>> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if generation > state.generation {
            *state = PendingState {
                generation,
                ..PendingState::default()
            };
            let now = nanoseconds(sys::clock::boottime());
            self.lease.until_ns.fetch_min(now, Ordering::Relaxed);
        }
        (generation == state.generation).then_some(state)
    }
}

/// As the atomics hold it: enough for 584 years of uptime.
pub(super) fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATER: Duration = Duration::from_secs(100);

    #[test]
    fn a_lease_waits_for_what_was_ordered_before_it() {
        let lease = Arc::<ForwardingLease>::default();
        let pending = PendingLease::new(Arc::clone(&lease));
        pending.granted(7, LATER);
        assert_eq!(lease.until(), None, "nothing is known yet");
        pending.known_through(6);
        assert_eq!(lease.until(), None, "an order at 7 may be on its way");
        pending.known_through(7);
        assert_eq!(lease.until(), Some(LATER));
    }

    #[test]
    fn a_lease_is_used_once_every_earlier_change_is_known() {
        let lease = Arc::<ForwardingLease>::default();
        let pending = PendingLease::new(Arc::clone(&lease));
        pending.known_through(9);
        pending.granted(9, LATER);
        pending.granted(10, LATER * 2);
        assert_eq!(lease.until(), Some(LATER), "the one in use stays");
        // Events were missed, but none up to 9: nothing has changed since.
        pending.granted(9, LATER * 3);
        assert_eq!(lease.until(), Some(LATER * 3));
        pending.granted(12, LATER * 4);
        pending.known_through(12);
        assert_eq!(lease.until(), Some(LATER * 4));
    }

    #[test]
    fn a_lease_counts_only_with_the_table_of_its_own_generation() {
        let lease = Arc::<ForwardingLease>::default();
        let pending = PendingLease::new(Arc::clone(&lease));
        let second = Generation::new(2).first_index();
        let later = sys::clock::boottime() + LATER;
        let has_ended = || lease.until().unwrap() <= sys::clock::boottime();
        pending.known_through(9);
        assert!(pending.granted(9, later));
        assert!(!pending.granted(10, later));
        assert!(
            !pending.known_through(second),
            "a lease of the former cluster was waiting"
        );
        assert!(has_ended());
        assert!(!pending.granted(9, later), "the former cluster is back");
        pending.saved(Generation::FIRST, Some(later));
        assert!(has_ended());
        assert!(pending.granted(second, later));
        assert!(!pending.granted(Generation::new(3).first_index(), later));
        assert!(has_ended());
    }

    #[test]
    fn only_devices_without_a_limit_are_served_on_the_state_of_another_boot() {
        let [hour, no_limit] = [LATER * 36, NO_LIMIT].map(nanoseconds);
        let lease = ForwardingLease::default();
        lease.resume_now();
        assert!(!lease.covers(no_limit), "no state is known");

        lease.resume_at(sys::clock::boottime() + NO_LIMIT);
        assert!(lease.was_granted());
        assert!(!lease.covers(no_limit), "the KMS is asked first");

        lease.resume_now();
        assert!(lease.covers(no_limit));
        assert!(!lease.covers(hour));
    }

    #[test]
    fn its_end_never_moves_back() {
        let lease = ForwardingLease::default();
        lease.extend(LATER);
        lease.extend(LATER / 2);
        assert_eq!(lease.until(), Some(LATER));
    }
}
