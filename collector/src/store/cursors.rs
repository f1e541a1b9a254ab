//! The cursors of SIEM destinations, and the ends of the streams that they follow.

use std::collections::BTreeMap;

use common::error::Error;
use rusqlite::named_params;

use super::sql::{from_json, int, json, uint};
use super::{Reader, Store};

/// By the name of the stream.
pub(crate) type Cursors = BTreeMap<String, Cursor>;

/// How far a destination has a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// Of the last record; 0 before the first.
    pub(crate) number: u64,
    /// How many of the numbers up to it were reported as gaps.
    pub(crate) missing: u64,
    /// When that record counted as delivered.
    pub(crate) delivered_ms: u64,
    /// Where an audit log has that record.
    pub(crate) line: Option<LinePosition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct LinePosition {
    /// The number of the first line of its file.
    pub(crate) file: u64,
    /// Of its first byte.
    pub(crate) offset: u64,
    /// The beginning of its SHA-256.
    pub(crate) hash: u64,
}

impl Store {
    /// Stores these cursors durably; those of other streams stay.
    pub(crate) fn save_cursors(&mut self, name: &str, cursors: &Cursors) -> Result<(), Error> {
        self.write(|transaction| {
            let mut save = transaction.prepare_cached(
                "REPLACE INTO siem_cursors
                     (destination, stream, number, missing, delivered_ms, line)
                 VALUES
                     (:destination, :stream, :number, :missing, :delivered_ms, :line)",
            )?;
            for (stream, cursor) in cursors {
                save.execute(named_params! {
                    ":destination": name,
                    ":stream": stream,
                    ":number": int(cursor.number),
                    ":missing": int(cursor.missing),
                    ":delivered_ms": int(cursor.delivered_ms),
                    ":line": json(&cursor.line)?,
                })?;
            }
            Ok(())
        })
    }
}

impl Reader {
    pub(crate) fn cursors(&mut self, name: &str) -> Result<Cursors, Error> {
        self.read(|transaction| {
            let select = "SELECT stream, number, missing, delivered_ms, line
                          FROM siem_cursors WHERE destination = ?";
            let mut select = transaction.prepare(select)?;
            let rows = select.query_map([name], |row| {
                let cursor = Cursor {
                    number: uint(row, "number")?,
                    missing: uint(row, "missing")?,
                    delivered_ms: uint(row, "delivered_ms")?,
                    line: from_json(row, "line")?,
                };
                Ok((row.get("stream")?, cursor))
            })?;
            rows.collect()
        })
    }

    /// The ids of the last event and of the last change of a finding, also if they were deleted.
    pub(crate) fn last_ids(&mut self) -> Result<(u64, u64), Error> {
        self.read(|transaction| {
            let select = "SELECT (SELECT last_event_id FROM meta) AS event,
                coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'finding_changes'), 0)
                    AS change";
            let mut select = transaction.prepare_cached(select)?;
            select.query_row([], |row| Ok((uint(row, "event")?, uint(row, "change")?)))
        })
    }
}
