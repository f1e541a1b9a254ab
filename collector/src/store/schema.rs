//! The tables of the store, and their versions.

use rusqlite::Connection;

/// Brings the tables from `version` to the latest, in one transaction.
pub(super) fn migrate(connection: &mut Connection, version: usize) -> rusqlite::Result<()> {
    if version == MIGRATIONS.len() {
        return Ok(());
    }
    let transaction = connection.transaction()?;
    for migration in &MIGRATIONS[version..] {
        transaction.execute_batch(migration)?;
    }
    transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
    transaction.pragma_update(None, "user_version", MIGRATIONS.len() as i64)?;
    transaction.commit()
}

/// "Ward" in ASCII; marks the file as a collector's store.
pub(super) const APPLICATION_ID: i64 = 0x5761_7264;

/// Each entry raises the version by one. A released entry never changes.
pub(super) const MIGRATIONS: &[&str] = &[
    OBSERVATIONS,
    FINDINGS,
    FEEDS,
    SIEM_CURSORS,
    HYGIENE,
    ANSWERS,
    ALARMS,
    SCANS,
];

const SCANS: &str = "
CREATE TABLE scanned_hosts (
    device_id TEXT NOT NULL, -- empty for an unknown host
    scanner TEXT NOT NULL,
    address TEXT NOT NULL,
    host TEXT NOT NULL, -- JSON
    PRIMARY KEY (device_id, scanner, address)
);
CREATE TABLE scan_checks (
    name TEXT PRIMARY KEY, -- such as nessus:97833
    description TEXT NOT NULL -- JSON
);
CREATE TABLE declared_addresses (
    address TEXT NOT NULL,
    device_id TEXT NOT NULL,
    since_ms INTEGER NOT NULL,
    until_ms INTEGER -- NULL while a route names it
);
";

/// A day's `peak_…` is its highest hour, since a full store deletes hours first. Traffic whose
/// hours were deleted before this migration may have been that of one hour; so NULL, which only
/// days without any hours have, stands for the day's sum.
const ALARMS: &str = "
ALTER TABLE devices ADD COLUMN alarms BLOB; -- a ward.collector.v1.ObservedDevice with only these
ALTER TABLE events ADD COLUMN alarm BLOB; -- ward.collector.v1.Alarm
ALTER TABLE conversations ADD COLUMN audit BLOB; -- ward.collector.v1.RuleAudit
ALTER TABLE conversations ADD COLUMN kinds_first_seen_ms TEXT NOT NULL DEFAULT '[]';
ALTER TABLE days ADD COLUMN peak_flows INTEGER;
ALTER TABLE days ADD COLUMN peak_bytes_sent INTEGER;
ALTER TABLE days ADD COLUMN peak_bytes_received INTEGER;
WITH RECURSIVE offsets (number) AS (SELECT 0 UNION ALL SELECT number + 1 FROM offsets LIMIT 24)
UPDATE days SET (peak_flows, peak_bytes_sent, peak_bytes_received) = (
    SELECT max(max(hours.flows), days.flows - sum(hours.flows)),
           max(max(hours.bytes_sent), days.bytes_sent - sum(hours.bytes_sent)),
           max(max(hours.bytes_received), days.bytes_received - sum(hours.bytes_received))
    FROM offsets CROSS JOIN hours
    WHERE hours.hour = days.day * 24 + offsets.number AND hours.conversation = days.conversation
) WHERE day >= (SELECT min(hour) / 24 FROM hours);
";

/// A `ward.collector.v1.Answers`, or NULL.
const ANSWERS: &str = "ALTER TABLE conversations ADD COLUMN answers BLOB;";

/// The mechanisms of a conversation's passwords, as JSON; and since when a gateway reports.
const HYGIENE: &str = "
ALTER TABLE conversations ADD COLUMN passwords TEXT NOT NULL DEFAULT '[]';
ALTER TABLE reporters ADD COLUMN first_report_ms INTEGER NOT NULL DEFAULT 0;
";

