//! Limits and periods of the collector.

use std::time::Duration;

use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};

// Connections and requests.

pub(crate) const HANDSHAKES_MAX: usize = 1024;
pub(crate) const HANDSHAKES_PER_ADDRESS_MAX: usize = 32;
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const CONNECTIONS_MAX: usize = 8192;
pub(crate) const CONNECTIONS_PER_IDENTITY_MAX: usize = 64;
pub(crate) const STREAMS_MAX: u32 = 32;
pub(crate) const HEADERS_BYTES_MAX: u32 = 16 << 10;
/// Between pings, and for the answer to one.
pub(crate) const KEEPALIVE: Duration = Duration::from_secs(30);
/// Reports that are read or processed at once, and separately as many other requests.
pub(crate) const REQUESTS_MAX: usize = 16;
pub(crate) const REQUESTS_PER_IDENTITY_MAX: usize = 4;
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// A report with its activity.
pub(crate) const REPORT_REQUEST_BYTES_MAX: usize = 8 << 20;
pub(crate) const QUERY_BYTES_MAX: usize = 16 << 10;
pub(crate) const OPS_CONNECTIONS_MAX: usize = 32;
pub(crate) const OPS_CONNECTION_AGE_MAX: Duration = Duration::from_secs(60);
/// For requests that are in progress when the process is told to stop.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// From the order to stop until the process has ended.
pub const STOP_MAX: Duration = Duration::from_secs(8);

// The cluster.

/// A permission is used for this long before the cluster is asked again.
pub(crate) const PERMISSION_TTL: Duration = Duration::from_secs(10);
pub(crate) const DENIAL_TTL: Duration = Duration::from_secs(1);
pub(crate) const REVIEW_TIMEOUT: Duration = Duration::from_secs(4);
/// Without an answer of the cluster for so long, no caller is permitted any more.
pub(crate) const CLUSTER_ANSWER_AGE_MAX: Duration = PERMISSION_TTL;
pub(crate) const DECISIONS_MAX: usize = 16_384;
/// The least time between two readings of all devices.
pub(crate) const DIRECTORY_PAUSE_MIN: Duration = Duration::from_millis(200);
pub(crate) const DIRECTORY_RETRY_MAX: Duration = Duration::from_secs(10);
/// Devices are watched; routes are read again at this age.
pub(crate) const ROUTES_TTL: Duration = Duration::from_secs(600);
/// While a device is silent or absent.
pub(crate) const ABSENCES_TTL: Duration = Duration::from_secs(30);

// Findings.

/// Inventory and decisions are read again at this age, also without a change of a device.
pub(crate) const DECLARATIONS_TTL: Duration = Duration::from_secs(300);
/// The least time between two such readings that no caller asked for.
pub(crate) const DECLARATIONS_PAUSE_MIN: Duration = Duration::from_secs(3);
/// Rules are evaluated this often even if no input has changed.
pub(crate) const EVALUATION_INTERVAL: Duration = Duration::from_secs(30);
pub(crate) const EVALUATION_PAUSE_MIN: Duration = Duration::from_secs(1);

/// The summaries of cases are read this often. The cluster's watch does not announce documents.
pub(crate) const CASES_POLL: Duration = Duration::from_secs(30);
/// The series of each metric about cases. Those left out appear as others are dealt with.
pub(crate) const CASE_SERIES_MAX: usize = 200;
pub(crate) const CHANGES_PAGE_MAX: u32 = 5_000;
pub(crate) const CHANGES_PAGE_BYTES_MAX: usize = 16 << 20;

// What one record may contain.

pub(crate) const SEQUENCE_MAX: u64 = 1 << 60;
/// Any count; sums of such counts stay far from an overflow.
pub(crate) const COUNT_MAX: u64 = 1 << 50;
pub(crate) const COUNTERS_MAX: usize = 1000;
pub(crate) const LABEL_BYTES_MAX: usize = 64;
pub(crate) const NETWORKS_MAX: usize = 32;

// What is stored of one device.

pub(crate) const CONVERSATIONS_MAX: usize = 64;
pub(crate) const MESSAGE_KINDS_MAX: usize = 32;
pub(crate) const AUDITED_KINDS_MAX: usize = 32;
/// The event of an alarm stays for as long as other events.
pub(crate) const ALARM_RETENTION_MS: u64 = 14 * DAY_MS;
/// What a device does in this time after it was first seen or enrolled is usual for it.
pub(crate) const LEARNING_MS: u64 = 7 * DAY_MS;
pub(crate) const FACT_NAMES_MAX: usize = 32;
pub(crate) const FACT_VALUES_MAX: usize = collector_api::limits::FORMER_ADDRESSES_MAX + 1;
pub(crate) const CERTIFICATES_PER_USAGE_MAX: usize = 4;
pub(crate) const FORMER_EDGES_MAX: usize = 4;
/// Other devices that an event or a summary names.
pub(crate) const DUPLICATES_SHOWN_MAX: usize = 8;

// Hosts that do not pass Ward.

