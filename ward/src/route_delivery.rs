//! How the verdict on a route's delivery is completed and shown (ADR 0111).

use std::time::Duration;

use inventory::Snapshot;
use kms_client::Client;
use kms_client::health::Health;
use net::identity::Role;
use routes::delivery::{CONTAINED, DeliveryState, FailingPath, RouteDelivery};
use serde::Serialize;

/// Adds the devices' classes, if a verdict depends on them. Otherwise it reads nothing: the reads
/// are audited. What cannot be read stays undecided, which no check passes.
pub(crate) async fn apply_classes(client: &Client, health: &mut Health) {
    let mut routes = health.delivery().into_iter().flat_map(|it| &it.routes);
    let needs_classes =
        routes.any(|it| it.is_undecided() || (it.is_fault() && it.may_be_life_support));

    // The collector accepts no node.
    if !needs_classes || client.id().role() != Role::Operator {
        return;
    }

    let read = tokio::time::timeout(CLASSES_WAIT_MAX, Box::pin(Snapshot::load(client)));
    if let Ok(Ok(snapshot)) = read.await {
        health.apply_classes(|device| snapshot.is_life_support_by_class(device));
    }
}

/// The default is that of a route without a verdict.
#[derive(Default, Serialize)]
pub(crate) struct DeliveryView {
    state: DeliveryState,
    /// Why it fails, or that its device is contained; otherwise null.
    reason: Option<String>,
    /// For how long it has failed or been quiet; otherwise the age of any evidence.
    lasts_ms: Option<u128>,
    /// Whether it fails `ward cluster status --check`.
    fault: bool,
    /// The gateway that has judged it.
    gateway: Option<String>,
    /// The cores through which it does not get through.
    failing_paths: Vec<FailingPath>,
    #[serde(skip)]
    is_absent: bool,
    #[serde(skip)]
    text: Option<String>,
}

impl From<&RouteDelivery> for DeliveryView {
    fn from(route: &RouteDelivery) -> Self {
        let has_evidence = route.state != DeliveryState::Unknown;

        Self {
            state: route.state,
            reason: (!route.reason.is_empty()).then(|| route.reason.clone()),
            lasts_ms: has_evidence.then_some(route.lasts.as_millis()),
            fault: route.is_fault(),
            gateway: Some(route.gateway.clone()),
            failing_paths: route.failing_paths.clone(),
            is_absent: route.is_absent,
            text: Some(route.text()),
        }
    }
}

impl DeliveryView {
    /// For a column of its own.
    pub(crate) fn cell(&self) -> String {
        let state = self.state.as_str();
        if self.reason.as_deref() == Some(CONTAINED) {
            return "contained".to_owned();
        }
        if self.is_absent {
            return format!("{state}, absent");
        }
        if self.state == DeliveryState::Failing || self.failing_paths.is_empty() {
            return state.to_owned();
        }

        let cores: Vec<_> = self.failing_paths.iter().map(|it| &*it.core).collect();
        format!("{state}, not through {}", cores.join(", "))
    }

    /// What follows the route's state where there is no such column; empty unless it is bad news.
    pub(crate) fn suffix(&self) -> String {
        if self.state < DeliveryState::Quiet {
            return String::new();
        }
        format!(", but {}", self.cell())
    }

    /// The state with its evidence.
    pub(crate) fn description(&self) -> String {
        match &self.text {
            Some(text) => format!("{}: it {text}", self.cell()),
            None => self.cell(),
        }
    }
}

const CLASSES_WAIT_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bad_news_follows_the_state_in_a_pipe() {
        let view = |state, failing_core: Option<&str>| {
            let path = |core: &str| FailingPath {
                core: core.to_owned(),
                reason: "UPSTREAM_REFUSED".to_owned(),
            };
            DeliveryView::from(&RouteDelivery {
                state,
                failing_paths: failing_core.into_iter().map(path).collect(),
                ..RouteDelivery::default()
            })
        };

        for (view, cell, suffix) in [
            (DeliveryView::default(), "unknown", ""),
            (view(DeliveryState::Quiet, None), "quiet", ", but quiet"),
            (
                view(DeliveryState::Failing, Some("core-1")),
                "failing",
                ", but failing",
            ),
            (
                view(DeliveryState::Delivering, Some("core-1")),
                "delivering, not through core-1",
                "",
            ),
        ] {
            assert_eq!([view.cell(), view.suffix()], [cell, suffix]);
        }
    }
}
