//! How long to wait before asking all nodes again: doubling, with jitter, so that clients that
//! failed together do not come back together. While an election may still be under way the pauses
//! stay short: whoever doubles them from the start sleeps through its end.

use std::time::Duration;

use common::backoff::jitter;

use crate::limits::{
    BACKOFF_ELECTION_MAX, BACKOFF_FIRST, BACKOFF_MAX, ELECTION_MAX, MEMBER_BACKOFF_FIRST,
    MEMBER_BACKOFF_MAX,
};

/// The pauses of one call or one watch.
pub(crate) struct Backoff {
    spans: common::backoff::Backoff,
    /// How long all of them took.
    paused: Duration,
    /// The longest span after an election.
    max: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self {
            spans: common::backoff::Backoff::new(BACKOFF_FIRST, BACKOFF_ELECTION_MAX),
            paused: Duration::ZERO,
            max: BACKOFF_MAX,
        }
    }
}

impl Backoff {
    /// For a member of an edge group: long from the start, since thousands fail together.
    pub(crate) fn for_member() -> Self {
        Self {
            spans: common::backoff::Backoff::new(MEMBER_BACKOFF_FIRST, MEMBER_BACKOFF_MAX),
            paused: Duration::ZERO,
            max: MEMBER_BACKOFF_MAX,
        }
    }

    /// Returns the next pause: between half and all of a span that doubles up to its limit.
    pub(crate) fn next(&mut self) -> Duration {
        if self.paused >= ELECTION_MAX {
            self.spans.set_max(self.max);
        }
        let span = self.spans.next_pause();
        let pause = span / 2 + (span / 2).mul_f64(jitter());
        self.paused += pause;
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: no limit for elections.
    #[test]
    fn pauses_are_short_for_as_long_as_an_election_and_double_then() {
        let mut backoff = Backoff::default();
        let mut paused = Duration::ZERO;
        let mut before = Duration::ZERO;
        while paused < ELECTION_MAX {
            before = backoff.next();
            paused += before;
            assert!(
                before <= BACKOFF_ELECTION_MAX,
                "{before:?} after {paused:?}"
            );
        }
        let mut span = BACKOFF_ELECTION_MAX;
        for _ in 0..10 {
            span = (span * 2).min(BACKOFF_MAX);
            let pause = backoff.next();
            assert!(pause >= span / 2 && pause <= span, "{pause:?} of {span:?}");
            assert_ne!(pause, before, "they have jitter");
            before = pause;
        }
    }
}
