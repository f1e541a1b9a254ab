//! How far a peer's log goes, for a node whose own log lost its end.

use std::sync::Arc;

use kms_server_state::NodeId;
use openraft::alias::{LogIdOf, VoteOf};
use openraft::raft::{VoteRequest, VoteResponse};

use super::peers::{ChannelKind, PeerChannels, request_for};
use super::released_messages::pack_vote_request;
use super::wire::unpack;
use crate::TypeConfig;
use crate::limits::VOTE_RESTRICTION_INTERVAL;

/// The end of a peer's log; none if the peer does not answer. It is requested by a pre-vote, which
/// changes nothing at the peer, and whose response has it whether the vote would be granted or not.
pub(crate) async fn last_log_of(
    peers: &Arc<PeerChannels>,
    node: NodeId,
    vote: VoteOf<TypeConfig>,
    own: Option<LogIdOf<TypeConfig>>,
) -> Option<Option<LogIdOf<TypeConfig>>> {
    let question = pack_vote_request(&VoteRequest::new(vote, own)).ok()?;
    let mut client = peers.client(node, ChannelKind::Control);
    let call = client.pre_vote(request_for(node, question));
    let answer = tokio::time::timeout(VOTE_RESTRICTION_INTERVAL, call)
        .await
        .ok()?
        .ok()?;
    let answer: VoteResponse<TypeConfig> = unpack(answer.get_ref()).ok()?;
    Some(answer.last_log_id)
}
