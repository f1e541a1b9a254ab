//! The MAC addresses that get the quarantine VLAN, and those that are left out.

use std::collections::{BTreeMap, BTreeSet};

use kms_client::model::{ContainLevel, Device};
use ring::digest::{SHA256, digest};
use serde::Serialize;

use super::assignments::Assignments;
use super::documents::VlanSite;
use super::mac::Mac;
use super::sessions::Sessions;
use crate::plan::document_of;

/// What an isolation or revocation means for one MAC address of its device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Quarantine {
    pub device: String,
    /// That of the order.
    pub epoch: u64,
    /// `None` if the device has none.
    pub mac: Option<Mac>,
    /// Why it does not get the quarantine VLAN, and how it would; or empty.
    pub left_out: String,
}

impl VlanSite {
    /// There is none without a quarantine VLAN.
    #[must_use]
    pub fn quarantines(&self, assignments: &Assignments, sessions: &Sessions) -> Vec<Quarantine> {
        if self.documents.settings.value.quarantine_vlan == 0 {
            return Vec::new();
        }

        let isolated = Vec::from_iter(self.declared.devices.iter().filter(|it| is_isolated(it)));
        let mut neighbours = BTreeMap::new();
        let shared_ports = sessions.shared_ports();
        for macs in &shared_ports {
            neighbours.extend(macs.iter().map(|mac| (*mac, macs.as_slice())));
        }

        let bystanders = Bystanders {
            site: self,
            assignments,
            neighbours,
            isolated: isolated.iter().map(|device| device.id.as_str()).collect(),
        };
        isolated
            .iter()
            .flat_map(|it| bystanders.decide(it))
            .collect()
    }

    /// It differs whenever the cluster demands other answers from RADIUS servers.
    #[must_use]
    pub fn digest(&self, assignments: &Assignments) -> String {
        let mut text = format!("{}\n", self.documents.settings.value.quarantine_vlan);

        for (mac, entry) in &assignments.entries {
            text += &format!("{mac} {}\n", entry.vlan);
        }
        for order in self.quarantines(assignments, &Sessions::default()) {
            let included = self.orders.get(&order.device).map(|it| &it.value.included);
            let is_left_out = !order.left_out.is_empty();
            text += &format!(
                "{:?} {} {is_left_out} {included:?}\n",
                order.mac, order.epoch
            );
        }

        hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES])
    }
}

/// Finds the other devices that a quarantine would move.
struct Bystanders<'a> {
    site: &'a VlanSite,
    assignments: &'a Assignments,
    /// The addresses on the port of each address, if it has several.
    neighbours: BTreeMap<&'a Mac, &'a [&'a Mac]>,
    isolated: BTreeSet<&'a str>,
}

impl Bystanders<'_> {
    fn decide(&self, device: &Device) -> Vec<Quarantine> {
        let quarantine = |mac, left_out| Quarantine {
            device: device.id.clone(),
            epoch: device.containment.epoch,
            mac,
            left_out,
        };

        let macs = self.site.declared.macs(device);
        let macs = BTreeSet::from_iter(macs.filter_map(|text| Mac::parse(&text)));
        if macs.is_empty() {
            let advice = format!("declare it with `ward device edit {} --mac MAC`", device.id);
            return vec![quarantine(None, format!("it has no MAC address; {advice}"))];
        }

        let decided = macs.into_iter().map(|mac| {
            let left_out = self.obstacle(device, &mac).map(|(reason, other)| {
                format!(
                    "{reason}. To move both, run `ward device contain {} --level {} --include \
                     {other}`",
                    device.id,
                    device.containment.level.as_str()
                )
            });
            quarantine(Some(mac), left_out.unwrap_or_default())
        });
        decided.collect()
    }

    /// Why an address is left out, and the device that a person must name.
    fn obstacle<'a>(&'a self, device: &'a Device, mac: &Mac) -> Option<(String, &'a str)> {
        let included = document_of(&self.site.orders, device).map(|it| it.included.as_slice());
        let is_included = |id: &str| included.unwrap_or_default().iter().any(|it| it == id);
        let is_bystander = |id: &str| !self.isolated.contains(id) && !is_included(id);

        let mut users = self.assignments.users(mac).map(|user| user.device.as_str());
        if let Some(other) = users.find(|id| is_bystander(id)) {
            let reason = if self.assignments.is_declared_for(mac, other) {
                format!("{mac} is also the MAC address of {other}")
            } else {
                format!(
                    "{mac} was declared for {other}, and has its entry until you run `ward vlan \
                     assign SEGMENT --include {other}`"
                )
            };
            return Some((reason, other));
        }

        // The switch would move the box too, and with it the tunnels and Ward's control of it.
        let edge = device.gateway.as_ref();
        if let Some(edge) = edge.filter(|edge| self.site.boxes.contains(*edge)) {
            if !is_included(&device.id) {
                return Some((format!("it is behind the box {edge}"), &device.id));
            }

            let devices = self.site.declared.devices.iter();
            let at_box = devices.filter(|other| other.gateway == device.gateway);
            let mut at_box = at_box.filter_map(|other| self.assignments.devices.get(&other.id));
            if let Some(other) = at_box.find(|it| it.is_critical && is_bystander(&it.device)) {
                let other = &other.device;
                return Some((format!("it shares the box {edge} with {other}"), other));
            }
        }

        let neighbours = self.neighbours.get(mac)?.iter();
        let mut on_port = neighbours.flat_map(|mac| self.assignments.users(mac));
        let other = &on_port
            .find(|it| it.is_critical && is_bystander(&it.device))?
            .device;
        Some((format!("it shares a switch port with {other}"), other))
    }
}

