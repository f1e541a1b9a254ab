//! Forecasts when a disk is full, from its past measurements. No I/O or clock.

use std::collections::VecDeque;

use sys::disk::Space;

/// The measurements of the last days, the oldest first.
#[derive(Debug, Default)]
pub(super) struct History(VecDeque<Sample>);

#[derive(Clone, Copy, Debug)]
struct Sample {
    /// On a clock that nobody sets.
    time_s: u64,
    space: Space,
}

/// How much of one resource is used. Unlike what is free, that stays when a disk is enlarged.
type Used = fn(&Space) -> u64;

impl History {
    pub(super) fn record(&mut self, time_s: u64, space: Space) {
        let period = time_s.saturating_sub(HISTORY_S)..=time_s;
        self.0.retain(|sample| period.contains(&sample.time_s));

        // The newest sample is replaced until it is a whole interval after the one before it.
        let mut newest_first = self.0.iter().rev();
        if let (Some(newest), Some(former)) = (newest_first.next(), newest_first.next())
            && newest.time_s - former.time_s < SAMPLE_INTERVAL_S
        {
            self.0.pop_back();
        }

        self.0.push_back(Sample { time_s, space });
    }

    /// The length of the history; 0 while it is too short for a forecast.
    pub(super) fn observed_s(&self) -> u64 {
        let ends = self.0.front().zip(self.0.back());
        let span_s = ends.map_or(0, |(first, last)| last.time_s - first.time_s);
        if span_s < OBSERVED_MIN_S { 0 } else { span_s }
    }

    /// The time until only the headroom of bytes or of inodes is left, if either is being used up.
    pub(super) fn time_left_s(&self) -> Option<u64> {
        let now = self.0.back()?.space;
        let bytes = now.free_bytes.saturating_sub(now.headroom_bytes());
        let inodes = now.free_inodes.saturating_sub(now.headroom_inodes());

        let forecasts = [
            self.lasts_s(bytes, |it| it.total_bytes.saturating_sub(it.free_bytes)),
            self.lasts_s(inodes, |it| it.total_inodes.saturating_sub(it.free_inodes)),
        ];
        forecasts.into_iter().flatten().min()
    }

    fn lasts_s(&self, left: u64, used: Used) -> Option<u64> {
        let at_rate = |rate: f64| (rate > 0.0).then(|| (left as f64 / rate) as u64);

        let observed_s = self.observed_s();
        if observed_s < RECENT_S {
            return at_rate(self.rate(observed_s, 0, used));
        }

        // The last hours count only if they are alarming, since every day has its busy hours.
        let usual = at_rate(self.sustained_rate(observed_s, used));
        let recent = at_rate(self.sustained_rate(RECENT_S, used)).filter(|left_s| *left_s < DAY_S);
        usual.into_iter().chain(recent).min()
    }

    /// The median of the rates in the thirds of a period, which one copy or clean-up cannot change.
    fn sustained_rate(&self, period_s: u64, used: Used) -> f64 {
        let third_s = period_s / 3;
        let mut rates = [0, 1, 2].map(|past| self.rate((past + 1) * third_s, past * third_s, used));
        rates.sort_by(f64::total_cmp);

        let [_, median, _] = rates;
        median
    }

    /// The growth in a second, between the samples of these ages.
    fn rate(&self, from_age_s: u64, to_age_s: u64, used: Used) -> f64 {
        let Some((from, to)) = self.at_age(from_age_s).zip(self.at_age(to_age_s)) else {
            return 0.0;
        };

        let growth = used(&to.space) as f64 - used(&from.space) as f64;
        growth / (to.time_s - from.time_s).max(1) as f64
    }

    /// The oldest sample that is not older than that.
    fn at_age(&self, age_s: u64) -> Option<&Sample> {
        let now_s = self.0.back()?.time_s;
        self.0.iter().find(|sample| now_s - sample.time_s <= age_s)
    }
}

pub(super) const DAY_S: u64 = crate::time::DAY_MS / 1_000;
/// The shortest period that shows a trend.
pub(super) const RECENT_S: u64 = 3 * 3_600;
/// Each third has whole days, and so as many nights.
const HISTORY_S: u64 = 6 * DAY_S;
const SAMPLE_INTERVAL_S: u64 = 600;
const OBSERVED_MIN_S: u64 = 10;

#[cfg(test)]
mod tests {
    use super::*;

    const GB: u64 = 1_000_000_000;

    /// The hours left of 1 000 GB, after so many hours; `used_gb` gives the use at each hour.
    fn hours_left(hours: u64, used_gb: impl Fn(f64) -> f64) -> Option<u64> {
        let mut history = History::default();
        for time_s in (0..=hours * 3_600).step_by(300) {
            let used_bytes = used_gb(time_s as f64 / 3_600.0) * GB as f64;
            let space = Space {
                free_bytes: 1_000 * GB - used_bytes as u64,
                total_bytes: 1_000 * GB,
                ..Space::default()
            };
            history.record(time_s, space);
        }

        assert!(history.0.len() as u64 <= HISTORY_S / SAMPLE_INTERVAL_S + 2);
        history.time_left_s().map(|left_s| left_s.div_ceil(3_600))
    }

    #[test]
    fn even_growth_is_extrapolated() {
        assert_eq!(hours_left(0, |hour| hour), None);
        assert_eq!(hours_left(1, |hour| hour), Some(999));
        assert_eq!(hours_left(200, |hour| hour), Some(800));
    }

    #[test]
    fn one_copy_is_no_trend_and_one_clean_up_hides_none() {
        let step = |hour| if hour > 99.5 { 500.0 } else { 0.0 };
        assert_eq!(hours_left(100, step), None);
        assert_eq!(hours_left(100, |hour| 500.0 + hour - step(hour)), Some(900));
    }

    #[test]
    fn a_disk_that_is_emptied_every_night_does_not_fill() {
        assert_eq!(hours_left(160, |hour| 10.0 * (hour % 24.0)), None);
    }

    #[test]
    fn a_sudden_flood_is_seen_after_quiet_days() {
        let flood = |hour: f64| 100.0 * (hour - 98.0).max(0.0);
        assert_eq!(hours_left(100, flood), Some(8));
    }

    #[test]
    fn inodes_can_end_before_the_bytes() {
        let mut history = History::default();
        for (time_s, free_inodes) in [(0, 1_200), (100, 1_100)] {
            let space = Space {
                free_bytes: GB - time_s,
                total_bytes: GB,
                free_inodes,
                total_inodes: 1_200,
            };
            history.record(time_s, space);
        }
        assert_eq!(history.time_left_s(), Some(1_000));
    }
}
