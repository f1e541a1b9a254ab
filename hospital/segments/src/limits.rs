//! Limits and periods of segments, and of the ports of boxes.

use std::time::Duration;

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

/// A router waits so long between reading a new order and reading what the order spares. The
/// cluster answers an order within one second, and that is stored next.
pub const ORDER_DECISION_WAIT: Duration = Duration::from_secs(2);

/// For how long the guard reads what an order spares. The order is given meanwhile.
pub(crate) const GUARD_ORDER_WAIT: Duration = Duration::from_secs(10);

/// For how long the guard reads a device's former orders. It is a part of [`ORDER_DECISION_WAIT`].
pub(crate) const GUARD_HISTORY_WAIT: Duration = Duration::from_millis(500);

/// For how long the guard waits for each answer of the collector.
pub(crate) const GUARD_COLLECTOR_WAIT: Duration = Duration::from_secs(3);

/// The guard reads so many devices one by one. For more, it reads the lists of all.
pub(crate) const GUARD_DEVICES_MAX: usize = 32;

/// How often the guard decides, while others change the documents that it writes.
pub(crate) const GUARD_ATTEMPTS_MAX: usize = 5;

/// A device has left an address if another was active there so much later. Connections of the
/// former device can end after the new one's have begun.
pub(crate) const ADDRESS_TAKEN_OVER_MS: u64 = 10 * 60_000;

/// A device that has tried to reach a filtered peer within this time counts as cut off.
pub(crate) const ATTEMPT_CURRENT_MS: u64 = 60 * 60_000;

/// The MAC addresses whose sessions one RADIUS host remembers.
pub const SESSIONS_MAX: usize = 100_000;

/// One such session, encoded.
pub const SESSION_BYTES_MAX: usize = 512;
