//! ReportRun: a gateway reports a run that its lease did not list.

use ward_proto::v1::{self, ReportRunRequest, ReportRunResponse};

use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{WriteIntent, propose_for_cluster};
use crate::api::request::{RequestContext, finish_public};
use crate::api::{convert, forward};
use crate::policy::{Action, Resource};
use crate::state::commands::{Command, RecordRun};
use crate::state::{FORMAT_RUNS, GatewayRun, Index};

/// The runs of a gateway, for its lease. None while a node may not know this verb.
pub(super) fn listed(index: &Index, gateway_id: &str) -> Option<v1::GatewayRuns> {
    let known = index.gateway_runs(gateway_id);

    (index.format_version() >= FORMAT_RUNS).then(|| v1::GatewayRuns {
        revision: known.revision,
        run_ids: known.runs.iter().map(|run| run.id).collect(),
    })
}

pub(crate) async fn report(
    call: &RequestContext,
    request: ReportRunRequest,
) -> Result<ReportRunResponse, ApiError> {
    if request.run_id == 0 {
        return Err(ApiError::invalid(
            "name the run by a random id other than 0",
        ));
    }

    let command = RecordRun {
        gateway_id: call.caller.id.id().to_owned(),
        run: GatewayRun {
            id: request.run_id,
            address: call.peer.map(|peer| peer.ip().to_canonical()),
        },
        revision: request.revision,
        was_recorded: request.was_recorded,
    };
    let write = ForwardedWrite::ReportRun(ForwardedCaller::of(&call.caller, call.peer), command);
    let (_, index) = forward::to_leader(&call.node, write).await?;

    let applied = convert::applied(index);
    Ok(ReportRunResponse { applied })
}

/// Records it, on the leader, unless that would change nothing. Orders may wait for it, so it
/// succeeds also when no audit record can be written.
///
/// # Errors
/// DENIED for callers that are not gateways, CONFLICT if the revision has changed.
pub(crate) async fn on_leader(
    call: &RequestContext,
    mut command: RecordRun,
) -> Result<u64, ApiError> {
    let node = &call.node;
    let action = Action::RenewLease;
    call.caller.id.id().clone_into(&mut command.gateway_id);

    // A refusal is repeated below, where it is recorded.
    let permitted = call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await;
    if permitted.is_ok() && !node.replica.read(|index| command.is_new(index))? {
        return Ok(node.replica.applied_index());
    }

    let mut record = call.record("ReportRun", &command.gateway_id);
    let intent = WriteIntent::repeatable().also_unaudited();
    let command = Ok(Command::RecordRun(command));
    let made = propose_for_cluster(call, &intent, action, &mut record, command).await;
    Ok(finish_public(node, record, made).await?.index)
}
