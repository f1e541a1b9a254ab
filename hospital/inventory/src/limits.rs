//! Limits and periods.

use std::time::Duration;

use common::time::DAY_MS;

/// A device is new for so long after it was first seen.
pub const NEW_MS: u64 = 7 * DAY_MS;

/// A peer counts for a device's protection until the device has been active so long without it.
pub const PEER_CURRENT_MS: u64 = 30 * DAY_MS;

/// An older audit of a box's port is no evidence.
pub(crate) const AUDIT_AGE_MAX_MS: u64 = 5 * 60 * 1_000;

/// An answer is evidence for three usual pauses of its conversation, and at least for this time.
pub(crate) const LATELY_MIN: Duration = Duration::from_secs(30);

pub(crate) const LATELY_MAX: Duration = Duration::from_secs(60 * 60);

/// The same while no pause is known.
pub(crate) const LATELY_WITHOUT_PAUSE: Duration = Duration::from_secs(5 * 60);

/// A server that takes longer does not answer.
pub(crate) const ANSWER_WAIT: Duration = Duration::from_secs(20);

/// Traffic is known to the collector within this time.
pub(crate) const REPORT_DELAY_MS: u64 = 5_000;

/// Gateways report every 2 s. After this time, what one has last reported may be out of date.
pub(crate) const REPORT_AGE_MAX_MS: u64 = 20_000;

/// Traffic that ends so soon after a change of its route may have been ended by it.
pub(crate) const CHANGE_OVER_MS: u64 = 5_000;

/// An FTP client whose data ports were last used longer before its last command uses others.
pub(crate) const FTP_DATA_MS: u64 = 15 * 60 * 1_000;

/// A certificate needs attention so long before it expires.
pub const CERTIFICATE_WARNING_MS: u64 = 30 * DAY_MS;

/// A device is not archived if it has a gap so shortly before its last traffic.
pub(crate) const ARCHIVE_GAP_RECENT_MS: u64 = 15 * 60 * 1_000;
/// A gap in an archive needs attention for so long.
pub const ARCHIVE_GAP_WARNING_MS: u64 = 7 * DAY_MS;

/// How long a list waits for the collector before it shows the declared data alone.
pub const COLLECTOR_WAIT: Duration = Duration::from_secs(10);

/// How long a list waits for the collector's status, which shows that it is there.
pub const COLLECTOR_STATUS_WAIT: Duration = Duration::from_secs(2);

/// How long it waits for the refusals, within [`COLLECTOR_WAIT`].
pub(crate) const REFUSALS_WAIT: Duration = Duration::from_secs(5);

/// A declared field, or a text of a class or an absence.
pub const FIELD_BYTES_MAX: usize = 256;

/// Planned absences of one device; those that have ended go first.
pub const ABSENCES_MAX: usize = 64;

/// Events that are read for one device.
pub const EVENTS_MAX: u32 = 200;

/// The latest refusals of all devices and addresses, from which rows are diagnosed.
pub(crate) const REFUSALS_MAX: u32 = 1_000;

/// Devices that one item of attention names.
pub const ATTENTION_DEVICES_MAX: usize = 10;

/// Attempts of a change while others change the same record.
pub const ATTEMPTS_MAX: u32 = 10;

/// A change of a route reaches an edge that runs within this time.
pub const ROUTE_ROLLOUT_MS: u64 = 5_000;

/// An edge and a core report the same refusal within this time.
pub const SAME_REFUSAL_MS: u64 = 2 * 60 * 1_000;

/// How long a containment at a terminal waits for the collector.
pub const IMPACT_COLLECTOR_WAIT: Duration = Duration::from_millis(400);

/// How long the preview of an isolation waits for the number of the quarantine VLAN.
pub const IMPACT_SETTINGS_WAIT: Duration = Duration::from_secs(2);

/// Devices of one order that are asked of the collector one by one.
pub const IMPACT_DESCRIBED_MAX: usize = 32;

/// Requests under way at a time: as many as a node takes on one connection.
pub const AT_ONCE_MAX: usize = 256;

/// Devices that an import writes at a time.
pub const IMPORT_WRITES_MAX: usize = 32;

/// Rows of an imported file: 100 000 devices, and the headings and totals between them.
pub const IMPORT_ROWS_MAX: usize = 110_000;

/// Columns of an imported file.
pub const COLUMNS_MAX: usize = 512;

/// How many kinds of refused messages a diagnosis names.
pub(crate) const REFUSED_KINDS_MAX: usize = 8;

/// How long a diagnosis names lost datagrams. Gateways report a lasting loss every 5 minutes.
pub(crate) const LOST_DATAGRAMS_RECENT_MS: u64 = 6 * 60 * 1_000;

/// A reason or a note in a document.
pub const TEXT_BYTES_MAX: usize = 2_000;

/// An owner or the number of a work order.
pub const NAME_BYTES_MAX: usize = 256;

/// One document; a request that waits for a second operator has at most 40 KiB.
pub const DOCUMENT_BYTES_MAX: usize = 36 << 10;
