//! Pauses between two tries: they double up to a limit.

use std::time::Duration;

use ring::rand::{SecureRandom, SystemRandom};

/// The pauses of something that is tried again and again.
#[derive(Clone, Debug)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    last: Option<Duration>,
}

impl Backoff {
    #[must_use]
    pub fn new(first: Duration, max: Duration) -> Self {
        let last = None;
        Self { first, max, last }
    }

    /// Returns the next pause, which is twice as long as the last one.
    pub fn next_pause(&mut self) -> Duration {
        let next = |last: Duration| last.saturating_mul(2).min(self.max);
        let pause = self.last.map_or(self.first, next);
        self.last = Some(pause);
        pause
    }

    /// The pause after so many failures in a row, for callers that count them.
    #[must_use]
    pub fn pause_after(&self, failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        self.first.saturating_mul(factor).min(self.max)
    }

    pub fn set_max(&mut self, max: Duration) {
        self.max = max;
    }

    pub fn reset(&mut self) {
        self.last = None;
    }
}

/// A random number from 0 to 1, so that clients that failed together do not come back together. It
/// is 1 where the system has no randomness: a pause without jitter is no danger.
#[must_use]
pub fn jitter() -> f64 {
    let mut bytes = [0; 4];
    match SystemRandom::new().fill(&mut bytes) {
        Ok(()) => f64::from(u32::from_be_bytes(bytes)) / f64::from(u32::MAX),
        Err(ring::error::Unspecified) => 1.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit_and_begin_again_after_a_reset() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));
        let mut pauses = |count| -> Vec<u128> {
            let pauses = (0..count).map(|_| backoff.next_pause().as_millis());
            let pauses = pauses.collect();
            backoff.reset();
            pauses
        };
        assert_eq!(pauses(6), [100, 200, 400, 800, 1_000, 1_000]);
        assert_eq!(pauses(2), [100, 200]);
    }

    #[test]
    fn counted_failures_have_the_same_pauses_and_nothing_overflows() {
        for max in [Duration::from_secs(60), Duration::MAX] {
            let mut backoff = Backoff::new(Duration::from_secs(1), max);
            for failures in 1..=20 {
                assert_eq!(backoff.pause_after(failures), backoff.next_pause());
            }
            assert!(backoff.pause_after(u32::MAX) <= max);
            assert_eq!((0..100).map(|_| backoff.next_pause()).last(), Some(max));
        }
    }
}
