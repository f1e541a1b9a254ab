//! What is written when a person switches the assignment of a segment on or off.

use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use kms_client::Client;
use kms_client::documents::VlanEntry;

use super::assignments::{Assignment, Assignments};
use super::dependents::{Dependents, Observations};
use super::documents::{EntryWrites, VlanDocuments, VlanSite, store_settings, write_entries};
use super::mac::Mac;

/// The change of one segment, before it is known which devices a person names.
pub struct Switchover<'a> {
    segment: &'a str,
    /// 0 switches the assignment off.
    vlan: u32,
    documents: VlanDocuments,
    before: Assignments,
    /// With the new settings, and without any write.
    after: Assignments,
    dependents: Dependents<'a>,
    /// By device: the addresses that it no longer has, and whose entries remain.
    former_macs: BTreeMap<String, Vec<Mac>>,
    /// The devices to which a RADIUS host gives another VLAN than `before`.
    retained: BTreeSet<String>,
}

impl<'a> Switchover<'a> {
    #[must_use]
    pub fn new(
        site: &VlanSite,
        observations: &'a Observations,
        segment: &'a str,
        vlan: u32,
    ) -> Self {
        let mut documents = site.documents.clone();
        let assigning = &mut documents.settings.value.segments;
        match vlan {
            0 => assigning.remove(segment),
            _ => assigning.insert(segment.to_owned(), vlan),
        };

        let before = Assignments::new(&site.documents, &site.declared);
        Self {
            segment,
            vlan,
            after: Assignments::new(&documents, &site.declared),
            dependents: Dependents::new(&site.declared, &before, observations),
            former_macs: former_macs(&before),
            retained: BTreeSet::new(),
            documents,
            before,
        }
    }

    /// Notes that a RADIUS host gives these devices a VLAN that the cluster has lost.
    pub fn set_retained(&mut self, devices: impl IntoIterator<Item = String>) {
        self.retained = devices.into_iter().collect();
    }

    /// The devices that are to get the VLAN, or to lose it. Their `vlan` is the present one.
    pub fn members(&self) -> impl Iterator<Item = &Assignment> {
        self.after.devices.values().filter_map(|after| {
            let before = self.before.devices.get(&after.device)?;

            let is_member = match self.vlan {
                // Without its entry, it would move into the VLAN of another segment.
                0 if !after.is_critical && after.due_vlan != 0 => false,
                0 => before.segment == self.segment || self.has_entry_of_segment(before),
                _ => after.segment == self.segment && after.due_vlan != 0,
            };
            is_member.then_some(before)
        })
    }

    /// The devices of the segment that can get no VLAN, and all that may belong into it.
    pub fn problems(&self) -> impl Iterator<Item = &Assignment> {
        let devices = self.after.devices.values();

        devices.filter(|it| !it.problem.is_empty() && ["", self.segment].contains(&&*it.segment))
    }

    #[must_use]
    pub fn changes(&self, member: &Assignment) -> bool {
        let id = &member.device;
        self.changes_vlan(member) || self.former_macs.contains_key(id) || self.retained.contains(id)
    }

    /// Why a member changes only if it is named; a clause for people.
    #[must_use]
    pub fn protection(&self, member: &Assignment) -> Option<String> {
        if member.is_critical {
            return Some("it is life support, or has no declared criticality".to_owned());
        }

        let own = member.mac.iter().filter(|_| self.changes_vlan(member));
        let former = self.former_macs.get(&member.device).into_iter().flatten();

        let mut changes = own
            .map(|mac| (mac, self.vlan))
            .chain(former.map(|mac| (mac, 0)));
        changes.find_map(|(mac, vlan)| self.dependents.reason(&member.device, mac, vlan))
    }

    /// Stores the change. A failure in between leaves no entry that was not there or was not meant.
    pub async fn store(&self, client: &Client, named: &BTreeSet<&str>) -> Result<(), Error> {
        let mut settings = self.documents.settings.clone();
        let writes = self.writes(named).into_iter();
        let (entries, deletions): (EntryWrites, EntryWrites) =
            writes.partition(|(_, entry)| entry.is_some());

        write_entries(client, &self.documents, entries).await?;
        store_settings(client, &mut settings).await?;

        // Under the former settings, their devices would get a VLAN that they never had.
        if !deletions.is_empty() {
            write_entries(client, &self.documents, deletions).await?;
            store_settings(client, &mut settings).await?;
        }
        Ok(())
    }

