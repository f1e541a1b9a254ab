//! Answers the members' requests about seals and keys, and collects shares.

use std::sync::Arc;

use bytes::Bytes;
use common::reason::Reason;
use envelope::id::KeyId;
use tonic::{Request, Response, Status};
use ward_proto::peer::v1::key_peer_service_server::KeyPeerService;
use ward_proto::peer::v1::offer_root_request::Root;
use ward_proto::peer::v1::{
    GetEraseKeyRequest, GetEraseKeyResponse, GetKeyStatusRequest, GetKeyStatusResponse,
    GetRetentionRequest, GetRetentionResponse, GetUsedKeysRequest, GetUsedKeysResponse,
    OfferRootRequest, OfferRootResponse, SubmitShareRequest, SubmitShareResponse, UsedKey,
};

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish_public;
use crate::api::write_tasks::blocking;
use crate::api::{key_peers, unseal};
use crate::limits::{REQUEST_DEADLINE, SEAL_TRIAL_TIMEOUT};
use crate::raft::peer::PeerIdentity;
use crate::seal::{Collected, RootKey, Share};
use crate::state::{Index, NodeId, Refusal};

/// This node, towards its members.
pub(super) struct KeyPeer(pub(super) Arc<NodeContext>);

impl KeyPeer {
    /// The caller, if it is a member that is not being removed, and its message.
    fn check<T>(&self, request: Request<T>) -> Result<(NodeId, T), ApiError> {
        match request.extensions().get().copied() {
            Some(PeerIdentity(from)) if self.0.replica.is_member(from) => {
                Ok((from, request.into_inner()))
            }
            Some(_) | None => {
                let message =
                    "this node does not know the caller as a member yet; use another node";
                Err(ApiError::new(Reason::Unavailable, message))
            }
        }
    }
}

#[tonic::async_trait]
impl KeyPeerService for KeyPeer {
    async fn get_key_status(
        &self,
        request: Request<GetKeyStatusRequest>,
    ) -> Result<Response<GetKeyStatusResponse>, Status> {
        let (_, request) = self.check(request)?;
        Ok(Response::new(
            key_peers::own_status(&self.0, request.try_seals).await,
        ))
    }

    async fn get_erase_key(
        &self,
        request: Request<GetEraseKeyRequest>,
    ) -> Result<Response<GetEraseKeyResponse>, Status> {
        let (_, request) = self.check(request)?;
        let keys = self.0.keys.erase_keys.clone();
        let record = blocking(move || keys.load(request.term))
            .await
            .unwrap_or_default();
        let record = record.unwrap_or_default().into();
        Ok(Response::new(GetEraseKeyResponse { record }))
    }

    async fn offer_root(
        &self,
        request: Request<OfferRootRequest>,
    ) -> Result<Response<OfferRootResponse>, Status> {
        let node = &self.0;
        let (_, request) = self.check(request)?;
        let root = match request.root {
            Some(Root::Key(key)) => RootKey::from_slice(node.cluster_id, &key).ok(),
            Some(Root::Next(record)) => {
                let roots = node.keys.memory().roots();
                roots.iter().find_map(|root| root.open_next(&record).ok())
            }
            None => None,
        };
        let root = root.ok_or_else(|| ApiError::invalid("this is no root key that opens here"))?;
        node.keys.memory().offer(Arc::new(root));
        Ok(Response::new(OfferRootResponse {}))
    }

    async fn submit_share(
        &self,
        request: Request<SubmitShareRequest>,
    ) -> Result<Response<SubmitShareResponse>, Status> {
        let node = &self.0;
        let (from, mut request) = self.check(request)?;
        if request.collector == 0 {
            let members = node.replica.status().members.into_iter();
            request.collector = members.map(|it| it.node_id).min().unwrap_or(node.id).0;
        }
        // Only what was entered at this node's own host is passed on, so at most once.
        let response = if NodeId(request.collector) == node.id || from != node.id {
            collect(node, from, request).await?
        } else {
            pass_on(node, request).await?
        };
        Ok(Response::new(response))
    }

