//! AnnounceGateway: records the address of the calling gateway, and that it runs.

use ward_proto::v1::{AnnounceGatewayRequest, AnnounceGatewayResponse};

use crate::api::error::ApiError;
use crate::api::forwarded_write::{Announcement, ForwardedCaller, ForwardedWrite};
use crate::api::propose::{OnConflict, WriteIntent, execute_for_cluster};
use crate::api::request::RequestContext;
use crate::api::{convert, forward};
use crate::config::HostPort;
use crate::policy::Action;
use crate::state::GatewayRole;
use crate::state::commands::{AnnounceGateway, Command};

pub(crate) async fn announce(
    call: &RequestContext,
    request: AnnounceGatewayRequest,
) -> Result<AnnounceGatewayResponse, ApiError> {
    let role = match request.role.as_str() {
        "edge" => GatewayRole::Edge,
        "core" => GatewayRole::Core,
        _ => return Err(ApiError::invalid("a gateway is `edge` or `core`")),
    };
    if !request.address.is_empty() && request.address.parse::<HostPort>().is_err() {
        return Err(ApiError::invalid(
            "a gateway's address is host:port, or empty",
        ));
    }
    let announcement = Announcement {
        role,
        address: request.address,
        pid: request.pid,
    };
    let write =
        ForwardedWrite::AnnounceGateway(ForwardedCaller::of(&call.caller, call.peer), announcement);
    let (_, index) = forward::to_leader(&call.node, write).await?;
    Ok(AnnounceGatewayResponse {
        applied: convert::applied(index),
    })
}

/// Records it, on the leader. A repetition does the same again.
///
/// # Errors
/// DENIED for callers that are no gateways.
pub(crate) async fn on_leader(
    call: &RequestContext,
    announcement: &Announcement,
) -> Result<u64, ApiError> {
    let action = Action::AnnounceGateway;
    let record = call.record(action.name(), call.caller.id.id());
    let command = Command::AnnounceGateway(AnnounceGateway {
        gateway_id: call.caller.id.id().to_owned(),
        role: announcement.role,
        address: announcement.address.clone(),
        pid: announcement.pid,
    });
    let intent = WriteIntent::repeatable();
    let made =
        execute_for_cluster(call, &intent, OnConflict::Retry, record, action, command).await?;
    Ok(made.index)
}
