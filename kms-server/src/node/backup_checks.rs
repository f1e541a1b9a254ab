//! Background jobs of every node: try the backup target, and learn the other members' schedules.
//! Only the leader writes backups, so a follower's fault would otherwise show at its election.

use std::sync::Arc;
use std::time::Duration;

use crate::api::backup_schedule::{check_target, policy};
use crate::api::context::NodeContext;
use crate::api::key_peers;
use crate::api::write_tasks::blocking;
use crate::backup::guard::BackupPolicy;
use crate::limits::{SELF_CHECK_INTERVAL, SELF_CHECK_REMOTE_INTERVAL};
use crate::node::periodic::pause;
use crate::state::Index;

/// Runs until the node drains.
pub(super) async fn run(node: &Arc<NodeContext>) {
    let both = async { tokio::join!(target_loop(node), report_loop(node)) };
    node.draining.run_until_cancelled(both).await;
}

async fn target_loop(node: &Arc<NodeContext>) {
    if node.backups.schedule.is_none() {
        return;
    }

    let mut next = Duration::ZERO;
    while pause(node, next).await {
        next = SELF_CHECK_INTERVAL;
        if !node.backups.has_store() {
            check_target(node, FOLDER_PROBE_INTERVAL).await;
        } else if check_target(node, STORE_PROBE_INTERVAL).await {
            next = SELF_CHECK_REMOTE_INTERVAL;
        }
    }
}

async fn report_loop(node: &Arc<NodeContext>) {
    let mut next = Duration::ZERO;
    while pause(node, next).await {
        for (member, status) in key_peers::statuses(node, false).await {
            if let Some(report) = status.backups {
                node.backups.record_report(member, report);
            }
        }

        // The job that writes backups does this elsewhere. Without it, any unsaved change would
        // make this node refuse the rewraps of all keys.
        if node.backups.schedule.is_none() && policy(node) != BackupPolicy::Unscheduled {
            let saved = node.replica.read(Index::saved_through);
            let own = Arc::clone(node);
            blocking(move || own.replica.track_changes(saved.map_or(0, |it| it.index))).await;
        }
        next = SELF_CHECK_INTERVAL;
    }
}

const FOLDER_PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// Object Lock retains each probe.
const STORE_PROBE_INTERVAL: Duration = Duration::from_mins(10);
