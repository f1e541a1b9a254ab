//! RevokeGateway: ends the identity of a gateway that is lost, stolen or not used any more.

use ward_proto::admin::v1::{RevokeGatewayRequest, RevokeGatewayResponse};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, finish_revocation};
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::commands::{Command, RevokeGateway};
use crate::state::is_id;

/// Serves RevokeGateway.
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
        let authorized = call.authorize(action, Resource::Cluster, RequestAttributes::None)?;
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
