//! ChangeRoutes, CheckRoutes and EndOutdatedFlows.

use common::reason::Reason;
use envelope::id::KeyId;
use routes::{CHANGE_ENTRIES_MAX, EntryError, EntryName};
use ward_proto::admin::v1::{
    ChangeRoutesRequest, ChangeRoutesResponse, CheckRoutesRequest, CheckRoutesResponse,
    EndOutdatedFlowsRequest, EndOutdatedFlowsResponse, EnrollDeviceRequest, RouteChanges,
};

use super::check::Plan;
use super::contained;
use crate::api::convert;
use crate::api::devices::changes::{decide_enrollment, decide_move};
use crate::api::error::ApiError;
use crate::api::path_guard;
use crate::api::propose::{OnConflict, WriteIntent, propose, propose_for_cluster};
use crate::api::request::{RequestContext, may_be_applied, record_text};
use crate::api::route_entries::{checked_key, describe_change, name_of};
use crate::audit::AuditRecord;
use crate::policy::{Action, Authorized};
use crate::raft::Applied;
use crate::state::commands::{ChangeRoutes, ChangedEntry, Command, EndOutdatedFlows, MoveDevice};
use crate::state::{Index, Outcome};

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
    finish(call, record, made, &text).await
}

/// Writes the audit record of a change, with its `text`.
pub(super) async fn finish(
    call: &RequestContext,
    record: AuditRecord,
    made: Result<Applied, ApiError>,
    text: &str,
) -> Result<ChangeRoutesResponse, ApiError> {
    let text_recorded = if may_be_applied(&made) && !text.is_empty() {
        record_text(&call.node, &record, text).await
    } else {
        Ok(())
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
    let authorize = |action| call.authorize_on_cluster(action);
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
    contained::check(call, &plan.entries)?;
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
    if checked_key((&error.entry).into()).is_some() {
        ApiError::new(reason, error.to_string())
    } else {
        ApiError::new(reason, error.message.clone())
    }
}

pub(crate) async fn check(
    call: &RequestContext,
    request: CheckRoutesRequest,
) -> Result<CheckRoutesResponse, ApiError> {
    let record = call.record("CheckRoutes", "routes");
    call.authorize_read(record, Action::ReadRoutes).await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let changes = request.changes.unwrap_or_default();
    let plan = call.node.replica.read(|index| Plan::new(index, &changes))?;

    let mut denied = contained::denied(call, &plan.entries)?;
    if plan.conflicts.is_empty() && plan.errors.is_empty() {
        denied.extend(path_guard::refusals(&call.node, trial_command(&plan))?);
    }

    let errors = plan.conflicts.iter().chain(&plan.errors);
    Ok(CheckRoutesResponse {
        errors: errors.map(Into::into).collect(),
        denied: denied.iter().map(Into::into).collect(),
        new_devices: plan.enroll.into_keys().collect(),
        applied,
    })
}

/// The plan as far as it concerns enrolled devices. A new one is not declared life support.
fn trial_command(plan: &Plan) -> Command {
    let is_enrolled = |entry: &&ChangedEntry| !plan.enroll.contains_key(&entry.key.device_id);
    let moves = plan.moves.iter().map(|(device_id, gateway)| MoveDevice {
        device_id: device_id.clone(),
        gateway: gateway.clone(),
    });

    Command::ChangeRoutes(Box::new(ChangeRoutes {
        checked_revision: plan.revision,
        entries: plan.entries.iter().filter(is_enrolled).cloned().collect(),
        enroll: Vec::new(),
        moves: moves.collect(),
        by: String::new(),
    }))
}

/// Serves EndOutdatedFlows. The audit log gets the name of each entry.
pub(crate) async fn end_outdated_flows(
    call: &RequestContext,
    request: EndOutdatedFlowsRequest,
) -> Result<EndOutdatedFlowsResponse, ApiError> {
    let verb = "EndOutdatedFlows";
    let intent = WriteIntent::new(call, verb, &request, request.write.as_ref())?;
    let mut record = call.record(verb, "routes");
    record.count = u32::try_from(request.entries.len()).unwrap_or(u32::MAX);
    let entries: Option<Vec<_>> = request.entries.into_iter().map(checked_key).collect();
    let entries = entries.filter(|entries| entries.len() <= CHANGE_ENTRIES_MAX);
    let names = entries.iter().flatten().map(name_of).map(EntryName::from);
    let text: String = names.map(|name| format!("{name}\n")).collect();
    let command = entries
        .map(|entries| Command::EndOutdatedFlows(EndOutdatedFlows { entries }))
        .ok_or_else(|| ApiError::invalid("name at most 2 500 routes and services, by their ids"));
    let made = propose_for_cluster(call, &intent, Action::PutRoutes, &mut record, command).await;
    let ChangeRoutesResponse {
        revision, applied, ..
    } = finish(call, record, made, &text).await?;
    Ok(EndOutdatedFlowsResponse { revision, applied })
}

const VERB: &str = "ChangeRoutes";
