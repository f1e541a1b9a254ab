//! Gateways that report, their event logs, and which edge a device is or was assigned to.

use common::time::is_future;
use serde::{Deserialize, Serialize};

use crate::limits::REPORT_OVERDUE_MS;

/// A gateway; most fields are those of the contract's `Reporter`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reporter {
    pub(crate) gateway: String,
    pub(crate) role: String,
    pub(crate) first_report_ms: u64,
    pub(crate) last_report_ms: u64,
    /// When it last reported that it has no backlog.
    pub(crate) caught_up_ms: u64,
    /// When its reports resumed after an outage of either side.
    pub(crate) resumed_ms: u64,
    pub(crate) records: u64,
    pub(crate) lost: u64,
    pub(crate) backlog: u64,
    pub(crate) clock_offset_ms: i64,
    pub(crate) ignored: u64,
    /// When an event last said that its records are ignored.
    pub(crate) ignored_event_ms: u64,
    /// The one that it used last is the last.
    pub(crate) logs: Vec<Log>,
}

/// Where an event log stands.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Log {
    /// Names it in the table of records.
    pub(crate) number: u64,
    pub(crate) log_id: u64,
    pub(crate) last_sequence: u64,
    /// As in [`RecordKey`].
    pub(crate) last_hash: i64,
    /// When the store was last found to lack acknowledged records, and the last of those.
    #[serde(default)]
    pub(crate) store_lost_ms: u64,
    #[serde(default)]
    pub(crate) store_lost_sequence: u64,
}

/// What is stored of a record, so that it counts once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct RecordKey {
    /// The number of its log.
    pub(crate) log: u64,
    pub(crate) sequence: u64,
    /// The first 8 bytes of its SHA-256. They only tell apart records of one log and number.
    pub(crate) hash: i64,
}

/// The edge that the cluster assigns a device to; empty for any.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assignment {
    pub(crate) gateway: String,
    pub(crate) former: Vec<FormerEdge>,
}

/// An edge that may still have a backlog about a device; empty for any.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FormerEdge {
    pub(crate) gateway: String,
    /// When the collector learned of the move.
    pub(crate) moved_ms: u64,
}

impl Reporter {
    pub(crate) fn is_reporting(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.last_report_ms) <= REPORT_OVERDUE_MS
            && !is_future(self.last_report_ms, now_ms)
    }

    /// Whether the collector knows all that it has seen until a moment ago.
    pub(crate) fn is_caught_up(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.caught_up_ms) <= REPORT_OVERDUE_MS
            && !is_future(self.caught_up_ms, now_ms)
    }
}
