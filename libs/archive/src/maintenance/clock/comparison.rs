//! Finds the lasting changes of the offset between this host's clock and the cluster's. Both are
//! measured against the boot clock, which nobody sets. So what this host's clock showed while the
//! KMS was away is judged at the next answer.

use common::time::MINUTE_MS;

/// The clocks at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) boot_ms: u64,
    pub(super) wall_ms: u64,
    /// `None` without an answer.
    pub(super) cluster_ms: Option<u64>,
}

/// The beginning of another offset, by the cluster's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// When the former offset was last seen.
    pub(super) earliest_ms: u64,
    /// When this one was first seen.
    pub(super) seen_ms: u64,
    /// This host's time minus the cluster's; `None` if that is tolerated.
    pub(super) wrong_by_ms: Option<i64>,
}

#[derive(Debug, Default)]
pub(super) struct Comparison {
    current: Option<Interval>,
    /// Those that have ended without an answer of the cluster.
    uncompared: Vec<Interval>,
}

/// A time in which neither clock has jumped, by the boot clock.
#[derive(Clone, Copy, Debug)]
struct Interval {
    earliest_ms: u64,
    first_ms: u64,
    last_ms: u64,
    /// How far each clock is ahead of the boot clock.
    own_lead_ms: i64,
    cluster_lead_ms: Option<i64>,
    is_reported: bool,
}

impl Comparison {
    /// Returns the changes that are certain now, oldest first.
    pub(super) fn add(&mut self, sample: Sample) -> Vec<Change> {
        let seen = Interval::of(sample);
        let mut current = match self.current {
            None => seen,
            Some(former) if former.continues_in(&seen) => Interval {
                last_ms: seen.last_ms,
                cluster_lead_ms: former.cluster_lead_ms.or(seen.cluster_lead_ms),
                ..former
            },
            Some(former) => Interval {
                earliest_ms: self.end(former),
                ..seen
            },
        };

        let mut changes = Vec::new();
        if let Some(lead_ms) = current.cluster_lead_ms {
            changes.extend(self.uncompared.drain(..).map(|it| it.change(lead_ms)));
            if current.has_lasted() && !current.is_reported {
                current.is_reported = true;
                changes.push(current.change(lead_ms));
            }
        }
        self.current = Some(current);
        changes
    }

    /// The present offset, if it is known, has lasted, and is not tolerated.
    pub(super) fn wrong_by_ms(&self) -> Option<i64> {
        let current = self.current.filter(Interval::has_lasted)?;
        current.change(current.cluster_lead_ms?).wrong_by_ms
    }

    /// Whether the clock has shown times that the cluster's could not be compared with yet.
    pub(super) fn has_uncompared(&self) -> bool {
        let is_uncompared = |it: Interval| it.has_lasted() && it.cluster_lead_ms.is_none();
        !self.uncompared.is_empty() || self.current.is_some_and(is_uncompared)
    }

    /// Returns the earliest beginning of the next interval, which includes a brief one before it.
    fn end(&mut self, interval: Interval) -> u64 {
        if !interval.has_lasted() {
            return interval.earliest_ms;
        }
        if !interval.is_reported && self.uncompared.len() < UNCOMPARED_MAX {
            self.uncompared.push(interval);
        }
        interval.last_ms
    }
}

impl Interval {
    fn of(sample: Sample) -> Self {
        let lead_of = |time_ms: u64| time_ms.wrapping_sub(sample.boot_ms).cast_signed();
        Self {
            earliest_ms: sample.boot_ms.saturating_sub(START_MS),
            first_ms: sample.boot_ms,
            last_ms: sample.boot_ms,
            own_lead_ms: lead_of(sample.wall_ms),
            cluster_lead_ms: sample.cluster_ms.map(lead_of),
            is_reported: false,
        }
    }

    fn continues_in(&self, next: &Self) -> bool {
        let of_cluster = self.cluster_lead_ms.zip(next.cluster_lead_ms);
        is_same_offset(self.own_lead_ms, next.own_lead_ms)
            && of_cluster.is_none_or(|(before, after)| is_same_offset(before, after))
    }

    fn has_lasted(&self) -> bool {
        self.last_ms.saturating_sub(self.first_ms) >= LASTING_MS
    }

    fn change(&self, cluster_lead_ms: i64) -> Change {
        let offset_ms = self.own_lead_ms.saturating_sub(cluster_lead_ms);
        Change {
            earliest_ms: self.earliest_ms.saturating_add_signed(cluster_lead_ms),
            seen_ms: self.first_ms.saturating_add_signed(cluster_lead_ms),
            wrong_by_ms: (offset_ms.unsigned_abs() > TOLERATED_MS).then_some(offset_ms),
        }
    }
}

/// Whether two measurements differ only by drift, and by the delay of an answer.
pub(super) fn is_same_offset(one_ms: i64, other_ms: i64) -> bool {
    one_ms.abs_diff(other_ms) <= MINUTE_MS
}

const TOLERATED_MS: u64 = 5 * MINUTE_MS;

/// Hosts that are all corrected together differ for a moment.
const LASTING_MS: u64 = 3_000;

/// The archive is written for a while before the first sample.
const START_MS: u64 = MINUTE_MS;

const UNCOMPARED_MAX: usize = 1_000;
