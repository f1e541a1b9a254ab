//! What a node takes for the time, from the voters' clocks, the state and its monotonic clock. All
//! three are handed in.

use std::time::Duration;

use common::time::is_set;
use kms_server_state::Counters;
use kms_server_state::commands::SetTimeBack;

use crate::limits::{CLOCK_JUMP_MS, TIME_AHEAD_MAX_MS};

/// A time, and when it was that time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    /// Milliseconds since 1970-01-01 UTC.
    pub(super) ms: u64,
    pub(super) boottime: Duration,
}

impl Reading {
    /// This time, continued by the monotonic clock.
    pub(super) fn at(self, now: Self) -> u64 {
        let elapsed = now.boottime.saturating_sub(self.boottime).as_millis();
        self.ms
            .saturating_add(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }
}

/// The two times of a node. `own` is always the present reading of its wall clock.
#[derive(Debug, Default)]
pub(super) struct Estimate {
    /// None until the voters' clocks are read.
    agreed: Option<Reading>,
    cluster: Reading,
    /// The policy epoch and the time of the state that was seen last.
    seen: Option<(u64, u64)>,
    /// Whether the clocks have once shown the cluster time.
    measured: bool,
}

impl Estimate {
    /// Whether the voters' clocks were read since the start, and since the time was set back.
    pub(super) fn has_agreed(&self) -> bool {
        self.agreed.is_some()
    }

    /// The time by most voters. A node's own clock is more exact while it shows about the same.
    pub(super) fn agreed_ms(&self, own: Reading) -> u64 {
        let agreed_ms = self.agreed.map(|agreed| agreed.at(own));
        agreed_ms
            .filter(|ms| ms.abs_diff(own.ms) > CLOCK_JUMP_MS)
            .unwrap_or(own.ms)
    }

    pub(super) fn now_ms(&self, own: Reading) -> u64 {
        self.cluster.at(own).max(self.agreed_ms(own))
    }

    /// Takes the state's time into account.
    pub(super) fn follow(&mut self, state: &Counters, own: Reading) {
        let cluster_ms = self.cluster.at(own);
        let recorded_ms = state.time_ms;
        let seen = self.seen.replace((state.policy_epoch, recorded_ms));
        // `SetTimeBack` raises the epoch. Every other entry that does so has the present time.
        let is_new_epoch = seen.is_none_or(|(epoch, _)| epoch != state.policy_epoch);
        let is_set_back = is_new_epoch && is_ahead(cluster_ms, recorded_ms);
        if is_set_back {
            self.agreed = None;
        }
        if is_ahead(recorded_ms, cluster_ms) {
            self.measured = false;
        }
        if is_new_epoch || recorded_ms > cluster_ms {
            self.cluster = Reading {
                ms: recorded_ms,
                ..own
            };
        }
    }

    /// Takes the clocks of those voters into account that have answered. Too few change nothing.
    pub(super) fn compare(&mut self, mut clocks: Vec<u64>, voters: usize, own: Reading) {
        let answers = clocks.len();
        let cluster_ms = self.cluster.at(own);
        if answers <= voters / 2 {
            return;
        }
        if is_set(cluster_ms) || clocks.iter().copied().any(is_set) {
            clocks.retain(|ms| is_set(*ms));
        }
        // Most voters have answered, so those whose clocks are set decide, however few they are.
        let voters = (voters - (answers - clocks.len())).min((2 * clocks.len()).saturating_sub(1));
        let Some(ms) = median(clocks, voters, cluster_ms) else {
            self.agreed = Some(self.cluster);
            return;
        };
        self.agreed = Some(Reading { ms, ..own });
        self.measured |= !is_ahead(cluster_ms, ms);
        if ms > cluster_ms {
            self.cluster = Reading { ms, ..own };
        }
    }

    /// The command that is needed if the cluster time is ahead of the voters' clocks.
    pub(super) fn correction(&self, own: Reading) -> Option<SetTimeBack> {
        let to_ms = self.agreed?.at(own);
        let (policy_epoch, _) = self.seen?;
        is_ahead(self.cluster.at(own), to_ms).then_some(SetTimeBack {
            to_ms,
            policy_epoch,
            measured: self.measured,
        })
    }

