//! A background job of the leader: transfers leadership if this node is sealed, its audit log
//! cannot be written, its disk is full, or its clock is far from the others'.

use std::time::Duration;

use common::backoff::Backoff;

use crate::api::cluster::fitness::better_leader;
use crate::api::context::NodeContext;
use crate::raft::peer::LeaderFitness;

/// Checks until the node stops, with growing pauses if the transfer fails: without a healthier
/// voter this node continues to lead, because containment must remain possible.
pub(super) async fn step_down_when_unfit(node: &NodeContext) {
    let mut backoff = Backoff::new(INTERVAL, PAUSE_MAX);
    let mut complained = false;
    loop {
        tokio::select! {
            () = node.stopping.cancelled() => return,
            () = tokio::time::sleep(backoff.next_pause()) => {}
        }
        let sealed = node.crypto.is_sealed();
        let fitness = node.fitness();
        if !node.leads() || fitness == LeaderFitness::Fit {
            backoff.reset();
            complained = false;
            continue;
        }
        match better_leader(node, fitness).await {
            Some(target) => {
                tracing::warn!(heir = %target, ?fitness, "transferring leadership to a healthier node");
                node.replica.transfer_to(target).await;
            }
            None if complained => {}
            None => {
                complained = true;
                tracing::error!(
                    sealed,
                    ?fitness,
                    "this leader is unhealthy, and no voter is healthier"
                );
            }
        }
        // A sealed leader serves nothing: any other node that can lead takes over.
        if sealed {
            backoff.reset();
        }
    }
}

/// Transfers leadership before this node stops, to the healthiest voter that can lead. If all nodes
/// stop together, there is none.
pub(super) async fn hand_over(node: &NodeContext) {
    if !node.leads() {
        return;
    }
    if let Some(target) = better_leader(node, LeaderFitness::Unable).await {
        let leader = node.replica.transfer_to(target).await;
        tracing::info!(heir = %target, ?leader, "leadership was transferred before this node stops");
    }
}

const INTERVAL: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(30);
