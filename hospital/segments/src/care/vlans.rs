//! The guard's decision on VLANs: before a change, it stores the present entry of each MAC address
//! on which a critical device depends, and whose answer would change (ADR 0122).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use common::reason::Reason;
use common::text::first_of;
use inventory::edit::Changes;
use inventory::{Declared, Field, MOST_CRITICAL, Stored};
use kms_client::Client;
use kms_client::documents::VlanEntry;
use kms_client::model::DeviceState;

use super::change::{Change, Declarations, Documents, new_device, retire};
use super::loss::NAMES_SHOWN;
use crate::plan::declared_criticality;
use crate::vlan::{
    Assignment, Assignments, Dependents, EntryWrites, Mac, Observations, Sessions, VlanSite,
    load_settings, write_entries,
};

/// What may change a VLAN.
#[derive(Clone, Copy)]
pub(super) enum Edit<'a> {
    Change(Change<'a>),
    /// New values of fields, by device. A device that is not enrolled yet will be.
    Fields(&'a BTreeMap<&'a str, Changes>),
}

/// Stores the entries that make an edit harmless, and returns warnings.
pub(super) async fn guard_vlans(client: &Client, edit: Edit<'_>) -> Result<Vec<String>, Error> {
    if !edit.may_change_vlans() {
        return Ok(Vec::new());
    }

    let settings = match load_settings(client).await {
        // RADIUS hosts then retain the VLANs of critical devices by themselves.
        Err(error) if [Reason::Denied, Reason::VersionNewer].contains(&error.reason()) => {
            return Ok(Vec::new());
        }
        read => read?,
    };
    if settings.revision == 0 {
        return Ok(Vec::new());
    }

    let site = match Box::pin(VlanSite::load_with(client, settings)).await {
        Err(error) if error.reason() == Reason::Denied => {
            let why = error.message();
            return Ok(vec![format!("what this does to VLANs is not known: {why}")]);
        }
        read => read?,
    };
    let comparison = Comparison::new(&site, edit);

    let mut observations = Observations::default();
    if comparison.changed_macs().next().is_some() || !comparison.after.quarantined.is_empty() {
        observations = Box::pin(Observations::load(client, &site)).await?;
    }

    let (writes, mut warnings) = comparison.decide(&observations);
    let written = write_entries(client, &site.documents, writes).await;
    written.map_err(|error| {
        let why = error.message();
        let message = format!("nothing was changed, since a VLAN could not be retained: {why}");
        Error::new(error.reason(), message)
    })?;

    if let Edit::Change(Change::Segment { name, segment }) = edit {
        warnings.extend(unconfirmed_vlan(&site, name, segment.vlan));
    }
    Ok(warnings)
}

/// A segment assigns the number that a person has confirmed, and never that of the quarantine.
fn unconfirmed_vlan(site: &VlanSite, name: &str, vlan: u32) -> Option<String> {
    let settings = &site.documents.settings.value;
    if vlan != 0 && vlan == settings.quarantine_vlan {
        return Some(format!(
            "{vlan} is the quarantine VLAN, so {name} cannot assign it"
        ));
    }

    let assigned = *settings.segments.get(name)?;
    let verb = if vlan == 0 { "unassign" } else { "assign" };
    (assigned != vlan).then(|| {
        format!("{name} goes on assigning VLAN {assigned} until you run `ward vlan {verb} {name}`")
    })
}

impl Edit<'_> {
    fn may_change_vlans(self) -> bool {
        match self {
            Self::Change(Change::Segment { .. }) => true,
            Self::Change(Change::None(_) | Change::CriticalClass { .. }) => false,
            Self::Change(change) => !change.devices().is_empty(),
            Self::Fields(devices) => {
                let mut fields = devices.values().flat_map(Changes::keys);
                fields.any(|field| DECIDING_FIELDS.contains(field))
            }
        }
    }

    fn apply(self, site: &VlanSite) -> VlanSite {
        let mut after = site.clone();

        match self {
            // The cluster goes on listing a revoked device as revoked, so its quarantine stays.
            Self::Change(Change::Retire(ids)) => {
                let devices = site.declared.devices.iter();
                let ending = devices.filter(|it| it.state != DeviceState::Revoked);
                let ending = ending.map(|it| it.id.clone()).filter(|id| ids.contains(id));

                retire(
                    &mut after.declared,
                    &BTreeSet::from_iter(&Vec::from_iter(ending)),
                );
            }
            Self::Change(change) => {
                let before = Declarations {
                    declared: Cow::Borrowed(&site.declared),
                    documents: Documents {
                        segments: site.documents.segments.clone(),
                        ..Documents::default()
                    },
                };
                let changed = before.after(change);
                after.documents.segments = changed.documents.segments;
                after.declared = changed.declared.into_owned();
            }
            Self::Fields(devices) => set_fields(&mut after.declared, devices),
        }
        after
    }
}

