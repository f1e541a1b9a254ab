//! Draws the arguments of each kind of step: what a person might type in the present state.

mod faults;
mod inline;
mod vlans;

use fastrand::Rng;
use strum::IntoEnumIterator;

use crate::scenario::sequences::layout::{
    BEDS, CORE, Core, EDGE_HOSTS, Edge, Part, ROUTE_COLUMNS, SEGMENT, SERVER, SOME_BEDS, Traffic,
    addresses,
};
use crate::scenario::sequences::model::{
    DeviceState, Enrolment, MOST_CRITICAL, Model, NEGATIVE_MARKS, POSITIVE_MARKS,
};
use crate::scenario::sequences::step::{Kind, NEWEST_CASE, REBOOT};

pub(super) struct Arguments<'a> {
    random: &'a mut Rng,
    model: &'a Model,
}

impl<'a> Arguments<'a> {
    pub(super) fn new(random: &'a mut Rng, model: &'a Model) -> Self {
        Self { random, model }
    }

    /// What follows the kind in a step's line; `None` if the kind has nothing to act on.
    pub(super) fn draw(&mut self, kind: Kind) -> Option<String> {
        let model = self.model;
        let segment = model.segment.as_ref();

        if let Some(arguments) = self.with_macs(kind) {
            return Some(arguments);
        }

        match kind {
            Kind::RouteAdd => self.route_add(),
            Kind::RouteEdit => self.route_edit(),
            Kind::RouteRemove => self.route_remove(),
            Kind::RouteImport => self.route_import(),
            Kind::ServiceAdd => self.service_add(),
            Kind::ServiceEdit => self.service_edit(),
            Kind::ServiceRemove => self.service_remove(),

            Kind::DeviceAdd => self.device_add(),
            Kind::DeviceEdit => Some(format!("{} {}", self.id(|_| true)?, self.criticality()?)),
            Kind::DeviceImport => self.device_import(),
            Kind::DeviceMove => self.device_move(),
            Kind::DeviceContain => self.device_contain(),
            Kind::DeviceRelease => self.id(|state| state.order.is_some()),
            Kind::DeviceRevoke | Kind::DeviceRetire => self.id(|_| true),
            Kind::ClassEdit => self.class_edit(),
            Kind::ClassRemove => self.id(|state| model.classes.contains_key(state.device.class)),

            Kind::SegmentAdd => self.segment_settings().filter(|_| segment.is_none()),
            Kind::SegmentEdit => segment.and(self.segment_settings()),
            Kind::SegmentRemove => segment.map(|_| SEGMENT.to_owned()),
            Kind::SegmentAllow => segment.and(self.segment_allow()),
            Kind::SegmentDisallow => self.segment_disallow(),
            Kind::SegmentEnforce => segment.and(Some(self.segment_enforce())),
            Kind::SegmentAudit => segment?.is_enforced.then(|| SEGMENT.to_owned()),
            Kind::DiscoveryImport => Some(String::new()),

            Kind::CaseOpen => self.case_open(),
            Kind::CaseEdit => self.case_edit(),
            Kind::CaseContain => self.case_contain(),
            Kind::CaseRelease => self.case_release(),

            Kind::Address => Some(format!(
                "{} {}",
                self.id(|_| true)?,
                self.one_of(addresses())?
            )),
            Kind::Outage => Some(self.outage()),
            Kind::CloneGateway | Kind::ReplaceGateway => Some(String::new()),
            Kind::Forbid => self.forbid(),
            Kind::IsolateLocally => self.isolate_locally(),
            Kind::AddCore => self.add_core(),
            Kind::ReplaceCore => self.replace_core(),
            Kind::FailCore => self.fail_core(),
            Kind::Firewall => self.firewall(),
            Kind::ServerAway => self.server_away(),
            Kind::AddRadius => (!model.has_radius).then(String::new),
            Kind::Plug => self.plug(),
            Kind::VlanAssign | Kind::VlanUnassign => self.vlan_assign(),
            Kind::VlanRemove => self.id(|_| model.has_radius),
            Kind::VlanQuarantine => self.vlan_quarantine(),
            Kind::Inline(action) => self.inline(action),
            Kind::Keys(_) | Kind::Access(_) => None,
        }
    }

