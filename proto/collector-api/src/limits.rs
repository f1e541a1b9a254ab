//! Limits that callers and the collector share.

use std::time::Duration;

/// The records of one report, together.
pub const REPORT_BYTES_MAX: usize = 1 << 20;

/// Any request, and any response that a released client reads.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// A response. The lists of all devices and of all findings have no pages.
pub(crate) const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// One file of another tool, or one part of it.
pub const IMPORT_BYTES_MAX: usize = 60 << 20;

/// A fact's value, and other texts in records.
pub const TEXT_BYTES_MAX: usize = 256;

/// Connecting, with the TLS handshake.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(3);

/// One call, with connecting.
pub(crate) const CALL_MAX: Duration = Duration::from_secs(60);

/// While a call waits: the time between pings, and for the answer to one.
pub(crate) const PING_INTERVAL: Duration = Duration::from_secs(5);

/// The addresses from which one edge connects to devices.
pub const SOURCE_ADDRESSES_MAX: usize = 256;

/// The hosts of one scanner's report, and its checks.
pub const REPORT_HOSTS_MAX: usize = 20_000;
pub const REPORT_CHECKS_MAX: usize = 50_000;

/// The results of one report, and those that a collector stores. Informational ones do not count.
pub const SCAN_RESULTS_MAX: usize = 1_000_000;

/// The same of one host.
pub const HOST_RESULTS_MAX: usize = 10_000;

/// The CVE numbers of one check. A decision names them all, in one document.
pub const CHECK_CVES_MAX: usize = 2_000;

pub const CHECK_TITLE_CHARS_MAX: usize = 200;
pub const CHECK_SOLUTION_CHARS_MAX: usize = 400;

/// The MAC addresses of one scanned host.
pub const HOST_MACS_MAX: usize = 32;

/// The addresses that are known of a device besides its latest one.
pub const FORMER_ADDRESSES_MAX: usize = 7;
