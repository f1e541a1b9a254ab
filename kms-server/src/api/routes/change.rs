//! ChangeRoutes and CheckRoutes.

use common::reason::Reason;
use common::route::EntryError;
use envelope::id::KeyId;
use ward_proto::admin::v1::{
    ChangeRoutesRequest, ChangeRoutesResponse, CheckRoutesRequest, CheckRoutesResponse,
    EnrollDeviceRequest, RouteChanges,
};

use super::check::Plan;
use crate::api::convert;
use crate::api::devices::changes::{decide_enrollment, decide_move};
use crate::api::devices::resource;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, may_be_applied, record_text};
use crate::api::route_entries::describe_change;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::state::commands::{ChangeRoutes, ChangedEntry, Command};
use crate::state::{ContainLevel, Index, Outcome, is_id};

/// Serves ChangeRoutes. The audit log gets each entry before and after.
pub(crate) async fn change(
    call: &RequestContext,
    request: ChangeRoutesRequest,
) -> Result<ChangeRoutesResponse, ApiError> {
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let changes = request.changes.unwrap_or_default();
    let mut record = call.record(VERB, "routes");
    let count = changes.routes.len() + changes.services.len() + changes.remove.len();
    record.count = u32::try_from(count).unwrap_or(u32::MAX);
    let mut text = String::new();
    let made = {
        // Each change is checked against all routes, so concurrent ones would all conflict.
        let _alone = call.node.route_changes.lock().await;
        let decide = |_barrier: &_| decide(call, &changes, &mut text);
        propose(call, &intent, OnConflict::Retry, &mut record, decide).await
    };
    let text_recorded = match may_be_applied(&made) && !text.is_empty() {
        true => record_text(&call.node, &record, &text).await,
        false => Ok(()),
    };
    let (made, _durable) = call.finish(record, made).await?;
    text_recorded?;
    let Outcome::RoutesChanged { revision, enrolled } = made.outcome else {
        return Err(ApiError::internal(
            "a write returned the result of another verb",
        ));
    };
    Ok(ChangeRoutesResponse {
        revision,
        enrolled,
        applied: convert::applied(made.index),
    })
}

/// Authorizes and checks the changes; `text` becomes their description.
fn decide(
    call: &RequestContext,
    changes: &RouteChanges,
    text: &mut String,
) -> Result<(Authorized, Command), ApiError> {
    let authorize = |action| call.authorize(action, Resource::Cluster, RequestAttributes::None);
    let removes = |service: bool| {
        changes
            .remove
            .iter()
            .any(|it| it.device_id.is_empty() == service)
    };
    let has_services = !changes.services.is_empty() || removes(true);
    let mut authorized = authorize(if has_services {
        Action::PutServices
    } else {
        Action::PutRoutes
    })?;
    if has_services && (!changes.routes.is_empty() || removes(false)) {
        authorized = authorize(Action::PutRoutes)?;
    }
    let plan = call.node.replica.read(|index| {
        let plan = Plan::new(index, changes)?;
        *text = describe(index, &plan.entries);
        Ok::<_, ApiError>(plan)
    })?;
    if let Some(conflict) = plan.conflicts.first() {
        return Err(refusal(Reason::Conflict, conflict));
    }
    if let Some(error) = plan.errors.first() {
        return Err(refusal(Reason::InvalidArgument, error));
    }
    if plan.redirects && !call.node.one_machine {
        authorized = authorize(Action::RedirectService)?;
    }
    check_contained(call, &plan.entries)?;
    let enroll = plan.enroll.into_iter().map(|(device_id, gateway)| {
        let request = EnrollDeviceRequest {
            device_id,
            gateway,
            ..EnrollDeviceRequest::default()
        };
        Ok(decide_enrollment(call, &request, KeyId::random())?.1)
    });
    let moves = plan.moves.iter();
    let moves = moves.map(|(device_id, gateway)| Ok(decide_move(call, device_id, gateway)?.1));
    let command = ChangeRoutes {
        checked_revision: plan.revision,
        entries: plan.entries,
        enroll: enroll.collect::<Result<_, ApiError>>()?,
        moves: moves.collect::<Result<_, ApiError>>()?,
        by: call.caller.id.to_string(),
    };
    Ok((authorized, Command::ChangeRoutes(Box::new(command))))
}

/// Whoever takes a route from a contained device can give its listener to a new id, so that needs
/// the permission to release the device.
fn check_contained(call: &RequestContext, entries: &[ChangedEntry]) -> Result<(), ApiError> {
    for ChangedEntry { key, .. } in entries {
        let is_contained = call.node.replica.read(|index| {
            index.route_entry(key).is_some()
                && index.containment(&key.device_id).level != ContainLevel::None
        });
        if is_contained {
            let (action, device) = (Action::ReleaseDevice, resource::of(call, &key.device_id));
            drop(call.authorize(action, device.as_resource(), RequestAttributes::None)?);
        }
    }
    Ok(())
}

fn describe(index: &Index, entries: &[ChangedEntry]) -> String {
    let lines = entries.iter().map(|entry| {
        let before = index.route_entry(&entry.key);
        let before = before.map_or(&[][..], |before| &before.message);
        describe_change(&entry.key, before, &entry.message)
    });
    lines.collect()
}

/// Names the entry only where its name is well formed: an error never repeats arbitrary input.
fn refusal(reason: Reason, error: &EntryError) -> ApiError {
    let name = ward_proto::v1::EntryName::from(&error.entry);
    match is_id(&name.service) && (name.device_id.is_empty() || is_id(&name.device_id)) {
        true => ApiError::new(reason, error.to_string()),
        false => ApiError::new(reason, error.message.clone()),
    }
}

/// Serves CheckRoutes.
pub(crate) async fn check(
    call: &RequestContext,
    request: CheckRoutesRequest,
) -> Result<CheckRoutesResponse, ApiError> {
    let record = call.record("CheckRoutes", "routes");
    call.authorize_read(record, Action::ReadRoutes).await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let changes = request.changes.unwrap_or_default();
    let plan = call.node.replica.read(|index| Plan::new(index, &changes))?;
    let errors = plan.conflicts.iter().chain(&plan.errors);
    Ok(CheckRoutesResponse {
        errors: errors.map(Into::into).collect(),
        new_devices: plan.enroll.into_keys().collect(),
        applied,
    })
}

const VERB: &str = "ChangeRoutes";
