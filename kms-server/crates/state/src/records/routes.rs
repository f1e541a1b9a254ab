//! Routes and services, and what gateways report of them (ADR 0052).

use serde::{Deserialize, Serialize};

/// Names a route; with an empty device id, a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RouteKey {
    /// The device, or empty.
    pub device_id: String,
    pub service: String,
}

/// A route or a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryRecord {
    /// The edge gateway of a route; empty for a service.
    pub edge: String,
    /// The encoded message `ward.v1.Route` or `ward.v1.Service`, which can get new fields without a
    /// new format of the state.
    #[serde(with = "serde_bytes")]
    pub message: Vec<u8>,
    /// The revision of all routes at its last change.
    pub revision: u64,
    /// By the state's clock.
    pub changed_ms: u64,
    /// The SPIFFE URI of who changed it.
    pub by: String,
}

/// What a gateway has made of its routes and services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteReportRecord {
    /// The revision that it has applied.
    pub revision: u64,
    /// Its bounds, for people; empty where it takes no routes from the cluster.
    pub bounds: Vec<String>,
    /// What is not in force, ordered by entry.
    pub errors: Vec<ReportedError>,
    /// Whether there are errors that are not listed.
    pub more_errors: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedError {
    pub entry: RouteKey,
    pub message: String,
}

/// What of a revision is still under way at a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteProgressRecord {
    /// That of the report that it came with.
    pub revision: u64,
    /// The errors of that report that count as pending, ordered.
    pub waiting: Vec<RouteKey>,
    /// How many open flows use a former version of each entry.
    pub outdated_flows: Vec<(RouteKey, u32)>,
}

impl RouteKey {
    pub fn service(name: &str) -> Self {
        Self {
            device_id: String::new(),
            service: name.to_owned(),
        }
    }

    pub fn is_service(&self) -> bool {
        self.device_id.is_empty()
    }
}

impl RouteReportRecord {
    /// Why this entry is not in force, if that was reported.
    pub fn error(&self, entry: &RouteKey) -> Option<&str> {
        let at = self.errors.binary_search_by(|it| it.entry.cmp(entry));
        at.ok().map(|at| self.errors[at].message.as_str())
    }
}
