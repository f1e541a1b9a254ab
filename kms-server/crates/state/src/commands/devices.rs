//! Devices: enrolled with their key, enrolled again after a revocation, moved to another gateway.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

use super::incarnations::begin_next_of_device;
use super::keys::DEVICE_PREFIX;
use super::time::ordered_date_ms;
use super::{CreateKey, RotateKey, allowances, groups, sealed};
use crate::context::ApplyContext;
use crate::names::is_id;
use crate::{
    ALLOWANCE_DEFAULT_S, ContainLevel, ContainmentRecord, DeviceRecord, DeviceState, KeyRecord,
    KeyType, Outcome, Record, RecordId, RecordPath, Refusal,
};

/// A device and its key `device/<id>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnrollDevice {
    pub device_id: String,
    /// The edge gateway that acts on its behalf; empty means any.
    pub gateway: String,
    /// The inventory, a sealed record of revision 1.
    #[serde(with = "serde_bytes")]
    pub sealed_inventory: Vec<u8>,
    /// Its key; the name must be `device/<id>`.
    pub key: CreateKey,
    /// As in [`SetOfflineAllowance`](super::SetOfflineAllowance).
    pub offline_allowance_s: u32,
}

impl EnrollDevice {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let own_name = self.key.name.strip_prefix(DEVICE_PREFIX) == Some(&self.device_id);
        let gateway_allowed = self.gateway.is_empty() || is_id(&self.gateway);
        if !is_id(&self.device_id) || !own_name || !gateway_allowed {
            return Err(Refusal::NameInvalid);
        }
        if context.index.device(&self.device_id).is_some() {
            return Err(Refusal::DeviceExists);
        }
        let allowance_s = allowances::choose(context, &self.device_id, self.offline_allowance_s)?;
        let path = RecordPath::device(&self.device_id, self.key.key_id);
        let sealed = sealed::check_sealed(context.cluster_id, &path, None, &self.sealed_inventory)?;
        self.key.create(context, KeyType::default())?;
        if allowance_s != ALLOWANCE_DEFAULT_S {
            let initial = ContainmentRecord::initial(&self.device_id, allowance_s);
            let id = RecordId::Containment(self.device_id.clone());
            context
                .writes
                .put(id, Record::Containment(Box::new(initial)));
        }
        let enrolled_ms = ordered_date_ms(context);
        context.writes.put(
            RecordId::Device(self.device_id.clone()),
            Record::Device(Box::new(DeviceRecord {
                device_id: self.device_id.clone(),
                state: DeviceState::Active,
                key_id: self.key.key_id,
                gateway: self.gateway.clone(),
                enrolled_ms,
                revision: 1,
                sealed,
            })),
        );
        Ok(Outcome::DeviceEnrolled {
            key_id: self.key.key_id,
        })
    }
}

/// A device with the id of a revoked one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReenrollDevice {
    pub device_id: String,
    /// The edge gateway that acts on its behalf; empty means any.
    pub gateway: String,
    /// The inventory, a sealed record of the next revision.
    #[serde(with = "serde_bytes")]
    pub sealed_inventory: Vec<u8>,
    /// The next version of its key; version 1 of a new key if that is destroyed.
    pub rotation: RotateKey,
    /// As in [`SetOfflineAllowance`](super::SetOfflineAllowance).
    pub offline_allowance_s: u32,
    /// The SPIFFE URI of who enrols it.
    pub by: String,
}

