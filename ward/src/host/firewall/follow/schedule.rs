//! When a job of the follower is due. Times are since the boot.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::error::Failure;

/// It is due at once until it has run.
#[derive(Default)]
pub(super) struct Job {
    due: Duration,
    last: Duration,
    logged: BTreeSet<String>,
}

impl Job {
    pub(super) fn time_left(&self, now: Duration) -> Duration {
        self.due.saturating_sub(now)
    }

    pub(super) fn is_due(&self) -> bool {
        self.time_left(sys::clock::boottime()).is_zero()
    }

    /// Makes it due once this `pause` has followed its last run, which is at once on a quiet host.
    pub(super) fn request(&mut self, pause: Duration) {
        self.due = self.due.min(self.last + pause);
    }

    pub(super) fn ran(&mut self, at: Duration, next_after: Duration) {
        self.last = at;
        self.due = at + next_after;
    }

    /// Logs those that its last run did not have.
    pub(super) fn log(&mut self, failures: impl IntoIterator<Item = Failure>) {
        let failures: BTreeSet<_> = failures.into_iter().map(|it| it.to_string()).collect();
        for failure in failures.difference(&self.logged) {
            tracing::error!("{failure}");
        }
        self.logged = failures;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_requests_neither_shorten_the_pause_nor_delay_an_urgent_one() {
        let seconds = Duration::from_secs;
        let mut job = Job::default();
        job.ran(seconds(100), seconds(300));

        for (pause_s, left_s) in [(5, 5), (5, 5), (1, 1), (5, 1)] {
            job.request(seconds(pause_s));
            assert_eq!(job.time_left(seconds(100)), seconds(left_s));
        }
    }
}
