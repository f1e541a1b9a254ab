//! Background jobs of the leader: deletes material whose waiting period has ended, writes the
//! certificates, and records which keys are in use.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::{KeyId, KeyVersion};

use crate::api::confirmed_time::evidence;
use crate::api::context::NodeContext;
use crate::api::destructions::obstacles::Waiting;
use crate::api::destructions::status::certified;
use crate::api::error::ApiError;
use crate::api::key_peers;
use crate::api::request::{finish, record_text};
use crate::api::retention::Job;
use crate::audit::AuditRecord;
use crate::node::backup_rollback;
use crate::node::periodic::{leads_unsealed, pause};
use crate::state::Proposal;
use crate::state::commands::{AdvanceDestruction, Command, DestructionStep, RecordKeyUses};

/// Checks once a second until the node drains. Nothing is destroyed while the cluster is sealed by
/// hand, or without an audit log.
pub(super) async fn destruction_loop(node: &Arc<NodeContext>) {
    let mut due_since = DueSince::new();
    while pause(node, INTERVAL).await {
        if !leads_unsealed(node) || node.is_sealed() || !node.audit.is_available() {
            node.retention.set_postponed(Job::Destruction, None);
            due_since.clear();
            continue;
        }
        let ready = find_ready(node, &mut due_since).await;
        let own = Arc::clone(node);
        let work = async move {
            delete(&own, ready).await?;
            certify(&own).await
        };
        if let Err(error) = node.writes.run("destruction", work).await {
            tracing::warn!(%error, "a destruction waits");
        }
    }
}

/// Since when the waiting period of each key and version is known to have ended.
type DueSince = HashMap<(KeyId, u32), Instant>;

/// Returns up to `ROUND_MAX` scheduled destructions that may be executed now, each as the key, the
/// version (0 for all) and the time of this decision. Publishes why others are postponed.
///
/// A destruction is ready once its waiting period is confirmed to have ended and no legal hold
/// applies. For a device's key, each archiving gateway must also have reported its holds after that
/// end. `due_since` remembers between calls when each end was first noticed.
async fn find_ready(node: &Arc<NodeContext>, due_since: &mut DueSince) -> Vec<(KeyId, u32, u64)> {
    // This node's clock may be wrong, so it only selects the destructions to examine.
    let due: Vec<_> = node.replica.read(|index| {
        let due = index.destructions_due(sys::clock::wall_ms());
        due.filter_map(|(key_id, version)| index.destruction(key_id, version).cloned())
            .collect()
    });

    // The map is filled again below, so that a cancelled destruction is forgotten.
    let former_due_since = std::mem::take(due_since);
    if due.is_empty() {
        node.retention.set_postponed(Job::Destruction, None);
        return Vec::new();
    }

    backup_rollback::try_first_check(node).await;

    // Collect the clocks of the nodes, and the gateways' latest reports of legal holds.
    let evidence_requested_at = sys::clock::monotonic();
    let evidence = evidence(node).await;

    let mut ready = Vec::new();
    let mut postponed = Vec::new();
    for stored in due {
        let Some(waiting) = Waiting::of(node, &stored) else {
            continue;
        };
        let id = (stored.key_id, stored.version);
        let obstacles = waiting.obstacles(&evidence);

        let has_period_ended = waiting.left_ms(&evidence) == 0;
        if has_period_ended {
            let noticed_earlier = former_due_since.get(&id).copied();
            let noticed_at = noticed_earlier.unwrap_or_else(sys::clock::monotonic);
            due_since.insert(id, noticed_at);

            // An earlier report may lack a hold from the last seconds of the waiting period.
            let report_age_max = evidence_requested_at.saturating_duration_since(noticed_at);
            if obstacles.is_empty() && waiting.is_reported_within(report_age_max, &evidence) {
                ready.push((stored.key_id, stored.version, evidence.now_ms));
            }
        }

        let name = &waiting.key_name;
        for obstacle in &obstacles {
            postponed.push(format!("the destruction of {name}: {obstacle}"));
        }
    }

    if postponed.len() > ROUND_MAX {
        postponed.truncate(ROUND_MAX);
        postponed.push("more destructions: see `ward key destruction NAME`".to_owned());
    }
    node.retention.set_postponed(Job::Destruction, postponed);

    ready.truncate(ROUND_MAX);
    ready
}

async fn delete(node: &NodeContext, ready: Vec<(KeyId, u32, u64)>) -> Result<(), ApiError> {
    for (key_id, version, now_ms) in ready {
        let proposal =
            Proposal::internal(now_ms, command(key_id, version, DestructionStep::Delete));
        let made = node.replica.propose(proposal).await.map_err(ApiError::from);
        finish(node, record(node, "DestroyKey", key_id, version), made).await?;
        tracing::info!(%key_id, version, "the material of a key is deleted");
    }
    Ok(())
}

/// Writes the certificate of each destruction that every member has confirmed into the audit log.
async fn certify(node: &NodeContext) -> Result<(), ApiError> {
    let erased: Vec<_> = node.replica.read(|index| {
        let below = index.key_ring().map_or(0, |ring| ring.erased_below);
        let all = index.uncertified_destructions();
        let erased = all.filter(|it| it.deletion.as_ref().is_some_and(|it| it.term < below));
        erased.take(ROUND_MAX).cloned().collect()
    });
    for stored in erased {
        let key_id = stored.key_id;
        let version = stored.version;
        let status = certified(node, &stored)?;
        let record = record(node, "CertifyDestruction", key_id, version);
        let text = format!(
            "{}\n{}\n",
            status.certificate,
            hex::encode(&status.signature)
        );
        record_text(node, &record, &text).await?;
        finish(node, record, Ok(())).await?;
        node.propose(command(key_id, version, DestructionStep::Certify))
            .await?;
    }
    Ok(())
}

/// Records the uses that the members report, once a minute until the node drains.
pub(super) async fn key_use_loop(node: &Arc<NodeContext>) {
    while pause(node, USE_INTERVAL).await {
        for _ in 0..USE_REPORTS_MAX {
            let uses = if leads_unsealed(node) {
                key_peers::uses(node, None).await
            } else {
                break;
            };
            let is_more = uses.len() >= USES_MANY;
            let is_recorded = !uses.is_empty()
                && node
                    .propose(Command::RecordKeyUses(RecordKeyUses(uses)))
                    .await
                    .is_ok();
            if !(is_recorded && is_more) {
                break;
            }
        }
    }
}

fn command(key_id: KeyId, version: u32, step: DestructionStep) -> Command {
    Command::AdvanceDestruction(AdvanceDestruction {
        key_id,
        version,
        step,
    })
}

fn record(node: &NodeContext, action: &str, key_id: KeyId, version: u32) -> AuditRecord {
    let name = node
        .replica
        .read(|index| index.key(&key_id).map(|key| key.name.clone()));
    let mut record = node.own_record(action, &name.unwrap_or_default());
    record.key_id = Some(key_id);
    record.key_version = (version != 0).then_some(KeyVersion(version));
    record
}

const INTERVAL: Duration = Duration::from_secs(1);
/// The most destructions that one round advances.
const ROUND_MAX: usize = 64;
const USE_INTERVAL: Duration = Duration::from_secs(60);
/// With so many in one report, a member probably has more.
const USES_MANY: usize = 512;
const USE_REPORTS_MAX: usize = 256;