    pub(super) fn writes(&self, named: &BTreeSet<&str>) -> EntryWrites {
        let mut writes = EntryWrites::new();

        for member in self.members() {
            if self.protection(member).is_some() && !named.contains(member.device.as_str()) {
                writes.extend(self.retained_entry(member));
                continue;
            }

            for mac in self.former_macs.get(&member.device).into_iter().flatten() {
                writes.insert(mac.clone(), member.is_critical.then(VlanEntry::default));
            }

            let Some(mac) = self.own_mac(member) else {
                continue;
            };
            if member.is_critical {
                let entry = VlanEntry {
                    device: member.device.clone(),
                    vlan: self.vlan,
                    segment: self.segment.to_owned(),
                };
                writes.insert(mac.clone(), Some(entry));
            } else if self.documents.entries.contains_key(mac) {
                writes.insert(mac.clone(), None);
            }
        }
        writes
    }

    #[cfg(test)]
    pub(super) fn into_documents(self) -> VlanDocuments {
        self.documents
    }

    /// What keeps the new settings from changing the VLAN of a member that is left out.
    fn retained_entry(&self, member: &Assignment) -> Option<(Mac, Option<VlanEntry>)> {
        let mac = member.mac.as_ref()?;
        let entry = VlanEntry {
            device: member.device.clone(),
            vlan: member.vlan,
            segment: self.segment.to_owned(),
        };

        (self.after.vlan(mac) != member.vlan).then(|| (mac.clone(), Some(entry)))
    }

    fn changes_vlan(&self, member: &Assignment) -> bool {
        self.own_mac(member).is_some() && member.vlan != self.vlan
    }

    /// Its declared address, unless the entry of that matters to another device.
    fn own_mac<'m>(&self, member: &'m Assignment) -> Option<&'m Mac> {
        let id = &member.device;
        let mac = member.mac.as_ref()?;

        let mut others = self.before.users(mac).filter(|user| user.device != *id);
        let is_own = others.all(|other| {
            let is_holder = self
                .before
                .entries
                .get(mac)
                .is_some_and(|it| it.device == other.device);
            !other.is_critical && (!is_holder || self.before.may_take_over(id, &other.device))
        });
        is_own.then_some(mac)
    }

    fn has_entry_of_segment(&self, device: &Assignment) -> bool {
        let former = self.former_macs.get(&device.device).into_iter().flatten();
        let entries = former
            .chain(self.own_mac(device))
            .filter_map(|mac| self.before.entries.get(mac));

        entries
            .filter(|entry| entry.vlan != 0)
            .any(|entry| entry.segment == self.segment)
    }
}

/// Leaves devices to the hospital's own rules, until their segments are assigned again.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if one of their entries is also that of a critical device that is not named.
pub async fn remove_entries(
    client: &Client,
    site: &VlanSite,
    assignments: &Assignments,
    devices: &[&Assignment],
) -> Result<(), Error> {
    write_entries(client, &site.documents, removals(assignments, devices)?).await?;
    store_settings(client, &mut site.documents.settings.clone()).await
}

fn removals(assignments: &Assignments, devices: &[&Assignment]) -> Result<EntryWrites, Error> {
    let is_named = |id: &String| devices.iter().any(|device| device.device == *id);

    let entries = assignments.entries.iter();
    let held = entries.filter(|(_, entry)| is_named(&entry.device));
    let mut writes =
        EntryWrites::from_iter(held.map(|(mac, _)| (mac.clone(), Some(VlanEntry::default()))));

    for Assignment { device, mac, .. } in devices {
        let entry = VlanEntry {
            device: device.clone(),
            ..VlanEntry::default()
        };
        writes.extend(mac.clone().map(|mac| (mac, Some(entry))));
    }

    for mac in writes.keys() {
        if let Some(other) = assignments
            .users(mac)
            .find(|it| it.is_critical && !is_named(&it.device))
        {
            return Err(Error::invalid(format!(
                "nothing was changed: {mac} may be the address of {0}, which is life support or has \
                 no declared criticality. Correct the MAC addresses, or name {0} too",
                other.device
            )));
        }
    }
    Ok(writes)
}

/// Without those that another critical device is now declared with.
fn former_macs(assignments: &Assignments) -> BTreeMap<String, Vec<Mac>> {
    let mut former = BTreeMap::<_, Vec<_>>::new();

    for (mac, entry) in &assignments.entries {
        let mut users = assignments.users(mac);
        let is_former = users.all(|user| {
            if user.device == entry.device {
                user.mac.as_ref() != Some(mac)
            } else {
                !user.is_critical
            }
        });

        if is_former {
            former
                .entry(entry.device.clone())
                .or_default()
                .push(mac.clone());
        }
    }
    former
}

#[cfg(test)]
mod tests {
    use inventory::Field;

