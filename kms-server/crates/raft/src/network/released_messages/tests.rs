//! What is not openraft's own form is read as the first release reads and writes it. The bytes of
//! all messages are in `stored`.

use kms_server_state::NodeId;
use openraft::alias::LeaderIdOf;
use openraft::raft::ConflictHint;
use openraft::vote::RaftLeaderId;

use super::*;

fn log_id(term: u64, node: u64, index: u64) -> LogId {
    let leader = LeaderIdOf::<TypeConfig>::new(term, NodeId(node));
    LogIdOf::<TypeConfig>::new(leader.to_committed(), index)
}

fn leads(term: u64, node: u64) -> Vote {
    Vote::new_committed(term, NodeId(node))
}

// Mutation: openraft's own request does not read what a node of the release sends as it takes
// leadership over, and the voters that are upgraded refuse it.
#[test]
fn a_request_for_a_vote_is_read_and_written_as_the_first_release_does() {
    let followed = leads(2, 1);
    let check_request = |from: Option<Vote>, sent: &str, released: &str, read: Option<Vote>| {
        let request = VoteRequest::<TypeConfig> {
            vote: Vote::new(3, NodeId(2)),
            last_log_id: Some(log_id(2, 1, 300)),
            leadership_transfer_from: from,
        };
        assert_eq!(
            hex::encode(pack_vote_request(&request).unwrap().payload),
            sent
        );
        // A release reads as much as it knows, and ignores the rest.
        assert!(sent.starts_with(released), "{sent}");
        for (bytes, leader) in [(sent, from), (released, read)] {
            let message = RaftMessage {
                payload: hex::decode(bytes).unwrap().into(),
            };
            let got = unpack_vote_request(&message, followed).unwrap();
            assert_eq!(got.leadership_transfer_from, leader, "{bytes}");
            assert_eq!(
                (got.vote, got.last_log_id),
                (request.vote, request.last_log_id)
            );
        }
    };
    let plain = "030200010201ac0200";
    check_request(None, plain, plain, None);
    let hands_over = "030200010201ac0201";
    let named = format!("{hands_over}010501");
    check_request(Some(leads(1, 5)), &named, hands_over, Some(followed));
}

#[test]
fn an_answer_to_entries_has_the_released_form() {
    let before = Some(log_id(2, 1, 300));
    let last = Some(log_id(2, 1, 301));
    let answers =
        |result: AppendResult<TypeConfig>, bytes: &str, read: AppendResult<TypeConfig>| {
            let answer = AppendAnswer::new(result, last);
            let sent = pack(&answer).unwrap();
            assert_eq!(hex::encode(sent.payload), bytes);
            assert_eq!(answer.into_result(before, last).unwrap(), read);
        };
    answers(Ok(last), "00", Ok(last));
    answers(Ok(before), "01010201ac02", Ok(before));
    let conflict = |hint| {
        Err(AppendError::Conflict {
            log_id: log_id(2, 1, 300),
            hint,
        })
    };
    let hint = ConflictHint::new(vec![log_id(1, 1, 7)]);
    answers(conflict(Some(hint)), "02", conflict(None));
    let newer = || Err(AppendError::HigherVote(leads(3, 2)));
    answers(newer(), "03030201", newer());
    // Nothing comes before the first entry, so that it fits every log.
    assert!(AppendAnswer::Conflict.into_result(None, last).is_err());
}
