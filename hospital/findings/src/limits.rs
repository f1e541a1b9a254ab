//! Limits and periods of findings, hosts, decisions and patches.

use common::time::DAY_MS;

/// How many days before its end an acceptance is reminded of, the earliest first.
pub const REMINDER_DAYS: [u32; 2] = [14, 3];

/// A VEX document claims a mitigation only for a device whose traffic was seen within this time.
pub(crate) const EVIDENCE_DAYS: u64 = 7;

/// Devices whose policies are queried at a time.
pub(crate) const POLICY_QUERIES_MAX: usize = 8;

/// A resolved finding is listed for this long.
pub(crate) const RESOLVED_RETENTION_MS: u64 = 366 * DAY_MS;

/// Findings on devices, with those that were resolved within a year.
pub const OCCURRENCES_MAX: usize = 200_000;

/// Of these, so many stay free of scanners' results, so that a large report hides no alarm.
pub(crate) const OCCURRENCES_RESERVED: usize = 40_000;

/// So many more stay free of their low and medium results.
pub(crate) const OCCURRENCES_SEVERE: usize = 20_000;

/// The registered ports of DICOM and HL7.
pub(crate) const MEDICAL_PORTS: [u16; 5] = [104, 2575, 2761, 2762, 11112];

pub(crate) const HOST_PEERS_MAX: usize = 64;

pub(crate) const HOST_CLIENTS_MAX: usize = 32;

pub(crate) const HOST_CONTACTS_MAX: usize = 64;

pub const HOST_PORTS_MAX: usize = 64;

pub const HOST_ALERTS_MAX: usize = 32;

/// An alert of a log counts for this long after the import that last advanced it.
pub(crate) const ALERT_CURRENT_MS: u64 = 30 * DAY_MS;

/// The finding of an alarm is open for this long after the start of its day: 7 days after its end.
pub const ALARM_OPEN_MS: u64 = 8 * DAY_MS;

/// A longer time in which a tool does not see a host ends the period in which it watches it.
pub(crate) const LOG_PAUSE_MAX_MS: u64 = 7 * DAY_MS;

/// Gateways repeat each day what a device still states.
pub const FACT_IN_USE_MS: u64 = 2 * DAY_MS;

/// A route, port, peer or certificate without traffic for this long is no longer in use.
pub const UNUSED_MS: u64 = 30 * DAY_MS;

/// A password ends when its conversation is active for so much longer without it.
pub const PASSWORD_UNUSED_MS: u64 = DAY_MS;

/// Rows of a file of answers about patches.
pub(crate) const ANSWER_ROWS_MAX: usize = 150_000;

/// Products about which one question can get standing answers.
pub(crate) const STANDING_PRODUCTS_MAX: usize = 20;

/// Entries of the KEV catalog that a finding names of an operating system.
pub(crate) const FAMILY_EXAMPLES_MAX: usize = 10;
