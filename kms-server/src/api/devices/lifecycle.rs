//! UpdateDevice and RetireDevice.

use common::case_id::RETIRED;
use ward_proto::admin::v1::{
    RetireDeviceRequest, RetireDeviceResponse, UpdateDeviceRequest, UpdateDeviceResponse,
};

use super::{reads, resource};
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, may_be_applied, record_text};
use crate::api::route_entries::{describe_change, describe_reverse, reverse_route};
use crate::policy::{Action, RequestAttributes};
use crate::state::commands::{Command, RetireDevice, UpdateDevice};
use crate::state::{ContainLevel, Refusal};

pub(crate) async fn update(
    call: &RequestContext,
    request: UpdateDeviceRequest,
) -> Result<UpdateDeviceResponse, ApiError> {
    let action = Action::UpdateDevice;
    let id = &request.device_id;
    check_id(id)?;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), id);
    let inventory = request.inventory.clone().unwrap_or_default();
    let mut changed = None;
    let made = propose(call, &intent, OnConflict::Refuse, &mut record, |_barrier| {
        let device = resource::of(call, id);
        let authorized = call.authorize(action, device.as_resource(), RequestAttributes::None)?;
        let device = device.record()?;
        if reads::unopened(call, device).revision != request.revision {
            return Err(Refusal::Conflict.into());
        }
        // An inventory that does not open can still be replaced.
        let former = reads::opened(call, device).ok().and_then(|it| it.inventory);
        changed = Some(reads::changed_fields(
            &former.unwrap_or_default(),
            &inventory,
        ));
        let revision = device.sealed.revision + 1;
        let command = UpdateDevice {
            device_id: id.clone(),
            sealed_inventory: reads::seal(call, id, device.key_id, &inventory, revision)?,
        };
        Ok((authorized, Command::UpdateDevice(command)))
    });
    let made = made.await;
    if let Some(changed) = changed {
        let approval = record.order.take().unwrap_or_default();
        record.order = Some(
            format!("changed={changed} {approval}")
                .trim_end()
                .to_owned(),
        );
    }
    let (made, _durable) = call.finish(record, made).await?;
    Ok(UpdateDeviceResponse {
        device: Some(reads::unopened(call, resource::of(call, id).record()?)),
        applied: convert::applied(made.index),
    })
}

/// Serves RetireDevice. The id of a retired device can be enrolled anew without a release, so the
/// caller must be permitted to release a device that is contained.
pub(crate) async fn retire(
    call: &RequestContext,
    request: RetireDeviceRequest,
) -> Result<RetireDeviceResponse, ApiError> {
    let action = Action::RetireDevice;
    let id = &request.device_id;
    check_id(id)?;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), id);
    let mut removed = String::new();
    let made = propose(call, &intent, OnConflict::Retry, &mut record, |_barrier| {
        let device = resource::of(call, id);
        let authorize =
            |action| call.authorize(action, device.as_resource(), RequestAttributes::None);
        let authorized = authorize(action)?;
        let order = call.node.replica.read(|index| {
            let routes = index.routes_of(id);
            let routes = routes.map(|(key, route)| describe_change(key, &route.message, &[]));
            let reverse = index.reverse_routes(Some(id));
            let reverse = reverse.filter_map(|(_, route)| reverse_route(route).ok());
            let reverse = reverse.map(|route| describe_reverse('-', &route));
            removed = routes.chain(reverse).collect();
            index.containment(id)
        });
        // Nobody needs a permit for it, but a device that must not be revoked is not retired.
        if let Err(forbidden) = authorize(Action::RevokeDevice)
            && !forbidden.denied_by.is_empty()
        {
            return Err(forbidden);
        }
        if order.level != ContainLevel::None && order.case_id != RETIRED {
            drop(authorize(Action::ReleaseDevice)?);
        }
        let command = RetireDevice {
            device_id: id.clone(),
            expected_epoch: order.epoch,
            by: call.caller.id.to_string(),
        };
        Ok((authorized, Command::RetireDevice(command)))
    });
    let made = made.await;
    let text_recorded = if may_be_applied(&made) && !removed.is_empty() {
        record_text(&call.node, &record, &removed).await
    } else {
        Ok(())
    };
    let (made, _durable) = call.finish(record, made).await?;
    text_recorded?;
    Ok(RetireDeviceResponse {
        device: Some(reads::unopened(call, resource::of(call, id).record()?)),
        applied: convert::applied(made.index),
    })
}
