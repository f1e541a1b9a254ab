//! Signs the audit log once a second, and anchors the nodes' logs in the replicated state.
//!
//! ```text
//!   every node   records ─▶ checkpoint, signed, in the same log ─▶ sent to the leader
//!   leader       all nodes' checkpoints ─▶ one entry of Raft, if any moved ─▶ the state's trails
//!   every node   the trails ─▶ anchors.json, for whoever checks a stopped cluster
//! ```
//! A background job of the node. An anchor has no audit record: that would move the head again.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use ward_proto::peer::v1::GetAuditHeadRequest;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

use crate::api::audit::{document, line, own_head};
use crate::api::context::NodeContext;
use crate::audit::{BoundKey, LogName};
use crate::raft::MemberStatus;
use crate::state::commands::{AnchorAudit, AuditHead, Command};
use crate::state::{AuditAnchors, AuditKey, Index, NodeId, Proposal};

/// Runs until the node stops, and then once more, while this node may still lead.
pub(super) async fn anchor_loop(node: &NodeContext, copy_at: &Path) {
    let mut copy = AnchorsFile::default();
    let mut tick = tokio::time::interval(INTERVAL);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let stopping = tokio::select! {
            () = node.stopping.cancelled() => true,
            _ = tick.tick() => false,
        };
        // The audit log itself counts and logs failures; they are tried again.
        let _known = node.audit.checkpoint().await;
        if node.leads() && !node.crypto.is_sealed() {
            anchor(node).await;
        }
        copy.renew(node, copy_at, stopping).await;
        if stopping {
            return;
        }
    }
}

/// Proposes one entry with every head that moved.
async fn anchor(node: &NodeContext) {
    let members = node.replica.status().members;
    let responses = join_all(members.iter().map(|member| request_head(node, member))).await;
    let heads: Vec<_> = responses.into_iter().flatten().collect();
    if heads.is_empty() {
        return;
    }
    let command = Command::AnchorAudit(AnchorAudit { heads });
    let proposal = Proposal::internal(node.replica.now_ms(), command);
    if let Err(error) = node.replica.propose(proposal).await {
        // This also happens during a transfer of leadership, so it is no warning; gauges show a
        // lasting failure.
        tracing::debug!(%error, "the audit logs were not anchored yet");
    }
}

/// A member's head, if it moved since it was anchored.
async fn request_head(node: &NodeContext, member: &MemberStatus) -> Option<AuditHead> {
    let id = member.node_id;
    let (anchored, keys) = node
        .replica
        .read(|index| {
            let trail = index.audit_trail(id)?;
            Some((trail.anchors.last().copied(), trail.keys.clone()))
        })
        .unwrap_or_default();
    let request = GetAuditHeadRequest {
        anchored_sequence: anchored.map_or(0, |anchor| anchor.sequence),
        anchored_hash: anchored
            .map_or_else(Bytes::new, |anchor| Bytes::copy_from_slice(&anchor.hash)),
    };
    let response = if id == node.id {
        own_head(node, request).await
    } else {
        node.peers.audit_head(id, &member.member, request).await?
    };
    let head = line(response.sequence, &response.hash)?;
    let key = AuditKey {
        public_key: <[u8; 32]>::try_from(&*response.public_key).ok()?,
        binding: response.binding.into(),
        certificate: response.certificate_der.into(),
    };
    let moved =
        anchored.is_none_or(|anchor| head.sequence > anchor.sequence) || !response.continues;
    // A renewed certificate binds the same key again; once is enough.
    let known = |known: &AuditKey| known.public_key == key.public_key;
    let key = if keys.iter().any(known) {
        None
    } else if is_bound(node, id, &key, &member.member.public_key) {
        Some(key)
    } else {
        return refuse(id, "its key is not the node's");
    };
    if !moved && key.is_none() {
        return None;
    }
    let head = AuditHead {
        node_id: id,
        sequence: head.sequence,
        hash: *head.hash.as_bytes(),
        continues: response.continues,
        key,
    };
    let trail = node.replica.read(|index| index.audit_trail(id).cloned());
    if !head.fits(&trail.unwrap_or_else(|| AuditAnchors::new(id))) {
        return refuse(id, "it has had too many keys, or its key is too large");
    }
    Some(head)
}

/// Leaves one node's head out; it is requested again for the next anchor.
fn refuse(node: NodeId, why: &str) -> Option<AuditHead> {
    metrics::counter!("ward_audit_heads_refused_total").increment(1);
    tracing::warn!(%node, why, "the node's audit log is not anchored");
    None
}

/// Whether the key is bound to the member by the certificate key that the membership knows.
fn is_bound(node: &NodeContext, id: NodeId, key: &AuditKey, public_key: &[u8]) -> bool {
    let name = LogName {
        cluster_id: node.cluster_id,
        node: id.0,
    };
    let bound = BoundKey {
        public_key: key.public_key,
        binding: key.binding.clone(),
        certificate: key.certificate.clone(),
    };
    // A key is bound when its node starts, perhaps under an authority that is retired by now.
    let ca = node.replica.read(Index::all_authorities);
    let is_members = X509Certificate::from_der(&key.certificate)
        .is_ok_and(|(_, certificate)| certificate.public_key().raw == public_key);
    is_members && bound.verify(&name, &ca).is_ok()
}

/// The copy of the document beside the log.
#[derive(Default)]
struct AnchorsFile {
    written: Vec<u8>,
    ticks: u32,
}

impl AnchorsFile {
    async fn renew(&mut self, node: &NodeContext, path: &Path, at_once: bool) {
        self.ticks += 1;
        if !at_once && !self.ticks.is_multiple_of(COPY_TICKS) {
            return;
        }
        let text = document(node).to_json();
        if text == self.written {
            return;
        }
        let bytes = text.clone();
        let path = path.to_owned();
        let write = move || sys::file::write_atomic(&path, &bytes, 0o600);
        match tokio::task::spawn_blocking(write).await {
            Ok(Ok(())) => self.written = text,
            Ok(Err(error)) => {
                tracing::warn!(%error, "the copy of the audit anchors could not be written")
            }
            Err(_) => {}
        }
    }
}

/// How often a log is signed and anchored at most.
const INTERVAL: Duration = Duration::from_secs(1);
/// The copy is written every so many of them.
const COPY_TICKS: u32 = 3;
