//! The table of events.

use collector_api::v1::{Event, ListEventsRequest, ListEventsResponse};
use common::error::Error;
use prost::Message;
use rusqlite::types::Value;
use rusqlite::{Row, Transaction, params, params_from_iter};

use super::Reader;
use super::sql::{int, message, uint};
use crate::limits::{EVENTS_PAGE_DEFAULT, EVENTS_PAGE_MAX};

impl Reader {
    /// One page of events, the newest first.
    pub(crate) fn events(
        &mut self,
        request: &ListEventsRequest,
    ) -> Result<ListEventsResponse, Error> {
        let limit = match request.limit {
            0 => EVENTS_PAGE_DEFAULT,
            limit => limit.min(EVENTS_PAGE_MAX),
        } as usize;
        let (filter, values) = filter(request);
        let more = limit + 1;
        let select = format!("SELECT * FROM events WHERE {filter} ORDER BY id DESC LIMIT {more}");
        let mut events: Vec<Event> = self.read(|transaction| {
            let mut select = transaction.prepare(&select)?;
            select.query_map(params_from_iter(values), read)?.collect()
        })?;
        let more = events.len() > limit;
        events.truncate(limit);
        Ok(ListEventsResponse { events, more })
    }

    /// The events that follow one, the oldest first.
    pub(crate) fn events_after(&mut self, id: u64, limit: usize) -> Result<Vec<Event>, Error> {
        self.read(|transaction| {
            let select = "SELECT * FROM events WHERE id > ? ORDER BY id LIMIT ?";
            let mut select = transaction.prepare_cached(select)?;
            let values = [int(id), int(limit as u64)];
            select.query_map(values, read)?.collect()
        })
    }
}

/// Stores an event. Refusals pass here once each, in the transaction of their report.
pub(super) fn insert(transaction: &Transaction<'_>, event: &Event) -> rusqlite::Result<()> {
    let insert = "INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    transaction.prepare_cached(insert)?.execute(params![
        int(event.id),
        int(event.time_ms),
        event.kind,
        event.device_id,
        event.gateway,
        int(event.sequence),
        event.message,
        event.refused.as_ref().map(Message::encode_to_vec),
        event.subject,
        event.before,
        event.after,
    ])?;
    Ok(())
}

/// The condition, and the values that it binds.
fn filter(request: &ListEventsRequest) -> (String, Vec<Value>) {
    let mut conditions = vec!["1".to_owned()];
    let mut values = Vec::new();
    // A `+` keeps SQLite from using a column's index; that of the device is the most selective.
    let unindexed = if request.device_id.is_empty() {
        ""
    } else {
        "+"
    };
    if !request.device_id.is_empty() {
        conditions.push("device_id = ?".to_owned());
        values.push(Value::Text(request.device_id.clone()));
    }
    if !request.kinds.is_empty() {
        let marks = vec!["?"; request.kinds.len()].join(", ");
        conditions.push(format!("{unindexed}kind IN ({marks})"));
        values.extend(request.kinds.iter().cloned().map(Value::Text));
    }
    if request.since_ms != 0 {
        conditions.push(format!("{unindexed}time_ms >= ?"));
        values.push(Value::Integer(int(request.since_ms)));
    }
    if request.before_id != 0 {
        conditions.push("id < ?".to_owned());
        values.push(Value::Integer(int(request.before_id)));
    }
    (conditions.join(" AND "), values)
}

fn read(row: &Row<'_>) -> rusqlite::Result<Event> {
    Ok(Event {
        id: uint(row, 0)?,
        time_ms: uint(row, 1)?,
        kind: row.get(2)?,
        device_id: row.get(3)?,
        gateway: row.get(4)?,
        sequence: uint(row, 5)?,
        message: row.get(6)?,
        refused: message(row, 7)?,
        subject: row.get(8)?,
        before: row.get(9)?,
        after: row.get(10)?,
    })
}
