//! The table of events.

use collector_api::v1::{Event, ListEventsRequest, ListEventsResponse};
use common::error::Error;
use prost::Message;
use rusqlite::{Row, Transaction, named_params, params_from_iter};

use super::Reader;
use super::sql::{Filter, int, message, uint};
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
        let filter = filter(request);
        let condition = filter.condition();
        let more = limit + 1;
        let select = format!("{SELECT_EVENTS} WHERE {condition} ORDER BY id DESC LIMIT {more}");
        let mut events: Vec<Event> = self.read(|transaction| {
            let mut select = transaction.prepare(&select)?;
            select
                .query_map(params_from_iter(filter.values), read)?
                .collect()
        })?;
        let more = events.len() > limit;
        events.truncate(limit);
        Ok(ListEventsResponse { events, more })
    }

    /// The events that follow one, the oldest first.
    pub(crate) fn events_after(&mut self, id: u64, limit: usize) -> Result<Vec<Event>, Error> {
        self.read(|transaction| {
            let select = format!("{SELECT_EVENTS} WHERE id > ? ORDER BY id LIMIT ?");
            let mut select = transaction.prepare_cached(&select)?;
            let values = [int(id), int(limit as u64)];
            select.query_map(values, read)?.collect()
        })
    }
}

/// Stores an event. Refusals pass here once each, in the transaction of their report.
pub(super) fn insert(transaction: &Transaction<'_>, event: &Event) -> rusqlite::Result<()> {
    let mut insert = transaction.prepare_cached(
        "INSERT INTO events
             (id, time_ms, kind, device_id, gateway, sequence, message, refused, subject,
              value_before, value_after, alarm)
         VALUES
             (:id, :time_ms, :kind, :device_id, :gateway, :sequence, :message, :refused,
              :subject, :value_before, :value_after, :alarm)",
    )?;
    insert.execute(named_params! {
        ":id": int(event.id),
        ":time_ms": int(event.time_ms),
        ":kind": event.kind,
        ":device_id": event.device_id,
        ":gateway": event.gateway,
        ":sequence": int(event.sequence),
        ":message": event.message,
        ":refused": event.refused.as_ref().map(Message::encode_to_vec),
        ":subject": event.subject,
        ":value_before": event.before,
        ":value_after": event.after,
        ":alarm": event.alarm.as_ref().map(Message::encode_to_vec),
    })?;
    Ok(())
}

fn filter(request: &ListEventsRequest) -> Filter {
    // A `+` keeps SQLite from using a column's index; that of the device is the most selective.
    let (kind, since) = if request.device_id.is_empty() {
        ("kind", "time_ms >= ?")
    } else {
        ("+kind", "+time_ms >= ?")
    };
    let mut filter = Filter::default();
    filter.text("device_id = ?", &request.device_id);
    filter.one_of(kind, &request.kinds);
    filter.number(since, request.since_ms);
    filter.number("id < ?", request.before_id);
    filter
}

fn read(row: &Row<'_>) -> rusqlite::Result<Event> {
    Ok(Event {
        id: uint(row, "id")?,
        time_ms: uint(row, "time_ms")?,
        kind: row.get("kind")?,
        device_id: row.get("device_id")?,
        gateway: row.get("gateway")?,
        sequence: uint(row, "sequence")?,
        message: row.get("message")?,
        refused: message(row, "refused")?,
        subject: row.get("subject")?,
        before: row.get("value_before")?,
        after: row.get("value_after")?,
        alarm: message(row, "alarm")?,
    })
}

const SELECT_EVENTS: &str = "
    SELECT id, time_ms, kind, device_id, gateway, sequence, message, refused, subject,
           value_before, value_after, alarm
    FROM events";
