//! Limits of decisions and patches.

pub const DAY_MS: u64 = 24 * 3_600_000;

/// How many days before its end an acceptance is reminded of, the earliest first.
pub const REMINDER_DAYS: [u32; 2] = [14, 3];

/// A reason or a note.
pub const TEXT_BYTES_MAX: usize = 2_000;

/// An owner or the number of a work order.
pub const NAME_BYTES_MAX: usize = 256;

/// One document; a request that waits for a second operator has at most 40 KiB.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 36 << 10;

/// A VEX document claims a mitigation only for a device whose traffic was seen within this time.
pub(crate) const EVIDENCE_DAYS: u64 = 7;

/// Devices whose policies are queried at a time.
pub(crate) const POLICY_QUERIES_MAX: usize = 8;
