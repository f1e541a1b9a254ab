//! Genesis: first, once, and what it brings.

use super::*;
use crate::FORMAT_SERIES;
use crate::commands::SetArchiveFormat;

#[test]
fn nothing_comes_before_genesis_and_genesis_comes_once() {
    let mut state = State::empty();
    state.refuse(create_key("k", 1), Refusal::NotBegun);
    assert_eq!(state.run(begin()), Ok(Outcome::Begun));
    state.refuse(begin(), Refusal::AlreadyBegun);
    let cluster = state.index.cluster().unwrap();
    assert_eq!(cluster.created_ms, START);
    assert_eq!(state.index.counters().next_node_id, 2);
    assert_eq!(
        state.index.node(NodeId(1)).unwrap().public_key,
        b"public key 1"
    );
}

#[test]
fn genesis_brings_identities_and_policies() {
    let mut state = State::empty();
    let genesis = Genesis {
        identities: vec![FirstIdentity {
            role: Role::Operator,
            id: "first".to_owned(),
            spki_sha256: [9; 32],
            not_after_ms: 5,
        }],
        policies: vec![PutPolicy {
            policy_id: "base".to_owned(),
            expected_revision: 0,
            sealed: record(&RecordPath::policy("base"), 1),
        }],
        ..genesis()
    };
    state.run(Command::Genesis(Box::new(genesis))).unwrap();
    let operator = state.index.identity(Role::Operator, "first").unwrap();
    assert!(operator.accepts(&[9; 32]));
    assert!(!operator.accepts(&[8; 32]));
    assert_eq!(state.index.policies().count(), 1);
    assert_eq!(state.index.counters().policy_epoch, 1);
}

#[test]
fn only_a_new_cluster_gets_archive_format_2_without_a_command() {
    assert_eq!(State::begun().index.archive_format(), 2);

    let set_format = |format| Command::SetArchiveFormat(SetArchiveFormat { format });
    let mut state = State::begun_in(FORMAT_SERIES - 1);
    assert!(state.run(set_format(2)).is_err());

    let raise = Command::RaiseFormat(RaiseFormat {
        version: FORMAT_SERIES,
        next_node_id: state.index.counters().next_node_id,
    });
    state.run(raise).unwrap();
    assert_eq!(state.index.archive_format(), 1);

    for _ in 0..2 {
        assert_eq!(state.run(set_format(2)), Ok(Outcome::Stored));
        assert_eq!(state.index.archive_format(), 2);
    }
    state.refuse(set_format(1), Refusal::Conflict);
}