/// The answers at one time.
struct Answers {
    assignments: Assignments,
    /// Each with its isolated device.
    quarantined: BTreeMap<Mac, String>,
}

impl Answers {
    fn of(site: &VlanSite) -> Self {
        let assignments = Assignments::new(&site.documents, &site.declared);

        let all = site
            .quarantines(&assignments, &Sessions::default())
            .into_iter();
        let in_force = all.filter(|it| it.left_out.is_empty());
        Self {
            quarantined: in_force
                .filter_map(|it| Some((it.mac?, it.device)))
                .collect(),
            assignments,
        }
    }
}

struct Comparison<'a> {
    site: &'a VlanSite,
    edited: VlanSite,
    before: Answers,
    after: Answers,
    /// The devices that are declared as life support before the edit.
    life_support: BTreeSet<String>,
}

impl<'a> Comparison<'a> {
    fn new(site: &'a VlanSite, edit: Edit<'_>) -> Self {
        let edited = edit.apply(site);
        let devices = site.declared.devices.iter();
        let life_support = devices.filter(|it| declared_criticality(it) == MOST_CRITICAL);

        Self {
            before: Answers::of(site),
            after: Answers::of(&edited),
            site,
            edited,
            life_support: life_support.map(|device| device.id.clone()).collect(),
        }
    }

    /// Those that would get another entry, or the quarantine VLAN.
    fn changed_macs(&self) -> impl Iterator<Item = &Mac> {
        let entries = [&self.before, &self.after].map(|it| it.assignments.entries.keys());
        let macs = entries
            .into_iter()
            .flatten()
            .chain(self.after.quarantined.keys());

        let macs = BTreeSet::from_iter(macs).into_iter();
        macs.filter(|mac| self.changes_entry(mac) || self.newly_quarantined(mac).is_some())
    }

    fn changes_entry(&self, mac: &Mac) -> bool {
        self.before.assignments.vlan(mac) != self.after.assignments.vlan(mac)
    }

    /// The isolated device for which an address would get the quarantine VLAN, although it was not
    /// declared with it.
    fn newly_quarantined(&self, mac: &Mac) -> Option<&String> {
        let id = self.after.quarantined.get(mac)?;
        (!self.before.assignments.is_declared_for(mac, id)).then_some(id)
    }

    /// No I/O and no clock.
    fn decide(&self, observations: &Observations) -> (EntryWrites, Vec<String>) {
        let dependents =
            Dependents::new(&self.edited.declared, &self.after.assignments, observations);
        let mut writes = EntryWrites::new();
        let mut warnings = Vec::new();
        let mut moved = BTreeSet::new();

        for mac in self.changed_macs() {
            let Some((user, reason)) = self.protected_user(mac, &dependents) else {
                let users = self
                    .users(mac)
                    .filter(|_| self.before.assignments.vlan(mac) != 0);
                moved.extend(
                    users
                        .filter(|_| self.changes_entry(mac))
                        .map(|it| &it.device),
                );
                continue;
            };

            let entry = self.retained_entry(mac, user);
            if user.due_vlan != entry.vlan || user.mac.as_ref() != Some(mac) {
                warnings.push(retained_warning(user, mac, entry.vlan, &reason));
            }
            writes.insert(mac.clone(), Some(entry));
        }

        if !moved.is_empty() {
            let ids = first_of(&Vec::from_iter(moved), NAMES_SHOWN);
            warnings.push(format!(
                "the VLAN of {ids} changes or ends at the next authentication; see `ward vlan list`"
            ));
        }
        warnings.extend(self.outdated_entries(&writes));
        warnings.extend(self.ended_quarantines());
        warnings.extend(self.begun_quarantines(&observations.sessions));
        (writes, warnings)
    }

    /// It stays with a device that is still declared with the address, in case `user` has got that
    /// by mistake.
    fn retained_entry(&self, mac: &Mac, user: &Assignment) -> VlanEntry {
        let former = self
            .before
            .assignments
            .entries
            .get(mac)
            .cloned()
            .unwrap_or_default();
        let has_holder = self.after.assignments.is_declared_for(mac, &former.device);

        VlanEntry {
            device: if has_holder {
                former.device
            } else {
                user.device.clone()
            },
            vlan: former.vlan,
            segment: former.segment,
        }
    }

