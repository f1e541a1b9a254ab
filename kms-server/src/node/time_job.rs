//! Background jobs for the time (ADR 0065). Every node reads the voters' clocks. The leader sets
//! the state's time back when it is ahead of them, and writes an entry when something has ended.

use std::time::Duration;

use super::periodic::{leads_unsealed, pause};
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::raft::limits::CLOCK_JUMP_MS;
use crate::state::FORMAT_TIME;
use crate::state::commands::{Command, RecordKeyUses};

/// Reads the clocks until the node drains: seldom, but for a while often after its own has jumped,
/// since the others may follow.
pub(super) async fn comparison_loop(node: &NodeContext) {
    let mut compared = sys::clock::monotonic();
    let mut jumped = sys::clock::monotonic();
    let mut offset_ms = wall_offset_ms();
    while pause(node, INTERVAL).await {
        let former_ms = std::mem::replace(&mut offset_ms, wall_offset_ms());
        if former_ms.abs_diff(offset_ms) > u128::from(CLOCK_JUMP_MS) {
            jumped = sys::clock::monotonic();
        }
        if jumped.elapsed() < COMPARISON_INTERVAL || compared.elapsed() >= COMPARISON_INTERVAL {
            node.replica.compare_clocks().await;
            compared = sys::clock::monotonic();
        }
    }
}

/// Keeps the state's time right until the node drains.
pub(super) async fn correction_loop(node: &NodeContext) {
    let mut waiting_since = sys::clock::monotonic();
    while pause(node, INTERVAL).await {
        let follows = !node.leads() && node.replica.leader().is_some();
        if !(node.replica.is_time_ahead() && follows) {
            waiting_since = sys::clock::monotonic();
        } else if waiting_since.elapsed() > CORRECTION_WAIT {
            node.replica.forget_unrecorded_time();
        }
        if leads_unsealed(node)
            && let Err(error) = record_time(node).await
        {
            tracing::debug!(reason = %error.reason, "the time is not recorded yet");
        }
    }
}

async fn record_time(node: &NodeContext) -> Result<(), ApiError> {
    let replica = &node.replica;
    if replica.format_version() >= FORMAT_TIME
        && replica.is_time_ahead()
        && let Some(by_ms) = replica.set_time_back().await?
    {
        tracing::warn!(
            seconds = by_ms / 1_000,
            "the cluster's time was ahead of the nodes' clocks and is set back; check the time \
             service, and `ward policy list` for policies that ended early"
        );
        let mut record = node.own_record("SetTimeBack", "cluster");
        record.order = Some(format!("seconds={}", by_ms / 1_000));
        let _durable = node.audit.record(record).await?;
    }
    let now_ms = replica.now_ms();
    if replica.read(|index| index.has_unrecorded_end(now_ms)) {
        // Every entry deletes what has ended. This one does nothing else; older members know it.
        node.propose(Command::RecordKeyUses(RecordKeyUses(Vec::new())))
            .await?;
    }
    Ok(())
}

/// Changes only when the wall clock jumps.
fn wall_offset_ms() -> i128 {
    i128::from(sys::clock::wall_ms()) - sys::clock::boottime().as_millis().cast_signed()
}

const INTERVAL: Duration = Duration::from_millis(200);
const COMPARISON_INTERVAL: Duration = Duration::from_secs(2);
/// How long a follower waits for the leader to set the time back.
const CORRECTION_WAIT: Duration = Duration::from_secs(5);