/// Times are milliseconds, `hour` and `day` are counted since 1970-01-01 UTC.
///
/// Counters are ordered by time first: new rows are appended, the oldest are deleted as one range,
/// and one conversation's year is 366 lookups.
const OBSERVATIONS: &str = "
CREATE TABLE meta (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    created_ms INTEGER NOT NULL,
    last_event_id INTEGER NOT NULL,
    last_number INTEGER NOT NULL,
    deleted_early_ms INTEGER NOT NULL,
    deleted_early TEXT NOT NULL
);
CREATE TABLE devices (
    device_id TEXT PRIMARY KEY,
    first_seen_ms INTEGER NOT NULL,
    last_seen_ms INTEGER NOT NULL,
    gateway TEXT NOT NULL,
    latest_hour INTEGER NOT NULL,
    active_hours BLOB NOT NULL,
    silent_since_ms INTEGER NOT NULL,
    last_refusal BLOB, -- ward.collector.v1.Event
    last_archive_gap_ms INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE conversations (
    device_id TEXT NOT NULL,
    number INTEGER NOT NULL,
    service TEXT NOT NULL,
    protocol TEXT NOT NULL,
    reverse INTEGER NOT NULL,
    first_seen_ms INTEGER NOT NULL,
    last_seen_ms INTEGER NOT NULL,
    edge TEXT NOT NULL,
    core TEXT NOT NULL,
    server TEXT NOT NULL,
    device_tls TEXT NOT NULL,
    server_tls TEXT NOT NULL,
    plaintext_fallback INTEGER NOT NULL,
    message_kinds TEXT NOT NULL, -- JSON
    server_facts TEXT NOT NULL, -- JSON
    listen TEXT NOT NULL,
    PRIMARY KEY (device_id, number)
) WITHOUT ROWID;
CREATE TABLE facts (
    device_id TEXT NOT NULL,
    name TEXT NOT NULL,
    position INTEGER NOT NULL, -- 0 for the current value
    value TEXT NOT NULL,
    source TEXT NOT NULL,
    first_seen_ms INTEGER NOT NULL,
    last_seen_ms INTEGER NOT NULL,
    PRIMARY KEY (device_id, name, position)
) WITHOUT ROWID;
CREATE TABLE certificates (
    device_id TEXT NOT NULL,
    position INTEGER NOT NULL, -- 0 for the latest
    usage TEXT NOT NULL,
    subject TEXT NOT NULL,
    sha256 TEXT NOT NULL,
    not_after_ms INTEGER NOT NULL,
    source TEXT NOT NULL,
    last_seen_ms INTEGER NOT NULL,
    PRIMARY KEY (device_id, position)
) WITHOUT ROWID;
CREATE TABLE hosts (
    address TEXT PRIMARY KEY,
    host TEXT NOT NULL -- JSON
);
CREATE TABLE hours (
    hour INTEGER NOT NULL,
    conversation INTEGER NOT NULL, -- conversations.number
    flows INTEGER NOT NULL,
    bytes_sent INTEGER NOT NULL,
    bytes_received INTEGER NOT NULL,
    PRIMARY KEY (hour, conversation)
) WITHOUT ROWID;
CREATE TABLE days (
    day INTEGER NOT NULL,
    conversation INTEGER NOT NULL, -- conversations.number
    flows INTEGER NOT NULL,
    bytes_sent INTEGER NOT NULL,
    bytes_received INTEGER NOT NULL,
    PRIMARY KEY (day, conversation)
) WITHOUT ROWID;
CREATE TABLE events (
    id INTEGER PRIMARY KEY,
    time_ms INTEGER NOT NULL,
    kind TEXT NOT NULL,
    device_id TEXT NOT NULL,
    gateway TEXT NOT NULL,
    sequence INTEGER NOT NULL,
    message TEXT NOT NULL,
    refused BLOB, -- ward.collector.v1.Refused
    subject TEXT NOT NULL,
    value_before TEXT NOT NULL,
    value_after TEXT NOT NULL
);
CREATE INDEX events_by_device ON events (device_id);
CREATE INDEX events_by_kind ON events (kind);
CREATE INDEX events_by_time ON events (time_ms);
CREATE TABLE reporters (
    gateway TEXT PRIMARY KEY,
    role TEXT NOT NULL,
    last_report_ms INTEGER NOT NULL,
    caught_up_ms INTEGER NOT NULL,
    resumed_ms INTEGER NOT NULL,
    records INTEGER NOT NULL,
    lost INTEGER NOT NULL,
    backlog INTEGER NOT NULL,
    clock_offset_ms INTEGER NOT NULL,
    ignored INTEGER NOT NULL,
    ignored_event_ms INTEGER NOT NULL,
    logs TEXT NOT NULL -- JSON
) WITHOUT ROWID;
CREATE TABLE records (
    log INTEGER NOT NULL, -- a number in reporters.logs
    sequence INTEGER NOT NULL,
    hash INTEGER NOT NULL,
    PRIMARY KEY (log, sequence, hash)
) WITHOUT ROWID;
CREATE TABLE assignments (
    device_id TEXT PRIMARY KEY,
    gateway TEXT NOT NULL,
    former TEXT NOT NULL -- JSON
) WITHOUT ROWID;
";

/// Numbers and ids are never used again. The columns beside the messages are for analysts.
const FINDINGS: &str = "
CREATE TABLE findings (
    number INTEGER PRIMARY KEY AUTOINCREMENT,
    rule TEXT NOT NULL,
    subject TEXT NOT NULL,
    title TEXT NOT NULL,
    finding BLOB NOT NULL -- ward.collector.v1.Finding
);
CREATE TABLE occurrences (
    number INTEGER NOT NULL,
    device_id TEXT NOT NULL,
    state TEXT NOT NULL,
    occurrence BLOB NOT NULL, -- ward.collector.v1.Occurrence
    PRIMARY KEY (number, device_id)
);
CREATE TABLE finding_changes (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    time_ms INTEGER NOT NULL,
    number INTEGER NOT NULL,
    device_id TEXT NOT NULL,
    kind TEXT NOT NULL,
    message TEXT NOT NULL,
    occurrence BLOB NOT NULL -- ward.collector.v1.Occurrence
);
CREATE INDEX finding_changes_by_number ON finding_changes (number);
CREATE INDEX finding_changes_by_device ON finding_changes (device_id);
CREATE INDEX finding_changes_by_time ON finding_changes (time_ms);
CREATE TABLE finding_days (
    day INTEGER PRIMARY KEY,
    totals BLOB NOT NULL -- ward.collector.v1.FindingTotals
);
";

/// Files are stored as they were received, so that a newer version reads them with its own parser.
const FEEDS: &str = "
CREATE TABLE feeds (
    name TEXT PRIMARY KEY,
    feed TEXT NOT NULL -- JSON
);
CREATE TABLE feed_files (
    feed TEXT NOT NULL,
    key TEXT NOT NULL, -- such as kev or advisory/ID
    name TEXT NOT NULL,
    validators TEXT NOT NULL, -- JSON
    content BLOB NOT NULL,
    PRIMARY KEY (feed, key)
);
";

/// They are in the store so that a restored backup has the cursors that fit its records.
const SIEM_CURSORS: &str = "
CREATE TABLE siem_cursors (
    destination TEXT NOT NULL,
    stream TEXT NOT NULL,
    number INTEGER NOT NULL,
    missing INTEGER NOT NULL,
    delivered_ms INTEGER NOT NULL,
    line TEXT NOT NULL, -- JSON
    PRIMARY KEY (destination, stream)
) WITHOUT ROWID;
";
