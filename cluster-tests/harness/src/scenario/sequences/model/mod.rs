//! What people have declared and chosen so far, and where the devices are.
//!
//! The model does not predict what Ward does: it follows the steps that Ward has accepted. Drawing
//! reads it to find useful arguments, and the checks to know what was intended.

mod device;
mod inline;
mod segment;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

pub(crate) use self::device::{DeviceState, Enrolment, Order};
pub(crate) use self::inline::InlineState;
use self::segment::Segment;
use super::layout::{CORE, DEVICES, Traffic, addresses};
use super::step::{Kind, Step};

#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub(crate) devices: Vec<DeviceState>,
    /// The criticality of each class that has one.
    pub(crate) classes: BTreeMap<&'static str, String>,
    pub(crate) segment: Option<Segment>,
    /// The devices of the newest case.
    pub(crate) case: BTreeSet<String>,
    pub(crate) case_has_orders: bool,
    /// The addresses that a device under an order has declared at any time.
    pub(crate) contained_addresses: BTreeSet<Ipv4Addr>,
    pub(crate) has_second_core: bool,
    pub(crate) has_radius: bool,
    /// The services that name the first core, and no other.
    pub(crate) first_core_services: BTreeSet<Traffic>,
    pub(crate) inline: InlineState,
}

impl Model {
    /// All devices are on the network, and Ward knows none.
    pub(crate) fn new() -> Self {
        let devices = DEVICES.into_iter().zip(addresses());

        Self {
            devices: devices
                .map(|(device, address)| DeviceState::new(device, address))
                .collect(),
            classes: BTreeMap::new(),
            segment: None,
            case: BTreeSet::new(),
            case_has_orders: false,
            contained_addresses: BTreeSet::new(),
            has_second_core: false,
            has_radius: false,
            first_core_services: BTreeSet::new(),
            inline: InlineState::new(),
        }
    }

    pub(crate) fn device(&self, id: &str) -> Option<&DeviceState> {
        self.devices.iter().find(|state| state.device.id == id)
    }

    pub(crate) fn in_service(&self) -> impl Iterator<Item = &DeviceState> {
        self.devices
            .iter()
            .filter(|state| state.enrolment == Enrolment::InService)
    }

    /// Whether a device is life support or of unknown criticality.
    pub(crate) fn is_critical(&self, state: &DeviceState) -> bool {
        self.criticality(state).is_none() || self.is_most_critical(state)
    }

    pub(crate) fn is_most_critical(&self, state: &DeviceState) -> bool {
        self.criticality(state) == Some(MOST_CRITICAL)
    }

    /// Whether the order of another device names this one with `--include`.
    pub(crate) fn is_included_in_order(&self, id: &str) -> bool {
        let mut included = self.devices.iter().flat_map(|state| &state.included);

        included.any(|named| named == id)
    }

    /// Follows a step that was done.
    pub(crate) fn apply(&mut self, step: &Step) {
        let id = step.argument(0);

        match step.kind {
            Kind::RouteAdd | Kind::RouteEdit => self.update(id, |state| state.set_route(step)),
            Kind::RouteRemove => self.update(id, |state| state.remove_route(step)),
            Kind::RouteImport => self.import_routes(step),

            Kind::DeviceAdd => self.update(id, |state| state.add(step)),
            Kind::DeviceEdit => self.update(id, |state| state.edit(step)),
            Kind::DeviceImport => self.import_devices(step),
            Kind::DeviceMove => self.update(id, |state| state.move_to_edge(step)),
            Kind::DeviceContain => self.update(id, |state| state.contain(step)),
            Kind::DeviceRelease => self.update(id, DeviceState::release),
            Kind::DeviceRevoke | Kind::DeviceRetire => self.update(id, |state| state.end(step)),
            Kind::ClassEdit | Kind::ClassRemove => self.change_class(step),

            Kind::SegmentAdd => self.segment = Some(Segment::default()),
            Kind::SegmentRemove => self.segment = None,
            Kind::SegmentAllow => self.segment.get_or_insert_default().allow(step),
            Kind::SegmentDisallow => self.segment.get_or_insert_default().disallow(step),
            Kind::SegmentEnforce => self.segment.get_or_insert_default().enforce(step),
            Kind::SegmentAudit => self.segment.get_or_insert_default().audit(),

            Kind::CaseOpen => self.open_case(step),
            Kind::CaseEdit => self.case.extend(step.values("--device").map(str::to_owned)),
            Kind::CaseContain => {
                self.contain_case(step);
                self.case_has_orders = true;
            }
            // It ends only some orders. To leave them all on the devices demands less of Ward.
            Kind::CaseRelease => self.case_has_orders = false,

            Kind::Inline(action) => self.inline.apply(action, step),
            Kind::Address => self.change_address(step),
            Kind::ServiceEdit | Kind::ServiceRemove => self.change_service(step),
            Kind::AddCore => self.has_second_core = true,
            Kind::AddRadius => self.add_radius(),
            Kind::Plug => self.update(id, |state| {
                state.switch_port = Some(step.argument(1).to_owned())
            }),
            Kind::VlanAssign | Kind::VlanUnassign | Kind::VlanRemove | Kind::VlanQuarantine => {}
            Kind::ReplaceCore | Kind::FailCore | Kind::Firewall | Kind::ServerAway => {}
            Kind::ServiceAdd => {}
            Kind::SegmentEdit | Kind::DiscoveryImport | Kind::Outage | Kind::CloneGateway => {}
            Kind::Forbid | Kind::ReplaceGateway | Kind::IsolateLocally => {}
            Kind::Keys(_) | Kind::Access(_) => {}
        }

        self.note_contained_addresses();
    }

