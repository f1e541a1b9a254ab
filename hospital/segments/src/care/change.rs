//! The declarations that decide on traffic, and what each kind of change makes of them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use common::case_id::RETIRED;
use common::error::Error;
use envelope::id::KeyId;
use inventory::{Declared, Stored};
use kms_client::documents::{Port, Segment};
use kms_client::model::{
    ContainLevel, Containment, Device, DeviceState, EntryName, EntryStatus, ReverseRoute, Route,
    RouteChanges, StoredReverseRoute,
};

use super::losses::Protected;
use super::sightings::Sightings;
use crate::plan::{OrderDocuments, Plan, Segments, declared_criticality};

/// A change that can alter what firewalls and boxes let pass. Orders have their own guard.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// No change, to find what a device lacks now.
    None(&'a str),
    Routes(&'a RouteChanges),
    PutReverseRoute(&'a ReverseRoute),
    RemoveReverseRoute(&'a ReverseRoute),
    Move {
        device: &'a str,
        edge: &'a str,
    },
    /// The new declared criticality of devices, by id.
    Criticality(&'a BTreeMap<&'a str, &'a str>),
    /// The class of these devices becomes life support or unknown.
    CriticalClass {
        devices: &'a [&'a str],
        criticality: &'a str,
    },
    Retire(&'a [String]),
    /// Another device gets the id of a revoked one.
    EnrollAgain {
        device: &'a str,
        criticality: &'a str,
    },
    Segment {
        name: &'a str,
        segment: &'a Segment,
    },
}

impl<'a> Change<'a> {
    /// The devices that it names.
    pub(super) fn devices(self) -> BTreeSet<&'a str> {
        match self {
            Self::Routes(changes) => {
                let removed = changes.remove.iter().filter_map(|name| match name {
                    EntryName::Route { device, .. } => Some(device.as_str()),
                    EntryName::Service(_) => None,
                });
                let stored = changes.routes.iter().map(|route| route.device.as_str());
                stored.chain(removed).collect()
            }
            Self::PutReverseRoute(route) | Self::RemoveReverseRoute(route) => {
                [route.device.as_str()].into()
            }
            Self::None(device) | Self::Move { device, .. } | Self::EnrollAgain { device, .. } => {
                [device].into()
            }
            Self::Retire(ids) => ids.iter().map(String::as_str).collect(),
            Self::Criticality(values) => values.keys().copied().collect(),
            Self::CriticalClass { devices, .. } => devices.iter().copied().collect(),
            Self::Segment { .. } => BTreeSet::new(),
        }
    }

    /// The servers of services decide which routes count as transparent.
    pub(super) fn has_services(self) -> bool {
        let Self::Routes(changes) = self else {
            return false;
        };

        let mut removed = changes.remove.iter();
        !changes.services.is_empty() || removed.any(|name| matches!(name, EntryName::Service(_)))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Declarations<'a> {
    /// All devices, or those that a change concerns.
    pub(super) declared: Cow<'a, Declared>,
    pub(super) documents: Documents,
}

/// What the guard may write to make a change harmless.
#[derive(Clone, Debug, Default)]
pub(super) struct Documents {
    pub(super) segments: Segments,
    pub(super) orders: OrderDocuments,
    /// By edge.
    pub(super) ports: BTreeMap<String, Stored<Port>>,
}

impl Documents {
    pub(super) fn is_any_enforced(&self) -> bool {
        !self.ports.is_empty()
            || self
                .segments
                .values()
                .any(|stored| stored.value.enforced_ms != 0)
    }
}

impl Declarations<'_> {
    pub(super) fn plan(&self) -> Result<Plan, Error> {
        Plan::new(
            &self.documents.segments,
            &self.documents.orders,
            &self.declared,
        )
    }

    pub(super) fn protected(&self, plan: &Plan, sightings: &Sightings) -> Vec<Protected<'_>> {
        let devices = self.declared.devices.iter().filter_map(|device| {
            let criticality = criticality(device, sightings);
            Protected::new(
                &device.id,
                criticality,
                &device.containment,
                plan,
                sightings,
            )
        });
        devices.collect()
    }

    /// The ports that boxes filter, by device.
    pub(super) fn ports(&self) -> BTreeMap<&str, &Port> {
        let ports = self.declared.devices.iter().filter_map(|device| {
            let port = &self.documents.ports.get(device.gateway.as_ref()?)?.value;
            let is_own = port.device == device.id && port.enrolled_ms == device.enrolled_ms;
            is_own.then_some((device.id.as_str(), port))
        });
        ports.collect()
    }

    /// The declarations as they are when the cluster has stored a change.
    pub(super) fn after(&self, change: Change<'_>) -> Declarations<'_> {
        let mut declared = Cow::Borrowed(self.declared.as_ref());
        let mut documents = self.documents.clone();

        match change {
            Change::Routes(changes) => change_routes(declared.to_mut(), changes),
            Change::PutReverseRoute(route) => put_reverse_route(declared.to_mut(), route),
            Change::RemoveReverseRoute(route) => remove_reverse_route(declared.to_mut(), route),
            Change::Move { device, edge } => assign(declared.to_mut(), [(device, edge)].into()),
            Change::Criticality(values) => declare(declared.to_mut(), values),
            Change::None(_) | Change::CriticalClass { .. } => {}
            Change::Retire(ids) => retire(declared.to_mut(), &BTreeSet::from_iter(ids)),
            Change::EnrollAgain {
                device,
                criticality,
            } => {
                let declared = declared.to_mut();
                declared.devices.retain(|former| former.id != device);
                declared.devices.push(new_device(device, None));
                declare(declared, &[(device, criticality)].into());
            }
            Change::Segment { name, segment } => {
                documents.segments.entry(name.to_owned()).or_default().value = segment.clone();
            }
        }

        Declarations {
            declared,
            documents,
        }
    }
}

/// The declared one, or else that of its class.
pub(super) fn criticality<'a>(device: &'a Device, sightings: &'a Sightings) -> &'a str {
    match declared_criticality(device) {
        "" => sightings.classes.get(&device.id).map_or("", String::as_str),
        declared => declared,
    }
}

fn change_routes(declared: &mut Declared, changes: &RouteChanges) {
    let replaced = changes.routes.iter().map(Route::name);
    let replaced: BTreeSet<_> = replaced.chain(changes.remove.iter().cloned()).collect();
    declared
        .routes
        .retain(|(route, _)| !replaced.contains(&route.name()));

    declared.services.retain(|(service, _)| {
        !replaced.contains(&EntryName::Service(service.name.clone()))
            && changes.services.iter().all(|new| new.name != service.name)
    });
    let services = changes.services.iter();
    declared
        .services
        .extend(services.map(|service| (service.clone(), new_status())));

    let routes = changes.routes.iter();
    declared
        .routes
        .extend(routes.clone().map(|route| (route.clone(), new_status())));

    let edges = routes.map(|route| (route.device.as_str(), route.edge.as_str()));
    assign(declared, edges.collect());
}

fn put_reverse_route(declared: &mut Declared, route: &ReverseRoute) {
    remove_reverse_route(declared, route);
    assign(
        declared,
        [(route.device.as_str(), route.edge.as_str())].into(),
    );

    let stored = StoredReverseRoute::new(route.clone(), new_status());
    declared.reverse_routes.push(stored);
}

fn remove_reverse_route(declared: &mut Declared, route: &ReverseRoute) {
    let name = route.name();
    declared
        .reverse_routes
        .retain(|stored| stored.route.name() != name);
}

/// Moves devices with their reverse routes to `edges`, and enrols those that are new.
fn assign(declared: &mut Declared, mut edges: BTreeMap<&str, &str>) {
    for stored in &mut declared.reverse_routes {
        if let Some(edge) = edges.get(stored.route.device.as_str()) {
            (*edge).clone_into(&mut stored.route.edge);
        }
    }
    for device in &mut declared.devices {
        if let Some(edge) = edges.remove(device.id.as_str()) {
            device.gateway = Some(edge.to_owned());
        }
    }

    let new = edges
        .into_iter()
        .map(|(id, edge)| new_device(id, Some(edge)));
    declared.devices.extend(new);
}

fn declare(declared: &mut Declared, values: &BTreeMap<&str, &str>) {
    for device in &mut declared.devices {
        if let Some(value) = values.get(device.id.as_str()) {
            (*value).clone_into(&mut device.inventory.get_or_insert_default().criticality);
        }
    }
}

pub(super) fn retire(declared: &mut Declared, ids: &BTreeSet<&String>) {
    declared
        .routes
        .retain(|(route, _)| !ids.contains(&route.device));
    declared
        .reverse_routes
        .retain(|stored| !ids.contains(&stored.route.device));

    for device in declared
        .devices
        .iter_mut()
        .filter(|device| ids.contains(&device.id))
    {
        device.state = DeviceState::Revoked;
        device.containment.level = ContainLevel::Revoke;
        RETIRED.clone_into(&mut device.containment.case_id);
    }
}

/// No plan reads what the cluster adds to a device, such as its key.
pub(super) fn new_device(id: &str, edge: Option<&str>) -> Device {
    Device {
        id: id.to_owned(),
        inventory: None,
        state: DeviceState::Active,
        key_id: KeyId::from_bytes([0; 16]),
        gateway: edge.map(str::to_owned),
        enrolled_ms: 0,
        revision: 0,
        containment: Containment::default(),
        offline_allowance: std::time::Duration::ZERO,
    }
}

/// The change is later than every order.
fn new_status() -> EntryStatus {
    EntryStatus {
        revision: 0,
        changed_ms: u64::MAX,
        changed_by: String::new(),
        pending: Vec::new(),
        errors: Vec::new(),
    }
}
