//! Limits and periods of the delivery to SIEMs.

use std::ops::RangeInclusive;
use std::time::Duration;

// Settings.

pub(super) const DESTINATIONS_MAX: usize = 8;
pub(super) const NAME_BYTES_MAX: usize = 32;
pub(super) const SECONDS: RangeInclusive<u64> = 1..=300;
pub(super) const CONFIRM_SECONDS_DEFAULT: u64 = 5;
pub(super) const TIMEOUT_SECONDS_DEFAULT: u64 = 30;
pub(super) const FILE_MIB: RangeInclusive<u64> = 1..=1 << 20;
pub(super) const FILE_MIB_DEFAULT: u64 = 256;
/// Full files beside the one that is written.
pub(super) const ROTATED_FILES: u32 = 4;

// Records.

/// With its syslog header a record fits into 8 096 bytes, the default limit of rsyslog.
pub(super) const RECORD_BYTES_MAX: usize = 7_600;
/// Every receiver takes the smallest of these (RFC 5425, 4.3.1).
pub(super) const MESSAGE_BYTES: RangeInclusive<usize> = 2_048..=65_536;
/// Fields of an audit line that a record has, and the length of their names.
pub(super) const DETAILS_MAX: usize = 32;
pub(super) const DETAIL_NAME_BYTES_MAX: usize = 32;

// Delivery.

/// Records of one stream that are read and written at once.
pub(super) const BATCH_RECORDS: usize = 256;
/// A connection is replaced after this many records at the latest.
pub(super) const CONNECTION_RECORDS_MAX: usize = 8_192;
/// Connections get more records while the receiver reads the rest of each within this time.
pub(super) const CLOSE_FAST: Duration = Duration::from_secs(1);
/// A receiver that closes by a reset has this long to refuse records, before we close.
pub(super) const REFUSAL_WAIT: Duration = Duration::from_millis(250);
/// Unconfirmed records at most, for each of `confirm_seconds`.
pub(super) const WINDOW_RECORDS_PER_SECOND: usize = 65_536;
/// After a failure, each round of confirmations multiplies the window by this.
pub(super) const WINDOW_GROWTH: usize = 16;
pub(super) const POLL: Duration = Duration::from_millis(100);
pub(super) const RETRY_FIRST: Duration = Duration::from_millis(100);
pub(super) const RETRY_MAX: Duration = Duration::from_secs(5);

// Audit logs.

pub(super) const AUDIT_POLL: Duration = Duration::from_secs(1);
pub(super) const AUDIT_TIMEOUT: Duration = Duration::from_secs(5);
/// A refused or failed reading is an audit record, so it is repeated rarely.
pub(super) const AUDIT_RETRY_MAX: Duration = Duration::from_secs(30);
/// A log that could not be read is left out for this long, so that other streams continue.
pub(super) const AUDIT_PAUSE: Duration = Duration::from_secs(20);
pub(super) const MEMBERS_TTL: Duration = Duration::from_secs(10);
/// Of members and of removed nodes.
pub(super) const AUDIT_LOGS_MAX: usize = 64;
/// The end of a file that has at least one whole line; a line has at most 32 KiB.
pub(super) const AUDIT_TAIL_BYTES: u64 = 68 << 10;
