//! The entry of each MAC address.
//!
//! A less critical device follows its segment. A critical one has only a stored entry, so no change
//! of routes, segments or lists can move it.

use std::collections::{BTreeMap, BTreeSet};

use inventory::{Declared, needs_naming};
use kms_client::model::{Device, DeviceState};
use serde::{Deserialize, Serialize};

use super::documents::VlanDocuments;
use super::mac::Mac;
use super::membership::{Membership, SegmentIndex};
use crate::plan::declared_criticality;
use crate::sources::Sources;

/// The VLANs, apart from quarantines.
#[derive(Clone, Debug, Default)]
pub struct Assignments {
    /// The devices that are not retired, by id.
    pub devices: BTreeMap<String, Assignment>,
    pub entries: BTreeMap<Mac, Entry>,
    /// The devices that are declared with each address. A revoked one counts only if it is alone.
    owners: BTreeMap<Mac, BTreeSet<String>>,
    critical: BTreeSet<String>,
}

/// The VLAN of one device. Each number is 0 for none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Assignment {
    pub device: String,
    pub mac: Option<Mac>,
    /// Whether it is life support, or has no declared criticality.
    pub is_critical: bool,
    /// The segment that it belongs into, or empty.
    pub segment: String,
    /// Otherwise it is there by its address.
    pub is_by_model: bool,
    /// The VLAN that RADIUS servers give it.
    pub vlan: u32,
    /// The one that its segment assigns.
    pub due_vlan: u32,
    /// The one that its segment would assign after `ward vlan assign`.
    pub planned_vlan: u32,
    /// Why its segment cannot assign it one, or empty.
    pub problem: String,
}

/// What RADIUS servers answer for a MAC address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub device: String,
    /// 0 leaves it to the hospital's own rules.
    pub vlan: u32,
    pub segment: String,
    /// Otherwise it follows the declarations.
    pub is_stored: bool,
}

impl Assignments {
    #[must_use]
    pub fn new(documents: &VlanDocuments, declared: &Declared) -> Self {
        let devices = Vec::from_iter(declared.devices.iter().filter(|it| !it.is_retired()));
        let critical = devices
            .iter()
            .filter(|it| needs_naming(declared_criticality(it)));
        let mut assignments = Self {
            entries: stored_entries(documents, &devices),
            owners: owners(declared, &devices),
            critical: critical.map(|device| device.id.clone()).collect(),
            ..Self::default()
        };

        let segments = SegmentIndex::new(documents);
        let sources = Sources::of(declared);
        for device in devices {
            let own_sources = Vec::from_iter(sources.all(&device.id));
            let membership = segments.membership(device, &own_sources);

            let assignment = assignments.assignment(documents, device, membership);
            assignments.add(assignment);
        }
        assignments
    }

    /// 0 for none.
    #[must_use]
    pub fn vlan(&self, mac: &Mac) -> u32 {
        self.entries.get(mac).map_or(0, |entry| entry.vlan)
    }

    /// The devices that may have an address: those declared with it, and that of its entry.
    pub fn users(&self, mac: &Mac) -> impl Iterator<Item = &Assignment> + use<'_> {
        let owners = self.owners.get(mac).into_iter().flatten();
        let holder = self.entries.get(mac).map(|entry| &entry.device);

        let ids = BTreeSet::from_iter(owners.chain(holder));
        ids.into_iter().filter_map(|id| self.devices.get(id))
    }

    pub(crate) fn is_declared_for(&self, mac: &Mac, id: &str) -> bool {
        self.owners.get(mac).is_some_and(|ids| ids.contains(id))
    }

    /// Whether a device, when it is named, replaces the entry that another has left at its address.
    pub(super) fn may_take_over(&self, id: &str, holder: &str) -> bool {
        self.critical.contains(id) && !self.critical.contains(holder)
    }

    fn assignment(
        &self,
        documents: &VlanDocuments,
        device: &Device,
        membership: Membership<'_>,
    ) -> Assignment {
        let mut assignment = Assignment {
            device: device.id.clone(),
            mac: Mac::parse(declared_mac(device)),
            is_critical: self.critical.contains(&device.id),
            is_by_model: matches!(membership, Membership::ByModel(_)),
            ..Assignment::default()
        };

        match membership {
            Membership::ByAddress(name) | Membership::ByModel(name) => {
                name.clone_into(&mut assignment.segment);
                assignment.problem = self.mac_problem(device).unwrap_or_default();
            }
            Membership::Conflict(problem) => assignment.problem = problem,
            Membership::None => {}
        }

        if let Some(stored) = documents.segments.get(&assignment.segment)
            && assignment.problem.is_empty()
        {
            let assigned = documents.settings.value.segments.get(&assignment.segment);
            assignment.due_vlan = assigned.copied().unwrap_or(0);
            assignment.planned_vlan = stored.value.vlan;
        }
        assignment
    }

    fn mac_problem(&self, device: &Device) -> Option<String> {
        let Some(mac) = Mac::parse(declared_mac(device)) else {
            let problem = match declared_mac(device) {
                "" => "no MAC address is declared",
                _ => "its declared MAC address is not valid",
            };
            return Some(problem.to_owned());
        };

        let mut owners = self.owners.get(&mac).into_iter().flatten();
        if let Some(other) = owners.find(|id| **id != device.id) {
            return Some(format!("its MAC address is declared for {other} too"));
        }

        let holder = self.entries.get(&mac).map(|entry| &entry.device);
        let other = holder.filter(|id| **id != device.id && !self.may_take_over(&device.id, id))?;
        Some(format!("its MAC address still has the entry of {other}"))
    }

    fn add(&mut self, mut assignment: Assignment) {
        if let Some(mac) = &assignment.mac {
            if assignment.due_vlan != 0 && !assignment.is_critical {
                self.entries.entry(mac.clone()).or_insert_with(|| Entry {
                    device: assignment.device.clone(),
                    vlan: assignment.due_vlan,
                    segment: assignment.segment.clone(),
                    is_stored: false,
                });
            }
            assignment.vlan = self.vlan(mac);
        }

        self.devices.insert(assignment.device.clone(), assignment);
    }
}

