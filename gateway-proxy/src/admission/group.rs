//! The edge group of this gateway, and which devices it makes this gateway's own. The group comes
//! with each lease, and is saved with it.

use std::sync::{MutexGuard, PoisonError};

use common::ids::DeviceId;

use super::DeviceTable;

impl DeviceTable {
    /// The group of this gateway; `None` also before its first lease.
    pub fn group(&self) -> Option<String> {
        self.lock_group().clone()
    }

    /// To be called before the lease that names the group is used. Returns whether it has changed.
    pub fn set_group(&self, group: Option<String>) -> bool {
        let mut current = self.lock_group();
        let is_changed = *current != group;
        *current = group;
        is_changed
    }

    /// Whether the device is known not to be one of this edge, which has the id `own`.
    pub(crate) fn is_elsewhere(&self, device: &DeviceId, own: &str) -> bool {
        // The devices may arrive before the first lease, and so before the group.
        if !self.lease().was_granted() {
            return false;
        }
        let group = self.group();
        match self.containment(device).and_then(|it| it.gateway) {
            Some(edge) => edge != own && Some(edge) != group,
            // A member serves no unassigned device, and does not see those of other groups.
            None => group.is_some(),
        }
    }

    fn lock_group(&self) -> MutexGuard<'_, Option<String>> {
        self.0.group.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::admission::ContainmentState;

    #[test]
    fn an_edge_serves_the_devices_of_its_id_and_of_its_group() {
        let table = DeviceTable::default();
        for (device, edge) in [
            ("own", Some("edge-1b")),
            ("shared", Some("edge-1")),
            ("foreign", Some("edge-2")),
            ("unassigned", None),
        ] {
            let containment = ContainmentState {
                gateway: edge.map(str::to_owned),
                ..ContainmentState::default()
            };
            table.apply(&device.parse().unwrap(), containment);
        }
        let elsewhere = || {
            let mut all = vec!["own", "shared", "foreign", "unassigned", "unknown"];
            all.retain(|device| table.is_elsewhere(&device.parse().unwrap(), "edge-1b"));
            all
        };
        assert!(elsewhere().is_empty(), "the group is not known yet");
        table.lease().extend(Duration::from_secs(1));
        assert_eq!(elsewhere(), ["shared", "foreign"]);
        assert!(table.set_group(Some("edge-1".to_owned())));
        assert_eq!(elsewhere(), ["foreign", "unassigned", "unknown"]);
        assert!(!table.set_group(Some("edge-1".to_owned())));
    }
}
