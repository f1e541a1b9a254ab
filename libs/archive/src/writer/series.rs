//! Which series of segments a flow is written to in format 2 (ADR 0099).

use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;

use common::time::DAY_MS;
use envelope::segment::Series;

use super::retention::{RetentionRule, RetentionRules};

/// The retention by which each device is grouped, in days; `None` for ever.
pub(super) struct SeriesPlan {
    others: Option<u64>,
    devices: HashMap<String, Option<u64>>,
    longest: Option<u64>,
}

impl SeriesPlan {
    pub(super) fn new(rules: &RetentionRules) -> Self {
        let all = rules.devices.values().chain([&rules.others]);
        let periods: BTreeSet<Option<u64>> = all.map(days_of).collect();
        let has_unlimited = periods.contains(&None);

        let limited = periods.into_iter().flatten();
        let groups = merge(limited, PERIODS_MAX - usize::from(has_unlimited));
        let merged = |rule: &RetentionRule| {
            let days = days_of(rule)?;
            let group = groups.iter().find(|group| group.contains(&days))?;
            Some(*group.end())
        };

        let longest = groups.last().map(|group| *group.end());
        let devices = rules.devices.iter();
        Self {
            others: merged(&rules.others),
            devices: devices
                .map(|(device, rule)| (device.clone(), merged(rule)))
                .collect(),
            longest: longest.filter(|_| !has_unlimited),
        }
    }

    /// An empty `device` stands for any, and gets the longest retention.
    pub(super) fn series(&self, device: &str, is_imaging: bool) -> Series {
        let days = if device.is_empty() {
            self.longest
        } else {
            self.devices.get(device).copied().unwrap_or(self.others)
        };

        if days == self.others && !is_imaging {
            Series::DEFAULT
        } else {
            Series::new(days, is_imaging)
        }
    }
}

fn days_of(rule: &RetentionRule) -> Option<u64> {
    let period_ms = u64::try_from(rule.period?.as_millis()).unwrap_or(u64::MAX);
    Some(period_ms.div_ceil(DAY_MS).max(1))
}

/// Groups ascending periods. Each step joins the neighbours that prolong a retention the least.
fn merge(periods: impl Iterator<Item = u64>, groups_max: usize) -> Vec<RangeInclusive<u64>> {
    let mut groups: Vec<_> = periods.map(|days| days..=days).collect();

    while groups.len() > groups_max {
        let ratio = |at: usize| *groups[at].end() as f64 / *groups[at - 1].start() as f64;
        let closest = (1..groups.len()).min_by(|a, b| ratio(*a).total_cmp(&ratio(*b)));
        let at = closest.expect("there are several groups");

        let longer = groups.remove(at);
        groups[at - 1] = *groups[at - 1].start()..=*longer.end();
    }
    groups
}

/// Each period has up to two open segments, and each of those its own syncs.
const PERIODS_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Each device is named after its days. Their periods are a little shorter than that.
    fn plan(others: Option<u64>, devices: &[u64]) -> SeriesPlan {
        let rule = |days: Option<u64>| RetentionRule {
            period: days.map(|days| Duration::from_millis(days * DAY_MS - 1)),
            ..RetentionRule::default()
        };
        let device = |days: &u64| (days.to_string(), rule(Some(*days)));
        SeriesPlan::new(&RetentionRules {
            others: rule(others),
            devices: devices.iter().map(device).collect(),
            ..RetentionRules::default()
        })
    }

    #[test]
    fn only_messages_with_the_default_retention_are_in_the_default_series() {
        let plan = plan(Some(30), &[7, 30, 365]);

        assert_eq!(plan.series("mon-1", false), Series::DEFAULT);
        assert_eq!(plan.series("30", false), Series::DEFAULT);
        assert_eq!(plan.series("30", true), Series::new(Some(30), true));
        assert_eq!(plan.series("7", false), Series::new(Some(7), false));
        assert_eq!(plan.series("", false), Series::new(Some(365), false));
    }

    #[test]
    fn the_closest_of_too_many_periods_share_the_longer_one() {
        let periods = [1, 2, 7, 30, 31, 90, 365, 3_000, 3_650];
        let plan = plan(None, &periods);

        let found = periods.map(|days| plan.series(&days.to_string(), false));
        let merged = [1, 2, 7, 31, 31, 90, 365, 3_650, 3_650];
        assert_eq!(found, merged.map(|days| Series::new(Some(days), false)));
        assert_eq!(plan.series("", false), Series::DEFAULT);
    }
}
