//! Gives several devices the same values.

use common::error::Error;
use inventory::edit::{self, Changes};
use inventory::{Field, MOST_CRITICAL, Revisions, Row, standard_criticality};
use segments::care;
use serde::{Deserialize, Serialize};

use crate::exchange::{self, Request, Response};
use crate::limits::SELECTED_MAX;
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct EditRequest {
    change: Edit,
}

#[derive(Deserialize)]
struct Edit {
    /// The id of each, and the revisions that the person saw.
    devices: Vec<(String, Revisions)>,
    fields: Changes,
}

#[derive(Default, Serialize)]
struct Answer {
    /// The id of each device that was not changed, and why.
    refused: Vec<(String, String)>,
    warnings: Vec<String>,
}

pub(super) async fn edit(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let EditRequest { change } = request.json()?;
    let client = state.actor(session)?.client;
    if !(1..=SELECTED_MAX).contains(&change.devices.len()) {
        return Err(Error::invalid(format!(
            "select from 1 to {SELECTED_MAX} devices"
        )));
    }
    edit::check_for_several(&change.fields)?;

    let snapshot = state.cache.get()?.snapshot;
    let mut answer = Answer::default();
    for (id, revisions) in change.devices {
        if lowers_life_support(snapshot.row(&id), &change.fields) {
            let why = "it may be life support; lower its criticality on its own page";
            answer.refused.push((id, why.to_owned()));
            continue;
        }

        match Box::pin(care::edit_device(
            &client,
            &id,
            &change.fields,
            Some(revisions),
        ))
        .await
        {
            Ok((_, warnings)) => answer.warnings.extend(warnings.0),
            Err(error) => answer.refused.push((id, error.message().to_owned())),
        }
    }

    state.cache.read_after_change(true).await;
    state.cache.refresh_findings().await;
    exchange::json(&answer)
}

/// "Select all" names no device, and only a person who names it may take that protection away.
fn lowers_life_support(row: Option<&Row>, changes: &Changes) -> bool {
    let criticality = changes.get(&Field::Criticality);
    criticality.is_some_and(|new| standard_criticality(new.trim()) != MOST_CRITICAL)
        && row.is_none_or(|row| row.criticality == MOST_CRITICAL)
}
