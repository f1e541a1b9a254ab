//! The gateway's lease: until when what it knows of the cluster may be acted on. Renewed by the
//! control runtime, read before every write of every flow.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::generation::Generation;

/// The end of the lease on `CLOCK_BOOTTIME`, which also runs while the machine sleeps. Before the
/// first one it counts as expired.
#[derive(Debug, Default)]
pub struct ForwardingLease(AtomicU64);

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
        match self.0.load(Ordering::Relaxed) {
            0 => None,
            nanoseconds => Some(Duration::from_nanos(nanoseconds)),
        }
    }

    /// Moves its end, never back.
    pub fn extend(&self, until: Duration) {
        self.0.fetch_max(nanoseconds(until), Ordering::Relaxed);
    }

    /// In nanoseconds, 0 before the first one: for the byte path.
    pub(super) fn until_ns(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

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
            self.lease.0.fetch_min(now, Ordering::Relaxed);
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
    fn its_end_never_moves_back() {
        let lease = ForwardingLease::default();
        lease.extend(LATER);
        lease.extend(LATER / 2);
        assert_eq!(lease.until(), Some(LATER));
    }
}
