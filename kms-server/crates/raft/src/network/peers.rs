//! Where the peers are, and the connections to them.
//!
//! The membership has the addresses of peers. An address that the peer has announced since is tried
//! before, and a hint from the configuration after it, so that nodes whose ports all changed find
//! each other before there is a leader to record the new ones. Every peer proves its public key.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kms_server_state::NodeId;
use net::dialer;
use tonic::Request;
use tonic::metadata::MetadataValue;
use tonic::transport::{Channel, Endpoint};
use ward_proto::peer::v1::peer_service_client::PeerServiceClient;

use super::TARGET_METADATA;
use crate::Member;
use crate::limits::{
    PEER_CONNECT_TIMEOUT, PEER_KEEPALIVE_INTERVAL, PEER_KEEPALIVE_TIMEOUT, PEER_MESSAGE_BYTES_MAX,
};
use crate::peer::{PeerConnector, PeerStream};

/// What a connection carries. Each kind has its own, so that a large append or a snapshot never
/// delays a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChannelKind {
    /// Heartbeats, votes, read indexes, forwarded writes.
    Control,
    Replication,
    Snapshot,
}

pub(crate) type PeerClient = PeerServiceClient<Channel>;

/// The addresses of all peers, and the connections to them.
#[derive(Debug)]
pub(crate) struct PeerChannels {
    connector: Arc<dyn PeerConnector>,
    hints: BTreeMap<NodeId, String>,
    book: Mutex<ChannelMap>,
    full: Mutex<BTreeSet<NodeId>>,
}

#[derive(Debug, Default)]
struct ChannelMap {
    members: BTreeMap<NodeId, Member>,
    /// Addresses that members announced, until the membership has them.
    announced: BTreeMap<NodeId, String>,
    channels: BTreeMap<(NodeId, ChannelKind), Channel>,
}

impl PeerChannels {
    pub(crate) fn new(
        connector: Arc<dyn PeerConnector>,
        hints: BTreeMap<NodeId, String>,
    ) -> Arc<Self> {
        Arc::new(Self {
            connector,
            hints,
            book: Mutex::default(),
            full: Mutex::default(),
        })
    }

    /// Notes a member's addresses. Working connections remain open.
    pub(crate) fn note(&self, node: NodeId, member: &Member) {
        let mut book = self.book();
        if book.members.get(&node) != Some(member) {
            book.members.insert(node, member.clone());
        }
        if book.announced.get(&node) == Some(&member.addresses.peer) {
            book.announced.remove(&node);
        }
    }

    pub(crate) fn announced(&self, node: NodeId, address: &str) {
        let mut book = self.book();
        let known = book.members.get(&node);
        if known.is_some_and(|member| member.addresses.peer != address) {
            book.announced.insert(node, address.to_owned());
        }
    }

    /// Notes whether a peer's disk is full, as reported with its last response to this leader.
    pub(super) fn note_full(&self, node: NodeId, is_full: bool) {
        let mut full = self.full.lock().unwrap_or_else(PoisonError::into_inner);
        if is_full {
            full.insert(node)
        } else {
            full.remove(&node)
        };
    }

    /// The peers whose disks were full when they answered last.
    pub(crate) fn full(&self) -> BTreeSet<NodeId> {
        let full = self.full.lock();
        full.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// A client for a peer. It connects when it is first used, and again whenever it must.
    pub(crate) fn client(self: &Arc<Self>, node: NodeId, lane: ChannelKind) -> PeerClient {
        let mut book = self.book();
        let channel = book
            .channels
            .entry((node, lane))
            .or_insert_with(|| self.channel(node))
            .clone();
        PeerServiceClient::new(channel)
            .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX)
    }

    fn channel(self: &Arc<Self>, node: NodeId) -> Channel {
        // The name is never resolved: the connector knows the addresses.
        let endpoint = Endpoint::from_static("http://peer.ward.invalid")
            .http2_keep_alive_interval(PEER_KEEPALIVE_INTERVAL)
            .keep_alive_timeout(PEER_KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true);
        let peers = self.clone();
        dialer::channel(&endpoint, move || {
            let peers = peers.clone();
            async move { peers.connect(node).await }
        })
    }

    async fn connect(&self, node: NodeId) -> io::Result<PeerStream> {
        let (member, announced) = {
            let book = self.book();
            let member = book.members.get(&node).cloned();
            (member, book.announced.get(&node).cloned())
        };
        let member = member.ok_or_else(|| io::Error::other("this node is not a member"))?;
        let hint = self.hints.get(&node);
        let mut addresses: Vec<&String> = Vec::new();
        for address in announced.iter().chain([&member.addresses.peer]).chain(hint) {
            if !address.is_empty() && !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        let mut failure = io::Error::other("no address of this node is known");
        for address in addresses {
            let connecting = self.connector.connect(node, address, &member);
            match tokio::time::timeout(PEER_CONNECT_TIMEOUT, connecting).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => failure = error,
                Err(_) => failure = io::ErrorKind::TimedOut.into(),
            }
        }
        tracing::debug!(%node, %failure, "cannot connect to a peer");
        Err(failure)
    }

    fn book(&self) -> MutexGuard<'_, ChannelMap> {
        // Both maps change by whole entries.
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request that only `node` will answer.
pub fn request_for<T>(node: NodeId, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let target = MetadataValue::from(node.0);
    request.metadata_mut().insert(TARGET_METADATA, target);
    request
}
