//! For how long gateways without the KMS serve a device: its own choice, or the cluster's default
//! (ADR 0108). The device's [`ContainmentRecord`] always has the result.

use common::offline_allowance::{MAX_S, NO_LIMIT_S};
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::{
    ALLOWANCE_OF_CLUSTER, ContainLevel, ContainmentRecord, FORMAT_NO_LIMIT, Outcome, Record,
    RecordId, Refusal,
};

/// A device's allowance from now on. A gateway acts on the former one until it has acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetOfflineAllowance {
    pub device_id: String,
    /// At most [`MAX_S`], or [`NO_LIMIT_S`], or [`ALLOWANCE_OF_CLUSTER`].
    pub allowance_s: u32,
}

impl SetOfflineAllowance {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let device = context.index.device(&self.device_id);
        device.ok_or(Refusal::DeviceNotFound)?;
        let allowance_s = choose(context, &self.device_id, self.allowance_s)?;

        let former = context.index.containment(&self.device_id);
        if former.level == ContainLevel::Revoke {
            return Err(Refusal::DeviceRevoked);
        }
        // The wait for an order counts on the allowances that gateways held when it was given.
        let is_pending = former.level != ContainLevel::None && !former.is_settled();
        if is_pending && allowance_s != NO_LIMIT_S {
            return Err(Refusal::ContainmentPending);
        }

        if former.allowance_s != allowance_s {
            let id = RecordId::Containment(self.device_id.clone());
            context.writes.put(id, with_allowance(former, allowance_s));
        }
        Ok(Outcome::OfflineAllowanceSet)
    }
}

/// The allowance of all present and future devices without one of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetDefaultAllowance {
    /// At most [`MAX_S`], or [`NO_LIMIT_S`].
    pub allowance_s: u32,
}

impl SetDefaultAllowance {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.allowance_s > MAX_S && self.allowance_s != NO_LIMIT_S {
            return Err(Refusal::TooLarge);
        }
        let index = context.index;
        let former_default_s = index.default_allowance_s();
        if former_default_s == self.allowance_s {
            return Ok(Outcome::OfflineAllowanceSet);
        }

        let writes = &mut context.writes;
        let default = Record::DefaultAllowance(self.allowance_s);
        writes.put_new(RecordId::DefaultAllowance, default);

        for device in index.devices("") {
            let id = device.device_id.clone();
            let former = index.containment(&id);
            if index.has_own_allowance(&id) || former.level == ContainLevel::Revoke {
                continue;
            }

            if former.allowance_s == former_default_s {
                let order = with_allowance(former, self.allowance_s);
                writes.put_new(RecordId::Containment(id), order);
            } else {
                // It was chosen before 0.5.0, and may be equal to a later default.
                writes.put_new(RecordId::OwnAllowance(id), Record::OwnAllowance);
            }
        }
        Ok(Outcome::OfflineAllowanceSet)
    }
}

/// Records whether a device follows the default, and returns the allowance that `chosen` stands
/// for.
pub(super) fn choose(
    context: &mut ApplyContext<'_>,
    device_id: &str,
    chosen: u32,
) -> Result<u32, Refusal> {
    let index = context.index;
    if index.format_version() < FORMAT_NO_LIMIT {
        return (chosen <= MAX_S).then_some(chosen).ok_or(Refusal::TooLarge);
    }

    let mark = RecordId::OwnAllowance(device_id.to_owned());
    match chosen {
        ALLOWANCE_OF_CLUSTER => {
            if index.has_own_allowance(device_id) {
                context.writes.remove(mark);
            }
            Ok(index.default_allowance_s())
        }
        0..=MAX_S | NO_LIMIT_S => {
            context.writes.put(mark, Record::OwnAllowance);
            Ok(chosen)
        }
        _ => Err(Refusal::TooLarge),
    }
}

fn with_allowance(former: ContainmentRecord, allowance_s: u32) -> Record {
    // A limit holds only once gateways have acknowledged it. Lifting it needs no acknowledgement,
    // so an order that is complete stays so.
    let needs_acknowledgement = allowance_s != NO_LIMIT_S;

    Record::Containment(Box::new(ContainmentRecord {
        epoch: former.epoch + u64::from(needs_acknowledgement),
        allowance_s,
        allowance_held_s: former.allowance_held_s.max(allowance_s),
        revision: former.revision + 1,
        ..former
    }))
}
