//! The one way in which tests wait: they poll a condition, with growing pauses and a deadline.
//!
//! A pause is a twentieth of the time waited so far, or four times as long as the last poll took.
//! Many polls start a process, and would otherwise take the CPU from the processes under test.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The longest time for a condition before a test fails. A condition that holds ends the wait at
/// once, so this is long enough for a loaded machine.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// Polls `condition` until it returns a value.
///
/// # Panics
/// After [`DEADLINE`], naming what was waited for.
#[track_caller]
pub fn until<T>(what: &str, condition: impl FnMut() -> Option<T>) -> T {
    until_at_most(DEADLINE, what, condition)
}

/// As [`until`], with another deadline.
///
/// # Panics
/// After `limit`, naming what was waited for.
#[track_caller]
pub fn until_at_most<T>(limit: Duration, what: &str, condition: impl FnMut() -> Option<T>) -> T {
    match within(limit, condition) {
        Some(value) => value,
        None => timed_out(limit, what),
    }
}

/// Polls `condition` until it returns a value or `limit` has passed. It is polled once more at the
/// end, so a pause of this process is not taken for a timeout.
pub fn within<T>(limit: Duration, mut condition: impl FnMut() -> Option<T>) -> Option<T> {
    let begun = sys::clock::monotonic();
    loop {
        let polled = sys::clock::monotonic();
        let is_last = polled - begun >= limit;
        let value = condition();
        if value.is_some() || is_last {
            return value;
        }
        std::thread::sleep(pause_after(begun, polled, limit));
    }
}

/// As [`until`], in a runtime.
///
/// # Panics
/// After [`DEADLINE`], naming what was waited for.
pub async fn until_async<T>(what: &str, mut condition: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = sys::clock::monotonic();
    loop {
        let polled = sys::clock::monotonic();
        let is_last = polled - begun >= DEADLINE;
        match condition().await {
            Some(value) => return value,
            None if is_last => timed_out(DEADLINE, what),
            None => tokio::time::sleep(pause_after(begun, polled, DEADLINE)).await,
        }
    }
}

/// As [`until_async`], for a condition that has no value and does not wait itself.
///
/// # Panics
/// After [`DEADLINE`], naming what was waited for.
pub async fn until_true(what: &str, mut holds: impl FnMut() -> bool) {
    until_async(what, async || holds().then_some(())).await;
}

/// Makes all waits of this process ignore what a poll costs. For a program that reports times: one
/// that is measured around a wait is then at most 5 % and one poll too long.
pub fn prefer_precision() {
    PREFERS_PRECISION.store(true, Ordering::Relaxed);
}

fn pause_after(begun: Instant, polled: Instant, limit: Duration) -> Duration {
    let poll = if PREFERS_PRECISION.load(Ordering::Relaxed) {
        Duration::ZERO
    } else {
        polled.elapsed()
    };

    pause(begun.elapsed(), poll, limit)
}

fn pause(waited: Duration, poll: Duration, limit: Duration) -> Duration {
    let for_waited = (waited / 20).clamp(PAUSE_MIN, PAUSE_MAX);
    let for_poll = (poll * 4).min(PAUSE_FOR_POLL_MAX);
    let remaining = limit.saturating_sub(waited);

    for_waited.max(for_poll).min(remaining)
}

#[track_caller]
fn timed_out(limit: Duration, what: &str) -> ! {
    panic!("timed out after {limit:?}: {what}")
}

static PREFERS_PRECISION: AtomicBool = AtomicBool::new(false);

const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// A poll that takes long has mostly waited itself, for example for a timeout.
const PAUSE_FOR_POLL_MAX: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_a_limit_and_end_at_the_deadline() {
        for (waited_ms, pause_ms) in [
            (0, 2),
            (1_000, 50),
            (30_000, 250),
            (59_990, 10),
            (61_000, 0),
        ] {
            let pause = pause(Duration::from_millis(waited_ms), Duration::ZERO, DEADLINE);
            assert_eq!(pause.as_millis(), pause_ms, "after {waited_ms} ms");
        }
    }

    #[test]
    fn a_slow_poll_is_followed_by_a_longer_pause() {
        for (waited_ms, poll_ms, pause_ms) in [
            (150, 150, 600),
            (10_000, 20, 250),
            (5_000, 5_000, 1_000),
            (59_900, 150, 100),
        ] {
            let waited = Duration::from_millis(waited_ms);
            let pause = pause(waited, Duration::from_millis(poll_ms), DEADLINE);
            assert_eq!(pause.as_millis(), pause_ms, "after a poll of {poll_ms} ms");
        }
    }

    #[test]
    fn a_poll_that_outlasts_the_deadline_is_followed_by_another() {
        let limit = Duration::from_millis(200);
        let mut answers = [None, Some("late")].into_iter();
        let answer = within(limit, || {
            std::thread::sleep(limit);
            answers.next()?
        });
        assert_eq!(answer, Some("late"));
    }

    #[test]
    #[should_panic(expected = "timed out after 10ms: it rains")]
    fn a_timeout_names_the_condition() {
        until_at_most(Duration::from_millis(10), "it rains", || None::<()>);
    }

    #[tokio::test]
    async fn other_tasks_run_during_a_wait() {
        let task = sys::task::spawn("test", async {});
        until_true("the task has ended", || task.is_finished()).await;
    }
}
