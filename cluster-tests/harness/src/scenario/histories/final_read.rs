//! The final read, when all faults are repaired: the keys that each node lists, and a use of each
//! key, each device and each version through each node. All of these calls must be answered.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;

use super::CLIENTS;
use super::client::{Worker, opening, use_of};
use super::shared_state::SharedState;
use crate::cluster::{Cluster, NodeProxy};
use crate::history::durability::FinalVersions;
use crate::history::record::{Answer, Op, Recorder, Subject};
use crate::process::wait;

/// The results, and the calls without an answer.
pub(super) struct FinalRead {
    pub(super) keys: Vec<FinalVersions>,
    pub(super) unanswered: Vec<String>,
}

impl FinalRead {
    pub(super) fn take(
        runtime: &Runtime,
        cluster: &Cluster,
        recorder: &Arc<Recorder>,
        shared: &Arc<SharedState>,
    ) -> Self {
        let operator = &cluster.tool.operator;
        let nodes = cluster.numbers();
        let nodes = nodes.map(|node| cluster.node_proxy(operator, node, CALL_TIMEOUT));
        let worker = Worker {
            number: CLIENTS,
            nodes: nodes.collect(),
            random: fastrand::Rng::with_seed(0),
            recorder: Arc::clone(recorder),
            shared: Arc::clone(shared),
            stop: Arc::default(),
        };
        let unanswered = runtime.block_on(use_all(&worker));
        // A write whose client had timed out may take effect a little later.
        let agreed = wait::within(CALL_TIMEOUT, || {
            let keys = runtime.block_on(list(&worker.nodes))?;
            keys.iter()
                .all(|it| Some(it) == keys.first())
                .then_some(keys)
        });
        let keys = agreed.or_else(|| runtime.block_on(list(&worker.nodes)));
        Self {
            keys: keys.unwrap_or_default(),
            unanswered,
        }
    }
}

async fn use_all(worker: &Worker) -> Vec<String> {
    let mut unanswered = Vec::new();
    for (index, NodeProxy { node, .. }) in worker.nodes.iter().enumerate() {
        let keys = worker.shared.keys();
        let uses = keys
            .into_iter()
            .map(|key| (Subject::Key(key), use_of(key), None));
        let devices = worker.shared.devices();
        let devices = devices.map(|device| (Subject::Device(device), Op::GenerateDataKey, None));
        let sealed = worker.shared.sealed_by_version();
        let opened = sealed
            .into_iter()
            .map(|it| (it.subject, opening(&it), Some(it)));
        for (subject, op, sealed) in uses.chain(devices).chain(opened) {
            if let Answer::Unknown(reason) = worker.call(index, subject, op, sealed).await {
                unanswered.push(format!("node-{node} {subject:?} {op:?}: {reason}"));
            }
        }
    }
    unanswered
}

/// The primary version of each key on each node; `None` when one does not answer.
async fn list(nodes: &[NodeProxy]) -> Option<Vec<FinalVersions>> {
    let mut all = Vec::new();
    for node in nodes {
        let keys = node.client().list_keys("history/").await.ok()?;
        let number = |name: &str| name.strip_prefix("history/")?.parse().ok();
        let last = keys
            .iter()
            .filter_map(|key| Some((number(&key.name)?, key.primary_version.0)));
        all.push(last.collect());
    }
    Some(all)
}

/// The longest time for a call when all faults are repaired.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