    /// Gives up a time that the leader has not recorded: only this follower saw the clocks ahead.
    pub(super) fn forget_unrecorded(&mut self, own: Reading) {
        if let (Some(agreed), Some((_, recorded_ms))) = (self.agreed, self.seen)
            && !is_ahead(recorded_ms, agreed.at(own))
        {
            self.cluster = agreed;
        }
    }
}

fn is_ahead(ms: u64, of_ms: u64) -> bool {
    ms.saturating_sub(of_ms) > TIME_AHEAD_MAX_MS
}

/// Of the clocks that may be the median, whatever the missing voters' show, the nearest to the
/// expected time. None without clocks.
fn median(mut clocks: Vec<u64>, voters: usize, expected_ms: u64) -> Option<u64> {
    let quorum = voters / 2 + 1;
    clocks.sort_unstable();
    let candidates = clocks.get(clocks.len().checked_sub(quorum)?..quorum)?;
    candidates
        .iter()
        .copied()
        .min_by_key(|ms| ms.abs_diff(expected_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_795_000_000_000;
    const JUMP: u64 = 400 * 24 * 60 * 60 * 1_000;
    const AHEAD: u64 = NOW + JUMP;
    const BEHIND: u64 = NOW - JUMP;

    /// A clock that showed `ms` at the start, some seconds later.
    fn after(seconds: u64, ms: u64) -> Reading {
        Reading {
            ms: ms + seconds * 1_000,
            boottime: Duration::from_secs(seconds),
        }
    }

    fn state(time_ms: u64, policy_epoch: u64) -> Counters {
        Counters {
            time_ms,
            policy_epoch,
            identity_epoch: 0,
            next_node_id: 2,
        }
    }

    /// The first clock is the node's own.
    fn started(recorded_ms: u64, clocks: &[u64], voters: usize) -> Estimate {
        let mut estimate = Estimate::default();
        let own = after(0, clocks[0]);
        estimate.follow(&state(recorded_ms, 0), own);
        estimate.compare(clocks.to_vec(), voters, own);
        estimate
    }

    #[test]
    fn a_minority_of_wrong_clocks_changes_nothing() {
        for wrong in [AHEAD, BEHIND, NOW + 600_000, 60_000] {
            for (clocks, voters) in [
                (&[wrong, NOW, NOW][..], 3),
                (&[NOW, wrong, NOW], 3),
                (&[wrong, NOW], 3),
                (&[wrong, NOW], 2),
                (&[wrong, wrong, NOW], 5),
            ] {
                let estimate = started(NOW - 9_000, clocks, voters);
                let own = after(3, clocks[0]);
                assert_eq!(estimate.now_ms(own), NOW + 3_000, "{clocks:?}");
                assert_eq!(estimate.agreed_ms(own), NOW + 3_000, "{clocks:?}");
                assert_eq!(estimate.correction(own), None, "{clocks:?}");
            }
        }
        assert!(!started(NOW, &[AHEAD], 3).has_agreed());
    }

    #[test]
    fn clocks_that_were_never_set_count_only_where_nothing_better_is_known() {
        let own = after(3, 60_000);
        for (recorded_ms, clocks, expected_ms) in [
            (BEHIND, [60_000, 60_000, NOW], NOW),
            (NOW, [60_000; 3], NOW),
            (1_000, [60_000; 3], 60_000),
        ] {
            let estimate = started(recorded_ms, &clocks, 3);
            assert_eq!(estimate.agreed_ms(own), expected_ms + 3_000);
            assert_eq!(estimate.correction(own), None);
        }
    }

    #[test]
    fn the_time_runs_on_after_the_clocks_return_until_an_entry_sets_it_back() {
        // Whether or not an entry was written while they were ahead.
        for recorded_ms in [NOW, AHEAD] {
            let mut estimate = started(recorded_ms, &[AHEAD], 1);
            let own = after(8, NOW);
            estimate.compare(vec![own.ms], 1, own);
            assert_eq!(estimate.now_ms(own), AHEAD + 8_000);
            assert_eq!(estimate.agreed_ms(own), own.ms);
            let correction = estimate.correction(own).unwrap();
            assert_eq!((correction.to_ms, correction.measured), (own.ms, true));
            estimate.follow(&state(own.ms, 1), own);
            assert_eq!(estimate.now_ms(after(9, NOW)), NOW + 9_000);
            assert!(!estimate.has_agreed());
        }
    }

    #[test]
    fn a_state_that_is_ahead_at_the_start_was_not_measured() {
        let mut estimate = started(AHEAD, &[NOW; 3], 3);
        let own = after(6, NOW);
        assert!(!estimate.correction(own).unwrap().measured);
        estimate.forget_unrecorded(own);
        assert_eq!(estimate.now_ms(own), AHEAD + 6_000);
    }

    #[test]
    fn a_follower_gives_up_a_time_that_only_it_has_seen() {
        let mut estimate = started(NOW, &[NOW, AHEAD, AHEAD], 3);
        let own = after(2, NOW);
        estimate.compare(vec![own.ms; 3], 3, own);
        estimate.forget_unrecorded(own);
        assert_eq!(estimate.now_ms(own), own.ms);
    }
}
