//! Reverse routes with their state at the gateways.

use common::error::Error;
use routes::ReverseRoute;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::malformed_answer;
use super::route::{EntryStatus, status_from_wire};

/// A reverse route in the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredReverseRoute {
    /// The route.
    pub route: ReverseRoute,
    /// Its last change, and where it is not in force.
    pub status: EntryStatus,
    /// The gateways that must apply it: its edges, then its cores.
    pub gateways: Vec<String>,
}

impl StoredReverseRoute {
    /// Makes one that no gateway must apply yet.
    #[must_use]
    pub fn new(route: ReverseRoute, status: EntryStatus) -> Self {
        Self {
            route,
            status,
            gateways: Vec::new(),
        }
    }
}

impl TryFrom<admin::StoredReverseRoute> for StoredReverseRoute {
    type Error = Error;

    fn try_from(stored: admin::StoredReverseRoute) -> Result<Self, Error> {
        Ok(Self {
            route: reverse_route_from_wire(stored.route.unwrap_or_default())?,
            status: status_from_wire(stored.status),
            gateways: stored.gateways,
        })
    }
}

pub(crate) fn reverse_route_from_wire(route: v1::ReverseRoute) -> Result<ReverseRoute, Error> {
    ReverseRoute::try_from(route).map_err(|_| malformed_answer("reverse route"))
}
