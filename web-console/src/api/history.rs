//! The history of one device, which is read from the audit logs for each request.

use audit_reader::DeviceHistory;
use common::error::Error;
use common::reason::Reason;
use common::time::DAY_MS;
use serde_json::json;
use tokio::sync::Semaphore;

use super::page::own_actor;
use crate::exchange::{self, Request, Response};
use crate::limits::{DEVICE_HISTORY_DAYS_MAX, DEVICE_HISTORY_READS_MAX, DEVICE_HISTORY_WAIT};
use crate::session::Session;
use crate::state::State;

pub(super) async fn respond(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let actor = own_actor(state, session)?;
    let id = request.parameter("id");
    if state.cache.get()?.snapshot.row(&id).is_none() {
        return Err(Error::new(Reason::DeviceNotFound, "no device has this id"));
    }
    let days: u64 = request.number("days");
    if !(1..=DEVICE_HISTORY_DAYS_MAX).contains(&days) {
        let message = format!("choose a period of 1 to {DEVICE_HISTORY_DAYS_MAX} days");
        return Err(Error::invalid(message));
    }
    let _permit = READS.try_acquire().map_err(|_| {
        let message = "other histories are being read; try again in a moment";
        Error::new(Reason::Unavailable, message)
    })?;
    let now_ms = sys::clock::wall_ms();
    let since_ms = now_ms.saturating_sub(days * DAY_MS);
    let read = DeviceHistory::read(&actor.client, &id, since_ms, DEVICE_HISTORY_WAIT);
    match Box::pin(read).await {
        Ok(DeviceHistory { entries, gaps }) => {
            exchange::json(&json!({"read_ms": now_ms, "entries": entries, "gaps": gaps}))
        }
        Err(audit_reader::Error::Kms(error)) => Err(error),
        Err(error) => Err(Error::new(Reason::Unavailable, error.to_string())),
    }
}

/// Each read transfers all records of its period from the nodes.
static READS: Semaphore = Semaphore::const_new(DEVICE_HISTORY_READS_MAX);
