//! Deletes what has expired, and the oldest detail when the store or its disk is full.
//!
//! Each deletion is a small transaction, so that it needs little space in the write-ahead log.
//! Freed pages are used again, and the file does not shrink for a disk that others have filled:
//! otherwise they could make the collector delete all it has.

use std::ops::Range;
use std::path::Path;

use common::confirmed_time::ClockReading;
use common::error::Error;
use common::time::{DAY_MS, HOUR_MS, date_and_minute};
use sys::disk::{Reserve, Space};

use super::Store;
use super::sql::{failed, int, uint};
use crate::limits::{DISK_HEADROOM_BYTES, HOURS_RETENTION_MS, RESERVE_BYTES, RETENTION_MS};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// Without the free pages of the file.
    pub(crate) bytes: u64,
    /// The limit of the settings, or less if the disk has less.
    pub(crate) capacity_bytes: u64,
    file_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Detail {
    Hours,
    Days,
    /// Events that a fault repeats for as long as it lasts.
    Repeated,
    Events,
    FindingChanges,
}

impl Store {
    pub(crate) fn usage(&self) -> Result<Usage, Error> {
        let select = "SELECT page_count * page_size AS file, freelist_count * page_size AS unused
                      FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
        let mut select = self.connection.prepare_cached(select).map_err(failed)?;
        let sizes = select.query_row([], |row| Ok((uint(row, "file")?, uint(row, "unused")?)));
        let (file_bytes, unused_bytes) = sizes.map_err(failed)?;
        let growth_bytes = self.free_bytes().saturating_sub(DISK_HEADROOM_BYTES);
        let on_disk_bytes = file_bytes.saturating_add(growth_bytes).max(CAPACITY_MIN);
        Ok(Usage {
            bytes: file_bytes - unused_bytes,
            capacity_bytes: self.bytes_max.min(on_disk_bytes),
            file_bytes,
        })
    }

    /// Deletes counters and events that are past their retention by confirmed time.
    pub(crate) fn expire(&mut self, clock: &ClockReading) -> Result<(), Error> {
        for (detail, age_ms) in [
            (Detail::Hours, HOURS_RETENTION_MS),
            (Detail::Days, RETENTION_MS),
            (Detail::Events, RETENTION_MS),
            (Detail::FindingChanges, RETENTION_MS),
        ] {
            for dates in clock.expired(age_ms) {
                while self.delete_oldest(detail, dates.clone())?.is_some() {}
            }
        }
        Ok(())
    }

    /// Whether the oldest hour or event has expired by the wall clock alone.
    pub(crate) fn is_expiry_postponed(&self, clock: &ClockReading) -> Result<bool, Error> {
        let select = "SELECT coalesce((SELECT min(hour) + 1 FROM hours), 0) AS hour,
                             coalesce((SELECT min(time_ms) FROM events), 0) AS event_ms";
        let oldest = self.connection.query_row(select, [], |row| {
            Ok((uint(row, "hour")?, uint(row, "event_ms")?))
        });
        let (hour, event_ms) = oldest.map_err(failed)?;
        let waits = |date_ms, age_ms| date_ms != 0 && clock.is_postponed(date_ms, age_ms);
        Ok(waits(hour * HOUR_MS, HOURS_RETENTION_MS) || waits(event_ms, RETENTION_MS))
    }

    /// Deletes the oldest detail if the store is nearly full. Returns what was deleted, for people.
    pub(crate) fn shrink(&mut self, now_ms: u64) -> Result<Option<String>, Error> {
        let usage = self.usage()?;
        let mut deleted = Vec::new();
        if usage.bytes > usage.capacity_bytes / 100 * FULL_PERCENT {
            let target_bytes = usage.capacity_bytes / 100 * TARGET_PERCENT;
            for (detail, age_ms) in EARLY_DELETION {
                let mut through_ms = None;
                while self.usage()?.bytes > target_bytes
                    && let Some(time_ms) =
                        self.delete_oldest(detail, 0..now_ms.saturating_sub(age_ms))?
                {
                    through_ms = Some(time_ms);
                }
                if let Some(through_ms) = through_ms {
                    deleted.retain(|(earlier, _)| *earlier != detail);
                    deleted.push((detail, through_ms));
                }
            }
        }
        if usage.file_bytes > self.bytes_max {
            self.truncate()?;
        }
        let texts: Vec<_> = deleted.into_iter().map(describe).collect();
        Ok((!texts.is_empty()).then(|| texts.join(", ")))
    }

    /// After a write has found the disk full: frees the reserve and empties the write-ahead log.
    pub(crate) fn release_reserve(&mut self) {
        reserve_in(&self.dir).release();
        self.checkpoint();
    }

