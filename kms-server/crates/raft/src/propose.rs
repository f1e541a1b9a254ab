//! Writing: proposals, and the one that begins a cluster.

use std::collections::BTreeMap;

use kms_server_state::commands::{Command, Genesis};
use kms_server_state::{Outcome, Proposal, Refusal, check_format};
use openraft::errors::{ClientWriteError, ForwardToLeader, InitializeError, RaftError};
use openraft::raft::ClientWriteResponse;

use super::limits::{FIRST_ELECTION_TIMEOUT, PROPOSE_TIMEOUT};
use super::{ProposeError, Replica};
use crate::{ApplyResult, TypeConfig};

/// A command that was applied on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// The log index of the first entry with this answer; this node has applied at least this much.
    pub index: u64,
    pub outcome: Outcome,
}

impl Replica {
    /// Proposes a write; returns once it is durable on a quorum and applied here. An urgent write
    /// also succeeds on a full disk. No entry is dated after the cluster time.
    ///
    /// # Errors
    ///
    /// [`ProposeError`]; after some of them it is unknown whether the write happened.
    pub async fn propose(&self, mut proposal: Proposal) -> Result<Applied, ProposeError> {
        self.check_writable(&proposal).await?;
        let _dating = self.inner.clock.dating.read().await;
        self.ensure_agreed_time().await;
        proposal.time_ms = proposal.time_ms.min(self.now_ms());
        self.append(proposal).await
    }

    pub(super) async fn check_writable(&self, proposal: &Proposal) -> Result<(), ProposeError> {
        if self.inner.candidacy.is_sealed() {
            return Err(ProposeError::Sealed);
        }
        if proposal.command.is_urgent() {
            self.take_reserve();
        } else {
            self.wait_for_space().await?;
        }
        // Not only when it is applied: a node that does not know the command cannot even read its
        // entry.
        Ok(self.read(|index| check_format(index, &proposal.command))?)
    }

    pub(super) async fn append(&self, proposal: Proposal) -> Result<Applied, ProposeError> {
        let writing = self.inner.raft.client_write(proposal);
        let timeout = self.timer_factor().scale(PROPOSE_TIMEOUT);
        match tokio::time::timeout(timeout, writing).await {
            Err(_) => Err(ProposeError::NoQuorum),
            Ok(Err(error)) => Err(explain(error)),
            Ok(Ok(response)) => answer(response),
        }
    }

    /// Lets the log use the space that is reserved for urgent writes, if the disk is full.
    pub(crate) fn take_reserve(&self) {
        if let Some(log) = self.inner.log.upgrade() {
            log.reserve().mark_needed();
        }
    }

    pub fn has_space(&self) -> bool {
        self.inner.disk.has_space()
    }

    /// Whether this node's log has space for ordinary writes of its leader.
    pub(crate) fn accepts_entries(&self) -> bool {
        self.inner.disk.accepts_entries()
    }

    /// Begins a new cluster with this node as its only member. On a cluster that has begun,
    /// does nothing.
    ///
    /// # Errors
    ///
    /// As [`Self::propose`].
    pub async fn initialize(&self, genesis: Genesis) -> Result<(), ProposeError> {
        if self.read(|index| index.cluster().is_some()) {
            return Ok(());
        }
        let members = BTreeMap::from([(self.inner.node_id, self.inner.member.clone())]);
        match self.inner.raft.initialize(members).await {
            // An earlier attempt may have ended here.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(
                RaftError::APIError(
                    InitializeError::NotInMembers(_) | InitializeError::InvalidMembership(_),
                )
                | RaftError::Fatal(_),
            ) => return Err(ProposeError::Stopped),
        }
        let deadline = sys::clock::monotonic() + FIRST_ELECTION_TIMEOUT;
        let command = Command::Genesis(Box::new(genesis));
        loop {
            let proposal = Proposal::internal(sys::clock::wall_ms(), command.clone());
            match self.propose(proposal).await {
                Ok(_) | Err(ProposeError::Refused(Refusal::AlreadyBegun)) => {
                    self.inner.membership.founded();
                    return Ok(());
                }
                Err(ProposeError::NotLeader { .. }) if sys::clock::monotonic() < deadline => {
                    tokio::time::sleep(RETRY).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// How often the first node checks whether it was elected.
const RETRY: std::time::Duration = std::time::Duration::from_millis(20);

fn answer(response: ClientWriteResponse<TypeConfig>) -> Result<Applied, ProposeError> {
    match response.data {
        ApplyResult::Done { index, outcome } => Ok(Applied { index, outcome }),
        ApplyResult::Refused(refusal) => Err(refusal.into()),
        // Only entries without a proposal have no answer.
        ApplyResult::Nothing => Err(ProposeError::Unknown),
    }
}

fn explain(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ProposeError {
    match error {
        RaftError::Fatal(_) => ProposeError::Stopped,
        RaftError::APIError(ClientWriteError::ForwardToLeader(leader)) => not_leader(leader),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => ProposeError::Unknown,
        // Only changes of the membership return these.
        RaftError::APIError(
            ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
        ) => ProposeError::Unknown,
    }
}

fn not_leader(forward: ForwardToLeader<TypeConfig>) -> ProposeError {
    ProposeError::NotLeader {
        leader: forward.leader_id.zip(forward.leader_node),
    }
}
