//! DescribeDevice and ListDevices. Responses may be stale, but not older than the request demands.

use bytes::Bytes;
use common::criticality::Criticality;
use envelope::id::KeyId;
use prost::Message;
use ward_proto::v1::{
    self as proto, DescribeDeviceRequest, DescribeDeviceResponse, Inventory, ListDevicesRequest,
    ListDevicesResponse,
};

use super::resource;
use crate::api::context::NodeContext;
use crate::api::criticality;
use crate::api::error::ApiError;
use crate::api::page::Page;
use crate::api::request::{RequestContext, finish_public};
use crate::api::{convert, member_scope};
use crate::audit::AuditRecord;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::{
    ContainLevel, ContainmentRecord, DeviceRecord, DeviceState, Index, RecordPath, Role,
};

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribeDeviceRequest,
) -> Result<DescribeDeviceResponse, ApiError> {
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let mut record = call.record(Action::DescribeDevice.name(), &request.device_id);
    let found = find(call, &request.device_id, &mut record);
    let (answer, _durable) = call.finish(record, found).await?;
    Ok(answer)
}

fn find(
    call: &RequestContext,
    device_id: &str,
    record: &mut AuditRecord,
) -> Result<DescribeDeviceResponse, ApiError> {
    let applied = convert::applied(call.node.replica.applied_index());
    let action = Action::DescribeDevice;
    let device = resource::of(call, device_id);
    let _authorized = call.authorize_recorded(
        record,
        action,
        device.as_resource(),
        RequestAttributes::None,
    )?;
    Ok(DescribeDeviceResponse {
        device: Some(opened(call, device.record()?)?),
        applied,
    })
}

pub(crate) async fn list(
    call: &RequestContext,
    request: ListDevicesRequest,
) -> Result<ListDevicesResponse, ApiError> {
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let mut record = call.record(Action::ListDevices.name(), "cluster");
    let permitted = call.authorize_recorded(
        &mut record,
        Action::ListDevices,
        Resource::Cluster,
        RequestAttributes::None,
    );
    let to_gateway = call.caller.role == Role::Gateway;
    if to_gateway {
        // A gateway learns here after an interruption which devices are contained. Of the
        // inventory it gets only the criticality.
        let _authorized = finish_public(&call.node, record, permitted).await?;
    } else {
        let (_authorized, _durable) = call.finish(record, permitted).await?;
    }

    let page = Page::new(request.page_size, request.page_token);
    let applied = convert::applied(call.node.replica.applied_index());
    let records = call.node.replica.read(|index| {
        let is_listed = |device: &&DeviceRecord| {
            !request.only_contained
                || index.containment(&device.device_id).level >= ContainLevel::Restrict
        };

        let Some(own) = member_scope::devices(index, &call.caller) else {
            return page.take(index.devices(page.after()).filter(is_listed).cloned());
        };
        let ids = own.keys().filter(|id| id.as_str() > page.after());
        page.take(
            ids.filter_map(|id| index.device(id))
                .filter(is_listed)
                .cloned(),
        )
    });
    let devices = records.iter().map(|record| {
        if to_gateway {
            Ok(for_gateway(&call.node, record))
        } else {
            opened(call, record)
        }
    });
    let devices = devices.collect::<Result<Vec<_>, ApiError>>()?;
    let (devices, next_page_token) = page.finish(devices, |device| &device.device_id);
    Ok(ListDevicesResponse {
        devices,
        next_page_token,
        applied,
    })
}

/// Checks the fields' lengths and seals them for a device with this key. `revision` is the present
/// one plus 1.
///
/// # Errors
/// INVALID_ARGUMENT for a field beyond its limit.
pub(super) fn seal(
    call: &RequestContext,
    device_id: &str,
    key_id: KeyId,
    inventory: &Inventory,
    revision: u64,
) -> Result<Vec<u8>, ApiError> {
    if fields(inventory)
        .iter()
        .any(|(_, field)| field.len() > FIELD_BYTES_MAX)
    {
        return Err(ApiError::invalid(
            "an inventory field has at most 256 bytes",
        ));
    }
    let path = RecordPath::device(device_id, key_id);
    let now_ms = sys::clock::wall_ms();
    let text = inventory.encode_to_vec();
    Ok(call
        .node
        .crypto
        .seal_record(&path, revision, now_ms, &text)?)
}

