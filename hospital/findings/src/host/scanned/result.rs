//! What one check of a scanner has found on one port.

use serde::{Deserialize, Serialize};

use crate::host::port::Transport;
use crate::severity::Severity;

/// It is stored as JSON under these names. One that has ended is retained, so that an older report
/// does not bring it back. The times of scans are 0 if their report had none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// Such as `nessus:97833`.
    pub check: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<(Transport, u16)>,
    pub severity: Severity,
    /// The latest scan that has found it.
    pub found_ms: u64,
    /// When the collector first got it, or got it again after it had ended.
    pub stored_ms: u64,
    pub conditions: Conditions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending: Option<Ending>,
}

/// How the scan of `found_ms` was made: another shows its end only if it does as much. The fields
/// are those of the contract's `ReportedResult` and `ScanCoverage`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    #[serde(rename = "login")]
    pub needs_login: bool,
    /// Those of its host.
    #[serde(default)]
    pub logins: u32,
    pub quality: u32,
    #[serde(rename = "checks")]
    pub checks_digest: u32,
    #[serde(rename = "ports")]
    pub ports_digest: u32,
    pub options: u32,
}

/// With the time of the scan or of the fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// A scan that could have found it has not.
    NotFound(u64),
    /// The scanner says so.
    Fixed(u64),
    /// It was never this device's. Any report of it counts for more.
    OtherDevice,
}

impl CheckResult {
    pub fn is_current(&self) -> bool {
        self.ending.is_none()
    }

    /// Such as `tcp/445`; empty for the whole host.
    pub fn port_name(&self) -> String {
        let name = |(by, number): (Transport, u16)| format!("{}/{number}", by.as_str());
        self.port.map(name).unwrap_or_default()
    }

    pub(super) fn key(&self) -> (&str, Option<(Transport, u16)>) {
        (&self.check, self.port)
    }

    /// Adds another record of the same result. What is later counts; a report without a time may be
    /// the latest, so it leaves the result open.
    pub(super) fn merge(&mut self, other: Self) {
        let is_undated = |result: &Self| result.is_current() && result.found_ms == 0;
        let is_later =
            (other.latest_ms(), other.is_current()) >= (self.latest_ms(), self.is_current());
        if !is_later && (self.is_current() || !is_undated(&other)) {
            return;
        }

        let has_returned = !self.is_current() && other.is_current();
        let stored_ms = if has_returned {
            other.stored_ms
        } else {
            self.stored_ms
        };
        *self = Self { stored_ms, ..other };
    }

    pub(super) fn latest_ms(&self) -> u64 {
        self.ending.map_or(self.found_ms, Ending::time_ms)
    }
}

impl Ending {
    pub fn time_ms(self) -> u64 {
        match self {
            Self::NotFound(time_ms) | Self::Fixed(time_ms) => time_ms,
            Self::OtherDevice => 0,
        }
    }
}