    async fn get_retention(
        &self,
        request: Request<GetRetentionRequest>,
    ) -> Result<Response<GetRetentionResponse>, Status> {
        self.check(request)?;
        Ok(Response::new(self.0.retention.own()))
    }

    async fn get_used_keys(
        &self,
        request: Request<GetUsedKeysRequest>,
    ) -> Result<Response<GetUsedKeysResponse>, Status> {
        let (_, request) = self.check(request)?;
        let uses = key_peers::own_uses(&self.0, KeyId::try_from(request.key_id.as_ref()).ok());
        let keys = uses.into_iter().map(|used| UsedKey {
            key_id: Bytes::copy_from_slice(used.key_id.as_bytes()),
            key_version: used.version,
            used_ms: used.used_ms,
        });
        Ok(Response::new(GetUsedKeysResponse {
            keys: keys.collect(),
        }))
    }
}

async fn pass_on(
    node: &NodeContext,
    request: SubmitShareRequest,
) -> Result<SubmitShareResponse, ApiError> {
    let collector = NodeId(request.collector);
    let member = node
        .replica
        .member(collector)
        .filter(|_| node.replica.is_member(collector));
    let mut client = node
        .peers
        .keys(collector, &member.ok_or(Refusal::NodeNotFound)?);
    let response = tokio::time::timeout(REQUEST_DEADLINE, client.submit_share(request)).await;
    match response.map(|response| response.map_err(ApiError::from)) {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(refused)) if refused.reason != Reason::Unavailable => Err(refused),
        Ok(Err(_)) | Err(_) => {
            let message = format!(
                "node-{collector}, which collects the shares, does not answer; start it, or let \
                 everybody choose the same other node with --at"
            );
            Err(ApiError::new(Reason::Unavailable, message))
        }
    }
}

/// Adds a share, and after the last one unseals every member. The audit log gets the share's number
/// and the node at which it was entered.
async fn collect(
    node: &Arc<NodeContext>,
    from: NodeId,
    request: SubmitShareRequest,
) -> Result<SubmitShareResponse, ApiError> {
    let ring = node
        .replica
        .read(Index::key_ring)
        .ok_or(Refusal::NotBegun)?;
    let mut record = node.own_record("SubmitShare", "cluster");
    record.order = Some(format!("at=node-{from}"));
    let share = Share::parse(&zeroize::Zeroizing::new(request.share)).and_then(|share| {
        record.resource = share.seal_name();
        record.order = Some(format!("share={} at=node-{from}", share.number()));
        let seals = ring.seals.iter().map(|seal| seal.name.as_str());
        share.check_belongs(node.cluster_id, seals).map(|()| share)
    });
    let collected = node.keys.memory().shares.add(share, sys::clock::boottime());
    // A full disk must not keep a cluster sealed.
    let collected = finish_public(node, record, collected.map_err(ApiError::from)).await?;
    let Collected {
        received,
        threshold,
        expires_in,
        secret,
    } = collected;
    let mut unsealed = Vec::new();
    if let Some(secret) = secret {
        let root = Arc::new(RootKey::unwrap(node.cluster_id, &ring.seals, &secret)?);
        node.keys.memory().offer(Arc::clone(&root));
        let key = Bytes::copy_from_slice(root.secret().expose());
        unsealed = key_peers::offer_root(node, Root::Key(key)).await;
        unsealed.push(node.id);
        unsealed.sort_unstable();
        // The unseal job reports a failure, and tries again.
        drop(tokio::time::timeout(SEAL_TRIAL_TIMEOUT, unseal::refresh(node)).await);
    }
    Ok(SubmitShareResponse {
        collector: node.id.0,
        received: u32::try_from(received).unwrap_or(u32::MAX),
        threshold: threshold.into(),
        expires_s: u32::try_from(expires_in.as_secs()).unwrap_or(u32::MAX),
        unsealed: unsealed.into_iter().map(|id| id.0).collect(),
    })
}
