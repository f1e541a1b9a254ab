//! Containment orders for devices, and how gateways execute them.

use common::case_id::RETIRED;
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::names::{is_case_id, is_service};
use crate::{
    ContainLevel, ContainmentRecord, DeviceRecord, DeviceState, FORMAT_ROUTES, IdentityState,
    Outcome, Record, RecordId, Refusal, Role,
};

/// A gateway confirms that it forwards nothing for the device that the order forbids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcknowledgeContainment {
    /// Which gateway; its id is its certificate's.
    pub gateway_id: String,
    pub device_id: String,
    pub epoch: u64,
}

impl AcknowledgeContainment {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let device = context.index.device(&self.device_id);
        device.ok_or(Refusal::DeviceNotFound)?;
        let gateway = context.index.identity(Role::Gateway, &self.gateway_id);
        match gateway.map(|gateway| gateway.state) {
            Some(IdentityState::Active) => {}
            Some(IdentityState::Revoked) => return Err(Refusal::IdentityRevoked),
            None => return Err(Refusal::IdentityNotFound),
        }
        // An order that does not exist yet cannot be acknowledged.
        if self.epoch > context.index.containment(&self.device_id).epoch {
            return Err(Refusal::EpochUnknown);
        }
        let former = context
            .index
            .acknowledged(&self.device_id, &self.gateway_id);
        // This record speaks for the whole gateway, which one of several hosts cannot.
        let is_cloned = context.index.gateway_runs(&self.gateway_id).is_cloned();
        if self.epoch > former && !is_cloned {
            let id = RecordId::Acknowledgement(self.device_id.clone(), self.gateway_id.clone());
            context.writes.put(id, Record::Acknowledgement(self.epoch));
        }
        Ok(Outcome::ContainmentAcknowledged)
    }
}

pub const SERVICES_MAX: usize = 32;

/// An order, which replaces the previous one; level none releases the device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderContainment {
    pub device_id: String,
    pub level: ContainLevel,
    /// At level restrict, and only there: the services that its flows may still reach.
    pub services: Vec<String>,
    /// The case it belongs to, or empty.
    pub case_id: String,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

impl OrderContainment {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let device = context.index.device(&self.device_id);
        let device = device.ok_or(Refusal::DeviceNotFound)?;
        self.check()?;
        let former = context.index.containment(&self.device_id);
        let revoked = former.level == ContainLevel::Revoke;
        if revoked && self.level != ContainLevel::Revoke {
            return Err(Refusal::DeviceRevoked);
        }
        if revoked && self.replaces_retirement(context, &former) {
            let has_history = context.index.format_version() >= FORMAT_FORMER_ORDERS;
            let order = ContainmentRecord {
                ordered_ms: if has_history {
                    context.now_ms
                } else {
                    former.ordered_ms
                },
                by: self.by.clone(),
                case_id: self.case_id.clone(),
                revision: former.revision + 1,
                ..former.clone()
            };
            replace_order(context, order);
        }
        // The same order again changes nothing, so that waiting for gateways does not start again.
        if !revoked && !self.is_same_order(&former) {
            if self.level == ContainLevel::Revoke {
                revoke(context, device);
            }
            let order = ContainmentRecord {
                level: self.level,
                services: self.services.clone(),
                epoch: former.epoch + 1,
                ordered_ms: context.now_ms,
                by: self.by.clone(),
                case_id: self.case_id.clone(),
                revision: former.revision + 1,
                ..former
            };
            replace_order(context, order);
        }
        Ok(Outcome::ContainmentOrdered)
    }

    /// Whether it gives back something that the present order took away. A release always counts as
    /// that.
    pub fn allows_more(&self, present: &ContainmentRecord) -> bool {
        let opens = |service| !present.services.contains(service);
        self.level == ContainLevel::None
            || self.level < present.level
            || (self.level == present.level && self.services.iter().any(opens))
    }

    /// A retired device that is revoked can no longer be enrolled anew without a release.
    fn replaces_retirement(&self, context: &ApplyContext<'_>, former: &ContainmentRecord) -> bool {
        context.index.format_version() >= FORMAT_ROUTES
            && former.case_id == RETIRED
            && self.case_id != RETIRED
    }

    fn check(&self) -> Result<(), Refusal> {
        let services = match self.level {
            ContainLevel::Restrict => 1..=SERVICES_MAX,
            ContainLevel::None
            | ContainLevel::Observe
            | ContainLevel::Isolate
            | ContainLevel::Revoke => 0..=0,
        };
        let named = self.services.iter().all(|service| is_service(service));
        let allowed = services.contains(&self.services.len()) && named && is_case_id(&self.case_id);
        allowed.then_some(()).ok_or(Refusal::NameInvalid)
    }

    fn is_same_order(&self, former: &ContainmentRecord) -> bool {
        let same_case = self.case_id.is_empty() || self.case_id == former.case_id;
        self.level == former.level && self.services == former.services && same_case
    }
}

