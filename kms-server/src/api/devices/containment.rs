//! Containment: orders for devices, their release, and which gateways have not enforced them yet.
//!
//! An order that only takes rights away succeeds also when no audit record can be written: Raft
//! records who ordered what, and an incident does not wait for a disk. A release, or an order at a
//! lower level than the present one, gives rights back, and needs its audit record as other writes
//! do.

use std::time::Duration;

use common::case_id::case_label;
use tokio::sync::broadcast::error::RecvError;
use ward_proto::admin::v1::{
    ContainDeviceRequest, ContainDeviceResponse, ContainmentProgress, DescribeContainmentRequest,
    DescribeContainmentResponse, PendingGateway, ReleaseDeviceRequest, ReleaseDeviceResponse,
    RevokeDeviceRequest, RevokeDeviceResponse,
};
use ward_proto::v1::{self as proto, Device};

use super::resource::{self, DeviceResource};
use super::{bypass, reads};
use crate::api::context::NodeContext;
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, finish_public, finish_revocation};
use crate::audit::AuditRecord;
use crate::containment::Pending;
use crate::limits::CONTAINMENT_WAIT_MAX;
use crate::policy::{Action, RequestAttributes};
use crate::raft::Applied;
use crate::state::commands::{Command, OrderContainment, SERVICES_MAX, TightenContainment};
use crate::state::{Change, ContainLevel, ContainmentRecord, Event, FORMAT_TIGHTENING, is_service};

/// An order that the cluster has applied.
pub(crate) struct AppliedOrder {
    device_id: String,
    /// How long the caller waits for the gateways.
    wait_ms: u32,
    index: u64,
}

/// Serves ContainDevice until the order is applied.
pub(crate) async fn contain(
    call: &RequestContext,
    request: ContainDeviceRequest,
) -> Result<AppliedOrder, ApiError> {
    let level = ordered_level(request.level)?;
    let services = checked_services(level, &request.services)?;
    let order = ContainmentRequest {
        // Revoking a device for ever needs a permission of its own.
        action: match level {
            ContainLevel::Revoke => Action::RevokeDevice,
            ContainLevel::None
            | ContainLevel::Observe
            | ContainLevel::Restrict
            | ContainLevel::Isolate => Action::ContainDevice,
        },
        device_id: &request.device_id,
        level,
        services,
        // Any text is accepted as a case id: a typing error must not keep a device connected.
        case_id: case_label(&request.case_id),
    };
    let action = order.action.name();
    let intent = WriteIntent::new(call, action, &request, request.write.as_ref())?;
    let intent = intent.also_unaudited();
    let index = order.execute(call, &intent).await?;
    Ok(AppliedOrder {
        device_id: request.device_id,
        wait_ms: request.wait_ms,
        index,
    })
}

/// Serves RevokeDevice until the order is applied: ContainDevice at the highest level.
pub(crate) async fn revoke(
    call: &RequestContext,
    request: RevokeDeviceRequest,
) -> Result<AppliedOrder, ApiError> {
    let RevokeDeviceRequest {
        device_id,
        case_id,
        wait_ms,
        write,
    } = request;
    let order = ContainDeviceRequest {
        device_id,
        level: proto::ContainLevel::Revoke.into(),
        services: Vec::new(),
        case_id,
        wait_ms,
        write,
    };
    contain(call, order).await
}

/// Waits for the gateways, and responds to ContainDevice. The order is applied, so a caller that
/// gives up waiting leaves nothing unfinished.
pub(crate) async fn wait_contained(
    call: &RequestContext,
    order: AppliedOrder,
) -> Result<ContainDeviceResponse, ApiError> {
    let (device, progress) = wait(call, &order.device_id, order.wait_ms).await?;
    Ok(ContainDeviceResponse {
        device: Some(device),
        progress: Some(progress),
        applied: convert::applied(order.index),
    })
}

pub(crate) async fn wait_revoked(
    call: &RequestContext,
    order: AppliedOrder,
) -> Result<RevokeDeviceResponse, ApiError> {
    let ContainDeviceResponse {
        device,
        progress,
        applied,
    } = wait_contained(call, order).await?;
    Ok(RevokeDeviceResponse {
        device,
        progress,
        applied,
    })
}

pub(crate) async fn release(
    call: &RequestContext,
    request: ReleaseDeviceRequest,
) -> Result<ReleaseDeviceResponse, ApiError> {
    let order = ContainmentRequest {
        action: Action::ReleaseDevice,
        device_id: &request.device_id,
        level: ContainLevel::None,
        services: Vec::new(),
        case_id: String::new(),
    };
    let action = order.action.name();
    let intent = WriteIntent::new(call, action, &request, request.write.as_ref())?;
    let index = order.execute(call, &intent).await?;
    Ok(ReleaseDeviceResponse {
        device: Some(device(call, &request.device_id)?),
        applied: convert::applied(index),
    })
}

