//! RevokeGateway: ends the identity of a gateway that is lost, stolen or not used any more.
//! ConfirmGatewayOff: ends the wait of orders for its host, or for a second host with one identity.
//! PreviewCutOff: names the life support that a revocation or a seal would cut off.

use common::reason::Reason;
use ward_proto::admin::v1::{
    ConfirmGatewayOffRequest, ConfirmGatewayOffResponse, PreviewCutOffRequest,
    PreviewCutOffResponse, RevokeGatewayRequest, RevokeGatewayResponse,
};

use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute, propose};
use crate::api::request::{RequestContext, finish_revocation};
use crate::api::{convert, path_guard};
use crate::policy::Action;
use crate::state::commands::{
    Command, ConfirmHostOff, ConfirmSingleHost, ForgetGateway, RevokeGateway,
};
use crate::state::{FORMAT_GROUPS, IdentityState, Index, Refusal, RevokedGateway, Role, is_id};

pub(crate) async fn revoke(
    call: &RequestContext,
    request: RevokeGatewayRequest,
) -> Result<RevokeGatewayResponse, ApiError> {
    if !is_id(&request.gateway_id) {
        return Err(ApiError::invalid("name a gateway by its id"));
    }
    let action = Action::RevokeGateway;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let intent = intent.also_unaudited();
    let mut record = call.record(action.name(), &request.gateway_id);
    let mut cut_off = None;
    let made = propose(call, &intent, OnConflict::Retry, &mut record, |_barrier| {
        let authorized = call.authorize_on_cluster(action)?;
        cut_off = path_guard::revocation(&call.node, &request.gateway_id);
        let gateway_id = request.gateway_id.clone();
        Ok((
            authorized,
            Command::RevokeGateway(RevokeGateway { gateway_id }),
        ))
    })
    .await;
    let made = finish_revocation(&call.node, record, made).await?;

    // A repetition is not decided again.
    let cut_off = cut_off.or_else(|| path_guard::revocation(&call.node, &request.gateway_id));
    let applied = convert::applied(made.index);
    Ok(RevokeGatewayResponse { applied, cut_off })
}

pub(crate) async fn preview(
    call: &RequestContext,
    request: PreviewCutOffRequest,
) -> Result<PreviewCutOffResponse, ApiError> {
    let record = call.record("PreviewCutOff", "routes");
    call.authorize_read(record, Action::ReadRoutes).await?;
    let applied = convert::applied(call.node.replica.applied_index());

    let cut_off = if request.gateway_id.is_empty() {
        path_guard::seal(&call.node)
    } else {
        path_guard::revocation(&call.node, &request.gateway_id)
    };
    Ok(PreviewCutOffResponse { cut_off, applied })
}

pub(crate) async fn confirm_off(
    call: &RequestContext,
    request: ConfirmGatewayOffRequest,
) -> Result<ConfirmGatewayOffResponse, ApiError> {
    let verb = "ConfirmGatewayOff";
    let id = &request.gateway_id;
    if !is_id(id) {
        return Err(ApiError::invalid("name a gateway by its id"));
    }
    let intent = WriteIntent::new(call, verb, &request, request.write.as_ref())?;
    let mut record = call.record(verb, id);
    record.order = Some("states that its former host is off".to_owned());
    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let action = Action::RevokeGateway;
        let authorized = call.authorize_on_cluster(action)?;
        let by = call.caller.id.to_string();
        let command = call.node.replica.read(|index| statement(index, id, by))?;
        Ok((authorized, command))
    })
    .await?;
    let applied = convert::applied(made.index);
    Ok(ConfirmGatewayOffResponse { applied })
}

/// A host that is still accepted would get leases again if it started, so it is revoked first.
fn statement(index: &Index, id: &str, by: String) -> Result<Command, ApiError> {
    let identity = index
        .identity(Role::Gateway, id)
        .ok_or(Refusal::GatewayNotFound)?;

    // Before a former host: the cluster corrects this statement by itself if it is false.
    if index.gateway_runs(id).is_cloned() {
        let gateway_id = id.to_owned();
        let statement = ConfirmSingleHost { gateway_id, by };
        return Ok(Command::ConfirmSingleHost(statement));
    }

    let former = index.awaited_host(id);
    if former.is_none() && identity.state == IdentityState::Active {
        let message = format!(
            "{id} is not revoked. If its host is lost, revoke it first: `ward cluster \
             revoke-gateway {id}`"
        );
        return Err(ApiError::new(Reason::Conflict, message));
    }
    let gateway_id = id.to_owned();
    let epoch = former.map_or(0, |former| former.epoch);
    if index.format_version() < FORMAT_GROUPS {
        return Ok(Command::ForgetGateway(ForgetGateway { gateway_id, epoch }));
    }
    let host = RevokedGateway { gateway_id, epoch };
    Ok(Command::ConfirmHostOff(ConfirmHostOff { host, by }))
}
