//! What a RADIUS host remembers, so that a critical device keeps its VLAN also after a change that
//! has passed no guard: a restore, or an edit by an older tool or through the API.
//!
//! The rule: the answer for a critical device changes only with a stored entry that is new to this
//! host. Only a person who names the device, or the guard, writes one.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::assignments::{Assignments, Entry};
use super::documents::VlanSite;
use super::mac::Mac;

/// The entries of a RADIUS host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention(BTreeMap<Mac, Remembered>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Remembered {
    entry: Entry,
    /// The critical device that had the address, if any.
    critical: Option<String>,
    /// When each of the stored entries that this host has seen was written, the oldest first.
    seen_ms: Vec<u64>,
}

impl Retention {
    /// Takes the cluster's entries. Returns the devices whose former ones it retains instead.
    pub fn update(&mut self, site: &VlanSite, assignments: &Assignments) -> BTreeSet<String> {
        let enrolled = BTreeSet::from_iter(site.declared.devices.iter().map(|it| &it.id));
        let declared = assignments
            .devices
            .values()
            .filter_map(|it| it.mac.as_ref());
        let macs = declared
            .chain(assignments.entries.keys())
            .chain(self.0.keys());

        let named = self.newly_named(site, assignments);

        let mut retained = BTreeSet::new();
        for mac in BTreeSet::from_iter(macs.cloned()) {
            let known = self.0.remove(&mac);
            let is_known = known.is_some();
            let mut remembered = known.unwrap_or_default();

            let written_ms = site.documents.entries.get(&mac).map(|it| it.written_ms);
            let is_chosen = written_ms.is_some_and(|ms| remembered.note_write(ms));

            // A restore can forget a device. A retired one stays enrolled.
            let former = remembered.critical.take().filter(|id| {
                let device = assignments.devices.get(id);
                let is_released = is_chosen || named.contains(id);
                !is_released && device.map_or(!enrolled.contains(id), |it| it.is_critical)
            });
            let present = assignments.users(&mac).find(|user| user.is_critical);
            remembered.critical = former.or(present.map(|user| user.device.clone()));

            let entry = assignments.entries.get(&mac).cloned().unwrap_or_default();
            let is_unchosen_change = is_known && !is_chosen && entry.vlan != remembered.entry.vlan;
            match &remembered.critical {
                Some(id) if is_unchosen_change => retained.extend([id.clone()]),
                Some(_) | None => remembered.entry = entry,
            }

            // An address without a VLAN needs no protection once nobody is declared with it.
            if remembered.entry.vlan != 0 || assignments.users(&mac).next().is_some() {
                self.0.insert(mac, remembered);
            }
        }
        retained
    }

    /// The devices whose present address has a new entry. That ends those of their former ones.
    fn newly_named<'a>(
        &self,
        site: &VlanSite,
        assignments: &'a Assignments,
    ) -> BTreeSet<&'a String> {
        let named = assignments.devices.values().filter_map(|device| {
            let mac = device.mac.as_ref()?;
            let stored = site.documents.entries.get(mac)?;

            let is_seen = self
                .0
                .get(mac)
                .is_some_and(|it| it.seen_ms.contains(&stored.written_ms));
            (stored.value.device == device.device && !is_seen).then_some(&device.device)
        });
        named.collect()
    }

    /// The addresses that have a VLAN.
    pub fn entries(&self) -> impl Iterator<Item = (&Mac, &Entry)> {
        let all = self
            .0
            .iter()
            .map(|(mac, remembered)| (mac, &remembered.entry));
        all.filter(|(_, entry)| entry.vlan != 0)
    }
}

impl Remembered {
    /// Returns whether the write is new. A restore brings back one that was seen before.
    fn note_write(&mut self, written_ms: u64) -> bool {
        if self.seen_ms.contains(&written_ms) {
            return false;
        }

        if self.seen_ms.len() == WRITES_MAX {
            self.seen_ms.remove(0);
        }
        self.seen_ms.push(written_ms);
        true
    }
}

const WRITES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use common::case_id::RETIRED;
    use inventory::Field;
    use kms_client::model::DeviceState;

    use super::super::testing::{Hospital, mac};
    use super::*;

    /// The VLAN of the first address afterwards, and the devices that it is retained for.
    fn update(retention: &mut Retention, hospital: &Hospital) -> (u32, usize) {
        let retained = retention.update(&hospital.site, &hospital.assignments());
        let entry = retention.entries().find(|(own, _)| **own == mac(1));

        (entry.map_or(0, |(_, entry)| entry.vlan), retained.len())
    }

    #[test]
    fn a_device_that_becomes_critical_past_the_guard_retains_its_vlan() {
        let mut hospital = Hospital::new();
        let mut retention = Retention::default();
        hospital.enroll("pump", 1, "diagnostic", &["10.3.0.7"]);
        hospital.assign("icu", &[]);
        assert_eq!(update(&mut retention, &hospital), (30, 0));

        hospital.set("pump", Field::Criticality, "life-support");
        assert_eq!(update(&mut retention, &hospital), (30, 1));
        assert_eq!(update(&mut retention, &hospital), (30, 1));

        hospital.unassign("icu", &["pump"]);
        assert_eq!(update(&mut retention, &hospital), (0, 0));
    }

    #[test]
    fn no_restore_changes_the_vlan_of_life_support() {
        let mut hospital = Hospital::new();
        let mut retention = Retention::default();
        let mut backups = vec![hospital.clone()];

        hospital.enroll("vent", 1, "life-support", &["10.3.0.7"]);
        for vlan in [30, 31] {
            backups.push(hospital.clone());
            hospital.segment("icu").vlan = vlan;
            hospital.assign("icu", &["vent"]);
            assert_eq!(update(&mut retention, &hospital), (vlan, 0));
        }

        for backup in &backups {
            assert_eq!(update(&mut retention.clone(), backup), (31, 1));
        }
    }

    #[test]
    fn the_entry_of_a_retired_or_less_critical_device_ends() {
        let mut hospital = Hospital::new();
        let mut retention = Retention::default();
        hospital.enroll("vent", 1, "life-support", &["10.3.0.7"]);
        hospital.assign("icu", &["vent"]);
        update(&mut retention, &hospital);

        let mut retired = hospital.clone();
        retired.device("vent").state = DeviceState::Revoked;
        retired.device("vent").containment.case_id = RETIRED.to_owned();
        assert_eq!(update(&mut retention.clone(), &retired), (0, 0));

        hospital.set("vent", Field::Criticality, "diagnostic");
        hospital.unassign("icu", &[]);
        assert_eq!(update(&mut retention, &hospital), (0, 0));
    }
}
