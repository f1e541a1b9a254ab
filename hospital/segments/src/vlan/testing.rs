//! A hospital with the segments `icu` (10.3.0.0/24, VLAN 30) and `lab` (10.4.0.0/24, VLAN 40).

use collector_api::v1::SwitchSession;
use inventory::Field;
use inventory::testing::{Site, stored};
use kms_client::documents::{OrderAddresses, Segment};
use kms_client::model::{ContainLevel, Device, Service};

use super::assignments::{Assignment, Assignments};
use super::dependents::Observations;
use super::documents::{EntryWrites, VlanSite};
use super::mac::Mac;
use super::switchover::Switchover;

#[derive(Clone)]
pub(crate) struct Hospital {
    pub(crate) site: VlanSite,
    pub(crate) observations: Observations,
    written_ms: u64,
}

pub(crate) fn mac(number: u8) -> Mac {
    Mac::parse(&format!("0200000000{number:02x}")).unwrap()
}

impl Hospital {
    pub(crate) fn new() -> Self {
        let mut site = VlanSite::default();
        for (name, network, vlan) in [("icu", "10.3.0.0/24", 30), ("lab", "10.4.0.0/24", 40)] {
            let segment = Segment {
                networks: vec![network.to_owned()],
                vlan,
                ..Segment::default()
            };
            site.documents
                .segments
                .insert(name.to_owned(), stored(segment));
        }

        Self {
            site,
            observations: Observations::default(),
            written_ms: 0,
        }
    }

    /// It gets a route to the service `lab`, unless `from` is empty.
    pub(crate) fn enroll(&mut self, id: &str, number: u8, criticality: &str, from: &[&str]) {
        let mut site = Site::new();
        site.declared = std::mem::take(&mut self.site.declared);

        let mac = mac(number);
        site.enroll(
            id,
            &[
                (Field::Mac, mac.as_str()),
                (Field::Criticality, criticality),
            ],
        );
        if !from.is_empty() {
            site.route(id);
            let (route, _) = site.declared.routes.last_mut().unwrap();
            route.from = from.iter().map(|it| (*it).to_owned()).collect();
        }
        self.site.declared = site.declared;
    }

    /// Gives the service `lab` its server.
    pub(crate) fn serve(&mut self, upstream: &str) {
        let service = Service::new("lab", "hl7", upstream);
        let status = self.site.declared.routes[0].1.clone();

        self.site.declared.services = vec![(service, status)];
    }

    /// Passes no guard.
    pub(crate) fn set(&mut self, id: &str, field: Field, value: &str) {
        let device = self.device(id).clone();
        let mut fields = self.site.declared.fields(&device);
        fields.set(field, value);

        self.device(id).inventory = Some(fields.inventory());
        let document = stored(fields.document(device.enrolled_ms));
        self.site.declared.documents.insert(id.to_owned(), document);
    }

    pub(crate) fn device(&mut self, id: &str) -> &mut Device {
        let mut devices = self.site.declared.devices.iter_mut();
        devices.find(|device| device.id == id).unwrap()
    }

    pub(crate) fn segment(&mut self, name: &str) -> &mut Segment {
        &mut self.site.documents.segments.get_mut(name).unwrap().value
    }

    pub(crate) fn contain(&mut self, id: &str, level: ContainLevel, included: &[&str]) {
        self.device(id).containment.level = level;

        let document = OrderAddresses {
            included: included.iter().map(|it| (*it).to_owned()).collect(),
            ..OrderAddresses::default()
        };
        self.site.orders.insert(id.to_owned(), stored(document));
    }

    pub(crate) fn plug(&mut self, number: u8, port: &str, vlan: u32) -> &mut SwitchSession {
        let session = self.observations.sessions.0.entry(mac(number)).or_default();
        *session = SwitchSession {
            port: port.to_owned(),
            vlan,
            ..SwitchSession::default()
        };
        session
    }

    pub(crate) fn assign(&mut self, segment: &str, named: &[&str]) {
        let vlan = self.segment(segment).vlan;
        self.switch_over(segment, vlan, named);
    }

    pub(crate) fn unassign(&mut self, segment: &str, named: &[&str]) {
        self.switch_over(segment, 0, named);
    }

    pub(crate) fn write(&mut self, writes: EntryWrites) {
        let entries = &mut self.site.documents.entries;
        self.written_ms += 1;

        for (mac, entry) in writes {
            entries.remove(&mac);
            if let Some(mut entry) = entry.map(stored) {
                entry.written_ms = self.written_ms;
                entries.insert(mac, entry);
            }
        }
    }

    pub(crate) fn assignments(&self) -> Assignments {
        Assignments::new(&self.site.documents, &self.site.declared)
    }

    pub(crate) fn assignment(&self, id: &str) -> Assignment {
        self.assignments().devices[id].clone()
    }

    /// The addresses that have a VLAN.
    pub(crate) fn vlans(&self) -> Vec<(Mac, u32)> {
        let entries = self.assignments().entries.into_iter();
        let vlans = entries.map(|(mac, entry)| (mac, entry.vlan));
        vlans.filter(|(_, vlan)| *vlan != 0).collect()
    }

    fn switch_over(&mut self, segment: &str, vlan: u32, named: &[&str]) {
        let switchover = Switchover::new(&self.site, &self.observations, segment, vlan);
        let writes = switchover.writes(&named.iter().copied().collect());

        self.site.documents = switchover.into_documents();
        self.write(writes);
    }
}
