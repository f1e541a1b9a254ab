//! The evidence whether one conversation gets through: when its server last accepted and rejected,
//! since when a request waits, and how often the device sends (ADR 0071).

use std::time::Instant;

use collector_api::v1;
use protocols::exchange::Rejection;

use super::limits::{PAUSES_MAX, SWEEP_INTERVAL};
use super::results::{News, Results};

#[derive(Clone, Copy, Default)]
pub(super) struct Answers {
    /// When bytes last came from the device, and went to it.
    bytes_at: [Option<Instant>; 2],
    opened_at: Option<Instant>,
    probes: Results,
    deliveries: Results,
    /// The latest pauses of the traffic in milliseconds, the newest first; 0 for none.
    pauses_ms: [u32; PAUSES_MAX],
    pause_began_at: Option<Instant>,
    /// Whether the latest flow came by a route of the cluster.
    pub(super) is_cluster_route: bool,
    /// Whether a flow has ended, and none has had traffic since.
    pub(super) is_closed: bool,
}

/// What one flow has seen between two sweeps.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    /// From the device, and to it.
    pub(super) has_bytes: [bool; 2],
    pub(super) was_opened: bool,
    /// Of probes, and of deliveries.
    pub(super) news: [News; 2],
}

impl Answers {
    /// Returns the rejections that count now.
    pub(super) fn add(&mut self, progress: Progress, at: Instant) -> [Option<(Rejection, u64)>; 2] {
        for (time, has_bytes) in self.bytes_at.iter_mut().zip(progress.has_bytes) {
            *time = (*time).max(has_bytes.then_some(at));
        }
        self.opened_at = self.opened_at.max(progress.was_opened.then_some(at));
        if progress.has_bytes.contains(&true) {
            self.end_pause(at);
        }
        // A delivery shows all that a probe shows, but not the reverse.
        let [mut probes, deliveries] = progress.news;
        probes.was_accepted |= deliveries.was_accepted;
        probes.was_answered |= deliveries.was_answered;
        [
            self.probes.add(probes, at),
            self.deliveries.add(deliveries, at),
        ]
    }

    /// Whether [`Self::settle`] has something to decide.
    pub(super) fn is_provisional(&self) -> bool {
        self.probes.is_provisional() || self.deliveries.is_provisional()
    }

    /// Returns the provisional rejections that no acceptance has followed in time.
    pub(super) fn settle(&mut self, now: Instant) -> [Option<(Rejection, u64)>; 2] {
        [self.probes.settle(now), self.deliveries.settle(now)]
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
        let worse = std::cmp::max_by_key(self.probes, self.deliveries, |results| {
            (results.is_rejecting(), results.rejected.map(|(_, at)| at))
        });
        let (rejection, rejected_at) = worse.rejected.unzip();
        let waits = [self.probes.waiting_since, self.deliveries.waiting_since];
        v1::AnswerAges {
            sent_age_ms: self.bytes_at[0].map(age_ms),
            received_age_ms: self.bytes_at[1].map(age_ms),
            accepted_age_ms: self.probes.accepted_at.map(age_ms),
            delivered_age_ms: self.deliveries.accepted_at.map(age_ms),
            opened_age_ms: self.opened_at.map(age_ms),
            rejected_age_ms: rejected_at.map(age_ms),
            waiting_age_ms: waits.into_iter().flatten().min().map(age_ms),
            rejection: rejection.map(|code| code.to_string()).unwrap_or_default(),
            rejecting: worse.is_rejecting(),
            rejects_only_probes: worse.is_rejecting() && !self.deliveries.is_rejecting(),
            unaccepted_age_ms: self.deliveries.unaccepted_at().map(age_ms),
            usual_pause_ms: self.usual_pause_ms(),
            cluster_route: self.is_cluster_route,
            closed: self.is_closed,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// One letter a second: accepted, rejected, challenged for credentials, a handshake and then no
    /// answer, waiting, moved (302), an accepted probe, a probe not found (404), or nothing.
    /// Returns also the rejections that count.
    fn after(history: &str) -> (v1::AnswerAges, u64) {
        let mut answers = Answers::default();
        let mut now = sys::clock::monotonic();
        let mut counted = 0;
        for letter in history.chars() {
            now += Duration::from_secs(1);
            let status = if letter == 'c' { 401 } else { 500 };
            let delivery = News {
                was_accepted: letter == 'a',
                was_answered: "archm".contains(letter),
                is_waiting: "wh".contains(letter),
                rejections: "rc"
                    .contains(letter)
                    .then_some((Rejection::Http(status), 1)),
            };
            let probe = News {
                was_accepted: letter == 'p',
                was_answered: "pn".contains(letter),
                rejections: (letter == 'n').then_some((Rejection::Http(404), 1)),
                ..News::default()
            };
            let progress = Progress {
                has_bytes: [letter != ' '; 2],
                was_opened: false,
                news: [probe, delivery],
            };
            let rejections = [answers.add(progress, now), answers.settle(now)].concat();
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
            ("arppppp", true, 1),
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
        let waiting = ["awpp", "ahhh", "awwa"].map(|history| after(history).0.waiting_age_ms);
        assert_eq!(waiting, [Some(2_000), Some(2_000), None]);
    }

    #[test]
    fn an_earlier_flow_of_the_same_sweep_ends_no_wait() {
        let start = sys::clock::monotonic();
        let later = start + Duration::from_millis(5);
        let news = |is_waiting: bool| News {
            was_accepted: !is_waiting,
            was_answered: !is_waiting,
            is_waiting,
            rejections: None,
        };
        let mut results = Results::default();
        results.add(news(true), later);
        results.add(news(false), start);
        assert_eq!(results.waiting_since, Some(later));
        results.add(news(false), later);
        assert_eq!(results.waiting_since, None);
    }

    #[test]
    fn probes_and_deliveries_do_not_hide_the_results_of_each_other() {
        let ages =
            ["appmp", "mpp", "mpa", "appp"].map(|history| after(history).0.unaccepted_age_ms);
        assert_eq!(ages, [Some(1_000), Some(2_000), None, None]);
        let only_probes = ["an", "rn", "ap"].map(|history| after(history).0.rejects_only_probes);
        assert_eq!(only_probes, [true, false, false]);
    }

    #[test]
    fn an_outage_does_not_change_the_usual_pause() {
        let pauses = ["a", "a  a", "aaa          a"].map(|history| after(history).0.usual_pause_ms);
        assert_eq!(pauses, [0, 3_000, 1_000]);
    }
}