/// A containment order that was requested.
struct ContainmentRequest<'a> {
    action: Action,
    device_id: &'a str,
    level: ContainLevel,
    services: Vec<String>,
    case_id: String,
}

impl ContainmentRequest<'_> {
    async fn execute(&self, call: &RequestContext, intent: &WriteIntent) -> Result<u64, ApiError> {
        check_id(self.device_id)?;
        let mut record = call.record(self.action.name(), self.device_id);
        record.order = Some(self.describe());
        let mut restores_access = self.may_restore_access();
        let made = self
            .propose(call, intent, &mut record, &mut restores_access)
            .await;
        let made = if restores_access {
            call.finish(record, made).await?.0
        } else {
            finish_revocation(&call.node, record, made).await?
        };
        Ok(made.index)
    }

    async fn propose(
        &self,
        call: &RequestContext,
        intent: &WriteIntent,
        record: &mut AuditRecord,
        restores_access: &mut bool,
    ) -> Result<Applied, ApiError> {
        propose(call, intent, OnConflict::Retry, record, |_barrier| {
            let resource = resource::of(call, self.device_id);
            let authorized =
                call.authorize(self.action, resource.as_resource(), RequestAttributes::None)?;
            let order = OrderContainment {
                device_id: self.device_id.to_owned(),
                level: self.level,
                services: self.services.clone(),
                case_id: self.case_id.clone(),
                by: call.caller.id.to_string(),
            };

            let replica = &call.node.replica;
            *restores_access =
                replica.read(|index| order.allows_more(&index.containment(self.device_id)));
            if *restores_access && self.action != Action::ReleaseDevice {
                // An order at a lower level than the present one is also a release.
                let release = Action::ReleaseDevice;
                drop(call.authorize(release, resource.as_resource(), RequestAttributes::None)?);
                call.node.check_audit()?;
            }

            // A stricter order may be applied between this decision and this order.
            let may_become_release = self.may_restore_access() && !*restores_access;
            let command = if may_become_release && replica.format_version() >= FORMAT_TIGHTENING {
                Command::TightenContainment(TightenContainment { order })
            } else {
                Command::OrderContainment(order)
            };
            Ok((authorized, command))
        })
        .await
    }

    /// Whether it may give rights back, whatever the present order is. This counts for a
    /// repetition, which is not compared with the state.
    fn may_restore_access(&self) -> bool {
        match self.level {
            ContainLevel::None | ContainLevel::Observe | ContainLevel::Restrict => true,
            ContainLevel::Isolate | ContainLevel::Revoke => false,
        }
    }

    /// The order as text for the audit record.
    fn describe(&self) -> String {
        // This is part of the audit format: `audit_reader` reads the level and the case.
        let mut text = level_name(self.level).to_owned();
        for service in &self.services {
            text.push_str(" service=");
            text.push_str(service);
        }
        if !self.case_id.is_empty() {
            text.push_str(" case=");
            text.push_str(&self.case_id);
        }
        text
    }
}

pub(crate) fn ordered_level(level: i32) -> Result<ContainLevel, ApiError> {
    match proto::ContainLevel::try_from(level) {
        Ok(proto::ContainLevel::Observe) => Ok(ContainLevel::Observe),
        Ok(proto::ContainLevel::Restrict) => Ok(ContainLevel::Restrict),
        Ok(proto::ContainLevel::Isolate) => Ok(ContainLevel::Isolate),
        Ok(proto::ContainLevel::Revoke) => Ok(ContainLevel::Revoke),
        Ok(proto::ContainLevel::None | proto::ContainLevel::Unspecified) | Err(_) => {
            let message = "order observe, restrict, isolate or revoke; to end an order, release";
            Err(ApiError::invalid(message))
        }
    }
}

/// Sorted and without duplicates, so that the same order is recognized.
pub(crate) fn checked_services(
    level: ContainLevel,
    services: &[String],
) -> Result<Vec<String>, ApiError> {
    let mut services = services.to_vec();
    services.sort();
    services.dedup();
    if level != ContainLevel::Restrict && !services.is_empty() {
        return Err(ApiError::invalid(
            "services are named at level restrict alone",
        ));
    }
    if level == ContainLevel::Restrict && !(1..=SERVICES_MAX).contains(&services.len()) {
        let message = "restrict names 1 to 32 services that stay open; to close all, isolate";
        return Err(ApiError::invalid(message));
    }
    if !services.iter().all(|service| is_service(service)) {
        let message = "a service has 1 to 128 visible characters of ASCII without `/`";
        return Err(ApiError::invalid(message));
    }
    Ok(services)
}

