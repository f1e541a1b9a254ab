//! AcknowledgeContainment: a gateway confirms that it enforces an order. RenewLease: it may forward
//! for devices for some more seconds.

use common::generation::Generation;
use common::reason::Reason;
use ward_proto::v1::{
    AcknowledgeContainmentRequest, AcknowledgeContainmentResponse, RenewLeaseRequest,
    RenewLeaseResponse,
};

use super::{local_orders, runs};
use crate::api::devices::resource;
use crate::api::error::ApiError;
use crate::api::forwarded_write::{Acknowledgement, ForwardedCaller, ForwardedWrite};
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, finish_revocation};
use crate::api::{convert, forward};
use crate::policy::{Action, RequestAttributes};
use crate::state::commands::{AcknowledgeByRun, AcknowledgeContainment, Command};
use crate::state::{FORMAT_RUNS, Index, is_id};

pub(crate) async fn acknowledge(
    call: &RequestContext,
    request: AcknowledgeContainmentRequest,
) -> Result<AcknowledgeContainmentResponse, ApiError> {
    if !is_id(&request.device_id) {
        return Err(ApiError::invalid("acknowledge for a device, by its id"));
    }
    if Generation::new(request.generation) != call.node.generation() {
        let message = "this order is of another generation; read the devices again";
        return Err(ApiError::new(Reason::Conflict, message));
    }
    let acknowledgement = Acknowledgement {
        device_id: request.device_id,
        epoch: request.epoch,
    };
    let caller = ForwardedCaller::of(&call.caller, call.peer);
    let write = if request.run_id != 0 && call.node.replica.format_version() >= FORMAT_RUNS {
        ForwardedWrite::AcknowledgeByRun(caller, acknowledgement, request.run_id)
    } else {
        ForwardedWrite::AcknowledgeContainment(caller, acknowledgement)
    };
    let (_, index) = forward::to_leader(&call.node, write).await?;
    Ok(AcknowledgeContainmentResponse {
        applied: convert::applied(index),
    })
}

/// Records it, on the leader, unless it is already recorded. It succeeds also when no audit record
/// can be written: a containment order must not wait for a full disk.
///
/// # Errors
/// DENIED for callers that are not gateways, DEVICE_NOT_FOUND, CONFLICT for an epoch that no order
/// has had.
pub(crate) async fn on_leader(
    call: &RequestContext,
    acknowledgement: &Acknowledgement,
    run_id: Option<u64>,
) -> Result<u64, ApiError> {
    let action = Action::AcknowledgeContainment;
    let device_id = &acknowledgement.device_id;
    let order = AcknowledgeContainment {
        gateway_id: call.caller.id.id().to_owned(),
        device_id: device_id.clone(),
        epoch: acknowledgement.epoch,
    };

    let node = &call.node;
    let (command, is_new) = node.replica.read(|index| command_of(index, order, run_id));
    if !is_new && acknowledgement.epoch > 0 {
        call.check_caller()?;
        return Ok(node.replica.applied_index());
    }
    let mut record = call.record(action.name(), device_id);
    let intent = WriteIntent::repeatable().also_unaudited();
    let made = propose(call, &intent, OnConflict::Retry, &mut record, |_barrier| {
        let resource = resource::of(call, device_id);
        let authorized = call.authorize(action, resource.as_resource(), RequestAttributes::None)?;
        Ok((authorized, command.clone()))
    })
    .await;
    Ok(finish_revocation(node, record, made).await?.index)
}

/// The command for an acknowledgement, and whether the state lacks it.
fn command_of(
    index: &Index,
    order: AcknowledgeContainment,
    run_id: Option<u64>,
) -> (Command, bool) {
    let Some(run_id) = run_id else {
        let is_new = index.acknowledged(&order.device_id, &order.gateway_id) < order.epoch;
        return (Command::AcknowledgeContainment(order), is_new);
    };

    let command = AcknowledgeByRun { order, run_id };
    let is_new = command.is_new(index);
    (Command::AcknowledgeByRun(command), is_new)
}

/// Serves RenewLease. Each gateway calls it every few seconds, and nothing in it is secret. So a
/// granted lease leaves no audit record, and devices do not lose their connections because an audit
/// log is full.
pub(crate) async fn renew(
    call: &RequestContext,
    request: RenewLeaseRequest,
) -> Result<RenewLeaseResponse, ApiError> {
    match grant(call, request).await {
        Ok(lease) => Ok(lease),
        Err(refused) => {
            let record = call.record(Action::RenewLease.name(), "cluster");
            let (lease, _durable) = call.finish(record, Err(refused)).await?;
            Ok(lease)
        }
    }
}

async fn grant(
    call: &RequestContext,
    request: RenewLeaseRequest,
) -> Result<RenewLeaseResponse, ApiError> {
    call.barrier().await?;
    call.authorize_on_cluster(Action::RenewLease).map(drop)?;
    if request.generation == 0 && call.node.generation() > Generation::FIRST {
        let message =
            "the cluster was restored, and this gateway would ignore its orders; upgrade it";
        return Err(ApiError::new(Reason::VersionNewer, message));
    }
    let duration = call.node.waits.lease();
    let gateway = call.caller.id.id();
    let now = sys::clock::monotonic();
    let replica = &call.node.replica;
    let group = replica.read(|index| index.group_of(gateway).map(str::to_owned));
    if let Some(group) = group.as_ref().filter(|_| !request.knows_groups) {
        let message = format!(
            "{gateway} is a member of the group {group}, and its program does not know groups; \
             upgrade Ward on its host and restart the gateway"
        );
        return Err(ApiError::new(Reason::VersionNewer, message));
    }
    let known = Generation::new(request.generation);
    if known > call.node.generation() {
        call.node.checks.record_later_generation(gateway, known);
    }
    let leases = &call.node.leases;
    leases.granted(gateway, duration, request.condition, now);
    Ok(RenewLeaseResponse {
        // Read after the barrier: it covers every change of a device and every revocation of a
        // gateway that was confirmed before this request.
        index: call.node.replica.devices_index(),
        duration_ms: u64::try_from(duration.as_millis()).unwrap_or(u64::MAX),
        group: group.unwrap_or_default(),
        runs: replica.read(|index| runs::listed(index, gateway)),
        local_orders_digest: replica.read(|index| local_orders::known_digest(index, gateway)),
    })
}