impl ReenrollDevice {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let former = context.index.device(&self.device_id);
        let former = former.ok_or(Refusal::DeviceNotFound)?;
        if former.state != DeviceState::Revoked {
            return Err(Refusal::DeviceExists);
        }
        let key_id = self.rotation.key_id;
        if key_id != former.key_id && !context.index.is_key_replaceable(former.key_id) {
            return Err(Refusal::RecordUnfit);
        }
        if !self.gateway.is_empty() && !is_id(&self.gateway) {
            return Err(Refusal::NameInvalid);
        }
        let allowance_s = allowances::choose(context, &self.device_id, self.offline_allowance_s)?;
        let path = RecordPath::device(&self.device_id, key_id);
        let cluster_id = context.cluster_id;
        let record = &self.sealed_inventory;
        let sealed = sealed::check_sealed(cluster_id, &path, Some(&former.sealed), record)?;
        let device = DeviceRecord {
            state: DeviceState::Active,
            gateway: self.gateway.clone(),
            enrolled_ms: ordered_date_ms(context),
            key_id,
            revision: former.revision + 1,
            sealed,
            ..former.clone()
        };
        if key_id == former.key_id {
            self.rotation.apply(context)?;
        } else {
            self.replace_key(context, former.key_id)?;
        }
        self.release(context, allowance_s);
        groups::leave(context, former, &self.gateway);
        let id = RecordId::Device(self.device_id.clone());
        context.writes.put(id, Record::Device(Box::new(device)));
        super::reverse_records::follow_device(context, &self.device_id, &self.gateway);
        begin_next_of_device(context, &self.device_id);
        Ok(Outcome::DeviceEnrolled {
            key_id: self.rotation.key_id,
        })
    }

    /// Gives the name of a destroyed key to a new one. The former becomes `device/ID/KEY_ID`, so
    /// that its certificate can still be read.
    fn replace_key(&self, context: &mut ApplyContext<'_>, former_id: KeyId) -> Result<(), Refusal> {
        let former = context.index.key(&former_id).ok_or(Refusal::KeyNotFound)?;
        let key_id = self.rotation.key_id;
        if context.index.key(&key_id).is_some() {
            return Err(Refusal::IdExists);
        }
        let key = CreateKey {
            key_id,
            name: former.name.clone(),
            sealed: self.rotation.sealed.clone(),
        };
        key.insert(context, KeyType::default())?;
        let name = format!("{}/{former_id}", former.name);
        let renamed = KeyRecord {
            name: name.clone(),
            revision: former.revision + 1,
            ..former.clone()
        };
        let writes = &mut context.writes;
        writes.put(RecordId::Key(former_id), Record::Key(renamed));
        writes.put(RecordId::KeyName(name), Record::KeyName(former_id));
        Ok(())
    }

    /// Ends the order that revoked the former one, as a release does.
    fn release(&self, context: &mut ApplyContext<'_>, allowance_s: u32) {
        let former = context.index.containment(&self.device_id);
        let order = ContainmentRecord {
            level: ContainLevel::None,
            services: Vec::new(),
            epoch: former.epoch + 1,
            ordered_ms: context.now_ms,
            by: self.by.clone(),
            case_id: String::new(),
            allowance_s,
            allowance_held_s: former.allowance_held_s.max(allowance_s),
            revision: former.revision + 1,
            ..former
        };
        super::containment::replace_order(context, order);
    }
}

/// A device and the gateway that acts on its behalf from now on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveDevice {
    pub device_id: String,
    /// The edge gateway; empty means any.
    pub gateway: String,
}

impl MoveDevice {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut routes = context.index.routes_of(&self.device_id);
        if !self.gateway.is_empty() && routes.any(|(_, route)| route.edge != self.gateway) {
            return Err(Refusal::RoutedElsewhere);
        }
        let outcome = self.assign(context)?;
        super::reverse_records::follow_device(context, &self.device_id, &self.gateway);
        Ok(outcome)
    }

    /// Moves the device, wherever its routes are.
    pub(super) fn assign(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let device = context.index.device(&self.device_id);
        let mut device = device.ok_or(Refusal::DeviceNotFound)?.clone();
        if device.state == DeviceState::Revoked {
            return Err(Refusal::DeviceRevoked);
        }
        if !self.gateway.is_empty() && !context.index.is_served(&self.gateway) {
            return Err(Refusal::GatewayNotFound);
        }
        if device.gateway != self.gateway {
            groups::leave(context, &device, &self.gateway);
            self.gateway.clone_into(&mut device.gateway);
            device.revision += 1;
            let id = RecordId::Device(self.device_id.clone());
            context.writes.put(id, Record::Device(Box::new(device)));
            begin_next_of_device(context, &self.device_id);
        }
        Ok(Outcome::DeviceMoved)
    }
}
