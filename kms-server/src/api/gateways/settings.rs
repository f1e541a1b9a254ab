//! ReportSettings: a gateway reports what its own file says about routes (ADR 0109).

use prost::Message;
use ward_proto::v1::{GatewaySettings, ReportSettingsRequest, ReportSettingsResponse};

use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{OnConflict, WriteIntent, execute_for_cluster};
use crate::api::request::RequestContext;
use crate::api::rewraps::report::authorize_gateway;
use crate::api::{convert, forward};
use crate::policy::Action;
use crate::state::commands::{Command, ReportSettings};
use crate::state::{FORMAT_NO_LIMIT, Refusal, is_id, is_service};

/// Serves ReportSettings. A report that is stored already is not written again.
pub(crate) async fn report(
    call: &RequestContext,
    request: ReportSettingsRequest,
) -> Result<ReportSettingsResponse, ApiError> {
    authorize_gateway(call, Action::FollowRoutes).await?;
    let replica = &call.node.replica;

    // An older leader could not read the forwarded write.
    if replica.format_version() < FORMAT_NO_LIMIT {
        return Err(Refusal::FormatNewer.into());
    }

    let command = ReportSettings {
        gateway_id: call.caller.id.id().to_owned(),
        message: encode(&request.settings.unwrap_or_default())?,
    };
    let index = if replica.read(|index| command.is_stored(index)) {
        replica.applied_index()
    } else {
        let caller = ForwardedCaller::of(&call.caller, call.peer);
        let write = ForwardedWrite::ReportSettings(caller, command);
        forward::to_leader(&call.node, write).await?.1
    };

    let applied = convert::applied(index);
    Ok(ReportSettingsResponse { applied })
}

/// Records a report, on the leader.
///
/// # Errors
/// DENIED for callers that are not gateways.
pub(crate) async fn on_leader(
    call: &RequestContext,
    mut command: ReportSettings,
) -> Result<u64, ApiError> {
    call.caller.id.id().clone_into(&mut command.gateway_id);
    let record = call.record("ReportSettings", &command.gateway_id);

    let intent = WriteIntent::repeatable();
    let action = Action::FollowRoutes;
    let command = Command::ReportSettings(command);
    let made = execute_for_cluster(call, &intent, OnConflict::Refuse, record, action, command);
    Ok(made.await?.index)
}

/// Errors and the status repeat the names of routes, so these must be well formed.
fn encode(settings: &GatewaySettings) -> Result<Vec<u8>, ApiError> {
    let mut routes = settings.routes.iter().chain(&settings.reverse_listeners);
    if !routes.all(|route| is_id(&route.device_id) && is_service(&route.service)) {
        return Err(ApiError::invalid(
            "name each route by its device's id and its service",
        ));
    }

    let message = settings.encode_to_vec();
    if message.len() > MESSAGE_BYTES_MAX {
        return Err(ApiError::invalid(
            "the routes of a settings file have at most 960 KiB; move some into the cluster",
        ));
    }
    Ok(message)
}

/// Less than a record of a snapshot may have.
const MESSAGE_BYTES_MAX: usize = 960 * 1_024;
