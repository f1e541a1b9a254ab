//! RevokeGateway: ends the identity of a gateway that is lost, stolen or not used any more.
//! ConfirmGatewayOff: ends the wait of orders for its host.

use common::reason::Reason;
use ward_proto::admin::v1::{
    ConfirmGatewayOffRequest, ConfirmGatewayOffResponse, RevokeGatewayRequest,
    RevokeGatewayResponse,
};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute, propose};
use crate::api::request::{RequestContext, finish_revocation};
use crate::policy::Action;
use crate::state::commands::{Command, ForgetGateway, RevokeGateway};
use crate::state::{IdentityState, Index, Refusal, Role, is_id};

pub(crate) async fn revoke(
    call: &RequestContext,
    request: RevokeGatewayRequest,
) -> Result<RevokeGatewayResponse, ApiError> {
    if !is_id(&request.gateway_id) {
        return Err(ApiError::invalid("name a gateway by its id"));
    }
    let action = Action::RevokeGateway;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), &request.gateway_id);
    let made = propose(call, &intent, OnConflict::Retry, &mut record, |_barrier| {
        let authorized = call.authorize_on_cluster(action)?;
        let gateway_id = request.gateway_id.clone();
        Ok((
            authorized,
            Command::RevokeGateway(RevokeGateway { gateway_id }),
        ))
    })
    .await;
    let made = finish_revocation(&call.node, record, made).await?;
    Ok(RevokeGatewayResponse {
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn confirm_off(
    call: &RequestContext,
    request: ConfirmGatewayOffRequest,
) -> Result<ConfirmGatewayOffResponse, ApiError> {
    let (verb, id) = ("ConfirmGatewayOff", &request.gateway_id);
    if !is_id(id) {
        return Err(ApiError::invalid("name a gateway by its id"));
    }
    let intent = WriteIntent::new(call, verb, &request, request.write.as_ref())?;
    let record = call.record(verb, id);
    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let action = Action::RevokeGateway;
        let authorized = call.authorize_on_cluster(action)?;
        let command = call.node.replica.read(|index| forget(index, id))?;
        Ok((authorized, Command::ForgetGateway(command)))
    })
    .await?;
    let applied = convert::applied(made.index);
    Ok(ConfirmGatewayOffResponse { applied })
}

/// A host that is still accepted would get leases again if it started, so it is revoked first.
fn forget(index: &Index, id: &str) -> Result<ForgetGateway, ApiError> {
    let identity = index
        .identity(Role::Gateway, id)
        .ok_or(Refusal::GatewayNotFound)?;
    let former = index.former_gateways().find(|it| it.gateway_id == id);
    if former.is_none() && identity.state == IdentityState::Active {
        let message = "no order waits for a former host of this gateway. If its present host is \
                       lost, run `ward cluster revoke-gateway` first";
        return Err(ApiError::new(Reason::Conflict, message));
    }
    Ok(ForgetGateway {
        gateway_id: id.to_owned(),
        epoch: former.map_or(0, |former| former.epoch),
    })
}
