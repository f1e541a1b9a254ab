//! Devices whose inventory is corrected, and devices that are taken out of service.

use common::case_id::RETIRED;
use serde::{Deserialize, Serialize};

use super::containment::OrderContainment;
use super::{reverse_records, routes_revision, sealed};
use crate::context::ApplyContext;
use crate::{ContainLevel, DeviceRecord, Outcome, Record, RecordId, RecordPath, Refusal};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateDevice {
    pub device_id: String,
    /// A sealed record of the next revision.
    #[serde(with = "serde_bytes")]
    pub sealed_inventory: Vec<u8>,
}

impl UpdateDevice {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let former = context.index.device(&self.device_id);
        let former = former.ok_or(Refusal::DeviceNotFound)?;
        let path = RecordPath::device(&self.device_id, former.key_id);
        let cluster_id = context.cluster_id;
        let record = &self.sealed_inventory;
        let device = DeviceRecord {
            sealed: sealed::check_sealed(cluster_id, &path, Some(&former.sealed), record)?,
            revision: former.revision + 1,
            ..former.clone()
        };
        let id = RecordId::Device(self.device_id.clone());
        context.writes.put(id, Record::Device(Box::new(device)));
        Ok(Outcome::Stored)
    }
}

/// A device that is revoked and loses its routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireDevice {
    pub device_id: String,
    /// The epoch of its containment when this was decided: retiring ends any order in force.
    pub expected_epoch: u64,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

impl RetireDevice {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        if index.containment(&self.device_id).epoch != self.expected_epoch {
            return Err(Refusal::Conflict);
        }
        let revocation = OrderContainment {
            device_id: self.device_id.clone(),
            level: ContainLevel::Revoke,
            services: Vec::new(),
            case_id: RETIRED.to_owned(),
            by: self.by.clone(),
        };
        let outcome = revocation.apply(context)?;
        for (key, _) in index.routes_of(&self.device_id) {
            context.writes.remove(RecordId::RouteEntry(key.clone()));
            routes_revision::next_revision(context);
        }
        reverse_records::remove_all(context, &self.device_id);
        Ok(outcome)
    }
}
