//! ReportLocalOrders: a gateway reports the orders that were given on its own host, and the leader
//! audits what is new in them (ADR 0110).

use common::local_order::{LOCAL_ORDERS_MAX, LocalOrder, LocalOrderKind, OrderChange, digest};
use common::reason::Reason;
use common::time::rfc3339_or_unknown;
use futures::future::join_all;
use ward_proto::v1::{self, ReportLocalOrdersRequest, ReportLocalOrdersResponse};

use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{WriteIntent, propose_for_cluster};
use crate::api::request::{RequestContext, finish_revocation, may_be_applied};
use crate::api::{convert, forward};
use crate::audit::AuditRecord;
use crate::policy::{Action, Resource};
use crate::state::commands::{Command, RecordLocalOrders};
use crate::state::{FORMAT_NO_LIMIT, Index};

/// For a gateway's lease. None while a node may not know this verb, and for a cloned gateway, whose
/// hosts would replace each other's report with every lease.
pub(super) fn known_digest(index: &Index, gateway_id: &str) -> Option<u64> {
    let is_known = index.format_version() >= FORMAT_NO_LIMIT;
    let is_cloned = index.gateway_runs(gateway_id).is_cloned();
    (is_known && !is_cloned).then(|| digest(index.local_orders(gateway_id)))
}

/// For the cluster's status.
pub(crate) fn in_force(index: &Index, gateway_id: &str) -> Vec<v1::LocalOrder> {
    let orders = index.local_orders(gateway_id).iter();
    let in_force = orders.filter(|order| order.is_in_force());
    in_force.map(Into::into).collect()
}

pub(crate) async fn report(
    call: &RequestContext,
    request: ReportLocalOrdersRequest,
) -> Result<ReportLocalOrdersResponse, ApiError> {
    let orders: Option<Vec<_>> = request.orders.iter().map(v1::LocalOrder::parse).collect();
    let Some(orders) = orders.filter(|orders| orders.len() <= LOCAL_ORDERS_MAX) else {
        return Err(ApiError::invalid(
            "report at most 500 local orders, each with a kind, an id and a user",
        ));
    };
    if call.node.replica.format_version() < FORMAT_NO_LIMIT {
        let message = "the cluster records local orders once all its nodes are upgraded";
        return Err(ApiError::new(Reason::VersionNewer, message));
    }

    let command = RecordLocalOrders {
        gateway_id: call.caller.id.id().to_owned(),
        orders,
        known_digest: request.known_digest,
    };
    let caller = ForwardedCaller::of(&call.caller, call.peer);
    let write = ForwardedWrite::ReportLocalOrders(caller, command);
    let (_, index) = forward::to_leader(&call.node, write).await?;

    let applied = convert::applied(index);
    Ok(ReportLocalOrdersResponse { applied })
}

/// Records and audits them, on the leader. While the audit log cannot be written it fails, so that
/// the gateway repeats its report.
///
/// # Errors
/// DENIED for callers that are not gateways, CONFLICT if the digest has changed.
pub(crate) async fn on_leader(
    call: &RequestContext,
    mut command: RecordLocalOrders,
) -> Result<u64, ApiError> {
    let node = &call.node;
    let action = Action::RenewLease;
    call.caller.id.id().clone_into(&mut command.gateway_id);

    // A refusal is repeated below, where it is recorded.
    let permitted = call
        .check_permitted_or_approvable(action, Resource::Cluster)
        .await;
    let known = node
        .replica
        .read(|index| index.local_orders(&command.gateway_id).to_vec());
    if permitted.is_ok() && known == command.orders {
        return Ok(node.replica.applied_index());
    }

    let mut record = call.record("ReportLocalOrders", &command.gateway_id);
    let events = events(&known, &command.orders);
    let command = if digest(&known) == command.known_digest {
        Ok(Command::RecordLocalOrders(command))
    } else {
        let message = "another report has arrived; report again after the next lease";
        Err(ApiError::new(Reason::Conflict, message))
    };

    let intent = WriteIntent::repeatable();
    let made = propose_for_cluster(call, &intent, action, &mut record, command).await;

    // A report that was applied is not repeated. So if that is unknown, its events are audited as
    // failed, rather than perhaps never.
    if permitted.is_ok() && may_be_applied(&made) {
        let finish = |event: &Event| finish_revocation(node, event.record(&record), made.clone());
        join_all(events.iter().map(finish)).await;
    }
    Ok(finish_revocation(node, record, made).await?.index)
}

