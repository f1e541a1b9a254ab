//! openraft's network: one client for each peer and kind of channel.

use std::fmt::Display;
use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream;
use kms_server_state::NodeId;
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use serde::de::DeserializeOwned;
use tonic::{Code, Response, Status};
use ward_proto::peer::v1::snapshot_chunk::Part;
use ward_proto::peer::v1::{RaftMessage, SnapshotChunk};

use super::peers::{ChannelKind, PeerChannels, PeerClient, request_for};
use super::released_messages::{AppendAnswer, pack_vote_request};
use super::wire::{add_format, add_urgent, is_full, pack, to_bytes, unpack};
use crate::limits::{PEER_CALL_TIMEOUT, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_TIMEOUT};
use crate::snapshot::SnapshotFile;
use crate::{AppliedState, Member, Reserve, TypeConfig};

type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

#[derive(Clone, Debug)]
pub(crate) struct Network {
    own_id: NodeId,
    peers: Arc<PeerChannels>,
    core: Arc<AppliedState>,
    reserve: Arc<Reserve>,
}

impl Network {
    pub(crate) fn new(
        own_id: NodeId,
        peers: Arc<PeerChannels>,
        core: Arc<AppliedState>,
        reserve: Arc<Reserve>,
    ) -> Self {
        Self {
            own_id,
            peers,
            core,
            reserve,
        }
    }

    fn client(&self, target: NodeId, member: &Member, lane: ChannelKind) -> Client {
        self.peers.note(target, member);
        Client {
            own_id: self.own_id,
            target,
            client: self.peers.client(target, lane),
            peers: self.peers.clone(),
            core: self.core.clone(),
            reserve: self.reserve.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: NodeId, member: &Member) -> Client {
        self.client(target, member, ChannelKind::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, member: &Member) -> Client {
        self.client(target, member, ChannelKind::Control)
    }

    async fn new_snapshot_client(&mut self, target: NodeId, member: &Member) -> Client {
        self.client(target, member, ChannelKind::Snapshot)
    }
}

#[derive(Debug)]
pub(crate) struct Client {
    own_id: NodeId,
    target: NodeId,
    client: PeerClient,
    peers: Arc<PeerChannels>,
    core: Arc<AppliedState>,
    reserve: Arc<Reserve>,
}

impl Client {
    /// Sends one message and waits for its answer.
    ///
    /// It waits longer than openraft would: a dropped call resets its stream, and a peer that was
    /// stalled closes the connection after many resets. Calls on a dead connection end by
    /// themselves.
    async fn call<A: DeserializeOwned, F>(
        &self,
        action: RPCTypes,
        message: Result<RaftMessage, Status>,
        send: impl FnOnce(PeerClient, tonic::Request<RaftMessage>) -> F,
    ) -> RpcResult<A>
    where
        F: Future<Output = Result<Response<RaftMessage>, Status>>,
    {
        let message = message.map_err(rpc_error)?;
        let sending = send(self.client.clone(), request_for(self.target, message));
        match tokio::time::timeout(PEER_CALL_TIMEOUT, sending).await {
            Err(_) => Err(RPCError::Timeout(Timeout {
                action,
                id: self.own_id,
                target: self.target,
                timeout: PEER_CALL_TIMEOUT,
            })),
            Ok(Err(status)) => Err(rpc_error(status)),
            Ok(Ok(answer)) => unpack(answer.get_ref()).map_err(rpc_error),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Client {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let before = rpc.prev_log_id;
        let last = rpc.last_log_id();
        // Not with heartbeats, which hold nothing that could not be read and wait for no lock.
        let format = (!rpc.entries.is_empty()).then(|| self.core.format());
        // With heartbeats too: a peer without disk space may still have earlier entries to write.
        let urgent = self.reserve.is_needed();
        let peers = &self.peers;
        let target = self.target;
        let answer: AppendAnswer = self
            .call(
                RPCTypes::AppendEntries,
                pack(&rpc),
                |mut client, mut m| async move {
                    if let Some(format) = format {
                        add_format(&mut m, format);
                    }
                    if urgent {
                        add_urgent(&mut m);
                    }
                    let response = client.append_entries(m).await?;
                    peers.note_full(target, is_full(&response));
                    Ok(response)
                },
            )
            .await?;
        answer.into_result(before, last).map_err(rpc_error)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        self.call(
            RPCTypes::Vote,
            pack_vote_request(&rpc),
            |mut client, m| async move { client.vote(m).await },
        )
        .await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        self.call(
            RPCTypes::PreVote,
            pack_vote_request(&rpc),
            |mut client, m| async move { client.pre_vote(m).await },
        )
        .await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        self.call(
            RPCTypes::TransferLeader,
            pack(&req),
            |mut client, m| async move { client.transfer_leader(m).await },
        )
        .await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let header = to_bytes(&(vote, &snapshot.meta)).map_err(rpc_error)?;
        let chunks = stream::unfold(Sending::Header(header, snapshot.snapshot), next_chunk);
        let mut client = self.client.clone();
        let sending = client.install_snapshot(request_for(self.target, chunks));
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = tokio::time::timeout(SNAPSHOT_TIMEOUT, sending) => match sent {
                Err(_) => Err(StreamingError::Timeout(Timeout {
                    action: RPCTypes::InstallSnapshot,
                    id: self.own_id,
                    target: self.target,
                    timeout: SNAPSHOT_TIMEOUT,
                })),
                Ok(Err(status)) => Err(rpc_error(status).into()),
                Ok(Ok(answer)) => Ok(unpack(answer.get_ref()).map_err(rpc_error)?),
            },
        }
    }
}

/// What of a snapshot is still to be sent.
enum Sending {
    Header(Vec<u8>, SnapshotFile),
    From(u64, SnapshotFile),
}

async fn next_chunk(state: Sending) -> Option<(SnapshotChunk, Sending)> {
    let (part, next) = match state {
        Sending::Header(header, file) => (Part::Header(header.into()), Sending::From(0, file)),
        Sending::From(offset, file) => {
            let read = tokio::task::spawn_blocking(move || {
                let bytes = file.read_at(offset, SNAPSHOT_CHUNK_BYTES);
                (bytes, file)
            });
            // A failed read ends the stream early; the receiver finds the digest missing.
            let (bytes, file) = read.await.ok()?;
            let bytes: Bytes = bytes.ok()?.into();
            if bytes.is_empty() {
                return None;
            }
            let next = offset + bytes.len() as u64;
            (Part::Data(bytes), Sending::From(next, file))
        }
    };
    Some((SnapshotChunk { part: Some(part) }, next))
}

/// An unreachable peer is tried again after a while; any other error is retried at once.
fn rpc_error(status: Status) -> RPCError<TypeConfig> {
    let text = describe(&status);
    let unreachable = matches!(
        status.code(),
        Code::Unavailable | Code::FailedPrecondition | Code::Unauthenticated
    );
    if unreachable {
        RPCError::Unreachable(Unreachable::from_string(text))
    } else {
        RPCError::Network(NetworkError::from_string(text))
    }
}

fn describe(status: &Status) -> impl Display {
    format!("{:?}: {}", status.code(), status.message())
}
