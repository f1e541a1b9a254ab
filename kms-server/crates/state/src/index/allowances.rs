//! Reads of offline allowances.

use crate::{ALLOWANCE_DEFAULT_S, Index, Record, RecordId};

impl Index {
    /// The allowance of devices without one of their own, in seconds.
    pub fn default_allowance_s(&self) -> u32 {
        match self.get(&RecordId::DefaultAllowance) {
            Some(Record::DefaultAllowance(seconds)) => *seconds,
            Some(_) | None => ALLOWANCE_DEFAULT_S,
        }
    }

    /// Whether the device is marked as having an allowance of its own. Choices from before 0.5.0
    /// are not marked until the default changes.
    pub(crate) fn has_own_allowance(&self, device_id: &str) -> bool {
        let id = RecordId::OwnAllowance(device_id.to_owned());
        self.get(&id).is_some()
    }
}
