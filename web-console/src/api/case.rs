//! The list of cases, the page of one, its timeline, and changes under the session's identity.

use std::sync::Arc;

use cases::change::{self, Change, Opening};
use cases::limits::DEVICES_NAMED_MAX;
use cases::orders::{self, Proposal};
use cases::timeline::Timeline;
use cases::{Lapse, Overview};
use common::error::Error;
use common::reason::Reason;
use inventory::Notice;
use inventory::containment::address_notes;
use kms_client::model::{ContainLevel, ContainOrder};
use serde::Deserialize;
use serde_json::{Value, json};

use super::page::{page, record_view};
use crate::actor::Actor;
use crate::exchange::{self, Request, Response};
use crate::limits::{CASE_ORDER_WAIT, CASE_ROWS_MAX};
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct CaseRequest {
    id: String,
    change: Operation,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Open(Opening),
    Apply(Change),
    Contain(Order),
    Release {
        /// The reason for releasing devices whose checks have not passed.
        anyway: Option<String>,
    },
    Close {},
}

#[derive(Deserialize)]
struct Order {
    level: String,
    services: Vec<String>,
    /// The critical devices that the person has ticked.
    include: Vec<String>,
    /// Of the proposal that the person has seen, if one could be read.
    digest: Option<String>,
    is_dry_run: bool,
}

pub(super) async fn list(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let actor = state.actor(session)?;
    let is_summary = require_more_than_viewer(&actor).is_err();
    let name = format!("list {is_summary} {}", actor.client.id());
    let read = Box::pin(async move {
        let all = if is_summary {
            json!(cases::list(&actor.client).await?)
        } else {
            json!(cases::list_with_titles(&actor.client).await?)
        };
        Ok(json!({"cases": all, "is_summary": is_summary}))
    });
    let listed = state.cache.cases.get(name, read).await?;
    page(state, &state.cache.get()?, listed)
}

pub(super) async fn describe(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let actor = state.actor(session)?;
    require_more_than_viewer(&actor)?;
    let id = request.parameter("id");
    let name = format!("case {} {id}", actor.client.id());
    let buttons = actor.privileges.buttons();
    let read = Box::pin(async move {
        let mut overview = Box::pin(Overview::load(&actor.client, &id)).await?;
        // The timeline has them.
        overview.case.entries.clear();
        let lapses = std::mem::take(&mut overview.case.lapses);
        let warnings = &mut overview.case.warnings;
        warnings.extend(lapses.iter().take(DEVICES_NAMED_MAX).map(Lapse::sentence));
        if lapses.len() > DEVICES_NAMED_MAX {
            warnings.push(format!(
                "`ward case timeline` has all {} lapses.",
                lapses.len()
            ));
        }
        for step in &mut overview.steps {
            step.devices.truncate(CASE_ROWS_MAX);
        }
        Ok(json!(overview))
    });
    let mut described = state.cache.cases.get(name, read).await?;
    described["buttons"] = json!(buttons);
    page(state, &state.cache.get()?, described)
}

pub(super) async fn timeline(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let actor = state.actor(session)?;
    require_more_than_viewer(&actor)?;
    let id = request.parameter("id");
    let name = format!("timeline {} {id}", actor.client.id());
    let read = Box::pin(async move {
        let read_ms = sys::clock::wall_ms();
        let case = Box::pin(Overview::load(&actor.client, &id)).await?.case;
        let timeline = Box::pin(Timeline::load(&actor.client, &case)).await;
        let omitted = timeline.lines.len().saturating_sub(CASE_ROWS_MAX);
        Ok(json!({
            "lines": &timeline.lines[omitted..], "omitted": omitted, "read_ms": read_ms,
            "gaps": timeline.gaps, "times": timeline.times.labelled(),
        }))
    });
    exchange::json(&state.cache.cases.get(name, read).await?)
}