    use super::super::testing::{Hospital, mac};
    use super::Switchover;

    fn with_pump_and_ventilator() -> Hospital {
        let mut hospital = Hospital::new();
        hospital.enroll("pump", 1, "diagnostic", &["10.3.0.7"]);
        hospital.enroll("vent", 2, "life-support", &["10.3.0.8"]);
        hospital
    }

    #[test]
    fn naming_a_device_changes_the_vlan_that_a_host_retains() {
        let mut hospital = Hospital::new();
        hospital.enroll("vent", 1, "life-support", &["10.3.0.7"]);
        hospital.assign("icu", &["vent"]);
        let vent = hospital.assignment("vent");

        let mut switchover = Switchover::new(&hospital.site, &hospital.observations, "icu", 30);
        assert!(!switchover.changes(&vent));
        switchover.set_retained(["vent".to_owned()]);
        assert!(switchover.changes(&vent));
    }

    #[test]
    fn a_critical_device_gets_changes_and_loses_its_vlan_only_by_name() {
        let mut hospital = with_pump_and_ventilator();
        hospital.enroll("unrated", 3, "", &["10.3.0.9"]);

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
        hospital.assign("icu", &["vent"]);
        assert_eq!(hospital.vlans(), [(mac(1), 30), (mac(2), 30)]);

        hospital.segment("icu").vlan = 31;
        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 31), (mac(2), 30)]);

        hospital.unassign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(2), 30)]);
        hospital.unassign("icu", &["vent"]);
        assert_eq!(hospital.vlans(), []);
    }

    #[test]
    fn the_entry_of_a_former_mac_address_stays_until_its_device_is_named() {
        let mut hospital = with_pump_and_ventilator();
        hospital.assign("icu", &["vent"]);
        hospital.set("vent", Field::Mac, mac(9).as_str());

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 30), (mac(2), 30)]);
        hospital.assign("icu", &["vent"]);
        assert_eq!(hospital.vlans(), [(mac(1), 30), (mac(9), 30)]);
    }

    #[test]
    fn naming_a_device_with_a_conflict_does_not_take_its_vlan() {
        let mut hospital = with_pump_and_ventilator();
        hospital.assign("icu", &["vent"]);
        hospital.enroll("twin", 2, "diagnostic", &["10.3.0.9"]);

        hospital.assign("icu", &["vent"]);
        hospital.unassign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(2), 30)]);
    }

    #[test]
    fn naming_one_device_does_not_change_an_address_of_another_critical_one() {
        let mut hospital = with_pump_and_ventilator();
        hospital.assign("icu", &["vent"]);
        hospital.enroll("twin", 2, "life-support", &[]);

        hospital.unassign("icu", &["vent"]);
        assert_eq!(hospital.vlans(), [(mac(2), 30)]);

        let all = hospital.assignments();
        let [vent, twin] = ["vent", "twin"].map(|id| &all.devices[id]);
        assert!(super::removals(&all, &[vent]).is_err());
        hospital.write(super::removals(&all, &[vent, twin]).unwrap());
        assert_eq!(hospital.vlans(), []);
    }

    #[test]
    fn unassigning_moves_no_device_into_another_vlan() {
        let mut hospital = with_pump_and_ventilator();
        hospital.assign("icu", &["vent"]);
        hospital.assign("lab", &[]);
        hospital.set("vent", Field::Criticality, "diagnostic");
        hospital.site.declared.routes[1].0.from = vec!["10.4.0.8".to_owned()];

        hospital.unassign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(2), 30)]);
        hospital.assign("lab", &[]);
        assert_eq!(hospital.vlans(), [(mac(2), 40)]);
    }

    #[test]
    fn a_device_on_the_port_of_life_support_moves_only_by_name() {
        let mut hospital = with_pump_and_ventilator();
        hospital.plug(1, "7", 10);
        hospital.plug(2, "7", 10);

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), []);
        hospital.assign("icu", &["pump"]);
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
        hospital.unassign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
    }

    #[test]
    fn a_device_that_is_in_the_vlan_already_needs_no_name() {
        let mut hospital = with_pump_and_ventilator();
        hospital.plug(1, "7", 30);
        hospital.plug(2, "7", 30);

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
    }

    #[test]
    fn the_server_of_life_support_moves_only_by_name() {
        let mut hospital = with_pump_and_ventilator();
        hospital.serve("10.3.0.7:2575");

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), []);
    }

    #[test]
    fn without_the_collector_every_change_needs_a_name() {
        let mut hospital = with_pump_and_ventilator();
        hospital.observations.gap = Some("no answer".to_owned());

        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), []);
    }
}