/// An order that was permitted because it gives nothing back. If a stricter one is applied first,
/// this one would be a release, so the leader must decide it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TightenContainment {
    pub order: OrderContainment,
}

impl TightenContainment {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let present = context.index.containment(&self.order.device_id);
        if self.order.allows_more(&present) {
            return Err(Refusal::Conflict);
        }
        self.order.apply(context)
    }
}

/// Stores an order or a release, and adds the one that it replaces to the device's history.
pub(super) fn replace_order(context: &mut ApplyContext<'_>, order: ContainmentRecord) {
    let mut former = context.index.containment_history(&order.device_id);
    if !former.is_empty() && context.index.format_version() >= FORMAT_FORMER_ORDERS {
        former.drain(..former.len().saturating_sub(FORMER_ORDERS_MAX));
        let id = RecordId::FormerOrders(order.device_id.clone());
        context.writes.put(id, Record::FormerOrders(former));
    }
    let id = RecordId::Containment(order.device_id.clone());
    context.writes.put(id, Record::Containment(Box::new(order)));
}

/// From this format on, replaced orders are stored.
const FORMAT_FORMER_ORDERS: u32 = 12;
/// For each device. The audit log has the older ones.
const FORMER_ORDERS_MAX: usize = 31;

/// Revokes a device's identity and its right to new data keys. What was sealed under its key
/// remains readable for those who may use the key.
fn revoke(context: &mut ApplyContext<'_>, device: &DeviceRecord) {
    if let Some(identity) = context.index.identity(Role::Device, &device.device_id) {
        let mut identity = identity.clone();
        identity.state = IdentityState::Revoked;
        let id = RecordId::Identity(Role::Device, device.device_id.clone());
        context.writes.put(id, Record::Identity(identity));
    }
    context.counters.identity_epoch += 1;
    if let Some(key) = context.index.key(&device.key_id) {
        let mut key = key.clone();
        key.revision += 1;
        key.epoch += 1;
        let id = RecordId::Key(device.key_id);
        context.writes.put(id, Record::Key(key));
    }
    let mut device = device.clone();
    device.state = DeviceState::Revoked;
    let id = RecordId::Device(device.device_id.clone());
    context.writes.put(id, Record::Device(Box::new(device)));
}

/// Every gateway has acknowledged this epoch, or could forward no longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleContainment {
    pub device_id: String,
    /// Of its containment; an older one settles nothing.
    pub epoch: u64,
}

impl SettleContainment {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let former = context.index.containment(&self.device_id);
        if former.epoch == self.epoch && !former.is_settled() {
            super::groups::settle(context, &self.device_id, self.epoch);
            let order = ContainmentRecord {
                settled_epoch: former.epoch,
                allowance_held_s: former.allowance_s,
                revision: former.revision + 1,
                ..former
            };
            let id = RecordId::Containment(self.device_id.clone());
            context.writes.put(id, Record::Containment(Box::new(order)));
        }
        Ok(Outcome::ContainmentSettled)
    }
}
