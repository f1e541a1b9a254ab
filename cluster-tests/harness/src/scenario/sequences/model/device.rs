//! What people have declared and chosen for one device.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::scenario::sequences::layout::{BEDS, Device, Edge, Flow, Traffic};
use crate::scenario::sequences::step::{Kind, Step};

#[derive(Clone, Debug)]
pub(crate) struct DeviceState {
    pub(crate) device: Device,
    pub(crate) address: Ipv4Addr,
    pub(crate) edge: Edge,
    pub(crate) enrolment: Enrolment,
    pub(crate) criticality: Option<String>,
    /// The address or network that each route has for the device.
    pub(crate) routes: BTreeMap<Traffic, String>,
    /// The order that it may be under, if that blocks traffic.
    pub(crate) order: Option<Order>,
    /// The other devices that its orders may cut off at a shared address.
    pub(crate) included: Vec<String>,
    /// Whether Ward's inventory has shown it at its present address.
    pub(crate) is_observed: bool,
    /// Whether the MAC address that is declared for it is its own.
    pub(crate) has_declared_mac: bool,
    /// The switch port that it was last plugged into.
    pub(crate) switch_port: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Enrolment {
    Absent,
    InService,
    /// Revoked or retired.
    Ended,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Isolate,
    /// With the routes that it leaves open.
    Restrict(Vec<Traffic>),
}

impl DeviceState {
    pub(super) fn new(device: Device, address: Ipv4Addr) -> Self {
        Self {
            device,
            address,
            edge: Edge::Pair,
            enrolment: Enrolment::Absent,
            criticality: None,
            routes: BTreeMap::new(),
            order: None,
            included: Vec::new(),
            is_observed: false,
            has_declared_mac: false,
            switch_port: None,
        }
    }

    /// By its own field, and not by its class.
    pub(crate) fn is_life_support(&self) -> bool {
        self.criticality.as_deref() == Some(super::MOST_CRITICAL)
    }

    pub(crate) fn flow(&self, traffic: Traffic) -> Flow {
        Flow {
            device: self.device,
            traffic,
            address: self.address,
            edge: self.edge,
        }
    }

    /// Whether it has a route for this traffic that fits its present address.
    pub(crate) fn has_usable_route(&self, traffic: Traffic) -> bool {
        let fits = |from: &String| from == BEDS || *from == self.address.to_string();

        self.routes.get(&traffic).is_some_and(fits)
    }

    /// Whether one of its routes has exactly this address as `--from` or `--target`.
    pub(crate) fn declares(&self, address: Ipv4Addr) -> bool {
        self.routes
            .values()
            .any(|from| *from == address.to_string())
    }

    pub(super) fn add(&mut self, step: &Step) {
        if self.enrolment == Enrolment::Ended {
            // The criticality stays, as Ward may pass it on to the new device.
            self.order = None;
            self.is_observed = false;
            self.has_declared_mac = false;
        }

        self.enrolment = Enrolment::InService;
        self.edit(step);
    }

    pub(super) fn edit(&mut self, step: &Step) {
        if let Some(criticality) = step.value("--criticality") {
            self.declare(criticality);
        }
        if let Some(mac) = step.value("--mac") {
            self.declare_mac(mac);
        }
    }

    pub(super) fn declare_mac(&mut self, mac: &str) {
        self.has_declared_mac = self.enrolment == Enrolment::InService && mac == self.device.mac();
    }

    pub(super) fn declare(&mut self, criticality: &str) {
        if self.enrolment == Enrolment::InService {
            self.criticality = Some(criticality.to_owned());
        }
    }

    pub(super) fn contain(&mut self, step: &Step) {
        self.order = Order::of(step);
        self.included
            .extend(step.values("--include").map(str::to_owned));
    }

    pub(super) fn release(&mut self) {
        self.order = None;
        self.included.clear();
    }

    pub(super) fn end(&mut self, step: &Step) {
        self.enrolment = Enrolment::Ended;
        self.order = Some(Order::Isolate);

        if step.kind == Kind::DeviceRetire {
            self.routes.clear();
        }
    }

    pub(super) fn set_route(&mut self, step: &Step) {
        if self.enrolment == Enrolment::Absent {
            self.enrolment = Enrolment::InService;
        }
        self.move_to_edge(step);

        let target = step
            .value("--target")
            .and_then(|target| target.split(':').next());
        let address = target.or(step.value("--from"));
        if let Some((traffic, address)) = self.named_route(step).zip(address) {
            self.routes.insert(traffic, address.to_owned());
        }
    }

    pub(super) fn remove_route(&mut self, step: &Step) {
        if let Some(traffic) = self.named_route(step) {
            self.routes.remove(&traffic);
        }
    }

    /// Ward accepts a command without `--service` for a device's only route.
    fn named_route(&self, step: &Step) -> Option<Traffic> {
        match step.value("--service") {
            Some(service) => service.parse().ok(),
            None => self.routes.keys().next().copied(),
        }
    }

    pub(super) fn move_to_edge(&mut self, step: &Step) {
        let edge = step.value("--edge").or(step.value("--gateway"));

        self.edge = edge.and_then(|edge| edge.parse().ok()).unwrap_or(self.edge);
    }

    /// A case weakens no order, so only what both orders leave open is certain to stay open.
    pub(super) fn tighten_order(&mut self, order: &Order) {
        match (&mut self.order, order) {
            (Some(Order::Isolate), _) => {}
            (Some(Order::Restrict(open)), Order::Restrict(also_open)) => {
                open.retain(|traffic| also_open.contains(traffic));
            }
            (None, _) | (_, Order::Isolate) => self.order = Some(order.clone()),
        }
    }
}

impl Order {
    pub(super) fn of(step: &Step) -> Option<Self> {
        let open = step
            .values("--service")
            .filter_map(|service| service.parse().ok());

        match step.value("--level")? {
            "observe" => None,
            "restrict" => Some(Self::Restrict(open.collect())),
            _ => Some(Self::Isolate),
        }
    }
}
