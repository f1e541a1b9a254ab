//! Reads the field `order` of an audit record, for the history of a device.
//!
//! The field is part of the audit format. In records about devices and routes it has these parts,
//! each optional: `LEVEL NAME=VALUE… approval/ID by operator/ID`.

use kms_client::model::ContainLevel;
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(transparent)]
pub(crate) struct Order(String);

impl Order {
    /// The level of a containment order.
    pub(crate) fn level(&self) -> Option<ContainLevel> {
        self.0.split(' ').next()?.parse().ok()
    }

    /// The first value with this name.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        let mut parts = self.0.split(' ');
        parts.find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
    }

    /// The id of the operator who has approved the change.
    pub(crate) fn approver(&self) -> Option<&str> {
        let (_, approver) = self.0.rsplit_once(" by operator/")?;
        Some(approver)
    }
}
