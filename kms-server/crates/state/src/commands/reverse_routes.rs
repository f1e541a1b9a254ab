//! Changes of reverse routes. They share the revision of all routes, which the leader has checked
//! them at.

use serde::{Deserialize, Serialize};

use super::devices::EnrollDevice;
use super::reverse_records::write;
use super::routes::ChangedEntry;
use crate::context::ApplyContext;
use crate::{DeviceState, EntryRecord, Outcome, Refusal};

/// A reverse route that is stored or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeReverseRoute {
    /// The revision of all routes that this was checked against.
    pub checked_revision: u64,
    pub entry: ChangedEntry,
    /// Its device, if that is not enrolled yet.
    pub enroll: Option<EnrollDevice>,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

impl ChangeReverseRoute {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let ChangedEntry { key, edge, message } = &self.entry;
        let has_device_changed = index.device(&key.device_id).is_some_and(|device| {
            let is_elsewhere = !device.gateway.is_empty() && device.gateway != *edge;
            self.enroll.is_some() || is_elsewhere || device.state == DeviceState::Revoked
        });
        if index.routes_revision() != self.checked_revision
            || (has_device_changed && !message.is_empty())
        {
            return Err(Refusal::Conflict);
        }
        if let Some(device) = &self.enroll {
            device.apply(context)?;
        }
        let record = (!message.is_empty()).then(|| EntryRecord {
            edge: edge.clone(),
            message: message.clone(),
            revision: 0,
            changed_ms: context.now_ms,
            by: self.by.clone(),
        });
        Ok(Outcome::RoutesChanged {
            revision: write(context, key, record),
            enrolled: u32::from(self.enroll.is_some()),
        })
    }
}
