//! Calls of the other members' `KeyPeerService`, and this node's own answers to the same requests.

use std::sync::Arc;

use bytes::Bytes;
use envelope::id::KeyId;
use futures::future::join_all;
use tonic::transport::Channel;
use tonic::{Response, Status};
use ward_proto::peer::v1::key_peer_service_client::KeyPeerServiceClient;
use ward_proto::peer::v1::offer_root_request::Root;
use ward_proto::peer::v1::{
    GetEraseKeyRequest, GetKeyStatusRequest, GetKeyStatusResponse, GetRetentionRequest,
    GetUsedKeysRequest, OfferRootRequest,
};

use crate::api::backup_schedule;
use crate::api::context::NodeContext;
use crate::api::retention::Evidence;
use crate::api::write_tasks::blocking;
use crate::limits::{KEY_PEER_TIMEOUT, SEAL_TRIAL_TIMEOUT, TOKEN_TIMEOUT_IN_REQUEST};
use crate::state::NodeId;
use crate::state::commands::KeyUse;

/// The key status of every member that answers, this node included.
pub(crate) async fn statuses(
    node: &Arc<NodeContext>,
    try_seals: bool,
) -> Vec<(NodeId, GetKeyStatusResponse)> {
    let timeout = if try_seals {
        SEAL_TRIAL_TIMEOUT
    } else {
        KEY_PEER_TIMEOUT
    };
    let others = call_others(node, timeout, |mut client| async move {
        client
            .get_key_status(GetKeyStatusRequest { try_seals })
            .await
    });
    let (own, mut all) = tokio::join!(own_status(node, try_seals), others);
    all.push((node.id, own));
    all.sort_by_key(|(id, _)| *id);
    all
}

pub(crate) async fn own_status(node: &Arc<NodeContext>, try_seals: bool) -> GetKeyStatusResponse {
    let node = Arc::clone(node);
    blocking(move || {
        let keys = &node.keys;
        let ring = node.replica.read(|index| index.key_ring());
        let mut seals = Vec::new();
        if let Some(ring) = ring.as_ref().filter(|_| try_seals) {
            seals = ring.seal_kinds();
            seals.extend(ring.pending_seal.clone().map(|seal| (seal.name, seal.kind)));
            // A slow token must not hide that the other seals open.
            let begun = sys::clock::monotonic();
            seals.retain(|(name, kind)| {
                let left = TOKEN_TIMEOUT_IN_REQUEST.saturating_sub(begun.elapsed());
                keys.seals.with_timeout(left).secret(name, kind).is_ok()
            });
        }
        let newest = ring.map(|ring| ring.newest_term());
        let is_stored = |term: &u32| keys.erase_keys.load(*term).is_ok_and(|it| it.is_some());
        GetKeyStatusResponse {
            stored_term: newest.filter(is_stored).unwrap_or_default(),
            open_term: node.crypto.ring().map_or(0, |ring| ring.newest_term()),
            erased_below: keys.erase_keys.erased_below(),
            seals: seals.into_iter().map(|(name, _)| name).collect(),
            backups: Some(backup_schedule::own_report(&node)),
        }
    })
    .await
}

/// The sealed erase key of a term, from each of the other members that has it.
pub(crate) async fn erase_keys(node: &NodeContext, term: u32) -> Vec<Bytes> {
    let responses = call_others(node, KEY_PEER_TIMEOUT, |mut client| async move {
        client.get_erase_key(GetEraseKeyRequest { term }).await
    });
    let records = responses
        .await
        .into_iter()
        .map(|(_, response)| response.record);
    records.filter(|record| !record.is_empty()).collect()
}

/// Offers a root key to the other members; returns those that have received it.
pub(crate) async fn offer_root(node: &NodeContext, root: Root) -> Vec<NodeId> {
    let responses = call_others(node, KEY_PEER_TIMEOUT, |mut client| {
        let root = Some(root.clone());
        async move { client.offer_root(OfferRootRequest { root }).await }
    });
    responses.await.into_iter().map(|(id, _)| id).collect()
}

/// The uses of one key or of any that the state lacks, from every member that answers.
pub(crate) async fn uses(node: &NodeContext, of: Option<KeyId>) -> Vec<KeyUse> {
    let responses = call_others(node, KEY_PEER_TIMEOUT, |mut client| async move {
        let key_id = of
            .map(|id| Bytes::copy_from_slice(id.as_bytes()))
            .unwrap_or_default();
        client.get_used_keys(GetUsedKeysRequest { key_id }).await
    });
    let reported = responses
        .await
        .into_iter()
        .flat_map(|(_, response)| response.keys);
    // A member may not have noticed yet that the clocks went back.
    let now_ms = node.replica.agreed_ms();
    let reported = reported.filter_map(|used| {
        Some(KeyUse {
            key_id: KeyId::try_from(used.key_id.as_ref()).ok()?,
            version: used.key_version,
            used_ms: used.used_ms.min(now_ms),
        })
    });
    reported.chain(own_uses(node, of)).collect()
}

/// Some of this node's uses that the state lacks; none only if there is none.
pub(crate) fn own_uses(node: &NodeContext, of: Option<KeyId>) -> Vec<KeyUse> {
    let uses = &node.crypto.uses;
    loop {
        let some = uses.some(of, sys::clock::boottime(), node.replica.agreed_ms());
        if some.is_empty() {
            return some;
        }
        let unrecorded = node.replica.read(|index| uses.forget_recorded(some, index));
        if !unrecorded.is_empty() {
            return unrecorded;
        }
    }
}

/// The clocks and legal holds that the answering members know, at the time of this node's clock.
pub(crate) async fn evidence(node: &NodeContext) -> Evidence {
    let others = call_others(node, KEY_PEER_TIMEOUT, |mut client| async move {
        client.get_retention(GetRetentionRequest {}).await
    });
    let mut evidence = Evidence::default();
    for (_, part) in others.await {
        evidence.add(part);
    }
    let own = node.retention.own();
    evidence.now_ms = own.now_ms;
    evidence.add(own);
    evidence
}

/// Calls all other members at once, and returns the responses that arrive in time.
async fn call_others<T, F: Future<Output = Result<Response<T>, Status>>>(
    node: &NodeContext,
    timeout: std::time::Duration,
    call: impl Fn(KeyPeerServiceClient<Channel>) -> F,
) -> Vec<(NodeId, T)> {
    let mut members = node.replica.status().members;
    members.retain(|it| it.node_id != node.id && node.replica.is_member(it.node_id));
    let calls = members.into_iter().map(|member| {
        let response = call(node.peers.keys(member.node_id, &member.member));
        async move {
            let response = tokio::time::timeout(timeout, response).await;
            Some((member.node_id, response.ok()?.ok()?.into_inner()))
        }
    });
    join_all(calls).await.into_iter().flatten().collect()
}
