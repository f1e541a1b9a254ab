//! The traffic of conversations by hour and by day.

use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;

use collector_api::v1::TrafficPoint;
use common::error::Error;
use common::time::{DAY_MS, HOUR_MS};
use rusqlite::{OptionalExtension, Transaction, named_params};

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

/// Adds traffic to its hours and days.
pub(super) fn add(
    transaction: &Transaction<'_>,
    traffic: &[((u64, u64), Traffic)],
    first_hour: u64,
) -> rusqlite::Result<()> {
    let hours = traffic.iter().filter(|((hour, _), _)| *hour >= first_hour);
    add_to(transaction, "hour", hours.copied().collect())?;
    let days = traffic.iter();
    let days = days.map(|((hour, conversation), traffic)| ((hour / 24, *conversation), *traffic));
    add_to(transaction, "day", days.collect())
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
    let (hour, number) = (column("hour")?, column("conversation")?);
    let (flows, sent, received) = (
        column("flows")?,
        column("bytes_sent")?,
        column("bytes_received")?,
    );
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

/// `step` is `hour` or `day`: the first column of the table `hours` or `days`.
fn add_to(
    transaction: &Transaction<'_>,
    step: &'static str,
    mut rows: Vec<((u64, u64), Traffic)>,
) -> rusqlite::Result<()> {
    let mut upsert = transaction.prepare_cached(&format!(
        "INSERT INTO {step}s ({step}, conversation, flows, bytes_sent, bytes_received)
         VALUES (:step, :conversation, :flows, :bytes_sent, :bytes_received)
         ON CONFLICT DO UPDATE SET
             flows = min(flows + :flows, {COUNT_MAX}),
             bytes_sent = min(bytes_sent + :bytes_sent, {COUNT_MAX}),
             bytes_received = min(bytes_received + :bytes_received, {COUNT_MAX})"
    ))?;
    rows.sort_unstable_by_key(|(key, _)| *key);
    for same in rows.chunk_by(|one, next| one.0 == next.0) {
        let (step, conversation) = same[0].0;
        let sum = (same.iter()).fold(Traffic::default(), |sum, (_, it)| sum.plus(*it));
        upsert.execute(named_params! {
            ":step": int(step),
            ":conversation": int(conversation),
            ":flows": int(sum.flows),
            ":bytes_sent": int(sum.bytes_sent),
            ":bytes_received": int(sum.bytes_received),
        })?;
    }
    Ok(())
}
