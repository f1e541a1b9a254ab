//! SealCluster and UnsealCluster.

use ward_proto::admin::v1::{
    SealClusterRequest, SealClusterResponse, UnsealClusterRequest, UnsealClusterResponse,
};

use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute_for_cluster, propose_for_cluster};
use crate::api::request::{RequestContext, finish_revocation};
use crate::api::{convert, path_guard};
use crate::policy::Action;
use crate::state::commands::{Command, SetManualSeal};

/// Serves SealCluster. It succeeds also when the audit log cannot be written.
pub(crate) async fn seal(
    call: &RequestContext,
    request: SealClusterRequest,
) -> Result<SealClusterResponse, ApiError> {
    let action = Action::SealCluster;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let intent = intent.also_unaudited();
    let mut record = call.record(action.name(), "cluster");
    let command = Ok(Command::SetManualSeal(SetManualSeal { sealed: true }));
    let made = propose_for_cluster(call, &intent, action, &mut record, command).await;
    let applied = convert::applied(finish_revocation(&call.node, record, made).await?.index);

    let cut_off = path_guard::seal(&call.node);
    Ok(SealClusterResponse { applied, cut_off })
}

pub(crate) async fn unseal(
    call: &RequestContext,
    request: UnsealClusterRequest,
) -> Result<UnsealClusterResponse, ApiError> {
    let action = Action::UnsealCluster;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let record = call.record(action.name(), "cluster");
    let command = Command::SetManualSeal(SetManualSeal { sealed: false });
    let made =
        execute_for_cluster(call, &intent, OnConflict::Refuse, record, action, command).await?;
    let applied = convert::applied(made.index);
    Ok(UnsealClusterResponse { applied })
}
