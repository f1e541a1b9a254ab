//! Limits and periods of segments, and of the ports of boxes.

use common::time::DAY_MS;

/// The entries of all segments, each port counted singly: nft must load them within seconds.
pub const SEGMENT_ENTRIES_MAX: usize = 2_000;

/// An entry that has ended still explains the traffic of its time for so long.
pub(crate) const SEGMENT_ENTRY_RETENTION_MS: u64 = 30 * DAY_MS;

/// A segment is enforced only after it was observed for so long.
pub const SEGMENT_OBSERVED_DAYS_MIN: u64 = 14;

/// A sensor that has seen nothing of a segment for longer no longer observes it.
pub const SENSOR_PAUSE_MAX_MS: u64 = 2 * DAY_MS;

/// A firewall that follows the segments has a change within this time.
pub const FIREWALL_DELAY_MS: u64 = 10_000;

/// The flows of each direction in the audit of a box.
pub const PORT_FLOWS_MAX: usize = 500;

/// nft lists the ages of a packet and of its answer in whole seconds.
pub(crate) const ANSWER_TIME_ERROR_MS: u64 = 2_000;
