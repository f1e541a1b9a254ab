//! Notifies the service manager's watchdog for as long as every data thread makes progress: one
//! that hangs blocks its devices, and only a restart helps them.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// See the module. Without a watchdog, both sides wait for ever.
#[derive(Clone, Debug)]
pub(super) struct Watchdog {
    /// How often a thread counts a turn, and a notification is due.
    interval: Option<Duration>,
    turns: Arc<[AtomicU64]>,
}

impl Watchdog {
    /// For this many data threads; `limit` is how long the service manager waits for a
    /// notification.
    pub(super) fn new(limit: Option<Duration>, threads: NonZeroUsize) -> Self {
        Self {
            interval: limit.map(|limit| limit / NOTIFICATIONS_PER_LIMIT),
            turns: (0..threads.get()).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    /// Counts the turns of a data thread, on it. Never ends.
    pub(super) async fn count(&self, thread: usize) {
        let (Some(interval), Some(turns)) = (self.interval, self.turns.get(thread)) else {
            return std::future::pending().await;
        };
        loop {
            turns.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(interval).await;
        }
    }

    /// Reports that the gateway lives, whenever each thread has had a turn since the last time.
    /// Never ends.
    pub(super) async fn notify_loop(&self, alive: impl Fn()) {
        let Some(interval) = self.interval else {
            return std::future::pending().await;
        };
        let mut seen_turns = vec![0; self.turns.len()];
        loop {
            if self.had_turns(&mut seen_turns) {
                alive();
            }
            tokio::time::sleep(interval).await;
        }
    }

    /// Whether each thread has had a turn since this was last so.
    fn had_turns(&self, seen_turns: &mut Vec<u64>) -> bool {
        let turns = self.turns.iter();
        let now: Vec<_> = turns.map(|turns| turns.load(Ordering::Relaxed)).collect();
        let all = now
            .iter()
            .zip(&*seen_turns)
            .all(|(now, seen_turns)| now != seen_turns);
        if all {
            *seen_turns = now;
        }
        all
    }
}

/// Words that fit into the limit: three may be missed.
const NOTIFICATIONS_PER_LIMIT: u32 = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_hanging_thread_stops_the_notifications() {
        let limit = Some(Duration::from_secs(30));
        let watchdog = Watchdog::new(limit, NonZeroUsize::new(2).unwrap());
        let turn = |thread: usize| watchdog.turns[thread].fetch_add(1, Ordering::Relaxed);
        let mut seen_turns = vec![0; 2];
        assert!(!watchdog.had_turns(&mut seen_turns));
        for _ in 0..2 {
            turn(0);
            turn(0);
            assert!(!watchdog.had_turns(&mut seen_turns));
            turn(1);
            assert!(watchdog.had_turns(&mut seen_turns));
            assert!(!watchdog.had_turns(&mut seen_turns));
        }
    }
}
