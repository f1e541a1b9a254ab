//! Finds a datagram that may be circling in a routing loop.
//!
//! `flow/loops.rs` recognizes a loop by the new flow that each round opens. With the device's own
//! address and port, a datagram returns to its own session instead.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// Of the first datagram of each tick.
#[derive(Default)]
pub(super) struct Repetitions {
    sample: Option<u64>,
    count: u32,
    /// Consecutive ticks with many of them.
    ticks: u32,
}

impl Repetitions {
    /// Counts a datagram, and returns whether it should be traced.
    pub(super) fn add(&mut self, datagram: &[u8]) -> bool {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(datagram);
        if *self.sample.get_or_insert(hash) != hash {
            return false;
        }

        self.count += 1;
        self.count == REPETITIONS_MIN && self.ticks >= TICKS_MIN
    }

    pub(super) fn tick(&mut self) {
        let has_many = self.count >= REPETITIONS_MIN;
        *self = Self {
            ticks: if has_many { self.ticks + 1 } else { 0 },
            ..Self::default()
        };
    }
}

const REPETITIONS_MIN: u32 = 64;
const TICKS_MIN: u32 = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_flood_of_the_same_datagram_is_traced() {
        for (each_tick, kinds, expected) in [(500, 3, 2), (500, 500, 0), (50, 1, 0_usize)] {
            let mut repetitions = Repetitions::default();
            let mut traced = 0;
            for _ in 0..4 {
                let datagrams = (0_u32..each_tick).map(|number| (number % kinds).to_be_bytes());
                traced += datagrams.filter(|bytes| repetitions.add(bytes)).count();
                repetitions.tick();
            }
            assert_eq!(traced, expected, "{each_tick} of {kinds} kinds");
        }
    }
}
