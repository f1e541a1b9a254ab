//! One gateway of a snapshot.

use collector_api::v1;
use common::route::NO_FIREWALL_RULES;
use serde::Serialize;

use crate::declared::Gateway;

/// A gateway as the cluster and the collector know it.
#[derive(Debug, Clone, Default, Serialize)]
pub struct GatewayRow {
    /// What the cluster knows.
    #[serde(flatten)]
    pub gateway: Gateway,
    /// What the collector knows; `None` if it never reported.
    pub reporter: Option<v1::Reporter>,
}

impl GatewayRow {
    /// Whether its reports arrive.
    #[must_use]
    pub fn is_reporting(&self) -> bool {
        self.reporter.as_ref().is_some_and(|it| it.reporting)
    }

    /// Whether it may not know a containment order, or devices may pass it.
    pub(crate) fn may_miss_orders(&self) -> bool {
        let mut faults = self.gateway.faults.iter();
        self.gateway.without_lease_ms.is_some() || faults.any(|fault| fault == NO_FIREWALL_RULES)
    }
}
