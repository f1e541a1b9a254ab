//! EnrollDevice and MoveDevice. A device is enrolled together with its key, in one command.

use common::case_id::RETIRED;
use common::reason::Reason;
use envelope::id::{KeyId, KeyVersion};
use ward_proto::admin::v1::{
    EnrollDeviceRequest, EnrollDeviceResponse, MoveDeviceRequest, MoveDeviceResponse,
};

use super::{allowances, reads, resource};
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::member_scope;
use crate::api::propose::{OnConflict, WriteIntent, execute};
use crate::api::request::RequestContext;
use crate::policy::{Action, Authorized, DeviceRef, RequestAttributes, Resource};
use crate::state::commands::{
    Command, CreateKey, EnrollDevice, MoveDevice, ReenrollDevice, RotateKey,
};
use crate::state::{DeviceState, GatewayRole, KeyRecord, KeyType, Refusal};

pub(crate) async fn enroll(
    call: &RequestContext,
    request: EnrollDeviceRequest,
) -> Result<EnrollDeviceResponse, ApiError> {
    let action = Action::EnrollDevice;
    check_id(&request.device_id)?;
    if !request.gateway.is_empty() {
        check_id(&request.gateway)?;
    }
    allowances::for_command(call, request.offline_allowance_s)?;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), &request.device_id);
    record.order = request.anew.then(|| "anew".to_owned());
    let key_id = KeyId::random();
    let decide = |_barrier: &_| {
        if request.anew {
            decide_replacement(call, &request)
        } else {
            decide_enrollment(call, &request, key_id)
                .map(|(authorized, command)| (authorized, Command::EnrollDevice(command)))
        }
    };
    let made = execute(call, &intent, OnConflict::Refuse, record, decide).await?;
    let device = resource::of(call, &request.device_id);
    Ok(EnrollDeviceResponse {
        device: Some(reads::opened(call, device.record()?)?),
        applied: convert::applied(made.index),
    })
}

/// The device as policies see it, at its future gateway.
fn enrolled_resource(request: &EnrollDeviceRequest) -> Resource<'_> {
    Resource::Device(DeviceRef {
        id: &request.device_id,
        gateway: (!request.gateway.is_empty()).then_some(request.gateway.as_str()),
    })
}

/// Enrols a device in place of a revoked one, whose key gets another version. That ends the
/// revocation, so the caller must also be permitted to release the device, unless it was retired.
fn decide_replacement(
    call: &RequestContext,
    request: &EnrollDeviceRequest,
) -> Result<(Authorized, Command), ApiError> {
    let authorized = call.authorize(
        Action::EnrollDevice,
        enrolled_resource(request),
        RequestAttributes::None,
    )?;
    check_gateway(call, &request.gateway)?;
    let id = &request.device_id;
    // The release is of the revoked device, at its own gateway.
    let revoked = resource::of(call, id);
    let order = call.node.replica.read(|index| index.containment(id));
    if order.case_id != RETIRED {
        drop(call.authorize(
            Action::ReleaseDevice,
            revoked.as_resource(),
            RequestAttributes::None,
        )?);
    }
    let found = call.node.replica.read(|index| {
        let device = index.device(id)?.clone();
        let key = index.key(&device.key_id)?.clone();
        Some((device, key))
    });
    let (device, key) = found.ok_or(Refusal::DeviceNotFound)?;
    if device.state != DeviceState::Revoked {
        return Err(Refusal::DeviceExists.into());
    }
    let fields = request.inventory.clone().unwrap_or_default();
    let revision = device.sealed.revision + 1;
    let rotation = next_key(call, &key)?;
    let sealed_inventory = reads::seal(call, id, rotation.key_id, &fields, revision)?;
    let command = ReenrollDevice {
        device_id: id.clone(),
        gateway: request.gateway.clone(),
        sealed_inventory,
        rotation,
        offline_allowance_s: allowances::for_command(call, request.offline_allowance_s)?,
        by: call.caller.id.to_string(),
    };
    Ok((authorized, Command::ReenrollDevice(Box::new(command))))
}

