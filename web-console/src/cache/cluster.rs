//! The health of the cluster, for the notices of every page. Its status is not audited, so it can
//! be polled.

use std::mem::{Discriminant, discriminant, replace};
use std::sync::{Mutex, MutexGuard, PoisonError};

use common::status::Status;
use inventory::Snapshot;
use kms_client::Client;
use kms_client::health::{Area, AreaVerdict, Health, Problem, Subject, Verdict};
use kms_client::model::GatewayHealth;
use routes::delivery::{DeliveryQuery, DeliveryState, RouteDelivery};
use tokio::time::timeout;

use crate::limits::CLUSTER_STATUS_WAIT;

/// What the last request for the status has shown.
#[derive(Default)]
pub(crate) struct ClusterCache(Mutex<Latest>);

#[derive(Default)]
struct Latest {
    notices: Vec<String>,
    /// `None` before the first answer.
    gateways: Option<Vec<GatewayState>>,
    routes: Vec<RouteState>,
    /// No watch reports a changed class.
    classes_revision: u64,
    /// `None` while the cluster does not answer.
    delivery: Option<AreaVerdict>,
    has_former_archive: bool,
}

/// What the inventory shows of the verdict on a route, without its durations.
#[derive(PartialEq)]
struct RouteState {
    device: String,
    service: String,
    state: DeliveryState,
    reason: String,
}

/// What the inventory shows of a gateway's health.
#[derive(PartialEq)]
struct GatewayState {
    id: String,
    /// Without its durations, which grow from one request to the next.
    problem: Option<Discriminant<Problem>>,
    is_ready: bool,
    faults: Vec<String>,
}

impl ClusterCache {
    /// A sentence for each thing that is wrong with the cluster.
    pub(crate) fn notices(&self) -> Vec<String> {
        self.latest().notices.clone()
    }

    /// Whether routes deliver and spares work.
    pub(crate) fn delivery(&self) -> Option<AreaVerdict> {
        self.latest().delivery.clone()
    }

    /// Whether an archive is former, adopted or lost. No event tells of what was lost with it.
    pub(crate) fn has_former_archive(&self) -> bool {
        self.latest().has_former_archive
    }

    /// Requests the status. Returns whether a class, or the health of a gateway or a route, has
    /// changed. `inventory` has the classes of devices.
    pub(super) async fn read(&self, client: &Client, inventory: &Snapshot) -> bool {
        let report = Box::pin(client.cluster_report_with_delivery(DeliveryQuery::default()));
        let answer = timeout(CLUSTER_STATUS_WAIT, report).await;
        let mut latest = self.latest();
        let Ok(Ok(mut report)) = answer else {
            let notice = "the health of the cluster is not known; see `ward cluster status`";
            latest.notices = vec![notice.to_owned()];
            latest.delivery = None;
            return false;
        };

        let mut archives = report.archives.iter();
        latest.has_former_archive = archives.any(|it| !it.is_written() && it.state != "expired");

        let health = &mut report.health;
        health.apply_classes(|device| inventory.is_life_support_by_class(device));
        latest.notices = [Subject::Nodes, Subject::Generation, Subject::AutomaticSeals]
            .iter()
            .filter_map(|subject| health.verdict(subject).map(Verdict::status))
            .filter(Status::is_bad)
            .map(|status| status.to_string())
            .collect();

        latest.delivery = Some(health.area(Area::Delivery, |id| format!("node-{id}")));
        let faults = health.delivery().into_iter().flat_map(|it| it.faults());
        let routes: Vec<_> = faults.map(RouteState::from).collect();
        let has_route_changed = latest.routes != routes;
        latest.routes = routes;

        let revision = health.delivery().map_or(0, |it| it.classes_revision);
        let has_class_changed = replace(&mut latest.classes_revision, revision) != revision;

        let state = |lease| GatewayState::new(health, lease);
        let gateways = report.gateways.iter().map(state).collect();
        let before = latest.gateways.replace(gateways);
        before.is_some() && (has_route_changed || has_class_changed || before != latest.gateways)
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl From<&RouteDelivery> for RouteState {
    fn from(route: &RouteDelivery) -> Self {
        Self {
            device: route.device.clone(),
            service: route.service.clone(),
            state: route.state,
            reason: route.reason.clone(),
        }
    }
}

impl GatewayState {
    fn new(health: &Health, lease: &GatewayHealth) -> Self {
        let verdict = health.gateway(&lease.gateway_id);
        let condition = lease.condition.clone().unwrap_or_default();
        Self {
            id: lease.gateway_id.clone(),
            problem: verdict.problem().map(discriminant),
            is_ready: condition.ready,
            faults: condition
                .faults
                .into_iter()
                .map(|fault| fault.reason)
                .collect(),
        }
    }
}
