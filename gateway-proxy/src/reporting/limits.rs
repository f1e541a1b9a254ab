//! The limits and intervals of reporting.

use std::time::Duration;

use collector_api::limits::REPORT_BYTES_MAX;

/// Memory of the observations that wait for the observer.
pub(super) const QUEUE_BYTES_MAX: usize = 80 << 20;

/// Samples of flows are dropped above this, so that the rest is left to all other observations.
pub(super) const QUEUE_SAMPLE_BYTES_MAX: usize = 64 << 20;

/// Above this the observer is woken before its next tick.
pub(super) const QUEUE_WAKE_BYTES: usize = 1 << 20;

/// Observations that are taken before the observer checks its timers.
pub(super) const DRAIN_OBSERVATIONS_MAX: usize = 50_000;

/// How often the observer takes observations and logs what is new.
pub(super) const TICK_INTERVAL: Duration = Duration::from_millis(250);

/// How often it reads the byte counters of all flows.
pub(super) const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// How often it checks all conversations, addresses and certificates for what is due again.
pub(super) const SCAN_INTERVAL: Duration = Duration::from_secs(30);

/// Memory of the headers whose rest is awaited, in all flows.
pub(super) const HELD_BYTES_MAX: usize = 64 << 20;

/// Conversations that are followed. The same number bounds addresses and certificates.
pub(super) const CONVERSATIONS_MAX: usize = 200_000;

/// Kinds of message of one conversation.
pub(super) const MESSAGE_KINDS_MAX: usize = 64;

/// The latest pauses of a conversation, whose median is its usual one.
pub(super) const PAUSES_MAX: usize = 9;

/// A request for credentials or for a repetition is a rejection without an acceptance in this time.
pub(super) const PROVISIONAL_TIME: Duration = Duration::from_secs(4);

/// A server that rejects now and then counts as rejecting for so long at most after the last time.
pub(super) const REJECTION_HOLD_MAX: Duration = Duration::from_secs(600);

/// Conversations in one record of counters.
pub(super) const COUNTERS_PER_RECORD_MAX: usize = 1_000;

/// Counters are by the hour, and wait no longer while the collector does not answer.
pub(super) const HOUR: Duration = Duration::from_secs(3_600);

/// What is still observed is logged again after this time.
pub(super) const REPEAT_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// A collector that has lost its store gets everything again, at most this often.
pub(super) const RESEND_INTERVAL: Duration = Duration::from_secs(10);

/// What was not observed for so long is forgotten.
pub(super) const UNUSED_TIME: Duration = Duration::from_secs(48 * 3_600);

/// Different values of one thing that are each logged at once, between two repetitions.
pub(super) const VALUES_MAX: usize = 256;

/// Changes back to a former value that are logged at once; then one each [`CHANGE_INTERVAL`].
pub(super) const CHANGE_BURST: u32 = 8;

pub(super) const CHANGE_INTERVAL: Duration = Duration::from_secs(15 * 60);

/// Between the first two records of the same refusal; it doubles up to [`TALLY_INTERVAL_MAX`], or
/// up to the interval of counters where that is longer.
pub(super) const TALLY_INTERVAL: Duration = Duration::from_secs(1);

pub(super) const TALLY_INTERVAL_MAX: Duration = Duration::from_secs(300);

/// The longest time between two records of a refusal that had stopped and has come back.
pub(super) const TALLY_RESUMED_INTERVAL: Duration = Duration::from_secs(20);

/// Different refusals of one device; further ones are counted without source and detail.
pub(super) const TALLIES_PER_DEVICE_MAX: usize = 32;

/// The same for all addresses that no route permits, as in a scan.
pub(super) const UNKNOWN_SOURCES_MAX: usize = 4_096;

/// Different refusals, cuts and gaps together.
pub(super) const TALLIES_MAX: usize = 100_000;

/// Networks that one refusal lists.
pub(super) const PERMITTED_NETWORKS_MAX: usize = 32;

/// Largest neighbour table that is read: some 100 000 entries.
pub(super) const NEIGHBOUR_TABLE_BYTES_MAX: u64 = 8 << 20;

/// How old that table may be when the MAC address of a known IP address is checked.
pub(super) const NEIGHBOUR_TABLE_AGE_MAX: Duration = Duration::from_secs(2);

/// Encoded size of the events that wait in memory while the disk does not take them.
pub(super) const WAITING_BYTES_MAX: usize = 8 << 20;

/// How often such a disk is tried again.
pub(super) const DISK_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Event logs in one `state_dir`: one for each process that runs at the same time.
pub(super) const LOGS_MAX: usize = 16;

/// How often the logs of processes that have ended are searched for unsent records.
pub(super) const ADOPTION_INTERVAL: Duration = Duration::from_secs(5);

/// A file of the log is followed by another at this size, or at an eighth of the log's.
pub(super) const SEGMENT_BYTES_MAX: u64 = 1 << 20;

/// More than any record has.
pub(super) const RECORD_BYTES_MAX: usize = 512 << 10;

pub(super) const REPORT_RECORDS_MAX: usize = 2_000;

/// Active conversations in one report; the others follow in the next.
pub(super) const REPORT_ACTIVITY_MAX: usize = 20_000;

/// The longest time between two reports, also to a collector that does not answer.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// The pause after the first report that fails; it doubles up to [`REPORT_INTERVAL`].
pub(super) const REPORT_RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// Reports fail for so long before that is logged: a collector may start after its gateways.
pub(super) const REPORT_WARNING_DELAY: Duration = Duration::from_secs(15);

/// How long a gateway that stops waits for its last events to be written.
pub(super) const STOP_WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long it then waits for them to be sent. What is not is sent after the next start.
pub(super) const STOP_SEND_TIMEOUT: Duration = Duration::from_millis(500);

const _: () = assert!(QUEUE_WAKE_BYTES < QUEUE_SAMPLE_BYTES_MAX);
const _: () = assert!(QUEUE_SAMPLE_BYTES_MAX < QUEUE_BYTES_MAX);
const _: () = assert!(RECORD_BYTES_MAX <= REPORT_BYTES_MAX);
const _: () = assert!(REPEAT_INTERVAL.as_secs() < UNUSED_TIME.as_secs());
const _: () = assert!(UNKNOWN_SOURCES_MAX < TALLIES_MAX);
