//! DescribeDestructions: how far material is really gone, and the certificate of that.

use bytes::Bytes;
use ward_proto::admin::v1::{
    DescribeDestructionsRequest, DescribeDestructionsResponse, Destruction, DestructionStage,
};

use super::obstacles::Waiting;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::identities::authority;
use crate::api::key_lookup::authorize_key;
use crate::api::request::RequestContext;
use crate::api::{convert, key_peers};
use crate::ca::Statement;
use crate::policy::{Action, RequestAttributes};
use crate::state::{DestructionRecord, Index};

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribeDestructionsRequest,
) -> Result<DescribeDestructionsResponse, ApiError> {
    let node = &call.node;
    let action = Action::ReadDestructions;
    let record = call.record(action.name(), "");
    let found = call.audited(record, |barrier, record| {
        let key = request.key.as_ref();
        authorize_key(call, barrier, action, key, RequestAttributes::None, record)
    });
    let (found, _durable) = found.await?;
    let key_id = found.key.key_id;
    let stored: Vec<_> = node
        .replica
        .read(|index| index.destructions_of(key_id).cloned().collect());
    let mut destructions = Vec::new();
    let mut evidence = None;
    for stored in &stored {
        let mut status = certified(node, stored)?;
        if let Some(waiting) = Waiting::of(node, stored) {
            if evidence.is_none() {
                evidence = Some(key_peers::evidence(node).await);
            }
            status
                .postponed
                .extend(evidence.iter().flat_map(|it| waiting.obstacles(it)));
        }
        destructions.push(status);
    }
    Ok(DescribeDestructionsResponse {
        destructions,
        applied: convert::applied(node.replica.applied_index()),
    })
}

/// As [`of`], with a certificate if every member has confirmed the erasure.
///
/// # Errors
/// When this node is sealed.
pub(crate) fn certified(
    node: &NodeContext,
    stored: &DestructionRecord,
) -> Result<Destruction, ApiError> {
    let status = node.replica.read(|index| of(index, stored));
    let mut status = status.ok_or_else(|| ApiError::internal("a destruction has no key"))?;
    if status.stage() < DestructionStage::LogPurged {
        return Ok(status);
    }
    let certificate = serde_json::json!({
        "ward_destruction_certificate": 1,
        "cluster_id": node.cluster_id.to_string(),
        "key_id": stored.key_id.to_string(),
        "key_name": status.key_name,
        "key_version": stored.version,
        "scheduled_by": stored.scheduled_by,
        "approved_by": stored.approved_by,
        "deleted_ms": status.deleted_ms,
        "issued_ms": sys::clock::wall_ms(),
        "unconfirmed_nodes": status.unconfirmed_nodes,
        "backups": status.backups,
        "predates_erase_keys": status.predates_erase_keys,
        "irrecoverable": status.irrecoverable,
    });
    status.certificate = certificate.to_string();
    // Whoever has reached this node trusts the authority of nodes.
    let authority = authority::open(node, net::identity::Role::Node)?.authority;
    status.signature = authority
        .sign(Statement::Destruction, status.certificate.as_bytes())?
        .into();
    Ok(status)
}

pub(super) fn of(index: &Index, stored: &DestructionRecord) -> Option<Destruction> {
    let key = index.key(&stored.key_id)?;
    let ring = index.key_ring()?;
    let mut status = Destruction {
        key_id: Bytes::copy_from_slice(key.key_id.as_bytes()),
        key_name: key.name.clone(),
        key_version: stored.version,
        stage: DestructionStage::Scheduled.into(),
        scheduled_by: stored.scheduled_by.clone(),
        due_ms: stored.due_ms,
        ..Destruction::default()
    };
    let Some(deletion) = &stored.deletion else {
        return Some(status);
    };
    let term = deletion.term;
    // Also one from before the key was made: its erase key opens what is left on the disks.
    let backups = index.backups().filter(|backup| backup.oldest_term <= term);
    let departed = index.departed_nodes();
    let departed = departed.filter(|it| it.may_open(key.created_ms, term));
    status.deleted_ms = deletion.deleted_ms;
    status.pending_nodes = index
        .nodes_with_term(&ring, term)
        .into_iter()
        .map(|id| id.0)
        .collect();
    status.unconfirmed_nodes = departed.map(|node| node.node_id.0).collect();
    status.backups = backups
        .map(|backup| hex::encode(backup.backup_id))
        .collect();
    status.predates_erase_keys = deletion.predates_erase_keys;
    status.set_stage(if ring.oldest_term <= term {
        DestructionStage::MaterialDeleted
    } else if ring.erased_below <= term {
        DestructionStage::TermRetired
    } else if !status.backups.is_empty() {
        DestructionStage::LogPurged
    } else {
        DestructionStage::BackupsExpired
    });
    status.irrecoverable = status.stage() == DestructionStage::BackupsExpired
        && status.unconfirmed_nodes.is_empty()
        && !status.predates_erase_keys;
    Some(status)
}
