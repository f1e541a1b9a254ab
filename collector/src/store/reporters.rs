//! The rows of gateways, the hashes of their records, and the assignments of devices to edges.

use std::collections::{BTreeMap, HashMap};

use common::error::Error;
use rusqlite::{Transaction, named_params};

use super::Store;
use super::sql::{failed, from_json, int, json, uint};
use crate::limits::{HASHES_PER_SEQUENCE_MAX, RECORD_HASHES_MAX};
use crate::model::{Assignment, Changes, RecordKey, Reporter};

impl Store {
    /// Whether any record of a log was stored under this number.
    pub(crate) fn has_sequence(&self, log: u64, sequence: u64) -> Result<bool, Error> {
        let select = "SELECT 1 FROM records WHERE log = ? AND sequence = ?";
        let mut select = self.connection.prepare_cached(select).map_err(failed)?;
        select.exists([int(log), int(sequence)]).map_err(failed)
    }

    pub(crate) fn has_record(&self, key: RecordKey) -> Result<bool, Error> {
        let select = "SELECT 1 FROM records WHERE log = ? AND sequence = ? AND hash = ?";
        let mut select = self.connection.prepare_cached(select).map_err(failed)?;
        let found = select.exists([int(key.log), int(key.sequence), key.hash]);
        found.map_err(failed)
    }
}

pub(super) fn load(transaction: &Transaction<'_>) -> rusqlite::Result<BTreeMap<String, Reporter>> {
    let mut select = transaction.prepare(
        "SELECT gateway, role, last_report_ms, caught_up_ms, resumed_ms, records, lost, backlog,
                clock_offset_ms, ignored, ignored_event_ms, logs, first_report_ms
         FROM reporters",
    )?;
    let rows = select.query_map([], |row| {
        let reporter = Reporter {
            gateway: row.get("gateway")?,
            role: row.get("role")?,
            last_report_ms: uint(row, "last_report_ms")?,
            caught_up_ms: uint(row, "caught_up_ms")?,
            resumed_ms: uint(row, "resumed_ms")?,
            records: uint(row, "records")?,
            lost: uint(row, "lost")?,
            backlog: uint(row, "backlog")?,
            clock_offset_ms: row.get("clock_offset_ms")?,
            ignored: uint(row, "ignored")?,
            ignored_event_ms: uint(row, "ignored_event_ms")?,
            logs: from_json(row, "logs")?,
            first_report_ms: uint(row, "first_report_ms")?,
        };
        Ok((reporter.gateway.clone(), reporter))
    })?;
    rows.collect()
}

pub(super) fn load_assignments(
    transaction: &Transaction<'_>,
) -> rusqlite::Result<HashMap<String, Assignment>> {
    let mut select = transaction.prepare("SELECT device_id, gateway, former FROM assignments")?;
    let rows = select.query_map([], |row| {
        let gateway = row.get("gateway")?;
        let former = from_json(row, "former")?;
        Ok((row.get("device_id")?, Assignment { gateway, former }))
    })?;
    rows.collect()
}

/// Writes the gateways, records and assignments of `changes`.
pub(super) fn save(transaction: &Transaction<'_>, changes: &Changes) -> rusqlite::Result<()> {
    save_records(transaction, changes)?;
    for reporter in &changes.reporters {
        save_reporter(transaction, reporter)?;
        if let Some(log) = reporter.logs.last() {
            forget_records(transaction, log.number, log.last_sequence)?;
        }
    }
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO assignments (device_id, gateway, former)
         VALUES (:device_id, :gateway, :former)",
    )?;
    for (id, assignment) in &changes.assignments {
        replace.execute(named_params! {
            ":device_id": id,
            ":gateway": assignment.gateway,
            ":former": json(&assignment.former)?,
        })?;
    }
    Ok(())
}

fn save_records(transaction: &Transaction<'_>, changes: &Changes) -> rusqlite::Result<()> {
    // For a gateway that returns to the same copy again and again.
    let mut limit = transaction.prepare_cached(
        "DELETE FROM records WHERE log = :log AND sequence = :sequence
             AND (SELECT count(*) FROM records WHERE log = :log AND sequence = :sequence) >= :max",
    )?;
    let mut insert = transaction.prepare_cached(
        "INSERT INTO records (log, sequence, hash) VALUES (:log, :sequence, :hash)",
    )?;
    let mut keys: Vec<_> = changes.records.iter().collect();
    keys.sort_unstable();
    for key in keys {
        let log = int(key.log);
        let sequence = int(key.sequence);
        let max = int(HASHES_PER_SEQUENCE_MAX);
        limit.execute(named_params! { ":log": log, ":sequence": sequence, ":max": max })?;
        insert.execute(named_params! { ":log": log, ":sequence": sequence, ":hash": key.hash })?;
    }
    Ok(())
}

/// Deletes the hashes that are far from the latest number, which may also have gone back.
fn forget_records(transaction: &Transaction<'_>, log: u64, latest: u64) -> rusqlite::Result<()> {
    for (delete, bound) in [
        (
            "DELETE FROM records WHERE log = ? AND sequence <= ?",
            latest.saturating_sub(RECORD_HASHES_MAX),
        ),
        (
            "DELETE FROM records WHERE log = ? AND sequence > ?",
            latest + RECORD_HASHES_MAX,
        ),
    ] {
        let mut delete = transaction.prepare_cached(delete)?;
        delete.execute([int(log), int(bound)])?;
    }
    Ok(())
}

fn save_reporter(transaction: &Transaction<'_>, reporter: &Reporter) -> rusqlite::Result<()> {
    let logs = json(&reporter.logs)?;
    let mut forget_logs = transaction.prepare_cached(
        "DELETE FROM records WHERE log IN (
             SELECT value ->> 'number' FROM reporters, json_each(logs) WHERE gateway = ?
             EXCEPT SELECT value ->> 'number' FROM json_each(?))",
    )?;
    forget_logs.execute([&reporter.gateway, &logs])?;
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO reporters
             (gateway, role, last_report_ms, caught_up_ms, resumed_ms, records, lost, backlog,
              clock_offset_ms, ignored, ignored_event_ms, logs, first_report_ms)
         VALUES
             (:gateway, :role, :last_report_ms, :caught_up_ms, :resumed_ms, :records, :lost,
              :backlog, :clock_offset_ms, :ignored, :ignored_event_ms, :logs, :first_report_ms)",
    )?;
    replace.execute(named_params! {
        ":gateway": reporter.gateway,
        ":role": reporter.role,
        ":last_report_ms": int(reporter.last_report_ms),
        ":caught_up_ms": int(reporter.caught_up_ms),
        ":resumed_ms": int(reporter.resumed_ms),
        ":records": int(reporter.records),
        ":lost": int(reporter.lost),
        ":backlog": int(reporter.backlog),
        ":clock_offset_ms": reporter.clock_offset_ms,
        ":ignored": int(reporter.ignored),
        ":ignored_event_ms": int(reporter.ignored_event_ms),
        ":logs": logs,
        ":first_report_ms": int(reporter.first_report_ms),
    })?;
    Ok(())
}