    /// The devices that may have an address before or after the edit, as they are after it.
    fn users(&self, mac: &Mac) -> impl Iterator<Item = &Assignment> {
        let both = [&self.before, &self.after].map(|it| it.assignments.users(mac));
        let ids = both.into_iter().flatten().map(|user| &user.device);

        ids.filter_map(|id| self.after.assignments.devices.get(id))
    }

    /// The device for which the answer for an address must stay, and why.
    fn protected_user(
        &self,
        mac: &Mac,
        dependents: &Dependents<'_>,
    ) -> Option<(&Assignment, String)> {
        // Its own order has named a device that is isolated.
        let changes_entry = self.changes_entry(mac);
        let is_concerned =
            |user: &&Assignment| changes_entry || self.newly_quarantined(mac) != Some(&user.device);
        let users = Vec::from_iter(self.users(mac).filter(is_concerned));

        if let Some(user) = users.iter().find(|user| user.is_critical) {
            return Some((user, CRITICAL.to_owned()));
        }

        let vlan = self.after.assignments.vlan(mac);
        let reason = |id: &String| {
            // Its new criticality may be mistyped.
            let former = self
                .life_support
                .contains(id)
                .then(|| FORMERLY_CRITICAL.to_owned());
            former.or_else(|| dependents.reason(id, mac, vlan))
        };

        let mut users = users.into_iter().filter(|_| changes_entry);
        users.find_map(|user| Some((user, reason(&user.device)?)))
    }

    /// The stored entries that the edit separates from what is declared.
    fn outdated_entries(&self, writes: &EntryWrites) -> impl Iterator<Item = String> {
        // The VLAN that the device at an address should have; `None` if it has another address.
        let planned = |answers: &Answers, mac: &Mac, id: &str| {
            let device = answers.assignments.devices.get(id)?;
            (device.mac.as_ref() == Some(mac)).then_some(device.planned_vlan)
        };

        let entries = self.after.assignments.entries.iter();
        entries.filter_map(move |(mac, entry)| {
            let [before, after] =
                [&self.before, &self.after].map(|it| planned(it, mac, &entry.device));
            let is_outdated = before != after && after != Some(entry.vlan);
            let is_retained = entry.is_stored && entry.vlan != 0 && !writes.contains_key(mac);

            let user = self.after.assignments.devices.get(&entry.device)?;
            (is_outdated && is_retained).then(|| retained_warning(user, mac, entry.vlan, STORED))
        })
    }

    /// Those that were left out for the sake of a device that the edit no longer protects.
    fn begun_quarantines(&self, sessions: &Sessions) -> Vec<String> {
        let before = self.site.quarantines(&self.before.assignments, sessions);
        let left_out = before.iter().filter(|it| !it.left_out.is_empty());
        let left_out = BTreeSet::from_iter(left_out.filter_map(|it| it.mac.as_ref()));

        let after = self.edited.quarantines(&self.after.assignments, sessions);
        let begun = after.iter().filter(|it| it.left_out.is_empty());
        let sentences = begun.filter_map(|quarantine| {
            let mac = quarantine
                .mac
                .as_ref()
                .filter(|mac| left_out.contains(mac))?;
            Some(format!(
                "this begins the quarantine of {} at {mac}, which may cut off others on its switch \
                 port; undo the edit to end it",
                quarantine.device
            ))
        });
        sentences.collect()
    }

    fn ended_quarantines(&self) -> impl Iterator<Item = String> {
        let before = self.before.quarantined.iter();
        let ended = before.filter(|(mac, _)| !self.after.quarantined.contains_key(mac));

        ended.map(|(mac, id)| format!("this ends the quarantine of {mac}, which was that of {id}"))
    }
}

fn retained_warning(user: &Assignment, mac: &Mac, vlan: u32, reason: &str) -> String {
    let id = &user.device;
    let state = match vlan {
        0 => format!("{id} gets no VLAN at {mac}"),
        _ => format!("{id} stays in VLAN {vlan} at {mac}"),
    };
    let remedy = match (user.problem.as_str(), user.planned_vlan) {
        ("", 0) => format!("To leave it to your own rules, run `ward vlan remove {id}`"),
        ("", planned) => format!(
            "To give it VLAN {planned}, run `ward vlan assign {} --include {id}`",
            user.segment
        ),
        (problem, _) => format!("No segment can assign it one, since {problem}"),
    };

    format!("{state}, since {reason}. {remedy}")
}