/// A request is dropped with its connection. Its task goes on, so that no order is given by half.
pub(super) async fn apply(
    state: &Arc<State>,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let actor = state.actor(session)?;
    require_more_than_viewer(&actor)?;
    let CaseRequest { id, change } = request.json()?;
    let state = Arc::clone(state);
    let task = sys::task::spawn("case change", async move {
        let is_read = matches!(&change, Operation::Contain(order) if order.is_dry_run);
        let answer = Box::pin(run(&state, &actor, &id, change)).await;
        if !is_read {
            state.cache.cases.clear().await;
        }
        answer
    });
    let answer = task.await;
    exchange::json(&answer.map_err(|error| Error::new(Reason::Internal, error.to_string()))??)
}

async fn run(state: &State, actor: &Actor, id: &str, operation: Operation) -> Result<Value, Error> {
    let case = match operation {
        Operation::Open(opening) => Box::pin(change::open(&actor.client, opening)).await?,
        Operation::Apply(edit) => Box::pin(change::apply(&actor.client, id, &edit)).await?,
        Operation::Contain(order) => return Box::pin(contain(state, actor, id, order)).await,
        Operation::Release { anyway } => {
            let case = Box::pin(cases::load(&actor.client, id)).await?;
            let released = orders::release(&actor.client, &case, &[], anyway.as_deref());
            return Ok(json!(Box::pin(released).await?));
        }
        Operation::Close {} => {
            let case = Box::pin(cases::close(&actor.client, id)).await?.case;
            let orders = Box::pin(change::final_orders(&actor.client, &case)).await;
            return Ok(json!({"warnings": case.warnings, "orders": orders.ok()}));
        }
    };
    Ok(json!({"id": case.id, "warnings": case.warnings}))
}

async fn contain(state: &State, actor: &Actor, id: &str, requested: Order) -> Result<Value, Error> {
    let client = &actor.client;
    let declared = state.cache.get()?.declared;
    let mut order = ContainOrder::of(requested.level.parse()?);
    order.services = requested.services;
    if order.level == ContainLevel::Revoke {
        return Err(Error::invalid("revoke each device on its own page"));
    }
    let case = Box::pin(cases::load(client, id)).await?;
    let mut proposal = Box::pin(Proposal::load(client, &case, &order, &[])).await?;
    let digest = proposal.digest();
    if !requested.is_dry_run && requested.digest.is_some_and(|seen| seen != digest) {
        return Err(Error::invalid(
            "nothing was ordered, since the devices have changed; open this dialog again",
        ));
    }
    for device in &requested.include {
        proposal.include(device);
    }
    if proposal.order.level >= ContainLevel::Restrict && !declared.lacks_routes {
        let ids = Vec::from_iter(proposal.devices.iter().cloned());
        let notes = address_notes(&declared.routes, &ids);
        let notices = notes.iter().map(|note| Notice::Warning(note.to_string()));
        proposal.notices.extend(notices);
    }
    if requested.is_dry_run {
        proposal.preview(client).await;
        let routes = declared.routes.iter().map(|(route, _)| route);
        let routes = routes.filter(|route| case.devices.contains_key(&route.device));
        let mut answer = json!(proposal);
        answer["digest"] = json!(digest);
        answer["services"] = Value::from_iter(routes.map(|route| route.service.as_str()));
        return Ok(answer);
    }
    let mut contained = Box::pin(orders::contain(client, proposal, CASE_ORDER_WAIT)).await;
    if let Err(error) = Box::pin(contained.record(client)).await {
        let notice = format!("the orders hold, but writing to the case failed: {error}");
        contained
            .proposal
            .notices
            .insert(0, Notice::Warning(notice));
    }
    Ok(json!(contained))
}

/// Also an auditor's console refuses: others may see its screen, or log in to it.
fn require_more_than_viewer(actor: &Actor) -> Result<(), Error> {
    if actor.privileges.is_read_only() {
        let message = "this session only reads, so it shows only the summaries of cases";
        return Err(Error::new(Reason::Denied, message));
    }
    Ok(())
}
