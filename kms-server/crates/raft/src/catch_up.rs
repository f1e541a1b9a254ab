//! How long each member has kept up with this leader without interruption.
//!
//! A learner becomes a voter after it has kept up for a while: another voter makes the quorum
//! larger, and a node that fails often could cost the others their quorum.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use kms_server_state::NodeId;

use super::limits::{LAG_ENTRIES_MAX, LAG_TIME_MAX, LOG_END_INTERVAL};

/// What the leader knows of a member at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReplicationProgress {
    pub(super) node: NodeId,
    /// Whether it answered a recent heartbeat.
    pub(super) answers: bool,
    /// How far its log matches the leader's.
    pub(super) matched: Option<u64>,
}

/// Since when each member keeps up; empty on a node that does not lead.
#[derive(Debug, Default)]
pub(super) struct CatchUpTracker {
    since: BTreeMap<NodeId, Instant>,
    /// Where the log ended recently, the newest last.
    ends: VecDeque<(Instant, u64)>,
}

impl CatchUpTracker {
    /// Updates all members while the leader's log ends at `last`.
    pub(super) fn update(&mut self, now: Instant, last: u64, members: &[ReplicationProgress]) {
        let behind_us = self.end_of_old(now);
        self.note_end(now, last);
        let is_caught_up = |member: &&ReplicationProgress| {
            // Under load a follower always lacks the newest entries. It keeps up if it lacks none
            // older than `LAG_TIME_MAX`.
            let enough = last.saturating_sub(LAG_ENTRIES_MAX);
            let enough = behind_us.map_or(enough, |old| old.min(enough));
            member.answers && member.matched.is_some_and(|matched| matched >= enough)
        };
        let caught_up = members.iter().filter(is_caught_up);
        self.since = caught_up
            .map(|member| {
                let since = self.since.get(&member.node).copied().unwrap_or(now);
                (member.node, since)
            })
            .collect();
    }

    /// How long this member has kept up; none if it did not at the last update.
    pub(super) fn of(&self, node: NodeId, now: Instant) -> Option<Duration> {
        let since = self.since.get(&node)?;
        Some(now.saturating_duration_since(*since))
    }

    /// Where the log ended `LAG_TIME_MAX` ago; none if that is not known.
    fn end_of_old(&self, now: Instant) -> Option<u64> {
        let old = |at: &Instant| now.saturating_duration_since(*at) >= LAG_TIME_MAX;
        let mut ends = self.ends.iter().rev();
        ends.find(|(at, _)| old(at)).map(|(_, end)| *end)
    }

    /// Stores one value an interval, and of the old ones only the newest.
    fn note_end(&mut self, now: Instant, last: u64) {
        let age = |at: Instant| now.saturating_duration_since(at);
        while self
            .ends
            .get(1)
            .is_some_and(|(at, _)| age(*at) >= LAG_TIME_MAX)
        {
            self.ends.pop_front();
        }
        let newest = self.ends.back();
        if newest.is_none_or(|(at, _)| age(*at) >= LOG_END_INTERVAL) {
            self.ends.push_back((now, last));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(4);

    fn progress(answers: bool, matched: u64) -> [ReplicationProgress; 1] {
        [ReplicationProgress {
            node: NODE,
            answers,
            matched: Some(matched),
        }]
    }

    /// Updates every 100 ms with what `at` returns for that moment: the log's end and the member.
    fn caught_up_after(
        millis: u64,
        at: impl Fn(u64) -> (u64, [ReplicationProgress; 1]),
    ) -> (Option<Duration>, CatchUpTracker) {
        let begun = sys::clock::monotonic();
        let mut tracker = CatchUpTracker::default();
        let mut now = begun;
        for ms in (0..=millis).step_by(100) {
            now = begun + Duration::from_millis(ms);
            let (last, members) = at(ms);
            tracker.update(now, last, &members);
        }
        (tracker.of(NODE, now), tracker)
    }

    #[test]
    fn a_replica_that_keeps_up_counts_as_caught_up_at_once() {
        let (caught_up, _) = caught_up_after(3_000, |_| (100, progress(true, 100)));
        assert_eq!(caught_up, Some(Duration::from_secs(3)));
        let (caught_up, _) =
            caught_up_after(3_000, |_| (100, progress(true, 100 - LAG_ENTRIES_MAX)));
        assert_eq!(caught_up, Some(Duration::from_secs(3)));
    }

    #[test]
    fn a_replica_that_lacks_old_entries_or_does_not_answer_is_not_caught_up() {
        let (behind, _) = caught_up_after(3_000, |_| (100, progress(true, 99 - LAG_ENTRIES_MAX)));
        assert_eq!(behind, None);
        let (silent, _) = caught_up_after(3_000, |_| (100, progress(false, 100)));
        assert_eq!(silent, None);
        let nothing = ReplicationProgress {
            node: NODE,
            answers: true,
            matched: None,
        };
        assert_eq!(caught_up_after(3_000, |_| (0, [nothing])).0, None);
    }

    // Mutation: a clock that is not set back by a break counts a flapping node as caught up.
    #[test]
    fn an_interruption_restarts_the_time() {
        let (caught_up, _) = caught_up_after(3_000, |ms| (100, progress(ms != 2_000, 100)));
        assert_eq!(caught_up, Some(Duration::from_millis(900)));
    }

    // Mutation: a bound in entries alone never lets a node vote under this load.
    #[test]
    fn under_load_a_replica_may_lag_by_a_second() {
        let end = |ms: u64| 10_000 + ms * 5;
        let (caught_up, tracker) =
            caught_up_after(6_000, |ms| (end(ms), progress(true, end(ms) - 1_000)));
        assert!(caught_up >= Some(Duration::from_secs(4)), "{caught_up:?}");
        let few = LAG_TIME_MAX.as_millis() / LOG_END_INTERVAL.as_millis() + 3;
        assert!(tracker.ends.len() as u128 <= few, "{}", tracker.ends.len());
        let (behind, _) = caught_up_after(6_000, |ms| (end(ms), progress(true, end(ms) - 6_000)));
        assert_eq!(behind, None);
    }
}
