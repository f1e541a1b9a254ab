//! ReportOrders: after a restore, a gateway reports the orders that it has from a former
//! generation.

use ward_proto::v1::{HeldOrder, ReportOrdersRequest, ReportOrdersResponse};

use crate::api::devices::containment::{checked_services, level_name, ordered_level};
use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{WriteIntent, propose_for_cluster};
use crate::api::request::{RequestContext, finish_revocation, record_text};
use crate::api::{convert, forward};
use crate::policy::{Action, Resource};
use crate::state::commands::{AdoptOrders, Command, EndedGateway, OrderContainment};
use crate::state::{is_case_id, is_id};

pub(crate) async fn report(
    call: &RequestContext,
    request: ReportOrdersRequest,
) -> Result<ReportOrdersResponse, ApiError> {
    if request.orders.len().max(request.former.len()) > ITEMS_MAX {
        return Err(ApiError::invalid(
            "report at most 64 orders and 64 incarnations at once",
        ));
    }
    // What is no order is left out: the gateway could never report the others.
    let mut orders: Vec<_> = request
        .orders
        .into_iter()
        .filter_map(|held| order(call, held))
        .collect();
    orders.sort_by(|one, other| (&one.device_id, other.level).cmp(&(&other.device_id, one.level)));
    orders.dedup_by(|one, other| one.device_id == other.device_id);
    let ended = request.former.iter().filter_map(|former| {
        let id = former
            .identity
            .strip_prefix("gateway/")
            .filter(|id| is_id(id))?;
        Some(EndedGateway {
            gateway_id: id.to_owned(),
            through: former.through,
        })
    });
    let command = AdoptOrders {
        gateway_id: call.caller.id.id().to_owned(),
        orders,
        ended: ended.collect(),
        last: request.last,
    };
    let write = ForwardedWrite::ReportOrders(ForwardedCaller::of(&call.caller, call.peer), command);
    let (_, index) = forward::to_leader(&call.node, write).await?;
    let applied = convert::applied(index);
    Ok(ReportOrdersResponse { applied })
}

/// Merges them, on the leader. The audit log gets every reported order, also those of devices that
/// the backup lacked.
///
/// # Errors
/// DENIED for callers that are not gateways.
pub(crate) async fn on_leader(
    call: &RequestContext,
    mut command: AdoptOrders,
) -> Result<u64, ApiError> {
    let node = &call.node;
    let action = Action::ReportOrders;
    call.caller.id.id().clone_into(&mut command.gateway_id);
    let permitted = call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await;
    if permitted.is_ok()
        && !node
            .replica
            .read(|index| index.awaits_orders(&command.gateway_id))
    {
        return Ok(node.replica.applied_index());
    }
    let mut record = call.record(action.name(), &command.gateway_id);
    let orders = command
        .orders
        .iter()
        .map(|it| format!("device/{} {}\n", it.device_id, level_name(it.level)));
    let ended = command
        .ended
        .iter()
        .map(|it| format!("gateway/{} revoke\n", it.gateway_id));
    let text: String = orders.chain(ended).collect();
    let intent = WriteIntent::repeatable().also_unaudited();
    let command = Ok(Command::AdoptOrders(command));
    let made = propose_for_cluster(call, &intent, action, &mut record, command).await;
    if made.is_ok() && !text.is_empty() {
        // A failure is reported with the record below.
        drop(record_text(node, &record, &text).await);
    }
    Ok(finish_revocation(node, record, made).await?.index)
}

fn order(call: &RequestContext, held: HeldOrder) -> Option<OrderContainment> {
    let order = held.containment.filter(|_| is_id(&held.device_id))?;
    let level = ordered_level(order.level).ok()?;
    Some(OrderContainment {
        device_id: held.device_id,
        level,
        services: checked_services(level, &order.services).ok()?,
        case_id: Some(order.case_id)
            .filter(|case| is_case_id(case))
            .unwrap_or_default(),
        by: call.caller.id.to_string(),
    })
}

const ITEMS_MAX: usize = 64;
