//! The health of the cluster, for the notices of every page. Its status is not audited, so it can
//! be polled.

use std::sync::{Mutex, MutexGuard, PoisonError};

use common::status::Status;
use kms_client::Client;
use kms_client::model::{ClusterReport, GatewayHealth};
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
    has_lease: bool,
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
        let others = [report.generation_status.clone(), report.seal_status.clone()];
        let all = [nodes(&report)]
            .into_iter()
            .chain(others.into_iter().flatten());
        latest.notices = all
            .filter(Status::is_bad)
            .map(|status| status.to_string())
            .collect();
        let gateways = report.gateways.iter().map(GatewayState::of).collect();
        let before = latest.gateways.replace(gateways);
        before.is_some() && before != latest.gateways
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl GatewayState {
    fn of(health: &GatewayHealth) -> Self {
        let condition = health.condition.clone().unwrap_or_default();
        Self {
            id: health.gateway_id.clone(),
            has_lease: health.without_lease().is_none(),
            is_ready: condition.ready,
            faults: condition
                .faults
                .into_iter()
                .map(|fault| fault.reason)
                .collect(),
        }
    }
}

pub(crate) fn nodes(report: &ClusterReport) -> Status {
    let Some(health) = report.status.health else {
        return Status::unknown("the nodes do not report their health");
    };
    if health.healthy {
        return Status::observed_now("the leader and all nodes answered");
    }
    let failing = report
        .status
        .nodes
        .iter()
        .filter(|node| !node.ailments.is_empty());
    let failing = failing.map(|node| {
        let problems = report.problems_of(node).join(", ");
        format!("node-{} ({}) {problems}", node.id.0, node.api_address)
    });
    let mut causes: Vec<_> = failing.collect();
    if health.told_by.is_none() {
        causes.push("no leader answers".to_owned());
    } else if health.failure_tolerance == 0 {
        causes.push("one more failed node can stop it".to_owned());
    }
    let cause = format!("the cluster is not healthy: {}", causes.join("; "));
    Status::bad(cause, "see `ward cluster status`")
}
