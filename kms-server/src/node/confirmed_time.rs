//! The time by which the background jobs of a node delete (ADR 0066).

use std::time::Duration;

use crate::api::context::NodeContext;
use crate::api::retention::Evidence;
use crate::api::{documents, key_peers};
use crate::node::periodic::{agreed_ms, pause};

/// Records jumps of the clock and applies operators' confirmations, until the node drains.
pub(super) async fn clock_loop(node: &NodeContext) {
    let clock = &node.retention.clock;
    let warn = |error| tracing::warn!(%error, "the confirmed time is not stored; check the disk");
    let confirm = async {
        while pause(node, CONFIRMATION_INTERVAL).await {
            clock.confirm(documents::confirmed_time_ms(node));
        }
    };
    tokio::select! {
        never = clock.run(warn) => match never {},
        () = confirm => {}
    }
}

/// What the members know. Without the clocks of most voters, no time counts as passed.
pub(super) async fn evidence(node: &NodeContext) -> Evidence {
    let (mut evidence, agreed_ms) = tokio::join!(key_peers::evidence(node), agreed_ms(node));
    evidence.now_ms = evidence.now_ms.min(agreed_ms.unwrap_or_default());
    evidence
}

const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(500);
