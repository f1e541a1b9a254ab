//! The traffic of conversations by hour and by day.

use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;

use collector_api::v1::TrafficPoint;
use common::error::Error;
use common::time::{DAY_MS, HOUR_MS};
use rusqlite::{OptionalExtension, Row, Transaction};

use super::Reader;
use super::sql::{int, uint};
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
        let (select, step_ms) = if daily {
            (
                "SELECT * FROM days WHERE day = ? AND conversation = ?",
                DAY_MS,
            )
        } else {
            (
                "SELECT * FROM hours WHERE hour = ? AND conversation = ?",
                HOUR_MS,
            )
        };
        self.read(|transaction| {
            let mut select = transaction.prepare_cached(select)?;
            let mut points = Vec::new();
            for step in period_ms.start() / step_ms..=period_ms.end() / step_ms {
                let found = select.query_row([int(step), int(conversation)], read_traffic);
                points.extend(found.optional()?.map(|traffic| TrafficPoint {
                    start_ms: step * step_ms,
                    flows: traffic.flows,
                    bytes_sent: traffic.bytes_sent,
                    bytes_received: traffic.bytes_received,
                }));
            }
            Ok(points)
        })
    }
}

/// Adds traffic to its hours and days.
pub(super) fn add(
    transaction: &Transaction<'_>,
    traffic: &[((u64, u64), Traffic)],
    first_hour: u64,
) -> rusqlite::Result<()> {
    let hours = traffic.iter().filter(|((hour, _), _)| *hour >= first_hour);
    add_to(transaction, "hours", hours.copied().collect())?;
    let days = traffic.iter();
    let days = days.map(|((hour, conversation), traffic)| ((hour / 24, *conversation), *traffic));
    add_to(transaction, "days", days.collect())
}

/// Reads the traffic of the last day into the conversations.
pub(super) fn load_recent(
    transaction: &Transaction<'_>,
    devices: &mut BTreeMap<String, Device>,
    now_ms: u64,
) -> rusqlite::Result<()> {
    let conversations = devices.values_mut().flat_map(|it| &mut it.conversations);
    let mut by_number: HashMap<_, _> = conversations.map(|it| (it.number, it)).collect();
    let mut select = transaction.prepare("SELECT * FROM hours WHERE hour BETWEEN ? AND ?")?;
    let hours = [Conversation::first_recent_hour(now_ms), now_ms / HOUR_MS];
    let mut rows = select.query(hours.map(int))?;
    while let Some(row) = rows.next()? {
        if let Some(conversation) = by_number.get_mut(&uint(row, 1)?) {
            conversation.add_recent(uint(row, 0)?, read_traffic(row)?, now_ms);
        }
    }
    Ok(())
}

fn add_to(
    transaction: &Transaction<'_>,
    table: &'static str,
    mut rows: Vec<((u64, u64), Traffic)>,
) -> rusqlite::Result<()> {
    let mut upsert = transaction.prepare_cached(&format!(
        "INSERT INTO {table} VALUES (?1, ?2, ?3, ?4, ?5) ON CONFLICT DO UPDATE SET
             flows = min(flows + ?3, {COUNT_MAX}),
             bytes_sent = min(bytes_sent + ?4, {COUNT_MAX}),
             bytes_received = min(bytes_received + ?5, {COUNT_MAX})"
    ))?;
    rows.sort_unstable_by_key(|(key, _)| *key);
    for same in rows.chunk_by(|one, next| one.0 == next.0) {
        let (step, conversation) = same[0].0;
        let sum = (same.iter()).fold(Traffic::default(), |sum, (_, it)| sum.plus(*it));
        let (flows, sent, received) = (sum.flows, sum.bytes_sent, sum.bytes_received);
        upsert.execute([step, conversation, flows, sent, received].map(int))?;
    }
    Ok(())
}

fn read_traffic(row: &Row<'_>) -> rusqlite::Result<Traffic> {
    Ok(Traffic {
        flows: uint(row, 2)?,
        bytes_sent: uint(row, 3)?,
        bytes_received: uint(row, 4)?,
    })
}
