//! openraft's types: entries, votes and snapshots' descriptions are stored, its messages travel
//! between nodes while they are upgraded one by one. A new version of openraft must keep them, or
//! Ward translates.

use std::collections::{BTreeMap, BTreeSet};

use openraft::Membership;
use openraft::alias::{
    EntryOf, LeaderIdOf, LogIdOf, PayloadOf, SnapshotMetaOf, StoredMembershipOf, VoteOf,
};
use openraft::entry::{EntryPayload, RaftEntry};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::vote::RaftLeaderId;

use super::{check, text};
use crate::raft::network::AppendAnswer;
use crate::raft::{Member, TypeConfig};
use crate::state::commands::{Command, RemoveNode};
use crate::state::{Addresses, NodeId, Proposal};

#[test]
fn stored_types_of_raft_keep_their_bytes() {
    let vote = VoteOf::<TypeConfig>::new(1, NodeId(2));
    check("Vote", &[vote, committed()]);
    check("LogId", &[None, Some(log_id(2))]);
    let command = Command::RemoveNode(RemoveNode { node_id: NodeId(3) });
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Normal(Proposal::internal(4, command)),
        EntryPayload::Membership(membership()),
    ];
    check("Entry", &payloads.map(entry));
    let meta = SnapshotMetaOf::<TypeConfig> {
        last_log_id: Some(log_id(3)),
        last_membership: StoredMembershipOf::<TypeConfig>::new(Some(log_id(2)), membership()),
    };
    check("SnapshotMeta", &[meta]);
}

#[test]
fn messages_of_raft_keep_their_bytes() {
    let vote = committed();
    let at = Some(log_id(2));
    let append = AppendEntriesRequest::<TypeConfig> {
        vote,
        prev_log_id: at,
        entries: vec![entry(EntryPayload::Blank)],
        leader_commit: Some(log_id(1)),
    };
    check("AppendEntriesRequest", &[append]);
    let appended = [
        AppendAnswer::Success,
        AppendAnswer::PartialSuccess(at),
        AppendAnswer::Conflict,
        AppendAnswer::HigherVote(vote),
    ];
    check("AppendEntriesResponse", &appended);
    check("VoteRequest", &[VoteRequest::<TypeConfig>::new(vote, at)]);
    let voted = VoteResponse::<TypeConfig>::new(vote, at, true);
    check("VoteResponse", &[voted]);
    let installed = SnapshotResponse::<TypeConfig>::new(vote);
    check("SnapshotResponse", &[installed]);
    let transfer = TransferLeaderRequest::<TypeConfig>::new(vote, NodeId(3), at);
    check("TransferLeaderRequest", &[transfer]);
    let changed = TransferLeaderError::VoteChanged {
        expected: vote,
        actual: VoteOf::<TypeConfig>::new(4, NodeId(5)),
    };
    let unflushed = TransferLeaderError::LogNotFlushed {
        expected: at,
        actual: None,
    };
    let transferred: [TransferLeaderResponse<TypeConfig>; 3] =
        [Ok(()), Err(changed), Err(unflushed)];
    check("TransferLeaderResponse", &transferred);
}

fn committed() -> VoteOf<TypeConfig> {
    VoteOf::<TypeConfig>::new_committed(3, NodeId(2))
}

fn log_id(index: u64) -> LogIdOf<TypeConfig> {
    LogIdOf::<TypeConfig> {
        leader_id: LeaderIdOf::<TypeConfig>::new(3, NodeId(2)).to_committed(),
        index,
    }
}

fn entry(payload: PayloadOf<TypeConfig>) -> EntryOf<TypeConfig> {
    EntryOf::<TypeConfig>::new(log_id(5), payload)
}

fn membership() -> Membership<NodeId, Member> {
    let member = |number: u64| Member {
        addresses: Addresses {
            api: text("a:1"),
            peer: text("p:2"),
            join: text("j:3"),
        },
        public_key: vec![number as u8],
    };
    let nodes: BTreeMap<_, _> = (1..=2)
        .map(|number| (NodeId(number), member(number)))
        .collect();
    let voters = BTreeSet::from([NodeId(1)]);
    Membership::new(vec![voters], nodes).unwrap()
}
