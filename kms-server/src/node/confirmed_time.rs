//! Follows the clock by which a node deletes (ADR 0066).

use std::time::Duration;

use crate::api::context::NodeContext;
use crate::api::documents;
use crate::node::periodic::pause;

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

const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(500);