    fn isolate_locally(&mut self) -> Option<String> {
        let (state, _) = self.route()?;

        // At one member of the pair, the order would depend on which of them is master.
        let is_at_edge = state.edge == Edge::Single && self.one_in(2);
        let gateway = if is_at_edge {
            state.edge.to_string()
        } else {
            CORE.to_owned()
        };
        Some(format!("{} {gateway}", state.device.id))
    }

    fn route_add(&mut self) -> Option<String> {
        let state = self.one_of(self.connectable())?;
        let is_missing = |traffic: &Traffic| !state.routes.contains_key(traffic);
        let traffic = self.one_of(Traffic::ROUTED.into_iter().filter(is_missing))?;

        let flow = state.flow(traffic);
        if traffic.is_from_server() {
            return Some(flow.reverse_route());
        }

        Some(format!(
            "{} --service {traffic} --edge {} --listen {} --from {}",
            state.device.id,
            state.edge,
            flow.destination(),
            self.source(state),
        ))
    }

    fn route_edit(&mut self) -> Option<String> {
        let (state, traffic) = self.route()?;

        let change = if traffic.is_from_server() {
            format!("--target {}:{}", state.address, traffic.port())
        } else if traffic == Traffic::Lab && self.one_in(3) {
            let messages = self.one_of(["ORU^*", "ADT^*"])?;
            let mode = self.one_of(["audit", "enforce"])?;
            format!("--allow hl7={messages} --allow-mode {mode}")
        } else {
            let sources = [state.address.to_string(), BEDS.to_owned()];
            let others = sources
                .iter()
                .filter(|from| **from != state.routes[&traffic]);
            format!("--from {}", self.one_of(others)?)
        };

        Some(format!("{} --service {traffic} {change}", state.device.id))
    }

    fn route_remove(&mut self) -> Option<String> {
        let (state, traffic) = self.route()?;

        Some(format!("{} --service {traffic}", state.device.id))
    }

    fn route_import(&mut self) -> Option<String> {
        let mut rows = Vec::new();
        for state in self.some_of(self.connectable(), 3) {
            let from = self.source(state);

            for traffic in self.some_of(FORWARD_ROUTES, 2) {
                rows.push(state.flow(traffic).route_row(&traffic.to_string(), &from));
            }
        }

        file(ROUTE_COLUMNS, &rows)
    }

    fn service_add(&mut self) -> Option<String> {
        let traffic = self.one_of(FORWARD_ROUTES)?;
        let protocol = traffic.protocol();

        Some(format!(
            "{traffic} --protocol {protocol} --upstream {SERVER}:{}",
            traffic.port()
        ))
    }

    fn service_edit(&mut self) -> Option<String> {
        let service = self.one_of(FORWARD_ROUTES)?;
        let mut core = format!("--core {CORE}");
        if self.model.has_second_core && self.one_in(2) {
            core += &repeated("--core", [Core::Second]);
        }
        let change = self.one_of([&core, "--end-connections", "--tcp-user-timeout-seconds 60"])?;

        Some(format!("{service} {change}"))
    }

    /// No route leads to `spare`. Ward must refuse to remove the others while one does.
    fn service_remove(&mut self) -> Option<String> {
        self.one_of(["lab", "vitals", "spare", "spare"])
            .map(str::to_owned)
    }

    fn device_add(&mut self) -> Option<String> {
        let devices = self.model.devices.iter();
        let state = self.one_of(devices.filter(|state| state.enrolment != Enrolment::InService))?;
        let again = if state.enrolment == Enrolment::Ended {
            "--anew"
        } else {
            ""
        };

        Some(format!(
            "{} --gateway {} {again}",
            state.device.id, state.edge
        ))
    }