    /// Deletes a few of the oldest rows with these dates; returns the time of the latest of them.
    fn delete_oldest(&mut self, detail: Detail, dates: Range<u64>) -> Result<Option<u64>, Error> {
        let (delete, unit_ms) = match detail {
            Detail::Hours => (DELETE_HOURS, HOUR_MS),
            Detail::Days => (DELETE_DAYS, DAY_MS),
            Detail::Repeated => (DELETE_REPEATED, 1),
            Detail::Events => (DELETE_EVENTS, 1),
            Detail::FindingChanges => (DELETE_FINDING_CHANGES, 1),
        };
        let bounds = [dates.start.div_ceil(unit_ms), dates.end / unit_ms].map(int);
        let latest = self.write(|transaction| {
            let mut delete = transaction.prepare_cached(delete)?;
            let mut times = delete.query_map(bounds, |row| uint(row, 0))?;
            times.try_fold(None, |latest, time| Ok(latest.max(Some(time?))))
        })?;
        if latest.is_some() && self.free_bytes() < DISK_HEADROOM_BYTES {
            self.checkpoint();
        }
        Ok(latest.map(|latest| latest * unit_ms))
    }

    /// Returns free pages to the file system.
    fn truncate(&mut self) -> Result<(), Error> {
        self.write(|transaction| {
            let mut vacuum = transaction.prepare("PRAGMA incremental_vacuum(4096)")?;
            let mut steps = vacuum.query([])?;
            while steps.next()?.is_some() {}
            Ok(())
        })
    }

    /// Lets the next transaction write the log from its beginning.
    fn checkpoint(&self) {
        let done = (self.connection).query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |_| Ok(()));
        if let Err(error) = done {
            tracing::debug!(%error, "no checkpoint");
        }
    }

    /// Allocates the reserve, also after it was released, once there is space for it.
    pub(crate) fn create_reserve(&self) {
        let reserve = reserve_in(&self.dir);
        if reserve.is_allocated() || self.free_bytes() < 2 * RESERVE_BYTES {
            return;
        }
        if let Err(error) = reserve.allocate() {
            tracing::debug!(%error, "no disk space is reserved");
        }
    }

    fn free_bytes(&self) -> u64 {
        Space::of(&self.dir).map_or(u64::MAX, |space| space.free_bytes)
    }
}

/// Frees the reserve if the disk is full: SQLite creates two files when it opens the store.
pub(super) fn free_space_to_open(dir: &Path) {
    let is_full = |space: Space| {
        let lacks_inodes = space.total_inodes > 0 && space.free_inodes < 2;
        lacks_inodes || space.free_bytes < RESERVE_BYTES
    };
    if Space::of(dir).is_ok_and(is_full) {
        reserve_in(dir).release();
    }
}

fn reserve_in(dir: &Path) -> Reserve {
    Reserve::new(dir.join(RESERVE_FILE), RESERVE_BYTES)
}

fn describe((detail, through_ms): (Detail, u64)) -> String {
    let what = match detail {
        Detail::Hours => "hourly counters",
        Detail::Days => "daily counters",
        Detail::Repeated => "refusals, cut flows and gaps",
        Detail::Events => "events",
        Detail::FindingChanges => "the history of findings",
    };
    format!("{what} up to {}", date_and_minute(through_ms))
}

const RESERVE_FILE: &str = "collector.reserve";
const FULL_PERCENT: u64 = 95;
const TARGET_PERCENT: u64 = 85;
/// Deleting from a smaller store gains nothing on a full disk.
const CAPACITY_MIN: u64 = 1 << 20;

/// What is deleted early, in this order, and the age that it must have.
const EARLY_DELETION: [(Detail, u64); 11] = [
    (Detail::Hours, 2 * DAY_MS),
    (Detail::Repeated, 7 * DAY_MS),
    (Detail::Days, 90 * DAY_MS),
    (Detail::Events, 90 * DAY_MS),
    (Detail::FindingChanges, 90 * DAY_MS),
    (Detail::Repeated, 0),
    (Detail::Days, 7 * DAY_MS),
    (Detail::Events, 7 * DAY_MS),
    (Detail::Hours, HOUR_MS),
    (Detail::FindingChanges, 0),
    (Detail::Events, 0),
];

const DELETE_HOURS: &str = "DELETE FROM hours WHERE (hour, conversation) IN (
    SELECT hour, conversation FROM hours WHERE hour >= ? AND hour < ?
    ORDER BY hour, conversation LIMIT 2000) RETURNING hour";
const DELETE_DAYS: &str = "DELETE FROM days WHERE (day, conversation) IN (
    SELECT day, conversation FROM days WHERE day >= ? AND day < ?
    ORDER BY day, conversation LIMIT 2000) RETURNING day";
const DELETE_REPEATED: &str = "DELETE FROM events WHERE id IN (
    SELECT id FROM events WHERE time_ms >= ? AND time_ms < ?
    AND +kind IN ('refused', 'rejected', 'audited', 'flows_cut', 'flows_observed', 'archive_gap')
    ORDER BY time_ms LIMIT 250) RETURNING time_ms";
const DELETE_EVENTS: &str = "DELETE FROM events WHERE id IN (
    SELECT id FROM events WHERE time_ms >= ? AND time_ms < ?
    ORDER BY time_ms LIMIT 250) RETURNING time_ms";
const DELETE_FINDING_CHANGES: &str = "DELETE FROM finding_changes WHERE id IN (
    SELECT id FROM finding_changes WHERE time_ms >= ? AND time_ms < ?
    ORDER BY time_ms LIMIT 250) RETURNING time_ms";
