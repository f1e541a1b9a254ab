//! For how long and up to which size devices are archived: the configuration as the writer and the
//! retention job use it.

use std::collections::HashMap;
use std::time::Duration;

use common::register::retention::{Period, Schedule};
use common::time::DAY_MS;

use super::device_names::ExpectedNames;

#[derive(Clone, Debug, Default)]
pub struct RetentionRules {
    /// Most bytes of the whole archive.
    pub capacity_bytes: Option<u64>,
    /// For devices that have no rule of their own.
    pub others: RetentionRule,
    pub devices: HashMap<String, RetentionRule>,
    pub names: ExpectedNames,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionRule {
    /// How long an object stays at least; `None` for ever.
    pub period: Option<Duration>,
    /// Most sealed bytes of the device.
    pub capacity_bytes: Option<u64>,
    /// What happens when it cannot be archived.
    pub fail_mode: FailMode,
    /// Whether a service's reply waits until the request is durable.
    pub durable: bool,
    /// Whether only flows and the number of their bytes are archived. Neither `fail_mode` nor
    /// `durable` applies then.
    pub omits_payloads: bool,
}

/// What happens to a device's flows when they cannot be archived: a capacity is used up, the disk
/// is full, fails or is slow, or there is no data key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailMode {
    /// They continue, and what is not archived is recorded as a gap.
    #[default]
    Gap,
    /// They are blocked until they can be archived again, so that nothing is missing.
    Stop,
}

impl RetentionRules {
    /// The periods of these settings, none of which waits.
    #[must_use]
    pub fn periods(&self) -> Schedule {
        let period = |rule: &RetentionRule| {
            let days = rule
                .period
                .map(|period| period.as_secs() / (DAY_MS / 1_000));
            Period::of_days(days.and_then(|days| u32::try_from(days).ok()))
        };
        let own = self
            .devices
            .iter()
            .map(|(id, rule)| (id.clone(), period(rule)));

        Schedule {
            others: period(&self.others),
            devices: own.collect(),
        }
    }

    pub(super) fn has_durable(&self) -> bool {
        self.others.durable || self.devices.values().any(|rule| rule.durable)
    }

    #[must_use]
    pub fn of(&self, device: &str) -> &RetentionRule {
        self.devices.get(device).unwrap_or(&self.others)
    }
}
