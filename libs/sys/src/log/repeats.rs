//! Limits lines that a fault repeats: some are written at once, the others are counted, and the
//! next line that is written has their number.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Lines of one kind. `K` distinguishes what deserves a line of its own: a device, a cause.
///
/// ```
/// use std::time::Duration;
/// use sys::log::Repeats;
///
/// static REFUSED: Repeats<&str> = Repeats::new(1, Duration::from_secs(60));
///
/// assert_eq!(REFUSED.next("mon-1").map(|line| line.left_out), Some(None));
/// assert!(REFUSED.next("mon-1").is_none());
/// assert!(REFUSED.next("mon-2").is_some());
/// ```
#[derive(Debug)]
pub struct Repeats<K> {
    lines: u32,
    period: Duration,
    /// At most [`KEYS_MAX`].
    seen: Mutex<BTreeMap<K, Seen>>,
}

/// A line that is to be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line {
    /// How many like it were not written since the one before; `None` for none.
    pub left_out: Option<u64>,
}

#[derive(Debug)]
struct Seen {
    since: Instant,
    written: u32,
    left_out: u64,
}

impl<K: Ord> Repeats<K> {
    /// Permits so many lines of each key in each period.
    #[must_use]
    pub const fn new(lines: u32, period: Duration) -> Self {
        Self {
            lines,
            period,
            seen: Mutex::new(BTreeMap::new()),
        }
    }

    /// Counts a line, and answers whether it is to be written.
    pub fn next(&self, key: K) -> Option<Line> {
        self.next_at(key, crate::clock::monotonic())
    }

    fn next_at(&self, key: K, now: Instant) -> Option<Line> {
        let mut all = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let is_over = |seen: &Seen| now.saturating_duration_since(seen.since) >= self.period;
        if all.len() >= KEYS_MAX && !all.contains_key(&key) {
            all.retain(|_, seen| !is_over(seen));
            if all.len() >= KEYS_MAX {
                // Simpler than choosing, and rare.
                all.clear();
            }
        }
        let seen = all.entry(key).or_insert(Seen {
            since: now,
            written: 0,
            left_out: 0,
        });
        if is_over(seen) {
            (seen.since, seen.written) = (now, 0);
        }
        if seen.written >= self.lines {
            seen.left_out += 1;
            return None;
        }
        seen.written += 1;
        let left_out = std::mem::take(&mut seen.left_out);
        Some(Line {
            left_out: (left_out > 0).then_some(left_out),
        })
    }
}

/// Most keys that are distinguished.
const KEYS_MAX: usize = 4_096;

/// For how long the log has one line of a fault that is met again and again, with a count.
pub const REPEATED_LINE_PERIOD: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn what_is_left_out_is_counted_in_the_next_line() {
        let repeats = Repeats::new(2, MINUTE);
        let began = crate::clock::monotonic();
        let written = |key, seconds| {
            let line = repeats.next_at(key, began + Duration::from_secs(seconds));
            line.map(|line| line.left_out)
        };
        assert_eq!([written(1, 0), written(1, 1)], [Some(None); 2]);
        assert_eq!([written(1, 2), written(1, 59)], [None; 2]);
        assert_eq!(
            written(2, 59),
            Some(None),
            "another one has lines of its own"
        );
        assert_eq!(written(1, 60), Some(Some(2)));
        assert_eq!(written(1, 61), Some(None));
        assert_eq!(written(1, 62), None);
    }

    #[test]
    fn it_remembers_a_bounded_number() {
        let repeats = Repeats::new(1, MINUTE);
        let now = crate::clock::monotonic();
        for key in 0..3 * KEYS_MAX {
            assert!(repeats.next_at(key, now).is_some());
            assert!(repeats.seen.lock().unwrap().len() <= KEYS_MAX);
        }
    }
}
