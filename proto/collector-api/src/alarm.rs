//! The rules by which the collector raises alarms.

use common::time::DAY_MS;
use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::Alarm;

/// Each has a rule of findings with the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum AlarmRule {
    /// A route's rules do not allow a message, or its kind is new for the device's model.
    UnexpectedMessage,
    /// A device has a new fingerprint, MAC address or EUI-64.
    ChangedIdentity,
    /// A conversation has far more traffic than usual.
    UnusualVolume,
}

impl AlarmRule {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Alarm {
    #[must_use]
    pub fn is(&self, rule: AlarmRule) -> bool {
        self.rule == rule.as_str()
    }

    /// When it last happened.
    #[must_use]
    pub fn latest_ms(&self) -> u64 {
        self.time_ms.max(self.repeated_ms)
    }

    /// Its day in UTC, counted since 1970.
    #[must_use]
    pub fn day(&self) -> u64 {
        self.time_ms / DAY_MS
    }
}