    /// Only a device that has sent HL7 has a class.
    fn class_edit(&mut self) -> Option<String> {
        let id = self.id(|state| state.has_usable_route(Traffic::Lab))?;
        let name = self.model.device(&id)?.device.class;

        Some(format!("{id} --name {name} {}", self.criticality()?))
    }

    fn criticality(&mut self) -> Option<String> {
        let criticality =
            self.one_of([MOST_CRITICAL, MOST_CRITICAL, "diagnostic", "administrative"])?;

        Some(format!("--criticality {criticality}"))
    }

    fn device_import(&mut self) -> Option<String> {
        let mut rows = Vec::new();
        for state in self.some_of(self.model.in_service(), 3) {
            let category = self.one_of(["Diagnostic", "Administrative"])?;
            let mark = self.one_of(POSITIVE_MARKS.into_iter().chain(NEGATIVE_MARKS))?;
            rows.push(format!("{},{category},{mark}", state.device.id));
        }

        let file = file("Device,Risk Category,Life Support", &rows)?;
        let lowered = self
            .id(DeviceState::is_life_support)
            .filter(|_| self.one_in(3));

        Some(format!(
            "--yes --no-enroll{} {file}",
            repeated("--lower", lowered)
        ))
    }

    fn device_move(&mut self) -> Option<String> {
        let state = self.one_of(self.model.in_service())?;
        let edge = Edge::iter().find(|edge| *edge != state.edge)?;

        Some(format!("{} --gateway {edge}", state.device.id))
    }

    fn device_contain(&mut self) -> Option<String> {
        let state = self.one_of(self.model.in_service())?;
        let level = self.level()?;

        let shares_address = |other: &DeviceState| {
            let is_shared = state.declares(other.address) || other.declares(state.address);
            is_shared && other.device != state.device
        };
        let included = self.id(shares_address).filter(|_| self.one_in(2));

        Some(format!(
            "{} {level}{}",
            state.device.id,
            repeated("--include", included)
        ))
    }

    fn level(&mut self) -> Option<String> {
        let level = self.one_of(["observe", "restrict", "restrict", "isolate", "isolate"])?;

        let mut text = format!("--level {level}");
        if level == "restrict" {
            text += &repeated("--service", self.some_of(Traffic::ROUTED, 3));
        }
        Some(text)
    }

    fn segment_settings(&mut self) -> Option<String> {
        let network = self.one_of([BEDS, BEDS, BEDS, SOME_BEDS])?;

        let mut text = format!("{SEGMENT} --network {network}");
        if !self.one_in(4) {
            text += &repeated("--gateway", EDGE_HOSTS.map(|(_, address)| address));
        }
        if self.one_in(2) {
            text += &repeated("--gateway", [Edge::Pair.address()]);
        }
        if self.model.has_radius {
            text += &repeated("--vlan", self.one_of([20, 20, 21]));
        }
        Some(text)
    }

    fn segment_allow(&mut self) -> Option<String> {
        let traffic = self.one_of(Traffic::UNROUTED)?;
        let direction = if traffic.is_from_server() {
            "in"
        } else {
            "out"
        };
        let transport = if traffic.is_udp() { "udp" } else { "tcp" };
        let device = self.id(|_| true).filter(|_| self.one_in(3));

        Some(format!(
            "{SEGMENT} {direction} {transport} {SERVER} --port {} --reason {traffic}{}",
            traffic.port(),
            repeated("--device", device),
        ))
    }

    fn segment_disallow(&mut self) -> Option<String> {
        let entries = (1_usize..).zip(&self.model.segment.as_ref()?.entries);
        let (number, _) = self.one_of(entries.filter(|(_, entry)| entry.is_some()))?;
        let intent = self.one_of(["", "", "--anyway"])?;

        Some(format!("{SEGMENT} {number} {intent}"))
    }

    /// Always with `--anyway`, since no sequence observes its segment for 14 days.
    fn segment_enforce(&mut self) -> String {
        let model = self.model;
        let included = self
            .id(|state| model.is_critical(state))
            .filter(|_| self.one_in(2));

        format!("{SEGMENT} --anyway{}", repeated("--include", included))
    }

