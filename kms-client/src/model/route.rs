//! Changes of routes and services, and their state at the gateways.

use common::error::Error;
use common::status::Status;
use routes::{EntryError, EntryName, Route, Service};
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::{GatewayRole, malformed_answer};

/// Changes that are stored together or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteChanges {
    /// Added or replaced. Devices that are not enrolled are enrolled at their route's edge.
    pub routes: Vec<Route>,
    /// The services to add or replace.
    pub services: Vec<Service>,
    /// The routes and services to remove.
    pub remove: Vec<EntryName>,
    /// The revisions that entries must have; 0 for one that must not exist.
    pub expected: Vec<(EntryName, u64)>,
    /// Whether a device that is assigned to another edge than its routes' is moved there.
    pub move_devices: bool,
}

/// What a change has stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoutesChanged {
    /// A gateway has applied the change once it reports at least this revision.
    pub revision: u64,
    /// How many devices were enrolled.
    pub enrolled: u32,
}

/// What a change would do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutesChecked {
    /// All that would be refused.
    pub errors: Vec<EntryError>,
    /// The devices that would be enrolled.
    pub new_devices: Vec<String>,
}

/// Routes and services, and what gateways report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteList {
    /// The routes with their status, sorted by device and service.
    pub routes: Vec<(Route, EntryStatus)>,
    /// The services with their status, sorted by name.
    pub services: Vec<(Service, EntryStatus)>,
    /// Each gateway that has announced itself.
    pub gateways: Vec<GatewayRoutes>,
}

/// The last change of a route or service, and where it is not in force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryStatus {
    /// The revision of its last change.
    pub revision: u64,
    /// When that was, in milliseconds since 1970-01-01 UTC.
    pub changed_ms: u64,
    /// Who made it, a SPIFFE URI.
    pub changed_by: String,
    /// The gateways that have not reported that revision yet, have no lease, or start or stop.
    pub pending: Vec<String>,
    /// The gateways that cannot apply it, each with the reason. The id is empty where no core
    /// gateway has announced itself, or no edge has the route's floating address.
    pub errors: Vec<(String, String)>,
}

/// The latest report of a gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayRoutes {
    /// The gateway's id.
    pub gateway_id: String,
    /// Which half of a pair it is.
    pub role: GatewayRole,
    /// The revision that it has applied; `None` if it never reported.
    pub revision: Option<u64>,
    /// The limits its `gateway.toml` sets on cluster routes; empty if it takes none.
    pub bounds: Vec<String>,
}

impl EntryStatus {
    /// Whether every gateway that is concerned has applied it, and still runs.
    #[must_use]
    pub fn is_in_force(&self) -> bool {
        self.status().is_good()
    }

    /// The same, with the first error or the gateways that have not confirmed it.
    pub fn status(&self) -> Status {
        match self.errors.first() {
            Some((_, message)) => Status::bad(message, ""),
            None if self.pending.is_empty() => Status::observed_now("its gateways report it"),
            None => Status::unknown(format!("pending at {}", self.pending.join(", "))),
        }
    }
}

impl From<&RouteChanges> for admin::RouteChanges {
    fn from(changes: &RouteChanges) -> Self {
        let expected = |(entry, revision): &(EntryName, u64)| admin::ExpectedRevision {
            entry: Some(entry.into()),
            revision: *revision,
        };
        Self {
            routes: changes.routes.iter().map(Into::into).collect(),
            services: changes.services.iter().map(Into::into).collect(),
            remove: changes.remove.iter().map(Into::into).collect(),
            expected: changes.expected.iter().map(expected).collect(),
            move_devices: changes.move_devices,
        }
    }
}

impl TryFrom<admin::ListRoutesResponse> for RouteList {
    type Error = Error;

    fn try_from(list: admin::ListRoutesResponse) -> Result<Self, Error> {
        let route = |stored: admin::StoredRoute| {
            let route = route_from_wire(stored.route.unwrap_or_default())?;
            Ok((route, status_from_wire(stored.status)))
        };
        let service = |stored: admin::StoredService| {
            let service = stored.service.unwrap_or_default().into();
            (service, status_from_wire(stored.status))
        };
        let gateway = |gateway: admin::GatewayRoutes| GatewayRoutes {
            gateway_id: gateway.gateway_id,
            role: if gateway.core {
                GatewayRole::Core
            } else {
                GatewayRole::Edge
            },
            revision: gateway.revision,
            bounds: gateway.bounds,
        };
        let routes = list.routes.into_iter().map(route);
        Ok(Self {
            routes: routes.collect::<Result<_, Error>>()?,
            services: list.services.into_iter().map(service).collect(),
            gateways: list.gateways.into_iter().map(gateway).collect(),
        })
    }
}

pub(crate) fn route_from_wire(route: v1::Route) -> Result<Route, Error> {
    route.try_into().map_err(|_| malformed_answer("route"))
}

pub(super) fn status_from_wire(status: Option<admin::EntryStatus>) -> EntryStatus {
    let status = status.unwrap_or_default();
    let errors = status.errors.into_iter();
    EntryStatus {
        revision: status.revision,
        changed_ms: status.changed_ms,
        changed_by: status.changed_by,
        pending: status.pending,
        errors: errors.map(|it| (it.gateway_id, it.message)).collect(),
    }
}
