//! The traffic of conversations by hour and by day.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::ops::{Range, RangeInclusive};

use alarms::volume::{Counts, Day, Series};
use collector_api::v1::TrafficPoint;
use common::error::Error;
use common::time::{DAY_MS, HOUR_MS};
use rusqlite::{Connection, OptionalExtension, Row, Transaction, named_params};

use super::sql::{failed, int, uint};
use super::{Reader, Store};
use crate::limits::COUNT_MAX;
use crate::model::{Conversation, Device, Traffic};

impl Reader {
    /// The traffic of a conversation in each hour or day of a period that has any.
    pub(crate) fn traffic(
        &mut self,
        conversation: u64,
        daily: bool,
        period_ms: &RangeInclusive<u64>,
    ) -> Result<Vec<TrafficPoint>, Error> {
        let (step, step_ms) = if daily {
            ("day", DAY_MS)
        } else {
            ("hour", HOUR_MS)
        };
        let select = format!(
            "SELECT flows, bytes_sent, bytes_received FROM {step}s
             WHERE {step} = ? AND conversation = ?"
        );
        self.read(|transaction| {
            let mut select = transaction.prepare_cached(&select)?;
            let mut points = Vec::new();
            for step in period_ms.start() / step_ms..=period_ms.end() / step_ms {
                let found = select.query_row([int(step), int(conversation)], |row| {
                    Ok(TrafficPoint {
                        start_ms: step * step_ms,
                        flows: uint(row, "flows")?,
                        bytes_sent: uint(row, "bytes_sent")?,
                        bytes_received: uint(row, "bytes_received")?,
                    })
                });
                points.extend(found.optional()?);
            }
            Ok(points)
        })
    }
}

impl Store {
    /// Until it is dropped, reads share one lock of the file instead of taking it each.
    pub(crate) fn begin_reading(&self) -> Result<Transaction<'_>, Error> {
        self.connection.unchecked_transaction().map_err(failed)
    }

    /// Reads an hour and some days of a conversation, except those that the series has.
    pub(crate) fn fill_series(
        &self,
        series: &mut Series,
        conversation: u64,
        (hour, days): (u64, Range<u64>),
    ) -> Result<(), Error> {
        if let Entry::Vacant(entry) = series.hours.entry(hour)
            && let Some(counts) = read_hour(&self.connection, hour, conversation).map_err(failed)?
        {
            entry.insert(counts);
        }
        let mut select = self.connection.prepare_cached(SELECT_DAY).map_err(failed)?;
        for day in days {
            if let Entry::Vacant(entry) = series.days.entry(day) {
                let found = select.query_row([int(day), int(conversation)], read_day);
                if let Some(found) = found.optional().map_err(failed)? {
                    entry.insert(found);
                }
            }
        }
        Ok(())
    }

    /// Empties the cache of pages. Earlier days are read once a day, and would fill it.
    pub(crate) fn release_cache(&self) -> Result<(), Error> {
        let released = self.connection.execute_batch("PRAGMA shrink_memory");
        released.map_err(failed)
    }
}

/// Adds traffic to its hours and days.
pub(super) fn add(
    transaction: &Transaction<'_>,
    traffic: &[((u64, u64), Traffic)],
    first_hour: u64,
) -> rusqlite::Result<()> {
    let mut hours = BTreeMap::<(u64, u64), Traffic>::new();
    for (key, more) in traffic {
        let sum = hours.entry(*key).or_default();
        *sum = sum.plus(*more);
    }
    let mut days = BTreeMap::<(u64, u64), (Traffic, Counts)>::new();
    for ((hour, conversation), more) in hours {
        let mut in_hour = None;
        if hour >= first_hour {
            add_to_hour(transaction, (hour, conversation), more)?;
            in_hour = read_hour(transaction, hour, conversation)?;
        }
        let in_hour = in_hour.unwrap_or(more.counts());
        let (sum, peak) = days.entry((hour / 24, conversation)).or_default();
        *sum = sum.plus(more);
        *peak = [0, 1, 2].map(|index| in_hour[index].max(peak[index]));
    }
    for (key, (sum, peak)) in days {
        add_to_day(transaction, key, sum, peak)?;
    }
    Ok(())
}