/// Makes the next version of a device's key, or a new key in place of a destroyed one.
fn next_key(call: &RequestContext, key: &KeyRecord) -> Result<RotateKey, ApiError> {
    let (key_id, version) = call.node.replica.read(|index| {
        if index.is_key_replaceable(key.key_id) {
            return Ok((KeyId::random(), 1));
        }
        let Some(destruction) = index.destruction(key.key_id, 0) else {
            return Ok((
                key.key_id,
                index.next_key_version(key).ok_or(Refusal::TooLarge)?,
            ));
        };
        let message = match destruction.deletion {
            Some(_) => "the device's key is destroyed; upgrade all nodes, or use another id",
            None => "the device's key is to be destroyed; cancel that, wait, or use another id",
        };
        Err(ApiError::new(Reason::KeyDisabled, message))
    })?;
    let crypto = &call.node.crypto;
    let now_ms = sys::clock::wall_ms();
    let key_type = KeyType::default();
    let next = KeyVersion(version);
    let made = crypto.new_key_version(key_type, key_id, next, &key.name, now_ms)?;
    Ok(RotateKey {
        key_id,
        expected_revision: key.revision,
        version,
        sealed: made.sealed,
    })
}

/// Authorizes the enrolment of a new device, and makes its key.
pub(crate) fn decide_enrollment(
    call: &RequestContext,
    request: &EnrollDeviceRequest,
    key_id: KeyId,
) -> Result<(Authorized, EnrollDevice), ApiError> {
    let authorized = call.authorize(
        Action::EnrollDevice,
        enrolled_resource(request),
        RequestAttributes::None,
    )?;
    check_gateway(call, &request.gateway)?;
    let fields = request.inventory.clone().unwrap_or_default();
    let sealed_inventory = reads::seal(call, &request.device_id, key_id, &fields, 1)?;
    let name = format!("device/{}", request.device_id);
    let crypto = &call.node.crypto;
    let now_ms = sys::clock::wall_ms();
    let key_type = KeyType::default();
    let first = KeyVersion(1);
    let made = crypto.new_key_version(key_type, key_id, first, &name, now_ms)?;
    let command = EnrollDevice {
        device_id: request.device_id.clone(),
        gateway: request.gateway.clone(),
        sealed_inventory,
        offline_allowance_s: allowances::for_command(call, request.offline_allowance_s)?,
        key: CreateKey {
            key_id,
            sealed: made.sealed,
            name,
        },
    };
    Ok((authorized, command))
}

/// Serves MoveDevice. The caller must be permitted to enrol devices at both gateways.
pub(crate) async fn move_to(
    call: &RequestContext,
    request: MoveDeviceRequest,
) -> Result<MoveDeviceResponse, ApiError> {
    check_id(&request.device_id)?;
    if !request.gateway.is_empty() {
        check_id(&request.gateway)?;
    }
    let device_id = &request.device_id;
    let gateway = &request.gateway;
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let mut record = call.record(VERB, device_id);
    record.order = Some(format!("gateway={gateway}"));
    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let (authorized, command) = decide_move(call, device_id, gateway)?;
        Ok((authorized, Command::MoveDevice(command)))
    })
    .await?;
    let device = resource::of(call, device_id);
    Ok(MoveDeviceResponse {
        device: Some(reads::unopened(call, device.record()?)),
        applied: convert::applied(made.index),
    })
}

/// Authorizes a move at both gateways.
pub(crate) fn decide_move(
    call: &RequestContext,
    device_id: &str,
    gateway: &str,
) -> Result<(Authorized, MoveDevice), ApiError> {
    let resource = Resource::Device(DeviceRef {
        id: device_id,
        gateway: (!gateway.is_empty()).then_some(gateway),
    });
    let authorized = call.authorize(Action::EnrollDevice, resource, RequestAttributes::None)?;
    let present = resource::of(call, device_id);
    drop(call.authorize(
        Action::EnrollDevice,
        present.as_resource(),
        RequestAttributes::None,
    )?);
    check_gateway(call, gateway)?;
    let moves_reverse_routes = call.node.replica.read(|index| {
        let mut routes = index.reverse_routes(Some(device_id));
        !gateway.is_empty() && routes.any(|(_, route)| route.edge != gateway)
    });
    if moves_reverse_routes {
        drop(call.authorize_on_cluster(Action::PutReverseRoutes)?);
    }
    let command = MoveDevice {
        device_id: device_id.to_owned(),
        gateway: gateway.to_owned(),
    };
    Ok((authorized, command))
}

fn check_gateway(call: &RequestContext, name: &str) -> Result<(), ApiError> {
    let replica = &call.node.replica;
    if replica.read(|index| index.gateway_role(name)) == Some(GatewayRole::Core) {
        let message = format!("{name} is a core gateway: name the device's edge gateway");
        return Err(ApiError::invalid(message));
    }

    let checked = replica.read(|index| member_scope::check_name(index, name));
    checked.map_err(|error| ApiError::invalid(error.to_string()))
}

const VERB: &str = "MoveDevice";
