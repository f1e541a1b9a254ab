//! Why the replica could not do something.

use kms_server_state::{NodeId, Refusal};
use thiserror::Error;

use crate::Member;

#[derive(Debug, Error)]
pub enum OpenError {
    /// The node was initialised, but its log is empty or ends before what it is known to hold.
    #[error(
        "the log of node {node} was lost or shortened ({detail}); it must not vote under its old \
         id: set the directory of this one node aside, keep all others, and join it again with a \
         new token; `ward up` joins it by itself when it starts"
    )]
    LogShortened {
        node: NodeId,
        /// What was expected and found.
        detail: String,
    },
    #[error("{path} has format version {found}, this program knows {known}; use a newer program")]
    Newer {
        path: String,
        found: u32,
        known: u32,
    },
    #[error("{path} is damaged: {detail}")]
    Damaged { path: String, detail: String },
    #[error("cannot open {path}")]
    Io {
        path: String,
        #[source]
        source: std::io::Error,
    },
    #[error("raft cannot start: {0}")]
    Raft(String),
}

/// Why a replica ended by itself. The node must be restarted: what Raft had in memory is lost.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StopError {
    #[error("the disk is full ({detail}); free some space, then start the node again")]
    Full { detail: String },
    #[error("the node's storage failed ({detail}); repair its disk, then start the node again")]
    Storage { detail: String },
    /// The cluster changed to a format that this program does not know.
    #[error(
        "the cluster's state has format {found} now, this program knows up to {known}: run the \
         newer version, as the other nodes do"
    )]
    Newer { found: u32, known: u32 },
    #[error("raft stopped unexpectedly ({detail})")]
    Raft { detail: String },
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// The command was applied and refused; nothing changed.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Another node leads; the write did not happen.
    #[error("this node does not lead")]
    NotLeader {
        /// The leader, if known.
        leader: Option<(NodeId, Member)>,
    },
    /// Leadership was lost during the write. Whether the write happened is unknown: repeat it with
    /// the same idempotency key.
    #[error("leadership was lost while the write was under way; repeat it")]
    Unknown,
    /// No quorum acknowledged within the deadline. Whether the write will happen is unknown.
    #[error("no quorum of nodes answers; check that most nodes run and reach each other")]
    NoQuorum,
    /// This node lacks the root key, and leads only until another voter can; nothing was written.
    #[error("the leader is sealed and is transferring leadership; try again, or put its seal back")]
    Sealed,
    /// The disk is almost full; the write did not happen, reads continue.
    #[error("the disk is almost full; free some space")]
    StorageFull,
    /// The disks of so many voters are almost full that the others are no quorum; the write did not
    /// happen, reads continue.
    #[error(
        "the disks of most nodes are almost full; free some space on those that \
         `ward cluster status` names"
    )]
    QuorumFull,
    /// Some voters do not answer, the disks of others are almost full, and the rest is no quorum;
    /// the write did not happen.
    #[error(
        "some nodes do not answer, the disks of others are almost full, and the rest is no quorum; \
         `ward cluster status` names them: start the former, free some space on the latter"
    )]
    QuorumShort,
    /// The replica stopped, by request or because its disk failed.
    #[error("the replica has stopped")]
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RemovalError {
    /// Never joined, or removed before.
    #[error("no member has the node_id {node}; `ward cluster status` shows who is one")]
    Unknown { node: NodeId },
    #[error("node_id {node} is the last voter; let another node join first")]
    LastVoter { node: NodeId },
    /// Too few of the remaining voters answer.
    #[error(
        "without node_id {node}, {quorum} of {left} voters must be there, but node_id {missing} \
         does not answer or has not caught up; bring that back first"
    )]
    Quorum {
        node: NodeId,
        /// How many voters would be left.
        left: usize,
        /// How many of them must be there.
        quorum: usize,
        missing: String,
    },
    /// The removal is recorded, but Raft has not completed it in time.
    #[error(
        "the removal of node_id {node} is recorded and continues in the background; `ward \
         cluster status` shows when it is done"
    )]
    Unfinished { node: NodeId },
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TransferError {
    /// Never joined, or removed before.
    #[error("no member has the node_id {node}; `ward cluster status` shows who is one")]
    Unknown { node: NodeId },
    /// It is still catching up.
    #[error("node_id {node} has no vote yet; it can lead once `ward cluster status` shows that")]
    NoVote { node: NodeId },
    #[error("node_id {node} is being removed from the cluster; name another")]
    Leaving { node: NodeId },
    /// It does not answer the leader, or lacks too much of the log.
    #[error("node_id {node} does not answer the leader or has not caught up; see its log")]
    Behind { node: NodeId },
    /// It did not take over in time; writes stopped meanwhile, and another node may lead.
    #[error(
        "node_id {node} did not take leadership over; {}",
        .leader.as_ref().map_or_else(
            || "there is no leader until another is elected".to_owned(),
            |(leader, _)| format!("node_id {leader} leads now"),
        )
    )]
    NotTaken {
        node: NodeId,
        /// Who leads instead, when known.
        leader: Option<(NodeId, Member)>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum BarrierError {
    #[error("no leader is known; check that most nodes run and reach each other")]
    NoLeader,
    /// The leader could not confirm that it leads.
    #[error("no quorum of nodes answers; check that most nodes run and reach each other")]
    NoQuorum,
    #[error("this node did not catch up in time")]
    Behind,
    #[error("the replica has stopped")]
    Stopped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum WaitError {
    #[error("this node did not apply index {at_least} in time")]
    TimedOut { at_least: u64 },
    #[error("the replica has stopped")]
    Stopped,
}