pub(crate) const HOSTS_MAX: usize = 20_000;
pub(crate) const ALERT_CVES_MAX: usize = 4;
pub(crate) const ALERT_TEXT_BYTES_MAX: usize = 128;
/// The ports and alerts of all hosts in one list.
pub(crate) const LISTED_ALERTS_BYTES_MAX: usize = 24 << 20;
/// Ranges of ports in one scan, and results of scripts for one host.
pub(crate) const SCAN_RANGES_MAX: usize = 4_096;
pub(crate) const SCAN_SCRIPTS_MAX: usize = 256;
pub(crate) const HOST_RETENTION_MS: u64 = 90 * DAY_MS;
pub(crate) const IMPORT_WARNINGS_MAX: usize = 10;
/// Scanned hosts in one file, counted once for each run.
pub(crate) const IMPORT_SCANS_MAX: usize = 5 * HOSTS_MAX;
/// Of the rows with one reason, an account lists so many singly, and has so many entries.
pub(crate) const ACCOUNT_SINGLE_ROWS_MAX: usize = 100;
pub(crate) const ACCOUNT_RANGES_MAX: usize = 1_000;
/// A wrong time zone explains a row that is dated so far ahead.
pub(crate) const IMPORT_AHEAD_MAX_MS: u64 = DAY_MS;
/// An address is taken to have the same holder for this long.
pub(crate) const ADDRESS_MATCH_MS: u64 = DAY_MS;
/// A device is taken to have had an address for this long before a gateway first saw it there.
pub(crate) const OBSERVED_ADDRESS_LEAD_MS: u64 = HOUR_MS;
/// A MAC address that this many IPv4 addresses have is a router's.
pub(crate) const ROUTER_ADDRESSES_MIN: usize = 3;

// What is stored of one gateway.

/// A gateway has one for each of its processes that run at the same time, at most 16.
pub(crate) const LOGS_MAX: usize = 24;
/// A repeated record is recognised if it is one of this many latest of its log.
pub(crate) const RECORD_HASHES_MAX: u64 = 100_000;
pub(crate) const HASHES_PER_SEQUENCE_MAX: u64 = 8;

// Times.

/// A smaller difference between clocks may be the delay of the request.
pub(crate) const CLOCK_TOLERANCE_MS: u64 = 5_000;
pub(crate) const CLOCK_WRONG_MS: u64 = MINUTE_MS;
/// A gateway without a report for this long does not report.
pub(crate) const REPORT_OVERDUE_MS: u64 = MINUTE_MS;
/// A loop that is not reported again within this time of traffic has ended.
pub(crate) const LOOP_ENDED_MS: u64 = 6 * MINUTE_MS;
/// After a longer time without reports, pauses of the gateway's devices are measured anew.
pub(crate) const OUTAGE_MS: u64 = 10 * MINUTE_MS;
/// Flows at the former edge end within this time after a move.
pub(crate) const MOVE_OVERLAP_MS: u64 = MINUTE_MS;
/// The former edge logs its last counters within this time after a move.
pub(crate) const MOVE_COUNTERS_MS: u64 = 2 * HOUR_MS;
/// Between two events about the same lasting condition.
pub(crate) const REPEATED_EVENT_MS: u64 = HOUR_MS;
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Times of the last activity are written this often; a crash loses them until the next counters.
pub(crate) const FLUSH_INTERVAL: Duration = Duration::from_secs(300);
/// Devices in one transaction of that; each is copied for it.
pub(crate) const FLUSH_DEVICES_MAX: usize = 2_000;
pub(crate) const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// How often it asks for an operator's confirmation of the time while a deletion waits for one.
pub(crate) const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(5);

// The store.

pub(crate) const HOURS_RETENTION_MS: u64 = 30 * DAY_MS;
pub(crate) const RETENTION_MS: u64 = 366 * DAY_MS;
pub(crate) const STORE_MIB_DEFAULT: u64 = 2048;
/// The store does not grow into this much free disk space: its write-ahead log needs it.
pub(crate) const DISK_HEADROOM_BYTES: u64 = 32 << 20;
/// A file of this size is deleted on a full disk, because deleting rows needs space too.
pub(crate) const RESERVE_BYTES: u64 = 4 << 20;
/// The status mentions an early deletion for this long.
pub(crate) const DELETION_WARNING_MS: u64 = 7 * DAY_MS;
pub(crate) const EVENTS_PAGE_DEFAULT: u32 = 1_000;
pub(crate) const EVENTS_PAGE_MAX: u32 = 10_000;
/// One of IEEE's lists; the largest has 4 MB.
pub(crate) const VENDOR_FILE_BYTES_MAX: u64 = 32 << 20;

const _: () = assert!(STOP_MAX.as_secs() > DRAIN_TIMEOUT.as_secs());
const _: () = assert!(OUTAGE_MS as u128 > FLUSH_INTERVAL.as_millis());
const _: () = assert!(DISK_HEADROOM_BYTES > RESERVE_BYTES);

/// What a box reports of its port.
pub(crate) const PORT_REPORT_BYTES_MAX: usize = 128 << 10;
/// A box reports its port every 10 s.
pub(crate) const PORT_REPORT_AGE_MAX: Duration = Duration::from_secs(30);

/// RADIUS hosts whose last report is remembered. They report and are forgotten as firewalls are.
pub(crate) const RADIUS_HOSTS_MAX: usize = 16;
/// One such report, without its sessions.
pub(crate) const RADIUS_HOST_BYTES_MAX: usize = 2 << 20;

/// Firewalls whose last report is remembered.
pub(crate) const FIREWALLS_MAX: usize = 256;
/// One such report.
pub(crate) const FIREWALL_BYTES_MAX: usize = 1 << 20;
/// They report every 5 s.
pub(crate) const FIREWALL_REPORT_AGE_MAX: Duration = Duration::from_secs(20);
/// One that has stopped is forgotten after this time.
pub(crate) const FIREWALL_RETENTION: Duration = Duration::from_hours(7 * 24);
