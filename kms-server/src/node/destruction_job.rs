//! Background jobs of the leader: deletes material whose waiting period has ended, writes the
//! certificates, and records which keys are in use.

use std::sync::Arc;
use std::time::Duration;

use envelope::id::{KeyId, KeyVersion};

use crate::api::context::NodeContext;
use crate::api::destructions::status::certified;
use crate::api::error::ApiError;
use crate::api::key_peers;
use crate::api::request::{finish, record_text};
use crate::audit::AuditRecord;
use crate::node::periodic::{agreed_ms, leads_unsealed, pause};
use crate::state::Proposal;
use crate::state::commands::{AdvanceDestruction, Command, DestructionStep, RecordKeyUses};

/// Checks once a second until the node drains. Nothing is destroyed while the cluster is sealed by
/// hand, or without an audit log.
pub(super) async fn destruction_loop(node: &Arc<NodeContext>) {
    while pause(node, INTERVAL).await {
        if !leads_unsealed(node) || node.is_sealed() || !node.audit.is_available() {
            continue;
        }
        let own = Arc::clone(node);
        let work = async move {
            delete_due(&own).await?;
            certify(&own).await
        };
        if let Err(error) = node.writes.run("destruction", work).await {
            tracing::warn!(%error, "a destruction waits");
        }
    }
}

/// One wrong clock destroys nothing too early: the leader's only decides when to ask the others.
async fn delete_due(node: &NodeContext) -> Result<(), ApiError> {
    let due = |now_ms| -> Vec<_> {
        node.replica
            .read(|index| index.destructions_due(now_ms).take(ROUND_MAX).collect())
    };
    if due(sys::clock::wall_ms()).is_empty() {
        return Ok(());
    }
    let now_ms = agreed_ms(node).await.unwrap_or_default();
    for (key_id, version) in due(now_ms) {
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
        let (key_id, version) = (stored.key_id, stored.version);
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
            let uses = match leads_unsealed(node) {
                true => key_peers::uses(node, None).await,
                false => break,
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