/// Reads the traffic of the last day into the conversations.
pub(super) fn load_recent(
    transaction: &Transaction<'_>,
    devices: &mut BTreeMap<String, Device>,
    now_ms: u64,
) -> rusqlite::Result<()> {
    let conversations = devices.values_mut().flat_map(|it| &mut it.conversations);
    let mut by_number: HashMap<_, _> = conversations.map(|it| (it.number, it)).collect();
    let mut select = transaction.prepare(
        "SELECT hour, conversation, flows, bytes_sent, bytes_received
         FROM hours WHERE hour BETWEEN ? AND ?",
    )?;
    // There are 24 rows for each conversation, so the names are looked up once.
    let column = |name| select.column_index(name);
    let hour = column("hour")?;
    let number = column("conversation")?;
    let flows = column("flows")?;
    let sent = column("bytes_sent")?;
    let received = column("bytes_received")?;
    let hours = [Conversation::first_recent_hour(now_ms), now_ms / HOUR_MS];
    let mut rows = select.query(hours.map(int))?;
    while let Some(row) = rows.next()? {
        if let Some(conversation) = by_number.get_mut(&uint(row, number)?) {
            let traffic = Traffic {
                flows: uint(row, flows)?,
                bytes_sent: uint(row, sent)?,
                bytes_received: uint(row, received)?,
            };
            conversation.add_recent(uint(row, hour)?, traffic, now_ms);
        }
    }
    Ok(())
}

fn add_to_hour(
    transaction: &Transaction<'_>,
    (hour, conversation): (u64, u64),
    more: Traffic,
) -> rusqlite::Result<()> {
    let mut upsert = transaction.prepare_cached(
        "INSERT INTO hours (hour, conversation, flows, bytes_sent, bytes_received)
         VALUES (:hour, :conversation, :flows, :bytes_sent, :bytes_received)
         ON CONFLICT DO UPDATE SET
             flows = min(flows + :flows, :count_max),
             bytes_sent = min(bytes_sent + :bytes_sent, :count_max),
             bytes_received = min(bytes_received + :bytes_received, :count_max)",
    )?;
    upsert.execute(named_params! {
        ":hour": int(hour),
        ":conversation": int(conversation),
        ":flows": int(more.flows),
        ":bytes_sent": int(more.bytes_sent),
        ":bytes_received": int(more.bytes_received),
        ":count_max": int(COUNT_MAX),
    })?;
    Ok(())
}

fn add_to_day(
    transaction: &Transaction<'_>,
    (day, conversation): (u64, u64),
    more: Traffic,
    [peak_flows, peak_sent, peak_received]: Counts,
) -> rusqlite::Result<()> {
    let mut upsert = transaction.prepare_cached(
        "INSERT INTO days
             (day, conversation, flows, bytes_sent, bytes_received, peak_flows, peak_bytes_sent,
              peak_bytes_received)
         VALUES
             (:day, :conversation, :flows, :bytes_sent, :bytes_received, :peak_flows, :peak_sent,
              :peak_received)
         ON CONFLICT DO UPDATE SET
             flows = min(flows + :flows, :count_max),
             bytes_sent = min(bytes_sent + :bytes_sent, :count_max),
             bytes_received = min(bytes_received + :bytes_received, :count_max),
             peak_flows = max(coalesce(peak_flows, flows), :peak_flows),
             peak_bytes_sent = max(coalesce(peak_bytes_sent, bytes_sent), :peak_sent),
             peak_bytes_received =
                 max(coalesce(peak_bytes_received, bytes_received), :peak_received)",
    )?;
    upsert.execute(named_params! {
        ":day": int(day),
        ":conversation": int(conversation),
        ":flows": int(more.flows),
        ":bytes_sent": int(more.bytes_sent),
        ":bytes_received": int(more.bytes_received),
        ":peak_flows": int(peak_flows),
        ":peak_sent": int(peak_sent),
        ":peak_received": int(peak_received),
        ":count_max": int(COUNT_MAX),
    })?;
    Ok(())
}

fn read_hour(
    connection: &Connection,
    hour: u64,
    conversation: u64,
) -> rusqlite::Result<Option<Counts>> {
    let mut select = connection.prepare_cached(
        "SELECT flows, bytes_sent, bytes_received FROM hours WHERE hour = ? AND conversation = ?",
    )?;
    let found = select.query_row([int(hour), int(conversation)], |row| counts(row, SUMS));
    found.optional()
}

fn read_day(row: &Row<'_>) -> rusqlite::Result<Day> {
    Ok(Day {
        total: counts(row, SUMS)?,
        peak: counts(row, ["peak_flows", "peak_sent", "peak_received"])?,
    })
}

fn counts(row: &Row<'_>, [flows, sent, received]: [&str; 3]) -> rusqlite::Result<Counts> {
    Ok([uint(row, flows)?, uint(row, sent)?, uint(row, received)?])
}

const SUMS: [&str; 3] = ["flows", "bytes_sent", "bytes_received"];
const SELECT_DAY: &str = "
    SELECT flows, bytes_sent, bytes_received,
           coalesce(peak_flows, flows) AS peak_flows,
           coalesce(peak_bytes_sent, bytes_sent) AS peak_sent,
           coalesce(peak_bytes_received, bytes_received) AS peak_received
    FROM days WHERE day = ? AND conversation = ?";