fn declared_mac(device: &Device) -> &str {
    device.inventory.as_ref().map_or("", |it| it.mac.trim())
}

fn stored_entries(documents: &VlanDocuments, devices: &[&Device]) -> BTreeMap<Mac, Entry> {
    let ids = BTreeSet::from_iter(devices.iter().map(|device| &device.id));

    let stored = documents.entries.iter();
    let applying = stored.filter(|(_, stored)| ids.contains(&stored.value.device));
    let entries = applying.map(|(mac, stored)| {
        let entry = Entry {
            device: stored.value.device.clone(),
            vlan: stored.value.vlan,
            segment: stored.value.segment.clone(),
            is_stored: true,
        };
        (mac.clone(), entry)
    });
    entries.collect()
}

/// A revocation is final, so a cleaned device returns under another id with the same address.
fn owners(declared: &Declared, devices: &[&Device]) -> BTreeMap<Mac, BTreeSet<String>> {
    let mut revoked = BTreeMap::<_, BTreeSet<_>>::new();
    let mut in_service = BTreeMap::<_, BTreeSet<_>>::new();

    for device in devices {
        let owners = if device.state == DeviceState::Revoked {
            &mut revoked
        } else {
            &mut in_service
        };
        for mac in declared.macs(device).filter_map(|text| Mac::parse(&text)) {
            owners.entry(mac).or_default().insert(device.id.clone());
        }
    }

    revoked.extend(in_service);
    revoked
}

#[cfg(test)]
mod tests {
    use inventory::Field;

    use super::super::testing::{Hospital, mac};

    /// The VLAN or problem of a diagnostic device of the model P3, whose routes name `from`.
    fn outcome(from: &[&str]) -> String {
        let mut hospital = Hospital::new();
        hospital.segment("icu").models = vec!["acme p-3".to_owned()];
        hospital.enroll("pump", 1, "diagnostic", from);
        hospital.set("pump", Field::Vendor, "Acme");
        hospital.set("pump", Field::Model, "P3");
        hospital.assign("icu", &[]);
        hospital.assign("lab", &[]);

        let pump = hospital.assignment("pump");
        format!("{} {}", pump.vlan, pump.problem)
    }

    #[test]
    fn the_address_decides_and_the_model_only_without_one() {
        for (from, expected) in [
            (&["10.4.0.7"][..], "40 "),
            (&["10.4.0.64/26"], "40 "),
            (&["10.4.0.7", "fd00::7", "10.0.0.0/8"], "40 "),
            (&[], "30 "),
            (&["any"], "30 "),
            (&["10.0.0.0/8"], "30 "),
            (
                &["10.9.0.7"],
                "0 its model belongs into icu, but its routes name 10.9.0.7",
            ),
            (
                &["10.9.0.0/24"],
                "0 its model belongs into icu, but its routes name 10.9.0.0/24",
            ),
            (
                &["10.3.0.7", "10.4.0.7"],
                "0 it has addresses in both icu and lab",
            ),
            (
                &["10.3.0.7", "10.9.0.7"],
                "0 it has an address in icu, and 10.9.0.7 outside of all segments",
            ),
        ] {
            assert_eq!(outcome(from), expected, "{from:?}");
        }
    }

    #[test]
    fn a_model_of_two_segments_gets_no_vlan() {
        let mut hospital = Hospital::new();
        hospital.enroll("pump", 1, "diagnostic", &[]);
        hospital.set("pump", Field::Model, "P3");
        for name in ["icu", "lab"] {
            hospital.segment(name).models = vec!["P3".to_owned()];
            hospital.assign(name, &[]);
        }

        let pump = hospital.assignment("pump");
        assert_eq!(pump.vlan, 0);
        assert_eq!(pump.problem, "both icu and lab name its model");
    }

    #[test]
    fn an_address_that_is_declared_twice_gets_no_vlan() {
        let mut hospital = Hospital::new();
        hospital.enroll("pump", 1, "diagnostic", &["10.3.0.7"]);
        hospital.enroll("cart", 2, "diagnostic", &["10.3.0.8"]);
        hospital.set("cart", Field::OtherMacs, "0200.0000.0001");
        hospital.assign("icu", &[]);

        let problem = hospital.assignment("pump").problem;
        assert_eq!(problem, "its MAC address is declared for cart too");
        assert_eq!(hospital.vlans(), [(mac(2), 30)]);
    }

    #[test]
    fn a_segment_assigns_nothing_by_itself_and_no_number_that_was_not_confirmed() {
        let mut hospital = Hospital::new();
        hospital.enroll("pump", 1, "diagnostic", &["10.3.0.7"]);
        hospital.segment("icu").enforced_ms = 1;
        assert_eq!(hospital.vlans(), []);
        assert_eq!(hospital.assignment("pump").planned_vlan, 30);

        hospital.assign("icu", &[]);
        hospital.segment("icu").vlan = 3;
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
    }
}
