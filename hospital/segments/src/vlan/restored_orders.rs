//! A restore brings back isolations that have ended since the backup. Their devices may serve
//! patients again, so a RADIUS host that has seen the end begins no quarantine for them.

use std::collections::{BTreeMap, BTreeSet};

use kms_client::model::{ContainLevel, Containment, Device};
use serde::{Deserialize, Serialize};

use super::quarantine::Quarantine;

/// The last order of each device, if that is below an isolation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedOrders(BTreeMap<String, End>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct End {
    epoch: u64,
    ordered_ms: u64,
    /// The time of the earlier order that a restore has brought back.
    restored_ms: Option<u64>,
}

impl EndedOrders {
    /// Notes the cluster's orders, and leaves out the quarantines of those that have come back.
    pub fn update(&mut self, devices: &[Device], quarantines: &mut [Quarantine]) {
        let mut known = std::mem::take(&mut self.0);
        let mut restored = BTreeSet::new();

        for Device {
            id,
            containment: order,
            ..
        } in devices
        {
            let end = match known.remove(id).filter(|end| end.follows(order)) {
                Some(end) => {
                    restored.insert(id);
                    End {
                        restored_ms: Some(order.ordered_ms),
                        ..end
                    }
                }
                None if order.ordered_ms != 0 && order.level < ContainLevel::Isolate => End {
                    epoch: order.epoch,
                    ordered_ms: order.ordered_ms,
                    restored_ms: None,
                },
                None => continue,
            };
            self.0.insert(id.clone(), end);
        }

        for quarantine in quarantines {
            let id = &quarantine.device;
            if restored.contains(id) {
                quarantine.left_out = format!(
                    "a restore has brought back an order that had ended. Run `ward device release \
                     {id}`, and contain it again if that is needed"
                );
            }
        }
    }
}

impl End {
    /// A clock can go back, and an epoch grows also without an order, so neither suffices.
    fn follows(&self, order: &Containment) -> bool {
        let is_known = self.restored_ms == Some(order.ordered_ms);

        is_known || (order.ordered_ms < self.ordered_ms && order.epoch <= self.epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::super::sessions::Sessions;
    use super::super::testing::Hospital;
    use super::*;

    /// Whether the last of these orders, each with its epoch and time, quarantines the device.
    fn quarantines(orders: &[(ContainLevel, u64, u64)]) -> bool {
        let mut hospital = Hospital::new();
        hospital.site.documents.settings.value.quarantine_vlan = 666;
        hospital.enroll("pump", 1, "diagnostic", &[]);

        let mut ended = EndedOrders::default();
        let mut decided = Vec::new();
        for (level, epoch, ordered_ms) in orders {
            let order = &mut hospital.device("pump").containment;
            (order.level, order.epoch, order.ordered_ms) = (*level, *epoch, *ordered_ms);

            let site = &hospital.site;
            decided = site.quarantines(&hospital.assignments(), &Sessions::default());
            ended.update(&site.declared.devices, &mut decided);
        }
        decided[0].left_out.is_empty()
    }

    const ISOLATED: (ContainLevel, u64, u64) = (ContainLevel::Isolate, 1, 100);
    const RELEASED: (ContainLevel, u64, u64) = (ContainLevel::None, 2, 200);

    #[test]
    fn an_isolation_that_a_restore_brings_back_moves_no_device() {
        assert!(quarantines(&[ISOLATED]));
        assert!(!quarantines(&[ISOLATED, RELEASED, ISOLATED]));
        assert!(!quarantines(&[
            RELEASED,
            (ContainLevel::None, 0, 0),
            ISOLATED
        ]));

        let with_later_epoch = (ContainLevel::Isolate, 5, 100);
        assert!(!quarantines(&[RELEASED, ISOLATED, with_later_epoch]));
    }

    #[test]
    fn a_new_isolation_does_also_after_a_restore_or_with_a_clock_that_went_back() {
        assert!(quarantines(&[
            RELEASED,
            ISOLATED,
            (ContainLevel::Isolate, 2, 300)
        ]));
        assert!(quarantines(&[RELEASED, (ContainLevel::Isolate, 3, 50)]));
    }
}