    fn case_open(&mut self) -> Option<String> {
        let ids = self.some_of(self.model.in_service().map(|state| state.device.id), 4);

        (!ids.is_empty()).then(|| format!("incident{}", repeated("--device", ids)))
    }

    fn case_edit(&mut self) -> Option<String> {
        let model = self.model;
        let id = self.id(|state| !model.case.contains(state.device.id))?;

        Some(format!("{} --device {id}", self.case()?))
    }

    fn case_contain(&mut self) -> Option<String> {
        let option = self.one_of(["--include", "--device"])?;
        let named = self.one_of(&self.model.case).filter(|_| self.one_in(3));

        Some(format!(
            "{} {}{}",
            self.case()?,
            self.level()?,
            repeated(option, named)
        ))
    }

    fn case_release(&self) -> Option<String> {
        self.model
            .case_has_orders
            .then(|| format!("{NEWEST_CASE} --anyway --reason needed"))
    }

    fn case(&self) -> Option<&'static str> {
        (!self.model.case.is_empty()).then_some(NEWEST_CASE)
    }

    fn forbid(&mut self) -> Option<String> {
        let (state, traffic) = self.route()?;
        let id = state.device.id;
        let condition = self.one_of([
            format!("service {traffic}"),
            format!("all-but-service {traffic}"),
            format!("device {id}"),
            format!("all-but-device {id}"),
            format!("protocol {}", traffic.protocol()),
            format!("edge {}", state.edge),
        ])?;

        let included = self
            .id(DeviceState::is_life_support)
            .filter(|_| self.one_in(2));
        Some(condition + &repeated("--include", included))
    }

    fn outage(&mut self) -> String {
        let parts = self.some_of(Part::iter().map(|part| part.to_string()), 2);

        if self.one_in(3) {
            return format!("{} {} {REBOOT}", Part::Node, parts[0]);
        }
        parts.join(" ")
    }

    /// A value of `--from`: mostly the device's address, and otherwise its network.
    fn source(&mut self, state: &DeviceState) -> String {
        if self.one_in(4) {
            BEDS.to_owned()
        } else {
            state.address.to_string()
        }
    }

    fn route(&mut self) -> Option<(&'a DeviceState, Traffic)> {
        let state = self.one_of(self.model.in_service())?;

        Some((state, *self.one_of(state.routes.keys())?))
    }

    /// The devices that can get a route, which enrols those that Ward does not know.
    fn connectable(&self) -> impl Iterator<Item = &'a DeviceState> + use<'a> {
        self.model
            .devices
            .iter()
            .filter(|state| state.enrolment != Enrolment::Ended)
    }

    /// The id of a device in service.
    fn id(&mut self, fits: impl Fn(&DeviceState) -> bool) -> Option<String> {
        let state = self.one_of(self.model.in_service().filter(|state| fits(state)))?;

        Some(state.device.id.to_owned())
    }

    fn one_in(&mut self, odds: usize) -> bool {
        self.random.usize(..odds) == 0
    }

    fn one_of<T>(&mut self, values: impl IntoIterator<Item = T>) -> Option<T> {
        self.random.choice(Vec::from_iter(values))
    }

    /// At least one, if there is one.
    fn some_of<T>(&mut self, values: impl IntoIterator<Item = T>, count_max: usize) -> Vec<T> {
        let mut values = Vec::from_iter(values);

        self.random.shuffle(&mut values);
        values.truncate(self.random.usize(1..=count_max));
        values
    }
}

/// The option once for each value, each time after a blank.
fn repeated(option: &str, values: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    values
        .into_iter()
        .map(|value| format!(" {option} {value}"))
        .collect()
}

fn file(header: &str, rows: &[String]) -> Option<String> {
    (!rows.is_empty()).then(|| format!("< {header}; {}", rows.join("; ")))
}

const FORWARD_ROUTES: [Traffic; 2] = [Traffic::Lab, Traffic::Vitals];
