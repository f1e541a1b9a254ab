//! The keys of peers that this node knows, for the verifier of peer connections.

use crate::listener::peer_connector::spki_hash;
use crate::listener::peer_verifier::{KnownPeers, PeerStatus};
use crate::raft::Replica;
use crate::state::{IdentityState, NodeId, Role, SpkiHash};

/// The membership, and nodes that have joined but are no members yet.
#[derive(Debug)]
pub(crate) struct ReplicaPeers(pub(crate) Replica);

impl KnownPeers for ReplicaPeers {
    fn status_of(&self, node: NodeId, key: &SpkiHash) -> PeerStatus {
        let joined = self.0.read(|index| {
            let identity = index.identity(Role::Node, &node.to_string());
            let revoked = identity.is_some_and(|known| known.state == IdentityState::Revoked);
            (
                revoked,
                index.node(node).map(|known| known.public_key.clone()),
            )
        });
        let (revoked, joined) = joined;
        let member = self.0.member(node).map(|member| member.public_key);
        if revoked && member.is_none() {
            return PeerStatus::Removed;
        }
        // A removed node counts until Raft has removed it: its vote may be needed for that.
        match member.or(joined) {
            Some(public_key) if spki_hash(&public_key) == *key => PeerStatus::Member,
            Some(_) => PeerStatus::Refused,
            None => PeerStatus::Unknown,
        }
    }
}