pub(crate) fn level_name(level: ContainLevel) -> &'static str {
    match level {
        ContainLevel::None => "release",
        ContainLevel::Observe => "observe",
        ContainLevel::Restrict => "restrict",
        ContainLevel::Isolate => "isolate",
        ContainLevel::Revoke => "revoke",
    }
}

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribeContainmentRequest,
) -> Result<DescribeContainmentResponse, ApiError> {
    let action = Action::DescribeContainment;
    call.barrier().await?;
    let mut record = call.record(action.name(), &request.device_id);
    let resource = resource::of(call, &request.device_id);
    let permitted = call.authorize_recorded(
        &mut record,
        action,
        resource.as_resource(),
        RequestAttributes::None,
    );
    let _authorized = finish_public(&call.node, record, permitted).await?;
    let (device, progress) = wait(call, &request.device_id, request.wait_ms).await?;
    let (history, bypassed_routes) = call.node.replica.read(|index| {
        let id = &request.device_id;
        (index.containment_history(id), bypass::routes(index, id))
    });
    Ok(DescribeContainmentResponse {
        history: history.into_iter().map(reads::containment).collect(),
        bypassed_routes,
        device: Some(device),
        progress: Some(progress),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

/// The device as it is now, without its inventory.
///
/// # Errors
/// DEVICE_NOT_FOUND.
fn device(call: &RequestContext, device_id: &str) -> Result<Device, ApiError> {
    let known = resource::of(call, device_id);
    Ok(reads::unopened(call, known.record()?))
}

/// Waits until the present order is complete, or `wait_ms` has elapsed. The device
/// and its progress come from the same read of the state: orders may follow each other closely, and
/// one must not be reported complete because another is.
///
/// # Errors
/// DEVICE_NOT_FOUND.
async fn wait(
    call: &RequestContext,
    device_id: &str,
    wait_ms: u32,
) -> Result<(Device, ContainmentProgress), ApiError> {
    let wait = Duration::from_millis(wait_ms.into()).min(CONTAINMENT_WAIT_MAX);
    // After a timeout the response says which gateways are left.
    let complete = until_complete(&call.node, device_id);
    tokio::time::timeout(wait, complete).await.ok();
    let ObservedContainment {
        known,
        order,
        pending,
        stated_by,
    } = observe(&call.node, device_id);
    let device = reads::with_order(known.record()?, order);
    Ok((device, progress(&pending, stated_by)))
}

async fn until_complete(node: &NodeContext, device_id: &str) {
    // Subscribed before the first read, so that no change is missed.
    let mut changes = node.replica.changes();
    loop {
        let pending = observe(node, device_id).pending;
        let Some(first) = pending.iter().map(|gateway| gateway.remaining).min() else {
            return;
        };
        let next_change = async {
            loop {
                match changes.recv().await {
                    Ok(change) if !concerns(&change, device_id) => {}
                    Ok(_) | Err(RecvError::Lagged(_)) => return,
                    // The node stops; the timeout ends the wait.
                    Err(RecvError::Closed) => std::future::pending().await,
                }
            }
        };
        // A gateway is not pending any more when its lease has expired.
        tokio::time::timeout(first, next_change).await.ok();
    }
}

/// A device, its present order, and the gateways that have not enforced it.
struct ObservedContainment {
    known: DeviceResource,
    order: ContainmentRecord,
    pending: Vec<Pending>,
    /// The operators without whose statements the order would not be complete.
    stated_by: Vec<String>,
}

fn observe(node: &NodeContext, device_id: &str) -> ObservedContainment {
    let term = node.replica.term();
    node.replica.read(|index| {
        let order = index.containment(device_id);
        let progress = node.order_progress(index, term, device_id);
        let pending = match order.level {
            // A release needs no wait: a gateway that does not know of it still blocks the device.
            // An edge that does not know of the end of plain text still sends it.
            ContainLevel::None => progress.plain_text_edges,
            ContainLevel::Observe
            | ContainLevel::Restrict
            | ContainLevel::Isolate
            | ContainLevel::Revoke => {
                let mut pending = progress.pending;
                bypass::add_edges(index, device_id, &mut pending);
                pending
            }
        };
        let stated_by = if pending.is_empty() && order.level != ContainLevel::None {
            progress.stated_by
        } else {
            Vec::new()
        };
        ObservedContainment {
            known: resource::within(index, device_id),
            order,
            pending,
            stated_by,
        }
    })
}

fn concerns(change: &Change, device_id: &str) -> bool {
    match &change.event {
        Event::Device(changed) | Event::Acknowledged(changed) => changed == device_id,
        Event::Everything | Event::FormerGateway(_) | Event::Identity(..) => true,
        Event::Key(_)
        | Event::Policy
        | Event::Routes
        | Event::GroupRoutes(_)
        | Event::PortRules(_)
        | Event::Gateway(_) => false,
    }
}

fn progress(pending: &[Pending], stated_by: Vec<String>) -> ContainmentProgress {
    let gateways = pending.iter().map(|gateway| PendingGateway {
        gateway_id: gateway.gateway_id.clone(),
        remaining_ms: u64::try_from(gateway.remaining.as_millis()).unwrap_or(u64::MAX),
    });
    ContainmentProgress {
        complete: pending.is_empty(),
        pending: gateways.collect(),
        stated_by,
    }
}
