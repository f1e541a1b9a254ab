//! The evidence whether one conversation gets through: when its server last accepted and rejected,
//! since when a request waits, and how often the device sends (ADR 0071).

use std::time::{Duration, Instant};

use collector_api::v1;
use protocols::exchange::Rejection;

use super::limits::{PAUSES_MAX, PROVISIONAL_TIME, REJECTION_HOLD_MAX, SWEEP_INTERVAL};

/// See the module.
#[derive(Clone, Copy, Default)]
pub(super) struct Answers {
    /// When bytes last came from the device, and went to it.
    bytes_at: [Option<Instant>; 2],
    accepted_at: Option<Instant>,
    answered_at: Option<Instant>,
    rejected: Option<(Rejection, Instant)>,
    /// So long after the last rejection an acceptance does not end it.
    rejection_hold: Duration,
    /// Rejections that count only if no acceptance follows: the last, since when, and how many.
    provisional: Option<(Rejection, Instant, u64)>,
    waiting_since: Option<Instant>,
    /// The latest pauses of the traffic in milliseconds, the newest first; 0 for none.
    pauses_ms: [u32; PAUSES_MAX],
    pause_began_at: Option<Instant>,
    /// Whether the latest flow came by a route of the cluster.
    pub(super) is_cluster_route: bool,
}

/// What one flow has seen between two sweeps.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    /// From the device, and to it.
    pub(super) has_bytes: [bool; 2],
    pub(super) was_accepted: bool,
    pub(super) was_answered: bool,
    pub(super) is_waiting: bool,
    /// The last one, and how many.
    pub(super) rejections: Option<(Rejection, u64)>,
}

impl Answers {
    /// Returns the rejections that count now.
    pub(super) fn add(&mut self, progress: Progress, at: Instant) -> Option<(Rejection, u64)> {
        let mark = |time: &mut Option<Instant>, has_happened: bool| {
            *time = (*time).max(has_happened.then_some(at));
        };
        mark(&mut self.bytes_at[0], progress.has_bytes[0]);
        mark(&mut self.bytes_at[1], progress.has_bytes[1]);
        mark(&mut self.accepted_at, progress.was_accepted);
        mark(&mut self.answered_at, progress.was_answered);
        if progress.has_bytes.contains(&true) {
            self.end_pause(at);
        }
        // A server that answers each handshake and then no message keeps the device waiting.
        let is_settled = progress.was_accepted || (progress.was_answered && !progress.is_waiting);
        if is_settled {
            self.waiting_since = None;
        }
        if progress.is_waiting && self.answered_at <= Some(at) {
            self.waiting_since.get_or_insert(at);
        }
        let (rejection, count) = progress.rejections?;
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

    fn end_pause(&mut self, at: Instant) {
        let pause = at.saturating_duration_since(*self.pause_began_at.get_or_insert(at));
        if pause >= SWEEP_INTERVAL / 2 {
            self.pauses_ms.rotate_right(1);
            self.pauses_ms[0] = pause.as_millis().try_into().unwrap_or(u32::MAX);
            self.pause_began_at = Some(at);
        }
    }

    /// The median, which one outage does not change.
    fn usual_pause_ms(&self) -> u64 {
        let mut pauses_ms = self.pauses_ms;
        pauses_ms.sort_unstable();
        let first = pauses_ms.partition_point(|pause_ms| *pause_ms == 0);
        pauses_ms[(first + PAUSES_MAX - 1) / 2].into()
    }

    pub(super) fn to_wire(self, now: Instant) -> v1::AnswerAges {
        let age_ms = |at: Instant| now.saturating_duration_since(at).as_millis() as u64;
        let (rejection, rejected_at) = self.rejected.unzip();
        v1::AnswerAges {
            sent_age_ms: self.bytes_at[0].map(age_ms),
            received_age_ms: self.bytes_at[1].map(age_ms),
            accepted_age_ms: self.accepted_at.map(age_ms),
            rejected_age_ms: rejected_at.map(age_ms),
            waiting_age_ms: self.waiting_since.map(age_ms),
            rejection: rejection.map(|code| code.to_string()).unwrap_or_default(),
            rejecting: rejected_at
                .is_some_and(|at| self.accepted_at <= Some(at + self.rejection_hold)),
            usual_pause_ms: self.usual_pause_ms(),
            cluster_route: self.is_cluster_route,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter a second: accepted, rejected, challenged for credentials, a handshake and then no
    /// answer, waiting, or nothing. Returns also how many rejections have counted.
    fn after(history: &str) -> (v1::AnswerAges, u64) {
        let (mut answers, mut now, mut counted) = (Answers::default(), sys::clock::monotonic(), 0);
        for letter in history.chars() {
            now += Duration::from_secs(1);
            let status = if letter == 'c' { 401 } else { 500 };
            let progress = Progress {
                has_bytes: [letter != ' '; 2],
                was_accepted: letter == 'a',
                was_answered: "arch".contains(letter),
                is_waiting: "wh".contains(letter),
                rejections: "rc"
                    .contains(letter)
                    .then_some((Rejection::Http(status), 1)),
            };
            let rejections = [answers.add(progress, now), answers.settle(now)];
            counted += rejections
                .iter()
                .flatten()
                .map(|(_, count)| count)
                .sum::<u64>();
        }
        (answers.to_wire(now), counted)
    }

    #[test]
    fn a_rejection_ends_with_an_acceptance_unless_both_alternate() {
        for (history, is_rejecting, count) in [
            ("aaar     ", true, 1),
            ("aarrra", false, 3),
            ("raaaraaa", true, 2),
            ("raaarraaa", true, 3),
            ("raraaaaaaa", false, 2),
            ("ca   ca    ", false, 0),
            ("a   cc    ", true, 2),
        ] {
            let (answers, counted) = after(history);
            assert_eq!(
                (answers.rejecting, counted),
                (is_rejecting, count),
                "{history}"
            );
        }
    }

    #[test]
    fn the_first_request_without_an_answer_is_the_one_that_waits() {
        let waiting = ["awww", "ahhh", "awwa"].map(|history| after(history).0.waiting_age_ms);
        assert_eq!(waiting, [Some(2_000), Some(2_000), None]);
    }

    #[test]
    fn an_outage_does_not_change_the_usual_pause() {
        let pauses = ["a", "a  a", "aaa          a"].map(|history| after(history).0.usual_pause_ms);
        assert_eq!(pauses, [0, 3_000, 1_000]);
    }
}
