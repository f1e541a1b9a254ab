//! Messages in the form of the first release, where openraft's type has changed since: during an
//! upgrade, nodes of both versions run together.

#[cfg(test)]
mod tests;

use openraft::alias::{LogIdOf, VoteOf};
use openraft::raft::{AppendError, AppendResult, VoteRequest};
use serde::{Deserialize, Serialize};
use tonic::Status;
use ward_proto::peer::v1::RaftMessage;

use super::wire::{from_bytes, malformed, pack};
use crate::TypeConfig;

type LogId = LogIdOf<TypeConfig>;
type Vote = VoteOf<TypeConfig>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendAnswer {
    /// It has all of them.
    Success,
    /// It has them up to this one.
    PartialSuccess(Option<LogId>),
    /// It lacks the entry before them.
    Conflict,
    /// It has seen a newer vote.
    HigherVote(Vote),
}

impl AppendAnswer {
    /// The answer to entries of which `last` is the last. It does not say where the follower's log
    /// differs: the leader finds out by further requests.
    pub(super) fn new(result: AppendResult<TypeConfig>, last: Option<LogId>) -> Self {
        match result {
            Ok(matching) if matching == last => Self::Success,
            Ok(matching) => Self::PartialSuccess(matching),
            Err(AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// What it says of entries that follow `before` and end with `last`.
    pub(super) fn into_result(
        self,
        before: Option<LogId>,
        last: Option<LogId>,
    ) -> Result<AppendResult<TypeConfig>, Status> {
        Ok(match self {
            Self::Success => Ok(last),
            Self::PartialSuccess(matching) => Ok(matching),
            // Entries from the first on fit every log.
            Self::Conflict => Err(AppendError::Conflict {
                log_id: before.ok_or_else(malformed)?,
                hint: None,
            }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// A request for a vote. In the release it ends with a flag for a leadership transfer, and further
/// bytes are ignored. Newer versions append the vote of that leader, and a voter compares it with
/// its own.
#[derive(Deserialize)]
struct VoteQuestion {
    vote: Vote,
    last_log_id: Option<LogId>,
    hands_over: bool,
}

pub(super) fn pack_vote_request(request: &VoteRequest<TypeConfig>) -> Result<RaftMessage, Status> {
    // An option is one byte, as a truth value is, and then what it holds.
    pack(&(
        &request.vote,
        &request.last_log_id,
        &request.leadership_transfer_from,
    ))
}

/// Takes a request for a vote out of its envelope. Where a node of the release takes leadership
/// over, `followed` stands for the leader that it does not name, as it did for the release.
pub(super) fn unpack_vote_request(
    message: &RaftMessage,
    followed: Vote,
) -> Result<VoteRequest<TypeConfig>, Status> {
    let (question, rest): (VoteQuestion, _) =
        postcard::take_from_bytes(&message.payload).map_err(|_| malformed())?;
    let leadership_transfer_from = match (question.hands_over, rest) {
        (false, _) => None,
        (true, []) => Some(followed),
        (true, leader) => Some(from_bytes(leader)?),
    };
    Ok(VoteRequest {
        vote: question.vote,
        last_log_id: question.last_log_id,
        leadership_transfer_from,
    })
}
