//! Sizes and timeouts.

use std::time::Duration;

/// A request. The largest object and all its attributes fit several times.
pub(crate) const REQUEST_BYTES_MAX: usize = 256 << 10;
/// A response, if the client sets no lower limit. The ids of the largest scope fit.
pub(crate) const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// Structures within each other.
pub(crate) const DEPTH_MAX: usize = 16;
/// The operations of one request.
pub(crate) const BATCH_ITEMS_MAX: usize = 128;

/// Connections whose client is not admitted yet, in all and from one address.
pub(crate) const PENDING_MAX: (usize, usize) = (1_024, 128);
/// Connections of admitted clients, in all and with one key. No others can displace them.
pub(crate) const ADMITTED_MAX: (usize, usize) = (2_048, 256);

pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// For the rest of a request that has begun, and for a client to read its response.
pub(crate) const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);
/// Between two requests. Some clients do not connect again by themselves.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_hours(1);
/// For the requests that have begun when the listener stops.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest time from the order to stop to the end of the process.
pub const STOP_MAX: Duration = DRAIN_TIMEOUT.saturating_add(Duration::from_secs(2));

/// How long a Get waits for its use to be recorded. Its answer does not depend on that.
pub(crate) const RECORD_USE_TIMEOUT: Duration = Duration::from_millis(500);
/// How often a change is repeated while others change the same object.
pub(crate) const CONFLICT_RETRIES_MAX: usize = 32;

pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// The refused clients of one report.
pub(crate) const REFUSALS_MAX: usize = 32;