    /// Follows a command that has failed. One for several devices may have changed some of them, so
    /// the part of it counts that demands less of Ward.
    pub(crate) fn apply_refused(&mut self, step: &Step) {
        if step.kind == Kind::DeviceImport {
            self.lower_by_import(step);
            for row in step.rows().filter(|row| row.len() == 2) {
                self.update(row[0], |state| state.has_declared_mac = false);
            }
        } else if step.kind == Kind::CaseContain {
            self.contain_case(step);
            self.note_contained_addresses();
        }
    }

    pub(crate) fn update(&mut self, id: &str, change: impl FnOnce(&mut DeviceState)) {
        if let Some(state) = self.devices.iter_mut().find(|state| state.device.id == id) {
            change(state);
        }
    }

    fn criticality<'a>(&'a self, state: &'a DeviceState) -> Option<&'a str> {
        let of_class = self.classes.get(state.device.class);

        state.criticality.as_ref().or(of_class).map(String::as_str)
    }

    fn add_radius(&mut self) {
        self.has_radius = true;

        for state in &mut self.devices {
            state.declare_mac(&state.device.mac());
        }
    }

    fn note_contained_addresses(&mut self) {
        for state in self.devices.iter().filter(|state| state.order.is_some()) {
            let declared = addresses().filter(|address| state.declares(*address));
            self.contained_addresses.extend(declared);
        }
    }

    fn import_routes(&mut self, step: &Step) {
        for row in step.rows() {
            if let [id, service, _protocol, edge, _listen, from] = row[..] {
                let arguments = format!("{id} --service {service} --edge {edge} --from {from}");
                self.apply(&Step::new(Kind::RouteAdd, &arguments));
            }
        }
    }

    /// Ward need not understand another mark than `Yes`, but such a mark must not lower anything.
    fn import_devices(&mut self, step: &Step) {
        self.lower_by_import(step);

        for row in step.rows() {
            if let [id, _category, "Yes"] = row[..] {
                self.update(id, |state| state.declare(MOST_CRITICAL));
            }
            // Ward may skip a row whose address another device has.
            if let [id, mac] = row[..] {
                self.update(id, |state| {
                    state.has_declared_mac &= mac == state.device.mac()
                });
            }
        }
    }

    fn lower_by_import(&mut self, step: &Step) {
        for row in step.rows() {
            if let [id, category, mark] = row[..]
                && NEGATIVE_MARKS.contains(&mark)
                && self.may_lower(step, id)
            {
                self.update(id, |state| state.declare(&category.to_lowercase()));
            }
        }
    }

    /// An import lowers life support only if it names the device.
    fn may_lower(&self, step: &Step, id: &str) -> bool {
        let is_declared = self.device(id).is_some_and(DeviceState::is_life_support);

        !is_declared || step.values("--lower").any(|named| named == id)
    }

    fn change_class(&mut self, step: &Step) {
        let Some(class) = self
            .device(step.argument(0))
            .map(|state| state.device.class)
        else {
            return;
        };

        if step.kind == Kind::ClassRemove {
            self.classes.remove(class);
        } else if let Some(criticality) = step.value("--criticality") {
            self.classes.insert(class, criticality.to_owned());
        }
    }

    fn change_service(&mut self, step: &Step) {
        let Ok(service) = step.argument(0).parse() else {
            return;
        };
        let cores = Vec::from_iter(step.values("--core"));

        if cores == [CORE] {
            self.first_core_services.insert(service);
        } else if !cores.is_empty() || step.kind == Kind::ServiceRemove {
            self.first_core_services.remove(&service);
        }
    }

    fn open_case(&mut self, step: &Step) {
        self.case = step.values("--device").map(str::to_owned).collect();
        self.case_has_orders = false;
    }

    fn contain_case(&mut self, step: &Step) {
        let Some(order) = Order::of(step) else {
            return;
        };
        let is_for_all = step.value("--device").is_none();

        for id in self.case.clone() {
            let is_critical = self
                .device(&id)
                .is_some_and(|state| self.is_critical(state));
            let is_chosen = step.has_argument(&id) || (is_for_all && !is_critical);

            if is_chosen {
                self.update(&id, |state| state.tighten_order(&order));
            }
        }
    }

    fn change_address(&mut self, step: &Step) {
        let former = self
            .device(step.argument(0))
            .expect("a device's id")
            .address;
        let new: Ipv4Addr = step.argument(1).parse().expect("an address");

        for state in &mut self.devices {
            if [former, new].contains(&state.address) {
                state.address = if state.address == new { former } else { new };
                state.is_observed = false;
            }
        }
    }
}

pub(crate) const MOST_CRITICAL: &str = "life-support";

/// How lists mark that a device supports life.
pub(crate) const POSITIVE_MARKS: [&str; 8] = ["Yes", "Y", "x", "1", "✓", "●", "oui", "LS"];

/// How lists mark that it does not.
pub(crate) const NEGATIVE_MARKS: [&str; 3] = ["No", "N", "0"];
