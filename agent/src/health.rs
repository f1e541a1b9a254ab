//! `sys/health`, `sys/init`, `sys/seal-status` and `sys/leader`, which need no token. They report
//! success only if the cluster has accepted this identity, with a quorum, within the last second.

use std::sync::{Mutex, PoisonError};

use common::version::VERSION;
use futures::future::{BoxFuture, FutureExt, Shared};
use http::StatusCode;
use kms_client::internal::clock;
use kms_client::model::{NodeProblem, NodeRole, NodeStatus};
use kms_client::reason::Reason;
use kms_client::{Client, Error};
use serde_json::json;
use tokio::time::{Instant, timeout};

use crate::limits::{HEALTH_AGE_MAX, HEALTH_CHECK_MAX};
use crate::request::{Operation, Request};
use crate::response::{Refusal, Result, plain_json};

/// The latest check. All who wait for one share it, so that callers without the token cannot load
/// the cluster.
#[derive(Default)]
pub(crate) struct Health(Mutex<Option<(Instant, Check)>>);

type Check = Shared<BoxFuture<'static, Result<Cluster>>>;

#[derive(Clone)]
struct Cluster {
    id: String,
    is_sealed: bool,
}

impl Health {
    pub(crate) fn serves(path: &str) -> bool {
        let name = path.strip_prefix("/v1/sys/");
        matches!(name, Some("health" | "init" | "seal-status" | "leader"))
    }

    pub(crate) async fn respond(&self, client: &Client, request: &Request) -> Result {
        request.require(Operation::Read)?;
        let Cluster { id, is_sealed } = self.recent(client).await?;
        let name = client.id().trust_domain().to_owned();
        let (status, body) = match request.path.as_str() {
            "sys/health" => (
                health_status(request, is_sealed)?,
                json!({
                    "initialized": true, "sealed": is_sealed, "standby": false,
                    "performance_standby": false, "replication_performance_mode": "disabled",
                    "replication_dr_mode": "disabled", "server_time_utc": clock::wall_ms() / 1000,
                    "version": VERSION, "enterprise": false, "cluster_name": name, "cluster_id": id,
                }),
            ),
            "sys/init" => (StatusCode::OK, json!({ "initialized": true })),
            "sys/seal-status" => (
                StatusCode::OK,
                json!({
                    "type": "ward", "initialized": true, "sealed": is_sealed, "t": 0, "n": 0,
                    "progress": 0, "nonce": "", "version": VERSION, "migration": false,
                    "cluster_name": name, "cluster_id": id, "recovery_seal": false,
                    "storage_type": "ward",
                }),
            ),
            // The agent finds the leader, so its clients must not.
            _ => (
                StatusCode::OK,
                json!({
                    "ha_enabled": false, "is_self": false, "active_time": "0001-01-01T00:00:00Z",
                    "leader_address": "", "leader_cluster_address": "",
                    "performance_standby": false, "performance_standby_last_remote_wal": 0,
                }),
            ),
        };
        Ok(plain_json(status, &body))
    }

    fn recent(&self, client: &Client) -> Check {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((begun, check)) = &*latest {
            let is_running = check.peek().is_none() && begun.elapsed() < HEALTH_CHECK_MAX;
            if is_running || begun.elapsed() < HEALTH_AGE_MAX {
                return check.clone();
            }
        }
        let client = client.clone();
        let checking = async move {
            let why = match timeout(HEALTH_CHECK_MAX, check(&client)).await {
                Ok(checked) => checked.map_err(|error| Refusal::from(error).message),
                Err(_) => Err("the cluster does not answer, or has no quorum".to_owned()),
            };
            why.map_err(|why| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, why))
        };
        let check = checking.boxed().shared();
        latest.insert((Instant::now(), check)).1.clone()
    }
}

/// Succeeds if the cluster accepts this identity now. Later reads of the client then see everything
/// that was written before, whichever node answers them.
pub(crate) async fn confirm_identity(client: &Client) -> kms_client::Result<()> {
    client.own_privileges().await.map(drop)
}

async fn check(client: &Client) -> kms_client::Result<Cluster> {
    let report = client.cluster_report().await?;
    let nodes = report.status.nodes.iter();
    let unsealed = nodes.filter(|node| node.role != NodeRole::Unreachable && !node.sealed);
    let unsealed = Vec::from_iter(unsealed);
    let is_sealed = report.manual_seal.is_some() || unsealed.is_empty();
    if !is_sealed {
        let cannot_record =
            |node: &NodeStatus| node.ailments.contains(&NodeProblem::AuditUnavailable);
        if unsealed.into_iter().all(cannot_record) {
            let message = "no node can write its audit log; see `ward cluster status`";
            return Err(Error::new(Reason::AuditUnavailable, message));
        }
        confirm_identity(client).await?;
    }
    let id = report.status.cluster_id.to_string();
    Ok(Cluster { id, is_sealed })
}

/// Vault's clients choose the statuses, so that they can read the body of a sealed server.
fn health_status(request: &Request, is_sealed: bool) -> Result<StatusCode> {
    let chosen = |name, default| Ok(request.fields.status(name)?.unwrap_or(default));
    if is_sealed {
        chosen("sealedcode", StatusCode::SERVICE_UNAVAILABLE)
    } else {
        chosen("activecode", StatusCode::OK)
    }
}
