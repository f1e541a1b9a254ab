//! The health of the cluster, for the notices of every page. Its status is not audited, so it can
//! be polled.

use std::mem::{Discriminant, discriminant};
use std::sync::{Mutex, MutexGuard, PoisonError};

use common::status::Status;
use kms_client::Client;
use kms_client::health::{Health, Problem, Subject, Verdict};
use kms_client::model::GatewayHealth;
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

    /// Requests the status. Returns whether the health of a gateway has changed.
    pub(super) async fn read(&self, client: &Client) -> bool {
        let answer = timeout(CLUSTER_STATUS_WAIT, Box::pin(client.cluster_report())).await;
        let mut latest = self.latest();
        let Ok(Ok(report)) = answer else {
            let notice = "the health of the cluster is not known; see `ward cluster status`";
            latest.notices = vec![notice.to_owned()];
            return false;
        };

        let health = &report.health;
        latest.notices = [Subject::Nodes, Subject::Generation, Subject::AutomaticSeals]
            .iter()
            .filter_map(|subject| health.verdict(subject).map(Verdict::status))
            .filter(Status::is_bad)
            .map(|status| status.to_string())
            .collect();

        let state = |lease| GatewayState::new(health, lease);
        let gateways = report.gateways.iter().map(state).collect();
        let before = latest.gateways.replace(gateways);
        before.is_some() && before != latest.gateways
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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
