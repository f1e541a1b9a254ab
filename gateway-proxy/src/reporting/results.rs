//! What became of the requests of one purpose in one conversation.

use std::time::{Duration, Instant};

use protocols::exchange::Rejection;

use super::limits::{PROVISIONAL_TIME, REJECTION_HOLD_MAX, SWEEP_INTERVAL};

#[derive(Clone, Copy, Default)]
pub(super) struct Results {
    pub(super) accepted_at: Option<Instant>,
    answered_at: Option<Instant>,
    pub(super) rejected: Option<(Rejection, Instant)>,
    /// So long after the last rejection an acceptance does not end it.
    rejection_hold: Duration,
    /// Rejections that count only if no acceptance follows: the last, since when, and how many.
    provisional: Option<(Rejection, Instant, u64)>,
    pub(super) waiting_since: Option<Instant>,
}

/// What one flow has seen of such requests between two sweeps.
#[derive(Clone, Copy, Default)]
pub(super) struct News {
    pub(super) was_accepted: bool,
    pub(super) was_answered: bool,
    pub(super) is_waiting: bool,
    /// The last one, and how many.
    pub(super) rejections: Option<(Rejection, u64)>,
}

impl Results {
    /// Returns the rejections that count now.
    pub(super) fn add(&mut self, news: News, at: Instant) -> Option<(Rejection, u64)> {
        self.accepted_at = self.accepted_at.max(news.was_accepted.then_some(at));
        self.answered_at = self.answered_at.max(news.was_answered.then_some(at));
        // An answer without a result does not end a wait if the next request waits again.
        let is_settled = news.was_accepted || (news.was_answered && !news.is_waiting);
        // A sweep reads its flows in any order, and an earlier flow answers no later request.
        if is_settled && self.waiting_since <= Some(at) {
            self.waiting_since = None;
        }
        if news.is_waiting && self.answered_at <= Some(at) {
            self.waiting_since.get_or_insert(at);
        }
        let (rejection, count) = news.rejections?;
        if rejection.is_provisional() {
            self.provisional.get_or_insert((rejection, at, 0)).2 += count;
            return None;
        }
        self.reject(rejection, at);
        Some((rejection, count))
    }

    /// Whether [`Self::settle`] has something to decide.
    pub(super) fn is_provisional(&self) -> bool {
        self.provisional.is_some()
    }

    /// Returns the provisional rejections that no acceptance has followed in time.
    pub(super) fn settle(&mut self, now: Instant) -> Option<(Rejection, u64)> {
        let (rejection, at, count) = self
            .provisional
            .take_if(|(_, at, _)| now >= *at + PROVISIONAL_TIME)?;
        // A sweep can read an acceptance before the queue has delivered what preceded it.
        if self
            .accepted_at
            .is_some_and(|accepted_at| accepted_at + 2 * SWEEP_INTERVAL >= at)
        {
            return None;
        }
        self.reject(rejection, at);
        Some((rejection, count))
    }

    /// A server that rejects some messages and accepts others is not mended by each acceptance.
    fn reject(&mut self, rejection: Rejection, at: Instant) {
        let before = self.rejected.map(|(_, before)| before);
        let gap = before.map_or(Duration::MAX, |before| at.saturating_duration_since(before));
        let is_mixed = self.accepted_at >= before && gap <= REJECTION_HOLD_MAX / 2;
        let hold = if is_mixed {
            2 * gap + SWEEP_INTERVAL
        } else {
            Duration::ZERO
        };
        // Some rejections in a row do not show that they are no longer mixed; many do.
        self.rejection_hold = hold.max(self.rejection_hold.saturating_sub(gap) / 2);
        self.rejected = Some((rejection, before.map_or(at, |before| before.max(at))));
    }

    /// When the last answer came, if it was not positive. An acceptance and its answer are counted
    /// separately, and can be read by two successive sweeps.
    pub(super) fn unaccepted_at(&self) -> Option<Instant> {
        let accepted_until = self.accepted_at.map(|at| at + 2 * SWEEP_INTERVAL);
        self.answered_at.filter(|at| Some(*at) > accepted_until)
    }

    /// Whether the last result was negative, or negative and positive ones alternate.
    pub(super) fn is_rejecting(&self) -> bool {
        self.rejected
            .is_some_and(|(_, at)| self.accepted_at <= Some(at + self.rejection_hold))
    }
}