fn is_isolated(device: &Device) -> bool {
    device.containment.level >= ContainLevel::Isolate && !device.is_retired()
}

const DIGEST_BYTES: usize = 16;

#[cfg(test)]
mod tests {
    use inventory::Field;
    use kms_client::model::DeviceState;

    use super::super::testing::{Hospital, mac};
    use super::*;

    fn hospital() -> Hospital {
        let mut hospital = Hospital::new();
        hospital.site.documents.settings.value.quarantine_vlan = 666;
        hospital.enroll("pc", 1, "administrative", &["10.3.0.7"]);
        hospital.enroll("vent", 2, "life-support", &["10.3.0.8"]);
        hospital
    }

    /// For each address, its last octet and the reason for which it is left out.
    fn outcome(hospital: &Hospital) -> Vec<String> {
        let sessions = &hospital.observations.sessions;
        let all = hospital.site.quarantines(&hospital.assignments(), sessions);

        let lines = all.iter().map(|order| {
            let octet = order.mac.as_ref().map_or("", |mac| &mac.as_str()[15..]);
            format!(
                "{octet} {}",
                order.left_out.split(['.', ';']).next().unwrap()
            )
        });
        lines.collect()
    }

    #[test]
    fn isolation_and_revocation_quarantine_each_address_and_a_restriction_none() {
        let mut hospital = hospital();
        hospital.set("pc", Field::OtherMacs, mac(5).as_str());

        for (level, expected) in [
            (ContainLevel::Restrict, &[][..]),
            (ContainLevel::Isolate, &["01 ", "05 "]),
            (ContainLevel::Revoke, &["01 ", "05 "]),
        ] {
            hospital.contain("pc", level, &[]);
            assert_eq!(outcome(&hospital), expected, "{level:?}");
        }
    }

    #[test]
    fn a_port_with_life_support_is_left_out_until_that_is_included() {
        let mut hospital = hospital();
        hospital.plug(1, "7", 30);
        hospital.plug(2, "7", 30).has_ended = true;

        hospital.contain("pc", ContainLevel::Isolate, &["pc"]);
        assert_eq!(outcome(&hospital), ["01 it shares a switch port with vent"]);
        hospital.contain("pc", ContainLevel::Isolate, &["vent"]);
        assert_eq!(outcome(&hospital), ["01 "]);
    }

    #[test]
    fn hosts_of_one_access_point_share_no_port() {
        let mut hospital = hospital();
        hospital.plug(1, "0", 30).is_wireless = true;
        hospital.plug(2, "0", 30).is_wireless = true;

        hospital.contain("pc", ContainLevel::Isolate, &[]);
        assert_eq!(outcome(&hospital), ["01 "]);
    }

    #[test]
    fn a_box_is_left_out_until_its_devices_are_included() {
        let mut hospital = hospital();
        hospital.site.boxes.insert("bed-7".to_owned());
        for id in ["pc", "vent"] {
            hospital.device(id).gateway = Some("bed-7".to_owned());
        }

        for (included, expected) in [
            (&[][..], "01 it is behind the box bed-7"),
            (&["pc"], "01 it shares the box bed-7 with vent"),
            (&["pc", "vent"], "01 "),
        ] {
            hospital.contain("pc", ContainLevel::Isolate, included);
            assert_eq!(outcome(&hospital), [expected]);
        }
    }

    #[test]
    fn a_revoked_device_returns_under_another_id() {
        let mut hospital = hospital();
        hospital.assign("icu", &[]);
        hospital.contain("pc", ContainLevel::Revoke, &[]);
        hospital.device("pc").state = DeviceState::Revoked;
        hospital.enroll("cleaned", 1, "administrative", &["10.3.0.7"]);

        let expected = "01 02:00:00:00:00:01 is also the MAC address of cleaned";
        assert_eq!(outcome(&hospital), [expected]);
        assert_eq!(hospital.assignment("cleaned").vlan, 30);
    }

    #[test]
    fn a_device_without_a_mac_address_is_named() {
        let mut hospital = hospital();
        hospital.set("pc", Field::Mac, "00:00:00:00:00:00");

        hospital.contain("pc", ContainLevel::Isolate, &[]);
        assert_eq!(outcome(&hospital), [" it has no MAC address"]);
    }
}
