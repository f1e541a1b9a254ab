//! A time of the wall clock with the jumps that led to it, and which periods have passed by that.

use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};

/// How far the clocks of two hosts may differ, and the shortest delay that people are told of.
pub const TOLERANCE_MS: u64 = 60 * 60 * 1_000;

/// A wall clock at one moment. Dates are milliseconds since 1970-01-01 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReading {
    pub now_ms: u64,
    /// What it showed after its last jump; 0 without one.
    pub since_ms: u64,
    /// What it showed before that, in the order of the jumps.
    pub former: Vec<Interval>,
}

/// The dates that a clock has shown between two jumps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interval {
    pub from_ms: u64,
    pub to_ms: u64,
    /// The sum of the unconfirmed jumps since: these dates look so much older than they may be.
    pub lead_ms: i64,
}

impl ClockReading {
    /// A clock that has never jumped.
    #[must_use]
    pub fn at(now_ms: u64) -> Self {
        Self {
            now_ms,
            ..Self::default()
        }
    }

    /// A clock of which only `newest_ms`, a date that it once gave, is known.
    pub(super) fn first(now_ms: u64, newest_ms: Option<u64>) -> Self {
        let Some(newest_ms) = newest_ms.filter(|it| *it != 0) else {
            return Self::at(now_ms);
        };
        let mut reading = Self::at(newest_ms);
        reading.jump(now_ms);
        // It may have given later dates too.
        reading.former[0].to_ms = newest_ms.max(now_ms);
        reading
    }

    /// Sets the clock, without any time passing.
    pub fn jump(&mut self, to_ms: u64) {
        self.former.push(Interval {
            from_ms: self.since_ms,
            to_ms: self.now_ms,
            lead_ms: 0,
        });
        let jump_ms = to_ms.wrapping_sub(self.now_ms).cast_signed();
        for interval in &mut self.former {
            interval.lead_ms = interval.lead_ms.saturating_add(jump_ms);
        }
        (self.since_ms, self.now_ms) = (to_ms, to_ms);
        if self.former.len() > INTERVALS_MAX {
            self.merge_closest();
        }
    }

    /// Counts the time up to `time_ms` as passed. An interval that was behind the first right one
    /// stays behind by as much: its dates are wrong, whatever the time is now.
    pub(super) fn confirm(&mut self, time_ms: u64) {
        if time_ms > self.now_ms.saturating_add(TOLERANCE_MS) {
            return;
        }
        let rest_ms = self.now_ms.saturating_sub(time_ms).cast_signed();
        let mut leads = self.former.iter().map(|it| it.lead_ms);
        let right_ms = leads.find(|lead_ms| *lead_ms > -TOLERANCE_MS.cast_signed());
        for interval in &mut self.former {
            let behind_ms = interval.lead_ms.saturating_sub(right_ms.unwrap_or(0));
            let lead_ms = rest_ms.saturating_add(behind_ms.max(0));
            interval.lead_ms = interval.lead_ms.min(lead_ms);
        }
    }

    /// As it would be if an operator confirmed its time.
    #[must_use]
    pub fn if_confirmed(&self) -> Self {
        let mut confirmed = self.clone();
        confirmed.confirm(self.now_ms);
        confirmed
    }

    /// How much of the age of something with one of these dates is not confirmed.
    #[must_use]
    pub fn unconfirmed_ms(&self, dates: &RangeInclusive<u64>) -> u64 {
        let first_ms = *dates.start();
        let last_ms = *dates.end();
        let has_one = |it: &Interval| it.dates().start <= last_ms && first_ms < it.dates().end;
        let leads = self.intervals().filter(has_one).map(|it| it.lead_ms);
        let lead_ms = leads.max().or_else(|| {
            // Another host gave the date while this one was off.
            let later = self.intervals().filter(|it| it.from_ms > last_ms);
            Some(later.min_by_key(|it| it.from_ms)?.lead_ms)
        });
        lead_ms.unwrap_or(0).max(0).cast_unsigned()
    }

    /// The confirmed time for something with this date.
    #[must_use]
    pub fn confirmed_ms(&self, date_ms: u64) -> u64 {
        let unconfirmed_ms = self.unconfirmed_ms(&(date_ms..=date_ms));
        self.now_ms.saturating_sub(unconfirmed_ms)
    }

    /// Whether it is confirmed that more than a period has passed since a date.
    #[must_use]
    pub fn has_passed(&self, date_ms: u64, period_ms: u64) -> bool {
        date_ms.saturating_add(period_ms) < self.confirmed_ms(date_ms)
    }

    /// Whether only a confirmation is missing for that, and the difference is worth a warning.
    #[must_use]
    pub fn is_postponed(&self, date_ms: u64, period_ms: u64) -> bool {
        let confirmed_ms = self.confirmed_ms(date_ms);
        (confirmed_ms..self.now_ms).contains(&date_ms.saturating_add(period_ms))
            && self.now_ms - confirmed_ms > TOLERANCE_MS
            && self.if_confirmed().has_passed(date_ms, period_ms)
    }

    /// All dates for which [`has_passed`](Self::has_passed) holds, in ascending order.
    #[must_use]
    pub fn expired(&self, period_ms: u64) -> Vec<Range<u64>> {
        let dates = self.intervals().map(|it| it.dates());
        let mut bounds: Vec<_> = dates.flat_map(|it| [it.start, it.end]).collect();
        bounds.sort_unstable();
        let mut expired = Vec::<Range<u64>>::new();
        for pair in bounds.windows(2) {
            let start = pair[0];
            let end = pair[1].min(self.confirmed_ms(start).saturating_sub(period_ms));
            match expired.last_mut() {
                _ if end <= start => {}
                Some(last) if last.end == start => last.end = end,
                Some(_) | None => expired.push(start..end),
            }
        }
        expired
    }

    fn intervals(&self) -> impl Iterator<Item = Interval> {
        let present = Interval {
            from_ms: self.since_ms,
            to_ms: u64::MAX,
            lead_ms: 0,
        };
        self.former.iter().copied().chain([present])
    }

    /// Merges the two intervals whose leads differ least. The greater lead remains.
    fn merge_closest(&mut self) {
        let all = &mut self.former;
        let pairs = (0..all.len()).flat_map(|later| (0..later).map(move |at| (at, later)));
        let closest =
            pairs.min_by_key(|(at, later)| all[*at].lead_ms.abs_diff(all[*later].lead_ms));
        if let Some((at, later)) = closest {
            let other = all.remove(later);
            all[at] = Interval {
                from_ms: all[at].from_ms.min(other.from_ms),
                to_ms: all[at].to_ms.max(other.to_ms),
                lead_ms: all[at].lead_ms.max(other.lead_ms),
            };
        }
    }
}

impl Interval {
    /// With the dates of other hosts at that time, and those of the minutes before a power cut.
    fn dates(&self) -> Range<u64> {
        self.from_ms.saturating_sub(TOLERANCE_MS)..self.to_ms.saturating_add(TOLERANCE_MS)
    }
}

pub(super) const INTERVALS_MAX: usize = 64;