fn set_fields(declared: &mut Declared, changes: &BTreeMap<&str, Changes>) {
    let enrolled = BTreeSet::from_iter(declared.devices.iter().map(|it| it.id.as_str()));
    let new = changes.keys().filter(|id| !enrolled.contains(**id));
    let new = Vec::from_iter(new.map(|id| new_device(id, None)));

    let mut devices = [std::mem::take(&mut declared.devices), new].concat();
    for device in &mut devices {
        let Some(own) = changes.get(device.id.as_str()) else {
            continue;
        };

        let mut fields = declared.fields(device);
        for (field, value) in own {
            fields.set(*field, value);
        }

        let document = Stored {
            value: fields.document(device.enrolled_ms),
            ..Stored::default()
        };
        declared.documents.insert(device.id.clone(), document);
        device.inventory = Some(fields.inventory());
    }
    declared.devices = devices;
}

const DECIDING_FIELDS: [Field; 5] = [
    Field::Mac,
    Field::OtherMacs,
    Field::Criticality,
    Field::Vendor,
    Field::Model,
];

const CRITICAL: &str = "it is life support, or has no declared criticality";
const FORMERLY_CRITICAL: &str = "it was life support until now";
const STORED: &str = "it changes only by name";

#[cfg(test)]
mod tests {
    use kms_client::model::ContainLevel;

    use super::*;
    use crate::vlan::testing::{Hospital, mac};

    /// Makes an edit with the guard, and returns its warnings.
    fn make(hospital: &mut Hospital, edit: Edit<'_>) -> String {
        let comparison = Comparison::new(&hospital.site, edit);
        let (writes, warnings) = comparison.decide(&hospital.observations);

        hospital.write(writes);
        hospital.site = edit.apply(&hospital.site);
        warnings.join("\n")
    }

    fn import(hospital: &mut Hospital, cells: &[(&str, Field, &str)]) -> String {
        let mut rows = BTreeMap::<_, Changes>::new();
        for (id, field, value) in cells {
            rows.entry(*id)
                .or_default()
                .insert(*field, (*value).to_owned());
        }

        make(hospital, Edit::Fields(&rows))
    }

    fn hospital() -> Hospital {
        let mut hospital = Hospital::new();
        hospital.enroll("pump", 1, "diagnostic", &["10.3.0.7"]);
        hospital.enroll("vent", 2, "life-support", &["10.3.0.8"]);
        hospital.assign("icu", &[]);
        hospital
    }

    #[test]
    fn a_device_that_becomes_life_support_retains_its_vlan() {
        let mut hospital = hospital();

        let warnings = import(
            &mut hospital,
            &[("pump", Field::Criticality, "life-support")],
        );
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
        assert_eq!(warnings, "");
    }

    #[test]
    fn a_mistyped_criticality_gives_life_support_no_vlan() {
        let mut hospital = hospital();

        let warnings = import(&mut hospital, &[("vent", Field::Criticality, "diagnostic")]);
        assert!(warnings.contains("vent gets no VLAN"), "{warnings}");
        import(
            &mut hospital,
            &[("vent", Field::Criticality, "life-support")],
        );
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);

