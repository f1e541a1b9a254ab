//! What the service for peers needs of the replica.

use std::io;
use std::sync::Arc;

use kms_server_state::{Addresses, NodeId};
use openraft::alias::{LogIdOf, VoteOf};
use openraft::async_runtime::WatchReceiver;
use ward_proto::peer::v1::peer_service_server::PeerServiceServer;

use super::Replica;
use crate::network::{PeerApi, serve};
use crate::peer::PeerHandler;
use crate::{Member, PartialSnapshot, TypeConfig};

impl Replica {
    /// The service to mount on the listener for peers.
    pub fn peer_service(&self, handler: Arc<dyn PeerHandler>) -> PeerServiceServer<PeerApi> {
        serve(self.clone(), handler)
    }

    pub fn member(&self, node: NodeId) -> Option<Member> {
        let membership = self.membership();
        membership.membership().get_node(&node).cloned()
    }

    /// The node that holds this public key (SubjectPublicKeyInfo, DER): a listener for peers
    /// accepts no others. A node that joined but is not a member yet is found too.
    pub fn member_by_public_key(&self, public_key: &[u8]) -> Option<NodeId> {
        let membership = self.membership();
        let member = membership
            .membership()
            .nodes()
            .find(|(_, member)| member.public_key == public_key)
            .map(|(node, _)| *node);
        member.or_else(|| {
            self.read(|index| {
                let joined = index.nodes().find(|node| node.public_key == public_key);
                joined.map(|node| node.node_id)
            })
        })
    }

    /// Notes the address that a member announced, and records it if this node leads. The member
    /// repeats the announcement until the membership has that address.
    pub(crate) async fn announced(&self, node: NodeId, addresses: Addresses) {
        self.inner.peers.announced(node, &addresses.peer);
        if let Err(error) = self.inner.membership.record(node, addresses).await {
            tracing::debug!(%node, %error, "an announcement is not recorded here");
        }
    }

    /// A file for a snapshot that a peer sends.
    pub(crate) fn begin_snapshot(&self) -> io::Result<PartialSnapshot> {
        self.inner.core.folder.begin()
    }

    /// The newest format of the state that this program knows.
    pub fn format_known(&self) -> u32 {
        self.inner.core.format_known()
    }

    /// The format of the state as this node has applied it; 0 before there is any.
    pub fn format_version(&self) -> u32 {
        self.read(|index| index.cluster().map_or(0, |cluster| cluster.format_version))
    }

    /// Entries from a peer whose state has this format could not be read. If this program does not
    /// know the format, it ends Raft: otherwise the peer would send them for ever.
    pub(crate) async fn could_not_read(&self, format: u32) {
        if format > self.format_known() {
            self.inner.core.note_newer_format(format);
            if let Err(error) = self.inner.raft.shutdown().await {
                tracing::warn!(%error, "raft ended with an error");
            }
        }
    }

    /// The newest vote of this node: of the leader it follows, where it follows one.
    pub(crate) fn vote(&self) -> VoteOf<TypeConfig> {
        self.inner.raft.metrics().borrow_watched().vote
    }

    pub(crate) fn note_leader_contact(&self) {
        self.inner.candidacy.note_leader_contact();
    }

    /// Whether this node lacks the root key.
    pub fn is_sealed(&self) -> bool {
        self.inner.candidacy.is_sealed()
    }

    /// Whether this node is about to stop: it does not campaign and does not take over leadership.
    pub fn is_stopping(&self) -> bool {
        self.inner.candidacy.is_stopping()
    }

    /// Whether this node votes without restriction.
    pub fn may_vote(&self) -> bool {
        self.inner.vote_restriction.is_over()
    }

    /// Whether this node may currently vote for a candidate with this log.
    pub(crate) fn may_vote_for(&self, last: Option<&LogIdOf<TypeConfig>>) -> bool {
        self.inner.vote_restriction.may_vote_for(last)
    }

    fn membership(&self) -> Arc<openraft::alias::StoredMembershipOf<crate::TypeConfig>> {
        self.inner
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone()
    }
}
