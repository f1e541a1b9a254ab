//! The kinds of stored events. `subject`, `before` and `after` are empty unless a kind names them.

/// A device had its first flow.
pub const DEVICE_NEW: &str = "device_new";
/// A device had its first flow to the service `subject`; also follows [`DEVICE_NEW`].
pub const CONVERSATION_NEW: &str = "conversation_new";
/// A device states another software version in the fact `subject`: `before`, `after`.
pub const VERSION_CHANGED: &str = "version_changed";
/// Another fact, `subject`, has a new value: `before`, `after`.
pub const FACT_CHANGED: &str = "fact_changed";
/// The service `subject` has another server for this device: `before`, `after`.
pub const PEER_CHANGED: &str = "peer_changed";
/// The TLS of a device or of its server has changed for the service `subject`: `before`, `after`.
pub const TLS_CHANGED: &str = "tls_changed";
/// A flow to the service `subject` went past the tunnel in plain text.
pub const PLAINTEXT_FALLBACK: &str = "plaintext_fallback";
/// Another device states the same EUI-64, which is `after`; `subject` is the fact.
pub const DUPLICATE_HARDWARE: &str = "duplicate_hardware";
/// Another device states the same AE title, which is `after`; `subject` is the fact.
pub const DUPLICATE_AE_TITLE: &str = "duplicate_ae_title";
/// Connections or messages were refused; the event has `refused`.
pub const REFUSED: &str = "refused";
/// The server of the service `subject` has rejected messages or sessions; `after` is the code.
pub const REJECTED: &str = "rejected";
/// A gateway has ended flows; `subject` is the reason.
pub const FLOWS_CUT: &str = "flows_cut";
/// The archive lacks bytes of a device; `subject` is the reason.
pub const ARCHIVE_GAP: &str = "archive_gap";
/// A device that sent regularly has stopped.
pub const SILENT: &str = "silent";
/// A device that was reported as silent sends again.
pub const ACTIVE_AGAIN: &str = "active_again";
/// A gateway has started; `after` is its version.
pub const GATEWAY_STARTED: &str = "gateway_started";
/// Numbers of a gateway's log did not arrive: `before` is the first, `after` the last.
pub const SEQUENCE_GAP: &str = "sequence_gap";
/// A gateway reports that it has lost events; `subject` is the reason.
pub const EVENTS_LOST: &str = "events_lost";
/// The store lacks records that a collector has acknowledged: it is new, or was restored. `before`
/// is the first of their numbers, `after` the last.
pub const STORE_LOST: &str = "store_lost";
/// A gateway uses numbers again for other records, as after a restore from a copy.
pub const LOG_RESTORED: &str = "log_restored";
/// A gateway's clock differs from the collector's by more than a minute.
pub const CLOCK_WRONG: &str = "clock_wrong";
/// A gateway has sent records that are malformed, or about devices that it does not serve.
pub const RECORDS_IGNORED: &str = "records_ignored";
/// Somebody has added the feed `subject`, or files to it.
pub const FEED_ADDED: &str = "feed_added";
/// Somebody has removed the feed `subject`, or an advisory of it.
pub const FEED_REMOVED: &str = "feed_removed";
/// A file has other content for the advisory `subject`; `before` and `after` are SHA-256 in hex.
pub const ADVISORY_CHANGED: &str = "advisory_changed";
/// The store or its disk is full, and its oldest detail was deleted early.
pub const DETAIL_DELETED: &str = "detail_deleted";

pub const ALL: &[&str] = &[
    DEVICE_NEW,
    CONVERSATION_NEW,
    VERSION_CHANGED,
    FACT_CHANGED,
    PEER_CHANGED,
    TLS_CHANGED,
    PLAINTEXT_FALLBACK,
    DUPLICATE_HARDWARE,
    DUPLICATE_AE_TITLE,
    REFUSED,
    REJECTED,
    FLOWS_CUT,
    ARCHIVE_GAP,
    SILENT,
    ACTIVE_AGAIN,
    GATEWAY_STARTED,
    SEQUENCE_GAP,
    EVENTS_LOST,
    STORE_LOST,
    LOG_RESTORED,
    CLOCK_WRONG,
    RECORDS_IGNORED,
    FEED_ADDED,
    FEED_REMOVED,
    ADVISORY_CHANGED,
    DETAIL_DELETED,
];
