//! Memory for what waits in flows, and for their replay buffers: limited for the process, and
//! shared fairly.
//!
//! **A device may have an eighth of what is left**, so that more is always left than any device
//! has: one whose readers stall, or that opens thousands of connections, leaves enough for the
//! next. **Half of that is reserved for its flows that have little**: one that stalls does not stop
//! the others. A flow that gets no more reads no more, and TCP's flow control does the rest.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::limits::{MEMORY_DEFAULT_BYTES, MEMORY_MIN_BYTES, TUNNEL_READ_BYTES};

/// What the flows of one device, or of the process, have of it.
#[derive(Debug, Default)]
pub struct MemoryUsage(AtomicUsize);

/// What all flows have of what they may have.
#[derive(Debug)]
struct Budget {
    limit: AtomicUsize,
    taken: MemoryUsage,
}

static BUDGET: Budget = Budget::of(MEMORY_DEFAULT_BYTES);

/// What one direction of a flow has of it; given back when dropped.
#[derive(Debug)]
pub struct MemoryReservation {
    budget: &'static Budget,
    device: Arc<MemoryUsage>,
    bytes: usize,
}

/// Limits the memory of all flows; without a value, to a quarter of what this process has.
pub(crate) fn limit_to(limit: Option<usize>) {
    let quarter = || {
        let available = sys::memory::available()?;
        let quarter = usize::try_from(available / 4).unwrap_or(usize::MAX);
        Some(quarter.max(MEMORY_MIN_BYTES))
    };
    let limit = limit.or_else(quarter).unwrap_or(MEMORY_DEFAULT_BYTES);
    BUDGET.limit.store(limit, Ordering::Relaxed);
}

pub(crate) fn limit() -> usize {
    BUDGET.limit.load(Ordering::Relaxed)
}

pub(crate) fn taken() -> usize {
    BUDGET.taken.bytes()
}

impl Budget {
    const fn of(limit: usize) -> Self {
        Self {
            limit: AtomicUsize::new(limit),
            taken: MemoryUsage(AtomicUsize::new(0)),
        }
    }

    #[inline]
    fn left(&self) -> usize {
        let limit = self.limit.load(Ordering::Relaxed);
        limit.saturating_sub(self.taken.bytes())
    }

    /// Nothing yet, for a flow of this device.
    fn share(&'static self, device: &Arc<MemoryUsage>) -> MemoryReservation {
        MemoryReservation {
            budget: self,
            device: Arc::clone(device),
            bytes: 0,
        }
    }
}

impl MemoryUsage {
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    fn change(&self, from: usize, to: usize) {
        if to > from {
            self.0.fetch_add(to - from, Ordering::Relaxed);
        } else {
            self.0.fetch_sub(from - to, Ordering::Relaxed);
        }
    }
}

impl MemoryReservation {
    pub fn of(device: &Arc<MemoryUsage>) -> Self {
        BUDGET.share(device)
    }

    /// How much more it may take.
    #[inline]
    pub(crate) fn available(&self) -> usize {
        // Other threads take at the same moment: by a read of each it may be too much.
        let left = self.budget.left();
        let to_device = (left / 8).max(left.min(4 * LITTLE));
        let device = self.device.bytes();
        let much = (to_device / 2).saturating_sub(device);
        let little = to_device
            .saturating_sub(device)
            .min(LITTLE.saturating_sub(self.bytes));
        much.max(little)
    }

    /// Makes it as large as that, if there is room.
    pub(crate) fn take(&mut self, bytes: usize) -> bool {
        let is_there = bytes.saturating_sub(self.bytes) <= self.available();
        if is_there {
            self.resize(bytes.max(self.bytes));
        }
        is_there
    }

    #[inline]
    pub(crate) fn resize(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.device.change(self.bytes, bytes);
            self.budget.taken.change(self.bytes, bytes);
            self.bytes = bytes;
        }
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// What each direction of a flow may have as long as there is any: more than one read brings.
const LITTLE: usize = 2 * TUNNEL_READ_BYTES;

#[cfg(test)]
mod tests {
    use super::*;

    const MOST: usize = MEMORY_DEFAULT_BYTES;

    /// One that no flow of another test uses.
    fn budget() -> &'static Budget {
        Box::leak(Box::new(Budget::of(MOST)))
    }

    /// As many flows of a device, each with all that it can have, one after the other.
    fn greedy(
        budget: &'static Budget,
        device: &Arc<MemoryUsage>,
        flows: usize,
    ) -> Vec<MemoryReservation> {
        let greedy = || {
            let mut share = budget.share(device);
            while share.available() > 0 {
                share.resize(share.bytes + share.available());
            }
            share
        };
        std::iter::repeat_with(greedy).take(flows).collect()
    }

    // Mutation: the first device gets all of it.
    #[test]
    fn memory_is_left_for_the_next_device_however_much_others_take() {
        let budget = budget();
        let mut held = Vec::new();
        for _ in 0..20 {
            let device = Arc::default();
            held.extend(greedy(budget, &device, 10));
            assert!(device.bytes() <= MOST / 8);
            assert!(budget.share(&Arc::default()).available() >= MOST / 250);
        }
    }

    // Mutation: a flow that stalls stops all others of its device.
    #[test]
    fn a_small_flow_gets_memory_next_to_large_ones_of_its_device() {
        let budget = budget();
        let device = Arc::default();
        let held = greedy(budget, &device, 50);
        assert!(held[0].bytes > 50 * LITTLE);
        assert_eq!(budget.share(&device).available(), LITTLE);
    }

    #[test]
    fn released_memory_is_available_again() {
        let device = Arc::<MemoryUsage>::default();
        let mut share = MemoryReservation::of(&device);
        share.resize(1_000);
        share.resize(400);
        assert_eq!((device.bytes(), share.bytes), (400, 400));
        drop(share);
        assert_eq!(device.bytes(), 0);
    }
}