/// A device with its inventory, for responses that leave after their audit record is durable.
///
/// # Errors
/// When the stored inventory does not open.
pub(super) fn opened(
    call: &RequestContext,
    record: &DeviceRecord,
) -> Result<proto::Device, ApiError> {
    let path = RecordPath::device(&record.device_id, record.key_id);
    let text = call.node.crypto.open_record(&path, &record.sealed)?;
    let inventory = Inventory::decode(text.expose())
        .map_err(|_| ApiError::internal("a stored inventory is malformed"))?;
    Ok(proto::Device {
        inventory: Some(inventory),
        ..unopened(call, record)
    })
}

/// The names of the fields that differ. Their values are sealed, and stay out of the audit log.
pub(super) fn changed_fields(former: &Inventory, new: &Inventory) -> String {
    let pairs = fields(former).into_iter().zip(fields(new));
    let changed = pairs.filter(|(former, new)| former != new);
    let names: Vec<_> = changed.map(|((name, _), _)| name).collect();
    names.join(",")
}

fn fields(inventory: &Inventory) -> [(&'static str, &str); 9] {
    [
        ("vendor", &inventory.vendor),
        ("model", &inventory.model),
        ("serial", &inventory.serial),
        ("software_version", &inventory.software_version),
        ("mac", &inventory.mac),
        ("location", &inventory.location),
        ("owner", &inventory.owner),
        ("criticality", &inventory.criticality),
        ("data_sensitivity", &inventory.data_sensitivity),
    ]
}

/// A device without its inventory. This has no secrets and cannot fail, so it can be returned in an
/// incident whatever the state of the audit log.
pub(super) fn unopened(call: &RequestContext, record: &DeviceRecord) -> proto::Device {
    let order = call
        .node
        .replica
        .read(|index| index.containment(&record.device_id));
    with_order(record, order)
}

/// A device without its inventory, with its containment order.
pub(super) fn with_order(record: &DeviceRecord, order: ContainmentRecord) -> proto::Device {
    proto::Device {
        device_id: record.device_id.clone(),
        inventory: None,
        state: device_state(record).into(),
        key_id: Bytes::copy_from_slice(record.key_id.as_bytes()),
        gateway: record.gateway.clone(),
        enrolled_ms: record.enrolled_ms,
        revision: record.revision + order.revision,
        offline_allowance_s: order.allowance_s,
        no_offline_limit: !order.has_limit(),
        containment: Some(containment(order)),
        traits: None,
    }
}

/// A device without its inventory, with its traits. This cannot fail either.
fn for_gateway(node: &NodeContext, record: &DeviceRecord) -> proto::Device {
    let id = &record.device_id;
    // In one read: whoever acknowledges the epoch confirms the end of plain text with it.
    let read = |index: &Index| (index.containment(id), index.has_plain_text_order(id));
    let (order, has_plain_text_order) = node.replica.read(read);

    let criticality = match criticality::of(node, record) {
        Criticality::LifeSupport => proto::Criticality::LifeSupport,
        Criticality::Unknown => proto::Criticality::Unspecified,
        Criticality::Other => proto::Criticality::Other,
    };
    proto::Device {
        traits: Some(proto::DeviceTraits {
            criticality: criticality.into(),
            has_plain_text_order,
        }),
        ..with_order(record, order)
    }
}

/// The message to watchers about a device, without its inventory.
pub(crate) fn device_changed(
    node: &NodeContext,
    record: &DeviceRecord,
    watcher: Role,
) -> proto::DeviceChanged {
    let device = for_gateway(node, record);
    proto::DeviceChanged {
        device_id: device.device_id,
        state: device.state,
        revision: device.revision,
        offline_allowance_s: device.offline_allowance_s,
        no_offline_limit: device.no_offline_limit,
        containment: device.containment,
        gateway: device.gateway,
        traits: device.traits.filter(|_| watcher == Role::Gateway),
    }
}

fn device_state(record: &DeviceRecord) -> proto::DeviceState {
    match record.state {
        DeviceState::Active => proto::DeviceState::Active,
        DeviceState::Revoked => proto::DeviceState::Revoked,
    }
}

pub(super) fn containment(order: ContainmentRecord) -> proto::Containment {
    let level = match order.level {
        ContainLevel::None => proto::ContainLevel::None,
        ContainLevel::Observe => proto::ContainLevel::Observe,
        ContainLevel::Restrict => proto::ContainLevel::Restrict,
        ContainLevel::Isolate => proto::ContainLevel::Isolate,
        ContainLevel::Revoke => proto::ContainLevel::Revoke,
    };
    proto::Containment {
        level: level.into(),
        settled: order.is_settled(),
        services: order.services,
        epoch: order.epoch,
        ordered_ms: order.ordered_ms,
        by: order.by,
        case_id: order.case_id,
    }
}

const FIELD_BYTES_MAX: usize = 256;
