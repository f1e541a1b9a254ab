//! The traffic of a conversation, and the limits that follow from its last four weeks.

use std::collections::BTreeMap;
use std::ops::Range;

use common::text::{counted, grouped, size};
use serde::Serialize;

/// Flows, bytes sent and bytes received, in the order of [`Measure::ALL`].
pub type Counts = [u64; 3];

/// The traffic of one conversation, by hour and by UTC day since 1970.
#[derive(Clone, Debug, Default)]
pub struct Series {
    pub hours: BTreeMap<u64, Counts>,
    /// Only days with traffic.
    pub days: BTreeMap<u64, Day>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Day {
    pub total: Counts,
    /// The highest hour of each measure.
    pub peak: Counts,
}

/// What is usual on one day, by the days before it.
#[derive(Clone, Debug)]
pub struct Limits {
    pub day: u64,
    /// For an hour and for the day; `None` with too few active days.
    pub(super) periods: Option<[[Limit; 3]; 2]>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Limit {
    usual: u64,
    limit: u64,
}

/// A measure that is above its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Excess {
    pub measure: Measure,
    pub period: Period,
    pub value: u64,
    pub limit: u64,
    /// The second highest of the earlier days.
    #[serde(skip)]
    pub usual: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    Flows,
    BytesSent,
    BytesReceived,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Period {
    Hour,
    Day,
}

impl Series {
    /// The days from which the limits of a day follow.
    #[must_use]
    pub fn days_before(day: u64) -> Range<u64> {
        day.saturating_sub(WINDOW_DAYS)..day
    }

    pub fn add(&mut self, hour: u64, counts: Counts) {
        if counts == Counts::default() {
            return;
        }
        let sums = self.hours.entry(hour).or_default();
        let day = self.days.entry(hour / 24).or_default();
        for (index, count) in counts.into_iter().enumerate() {
            sums[index] = sums[index].saturating_add(count);
            day.total[index] = day.total[index].saturating_add(count);
            day.peak[index] = day.peak[index].max(sums[index]);
        }
    }

    /// Whether an hour and its day are below the lowest limits, so that no history is needed.
    #[must_use]
    pub fn is_small(&self, hour: u64) -> bool {
        let [in_hour, in_day] = self.running(hour);
        (0..3).all(|at| in_hour[at] <= HOUR_LIMITS_MIN[at] && in_day[at] <= DAY_LIMITS_MIN[at])
    }

    #[must_use]
    pub fn limits(&self, day: u64) -> Limits {
        let before = self.days.range(Self::days_before(day));
        let before: Vec<&Day> = before.map(|(_, earlier)| earlier).collect();
        let of = |counts: fn(&Day) -> Counts, lowest: Counts| {
            [0, 1, 2].map(|index| {
                let values = before.iter().map(|earlier| counts(earlier)[index]);
                Limit::of(values.collect(), lowest[index])
            })
        };
        let periods = (before.len() >= ACTIVE_DAYS_MIN).then(|| {
            [
                of(|earlier| earlier.peak, HOUR_LIMITS_MIN),
                of(|earlier| earlier.total, DAY_LIMITS_MIN),
            ]
        });
        Limits { day, periods }
    }

    /// The measures by which an hour, or else its day, is unusual.
    #[must_use]
    pub fn excesses(&self, hour: u64, limits: &Limits) -> Vec<Excess> {
        let (Some(periods), running) = (&limits.periods, self.running(hour)) else {
            return Vec::new();
        };
        let excess = |measure: Measure, period: Period| {
            let Limit { usual, limit } = periods[period as usize][measure as usize];
            let value = running[period as usize][measure as usize];
            (value > limit).then_some(Excess {
                measure,
                period,
                value,
                limit,
                usual,
            })
        };
        let first = |measure| excess(measure, Period::Hour).or(excess(measure, Period::Day));
        Measure::ALL.into_iter().filter_map(first).collect()
    }

    /// The sums of an hour and of its day.
    fn running(&self, hour: u64) -> [Counts; 2] {
        let day = self.days.get(&(hour / 24)).map(|day| day.total);
        [self.hours.get(&hour).copied(), day].map(Option::unwrap_or_default)
    }
}

impl Limit {
    /// Twice the second highest value, so that one abnormal day does not set the limit, with two
    /// corrections. Where two weeks show little variation, it falls to 1.5 times that value. And
    /// the highest value may be the first of a kind of day that recurs, so a quarter more than it
    /// is usual too, up to three times the second highest.
    fn of(mut values: Vec<u64>, lowest: u64) -> Self {
        values.sort_unstable_by(|one, other| other.cmp(one));
        let highest = values[0];
        let usual = values[1];
        let median = values[values.len() / 2];
        let margin = if values.len() >= VARIATION_DAYS_MIN {
            (usual - median).saturating_mul(4).clamp(usual / 2, usual)
        } else {
            usual
        };
        let recurring = highest.saturating_add(highest / 4);
        let recurring = recurring.min(usual.saturating_mul(3));
        let limit = usual.saturating_add(margin).max(recurring).max(lowest);
        Self { usual, limit }
    }
}

impl Excess {
    /// Such as `ct-2 received 9.1 GB from pacs in one hour; its usual highest is 310.0 MB`.
    #[must_use]
    pub fn sentence(&self, device: &str, service: &str) -> String {
        let bytes = size(self.value);
        let flows = counted(self.value, "connection");
        let (what, usual) = match self.measure {
            Measure::Flows => (format!("had {flows} with"), grouped(self.usual)),
            Measure::BytesSent => (format!("sent {bytes} to"), size(self.usual)),
            Measure::BytesReceived => (format!("received {bytes} from"), size(self.usual)),
        };
        let period = match self.period {
            Period::Hour => "hour",
            Period::Day => "day",
        };
        format!("{device} {what} {service} in one {period}; its usual highest is {usual}")
    }
}

impl Measure {
    pub const ALL: [Self; 3] = [Self::Flows, Self::BytesSent, Self::BytesReceived];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Flows => "flows",
            Self::BytesSent => "bytes_sent",
            Self::BytesReceived => "bytes_received",
        }
    }
}

pub const WINDOW_DAYS: u64 = 28;
const ACTIVE_DAYS_MIN: usize = 7;
const VARIATION_DAYS_MIN: usize = 14;
const HOUR_LIMITS_MIN: Counts = [30, 1 << 20, 1 << 20];
const DAY_LIMITS_MIN: Counts = [120, 4 << 20, 4 << 20];
