//! Devices that state the same hardware number.

use collector_api::fact::HL7_EUI64;
use collector_api::v1::{Fact, FactsSeen};

use super::*;
use crate::summary::Summaries;
use crate::vendors::Vendors;

impl Site {
    fn with_three_pumps() -> Self {
        let mut site = Self::new();
        let first = site.view.devices["pump-1"].clone();
        let others = ["pump-2", "pump-3"].map(|id| (id.to_owned(), first.clone()));
        Arc::make_mut(&mut site.view.devices).extend(others);
        site
    }

    /// Sends one report, and returns the devices that it makes duplicates.
    fn state_hardware(&mut self, stated: &[(&str, &str)]) -> Vec<String> {
        self.now_ms += HOUR_MS;
        let first = (self.now_ms - START_MS) / HOUR_MS * 10;
        let records = (first..).zip(stated).map(|(sequence, (id, value))| {
            let facts = vec![Fact {
                name: HL7_EUI64.to_owned(),
                value: (*value).to_owned(),
            }];
            Record {
                device_id: (*id).to_owned(),
                ..record(sequence, self.now_ms, Content::Facts(FactsSeen { facts }))
            }
        });
        let records: Vec<_> = records.collect();
        let known = self.events(EventKind::DuplicateHardware).len();
        assert_eq!(self.report("edge-1", &records).ignored, 0);
        let events = self.events(EventKind::DuplicateHardware).into_iter();
        events.skip(known).map(|event| event.device_id).collect()
    }

    fn same_hardware_as(&self, id: &str) -> Vec<String> {
        let vendors = Vendors::default();
        let summaries = Summaries::new(&self.observations, &self.view, &vendors, self.now_ms);
        summaries.describe(id).device.unwrap().same_hardware_as
    }
}

const ONE: &str = "00A037009B077696";
const OTHER: &str = "00A037009B077697";

// Mutation: the index is empty after a start, or keeps the former value of a device.
#[test]
fn only_current_numbers_are_compared_also_after_a_restart() {
    let mut site = Site::with_three_pumps();
    assert!(site.state_hardware(&[("pump-1", ONE)]).is_empty());
    let mut site = site.restart();
    let both = site.state_hardware(&[("pump-2", ONE)]);
    assert_eq!(both, ["pump-1", "pump-2"]);
    assert_eq!(site.same_hardware_as("pump-1"), ["pump-2"]);

    let swapped = site.state_hardware(&[("pump-2", OTHER), ("pump-3", ONE)]);
    assert_eq!(swapped, ["pump-1", "pump-3"]);
    assert_eq!(site.same_hardware_as("pump-1"), ["pump-3"]);
    assert!(site.same_hardware_as("pump-2").is_empty());
}

// Mutation: the index keeps a device that has expired.
#[test]
fn a_revoked_or_expired_device_is_no_duplicate() {
    let mut site = Site::with_three_pumps();
    site.state_hardware(&[("pump-1", ONE), ("pump-2", ONE), ("pump-3", ONE)]);
    assert_eq!(site.same_hardware_as("pump-1"), ["pump-2", "pump-3"]);

    let devices = Arc::make_mut(&mut site.view.devices);
    devices.get_mut("pump-2").unwrap().is_revoked = true;
    assert_eq!(site.same_hardware_as("pump-1"), ["pump-3"]);
    assert!(site.same_hardware_as("pump-2").is_empty());

    let mut changes = Changes::to(&site.observations);
    changes.removed_devices.push("pump-3".to_owned());
    site.commit(changes);
    assert!(site.same_hardware_as("pump-1").is_empty());
}
