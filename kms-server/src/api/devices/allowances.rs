//! SetOfflineAllowance and SetDefaultAllowance: for how long gateways without the KMS serve devices
//! (ADR 0108).

use common::offline_allowance::{MAX_S, NO_LIMIT_S};
use ward_proto::admin::v1::{
    SetDefaultAllowanceRequest, SetDefaultAllowanceResponse, SetOfflineAllowanceRequest,
    SetOfflineAllowanceResponse,
};

use super::{reads, resource};
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute};
use crate::api::request::RequestContext;
use crate::policy::{Action, RequestAttributes};
use crate::state::commands::{Command, SetDefaultAllowance, SetOfflineAllowance};
use crate::state::{ALLOWANCE_DEFAULT_S, ALLOWANCE_OF_CLUSTER, FORMAT_NO_LIMIT, Refusal};

pub(crate) async fn set(
    call: &RequestContext,
    request: SetOfflineAllowanceRequest,
) -> Result<SetOfflineAllowanceResponse, ApiError> {
    let action = Action::SetOfflineAllowance;
    let device_id = &request.device_id;
    check_id(device_id)?;
    let requested = (!request.follows_default).then_some(request.offline_allowance_s);
    let allowance_s = for_command(call, requested)?;

    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), device_id);
    record.order = Some(for_audit(allowance_s));

    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let resource = resource::of(call, device_id);
        let authorized = call.authorize(action, resource.as_resource(), RequestAttributes::None)?;
        let command = SetOfflineAllowance {
            device_id: device_id.clone(),
            allowance_s,
        };
        Ok((authorized, Command::SetOfflineAllowance(command)))
    })
    .await?;

    let device = resource::of(call, device_id);
    Ok(SetOfflineAllowanceResponse {
        device: Some(reads::unopened(call, device.record()?)),
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn set_default(
    call: &RequestContext,
    request: SetDefaultAllowanceRequest,
) -> Result<SetDefaultAllowanceResponse, ApiError> {
    let action = Action::SetDefaultAllowance;
    let requested = request.offline_allowance_s;
    let requested = requested.ok_or_else(|| ApiError::invalid(RANGE))?;
    let allowance_s = for_command(call, Some(requested))?;

    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), "cluster");
    record.order = Some(for_audit(allowance_s));

    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let command = Command::SetDefaultAllowance(SetDefaultAllowance { allowance_s });
        Ok((call.authorize_on_cluster(action)?, command))
    })
    .await?;

    let applied = convert::applied(made.index);
    Ok(SetDefaultAllowanceResponse { applied })
}

/// A requested allowance as commands have it. `None` requests the cluster's default.
///
/// # Errors
/// INVALID_ARGUMENT for a limit beyond a day; VERSION_NEWER for no limit until all nodes know that.
pub(super) fn for_command(call: &RequestContext, requested: Option<u32>) -> Result<u32, ApiError> {
    let is_upgraded = call.node.replica.format_version() >= FORMAT_NO_LIMIT;
    match requested {
        None if is_upgraded => Ok(ALLOWANCE_OF_CLUSTER),
        None => Ok(ALLOWANCE_DEFAULT_S),
        Some(NO_LIMIT_S) if !is_upgraded => Err(Refusal::FormatNewer.into()),
        Some(seconds @ (0..=MAX_S | NO_LIMIT_S)) => Ok(seconds),
        Some(_) => Err(ApiError::invalid(RANGE)),
    }
}

fn for_audit(allowance_s: u32) -> String {
    match allowance_s {
        ALLOWANCE_OF_CLUSTER => "allowance=default".to_owned(),
        NO_LIMIT_S => "allowance=none".to_owned(),
        seconds => format!("allowance={seconds}"),
    }
}

const RANGE: &str = "an offline allowance is 0 to 86400 seconds, or 4294967295 for no limit";