/// What has happened to one order.
struct Event {
    action: &'static str,
    target: String,
    detail: String,
}

impl Event {
    fn began(order: &LocalOrder) -> Self {
        let action = match order.kind {
            LocalOrderKind::IsolateDevice => "IsolateAtGateway",
            LocalOrderKind::RefuseEdge => "RefuseEdge",
        };
        Self {
            action,
            target: order.target.clone(),
            detail: describe(&order.began),
        }
    }

    fn ended(order: &LocalOrder, detail: String) -> Self {
        let action = match order.kind {
            LocalOrderKind::IsolateDevice => "ReleaseAtGateway",
            LocalOrderKind::RefuseEdge => "AcceptEdge",
        };
        Self {
            action,
            target: order.target.clone(),
            detail,
        }
    }

    /// Its audit record, from that of the report.
    fn record(&self, report: &AuditRecord) -> AuditRecord {
        let mut record = report.clone();
        self.action.clone_into(&mut record.action);
        record.resource.clone_from(&self.target);
        record.order = Some(self.detail.clone());
        record
    }
}

/// What the `reported` orders add to the `known` ones. A host that has lost its file, or was
/// restored from a copy, may lack an order, or have one in force that had ended.
fn events(known: &[LocalOrder], reported: &[LocalOrder]) -> Vec<Event> {
    let mut events = Vec::new();

    for order in known.iter().filter(|order| order.is_in_force()) {
        if find(reported, order).is_none() {
            events.push(Event::ended(order, "lost with its file".to_owned()));
        }
    }

    for order in reported {
        let before = find(known, order);
        let was_in_force = before.is_some_and(LocalOrder::is_in_force);
        let is_new = before.is_none();

        if is_new || (order.is_in_force() && !was_in_force) {
            events.push(Event::began(order));
        }
        if let Some(end) = order.ended.as_ref().filter(|_| is_new || was_in_force) {
            events.push(Event::ended(order, describe(end)));
        }
    }
    events
}

fn find<'a>(orders: &'a [LocalOrder], order: &LocalOrder) -> Option<&'a LocalOrder> {
    orders.iter().find(|it| it.began.id == order.began.id)
}

fn describe(change: &OrderChange) -> String {
    format!("by={} at={}", change.by, rfc3339_or_unknown(change.time_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(id: u64, is_ended: bool) -> LocalOrder {
        let change = |id| OrderChange {
            id,
            time_ms: 0,
            by: "root".to_owned(),
        };
        LocalOrder {
            kind: LocalOrderKind::IsolateDevice,
            target: format!("mon-{id}"),
            began: change(id),
            ended: is_ended.then(|| change(id + 100)),
        }
    }

    #[track_caller]
    fn check(known: &[LocalOrder], reported: &[LocalOrder], expected: &[&str]) {
        let events = events(known, reported).into_iter();
        let events = events.map(|it| format!("{} {}", it.action, it.target));
        assert_eq!(events.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn each_beginning_and_end_is_an_event_once() {
        let began = "IsolateAtGateway mon-1";
        let ended = "ReleaseAtGateway mon-1";

        check(&[], &[order(1, false)], &[began]);
        check(&[], &[order(1, true)], &[began, ended]);
        check(&[order(1, false)], &[order(1, true)], &[ended]);
        check(&[order(1, false)], &[order(1, false)], &[]);
        check(&[order(1, true)], &[order(1, true)], &[]);
        check(&[order(1, true)], &[], &[]);
    }

    #[test]
    fn an_older_copy_of_the_file_ends_and_renews_orders() {
        check(
            &[order(1, true), order(2, false)],
            &[order(1, false)],
            &["ReleaseAtGateway mon-2", "IsolateAtGateway mon-1"],
        );
    }
}
