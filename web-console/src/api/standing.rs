//! Lists and withdraws standing answers.

use common::error::Error;
use findings::standing;
use serde::Deserialize;
use serde_json::json;

use super::page::record_view;
use crate::exchange::{self, Request, Response};
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct Withdrawal {
    id: String,
    change: Reason,
}

#[derive(Deserialize)]
struct Reason {
    reason: String,
}

/// The cluster audits what this reads, so the page does not poll it.
pub(super) async fn list(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let actor = state.actor(session)?;
    let answers = Box::pin(standing::list(&actor.client)).await?;
    exchange::json(&json!({"answers": answers, "buttons": actor.privileges.buttons()}))
}

pub(super) async fn withdraw(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let Withdrawal { id, change } = request.json()?;
    let client = state.actor(session)?.client;
    Box::pin(standing::withdraw(&client, &id, &change.reason)).await?;
    state.cache.refresh_findings().await;
    exchange::json(&())
}
