//! Segments, VLANs and approved firmware, read with the cluster's half; and the checks of segments.

use std::sync::Arc;

use collector_api::CollectorClient;
use common::error::Error;
use common::reason::Reason;
use firmware::Approved;
use inventory::{Declared, Snapshot};
use segments::vlan::RadiusSettings;
use segments::{Check, Plan, load_traffic};

/// Each is missing by itself, as with nodes of an earlier version.
pub(crate) struct Controls {
    pub(crate) plan: Result<Plan, Error>,
    pub(crate) firmware: Option<Approved>,
    pub(crate) radius: Option<RadiusSettings>,
}

impl Controls {
    pub(super) fn new(
        declared: &Declared,
        plan: Result<Plan, Error>,
        firmware: Option<Approved>,
        radius: Option<RadiusSettings>,
    ) -> Self {
        let plan = if declared.lacks_routes {
            let message = "what they permit depends on the routes, which were not read";
            Err(Error::new(Reason::Unavailable, message))
        } else {
            plan
        };
        Self {
            plan,
            firmware,
            radius,
        }
    }
}

impl Default for Controls {
    fn default() -> Self {
        let plan = Err(Error::new(Reason::Unavailable, "they were not read yet"));
        Self::new(&Declared::default(), plan, None, None)
    }
}

/// In the order of the plan's segments.
pub(crate) struct Checks {
    pub(crate) all: Vec<Check>,
    /// Whether the collector has answered. Otherwise only what was declared counts.
    pub(crate) is_observed: bool,
}

impl Checks {
    pub(super) async fn read(
        controls: Arc<Controls>,
        snapshot: Arc<Snapshot>,
        collector: Option<&CollectorClient>,
    ) -> Result<Self, Error> {
        let hosts = match (&controls.plan, collector) {
            (Ok(plan), Some(collector)) if snapshot.is_observed => {
                let segments = Vec::from_iter(&plan.segments);
                Box::pin(load_traffic(collector, &segments)).await.ok()
            }
            _ => None,
        };
        let checks = tokio::task::spawn_blocking(move || {
            let plan = controls.plan.as_ref();
            let seen = hosts.as_deref().unwrap_or_default();
            Self {
                all: plan
                    .map(|plan| Check::all(plan, &snapshot, seen))
                    .unwrap_or_default(),
                is_observed: hosts.is_some(),
            }
        });
        checks
            .await
            .map_err(|error| Error::new(Reason::Internal, error.to_string()))
    }
}