        import(&mut hospital, &[("vent", Field::Criticality, "diagnostic")]);
        hospital.assign("icu", &[]);
        assert_eq!(hospital.vlans(), [(mac(1), 30), (mac(2), 30)]);
    }

    #[test]
    fn an_edit_that_begins_the_quarantine_of_a_shared_port_says_so() {
        let mut hospital = hospital();
        hospital.site.documents.settings.value.quarantine_vlan = 666;
        hospital.contain("pump", ContainLevel::Isolate, &[]);
        hospital.plug(1, "7", 30);
        hospital.plug(2, "7", 30);

        assert_eq!(import(&mut hospital, &[("vent", Field::Model, "V5")]), "");
        let warnings = import(&mut hospital, &[("vent", Field::Criticality, "diagnostic")]);
        assert!(
            warnings.contains("begins the quarantine of pump"),
            "{warnings}"
        );
    }

    #[test]
    fn a_retirement_ends_the_quarantine_of_an_isolated_device_and_not_of_a_revoked_one() {
        for (state, ends) in [(DeviceState::Active, true), (DeviceState::Revoked, false)] {
            let mut hospital = hospital();
            hospital.site.documents.settings.value.quarantine_vlan = 666;
            hospital.contain("pump", ContainLevel::Isolate, &[]);
            hospital.device("pump").state = state;

            let change = Change::Retire(&["pump".to_owned()]);
            let warnings = make(&mut hospital, Edit::Change(change));
            assert_eq!(warnings.contains("ends the quarantine"), ends, "{warnings}");
        }
    }

    #[test]
    fn a_new_device_with_the_same_address_takes_no_vlan_away() {
        let mut hospital = hospital();

        let warnings = import(&mut hospital, &[("new", Field::Mac, "0200.0000.0001")]);
        assert_eq!(hospital.vlans(), [(mac(1), 30)]);
        assert!(warnings.contains("stays in VLAN 30"), "{warnings}");
    }

    #[test]
    fn a_list_that_swaps_two_addresses_neither_moves_nor_quarantines_life_support() {
        let mut hospital = hospital();
        hospital.site.documents.settings.value.quarantine_vlan = 666;
        hospital.contain("pump", ContainLevel::Isolate, &[]);

        let swapped = [
            ("pump", Field::Mac, "020000000002"),
            ("vent", Field::Mac, "020000000001"),
        ];
        let warnings = import(&mut hospital, &swapped);

        assert_eq!(hospital.assignments().vlan(&mac(2)), 0);
        assert_eq!(Answers::of(&hospital.site).quarantined, [].into());
        assert!(warnings.contains("ends the quarantine"), "{warnings}");
    }

    #[test]
    fn a_quarantine_resumes_when_a_mistyped_address_is_corrected() {
        let mut hospital = hospital();
        hospital.site.documents.settings.value.quarantine_vlan = 666;
        hospital.contain("pump", ContainLevel::Isolate, &[]);

        for (typed, quarantines) in [("020000000001", 0), ("020000000002", 1)] {
            import(&mut hospital, &[("vent", Field::Mac, typed)]);
            assert_eq!(Answers::of(&hospital.site).quarantined.len(), quarantines);
            assert_eq!(hospital.vlans(), [(mac(1), 30)]);
        }
    }

    #[test]
    fn a_smaller_segment_takes_only_the_vlans_that_no_critical_device_needs() {
        let mut hospital = hospital();
        hospital.enroll("laptop", 3, "administrative", &["10.3.0.9"]);
        hospital.assign("icu", &["vent"]);
        hospital.plug(2, "7", 30);
        hospital.plug(3, "7", 30);

        let mut segment = hospital.segment("icu").clone();
        segment.networks = vec!["10.3.0.128/25".to_owned()];
        let change = Change::Segment {
            name: "icu",
            segment: &segment,
        };
        let warnings = make(&mut hospital, Edit::Change(change));

        assert_eq!(hospital.vlans(), [(mac(2), 30), (mac(3), 30)]);
        for part in ["the VLAN of pump changes", "vent stays", "port with vent"] {
            assert!(warnings.contains(part), "{warnings}");
        }
    }

    #[test]
    fn no_sequence_of_edits_changes_the_answer_for_a_critical_device() {
        let mut random = testkit::random::generator();
        let ids = ["pump", "vent", "cart", "new"];

        for _ in 0..200 {
            let mut hospital = hospital();
            hospital.enroll("cart", 3, "diagnostic", &["10.4.0.7"]);
            hospital.assign("lab", &[]);

            for _ in 0..12 {
                let address = mac(random.u8(1..=4));
                let cells = [
                    (Field::Mac, address.as_str()),
                    (Field::OtherMacs, address.as_str()),
                    (Field::Criticality, "life-support"),
                    (Field::Criticality, "diagnostic"),
                ];
                let mut cell = || {
                    let (field, value) = random.choice(cells).unwrap();
                    (random.choice(ids).unwrap(), field, value)
                };

                let before = hospital.assignments();
                import(&mut hospital, &[cell(), cell()]);
                assert_critical_vlans_stay(&before, &hospital.assignments());
            }
        }
    }

    fn assert_critical_vlans_stay(before: &Assignments, after: &Assignments) {
        for device in after.devices.values().filter(|device| device.is_critical) {
            let former = before
                .devices
                .get(&device.device)
                .and_then(|it| it.mac.as_ref());

            for mac in former.into_iter().chain(&device.mac) {
                assert_eq!(before.vlan(mac), after.vlan(mac), "{device:?} at {mac}");
            }
        }
    }
}
