//! All that a document says of one device, as it was read.

use std::sync::Arc;

use collector_api::v1::{Finding, Occurrence};
use inventory::Row;
use kms_client::model::{EntryStatus, Policy, Route};

/// A device with at least one finding of an advisory.
#[derive(Debug, Default)]
pub struct Subject {
    /// The collector's clock.
    pub(super) now_ms: u64,
    pub(super) row: Row,
    /// The worst first; the findings have no occurrences.
    pub(super) findings: Vec<(Arc<Finding>, Occurrence)>,
    pub(super) routes: Vec<(Route, EntryStatus)>,
    /// `None` if the caller may not read policies.
    pub(super) policies: Option<Policies>,
    /// Why the findings may be incomplete.
    pub(super) warnings: Arc<[String]>,
}

/// The policies in force for a device.
#[derive(Debug, Default)]
pub(super) struct Policies {
    /// The hospital's own that decide connections.
    pub(super) own: Arc<[Policy]>,
    pub(super) services: Vec<ServiceDecision>,
}

/// How connections to one service are decided now.
#[derive(Debug)]
pub(super) struct ServiceDecision {
    pub(super) service: String,
    pub(super) is_allowed: bool,
    /// The `@id`s that permit or forbid it.
    pub(super) deciding: Vec<String>,
    /// The `@id`s of the orders that let it go past the tunnel.
    pub(super) plaintext_orders: Vec<String>,
}

/// RFC 3339 in UTC.
pub(super) fn time(ms: u64) -> String {
    common::time::rfc3339(ms).unwrap_or_default()
}
