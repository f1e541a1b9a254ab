//! Sealed records: kept only where they fit, and at the next revision.

use envelope::id::ClusterId;

use super::*;
use crate::commands::testing::{record_of, term_key};

fn create_with(record: Vec<u8>) -> Command {
    Command::CreateKey(CreateKey {
        key_id: key_id(1),
        name: "k".to_owned(),
        sealed: record,
    })
}

fn policy_with(expected_revision: u64, record: Vec<u8>) -> Command {
    Command::PutPolicy(PutPolicy {
        policy_id: "p".to_owned(),
        expected_revision,
        sealed: record,
    })
}

#[test]
fn a_record_of_another_place_or_cluster_is_refused() {
    let mut state = State::begun();
    let fitting = version_of("k", 1, 1);
    let foreign = ClusterId::from_bytes([2; 16]);
    let mut cut = record(&fitting, 1);
    cut.truncate(100);
    let unfit = [
        Vec::new(),
        b"no record".to_vec(),
        cut,
        record(&version_of("k", 2, 1), 1),
        record(&version_of("k", 1, 2), 1),
        record(&version_of("other", 1, 1), 1),
        record(&RecordPath::device("k", key_id(1)), 1),
        record(&RecordPath::policy("k"), 1),
        record_of(foreign, &fitting, 1),
    ];
    for record in unfit {
        state.refuse(create_with(record), Refusal::RecordUnfit);
    }
    let large = vec![0; SEALED_BYTES_MAX + 1];
    state.refuse(create_with(large), Refusal::TooLarge);
    state.run(create_with(record(&fitting, 1))).unwrap();

    let elsewhere = record(&RecordPath::policy("q"), 1);
    state.refuse(policy_with(0, elsewhere), Refusal::RecordUnfit);
    let mut mismatched = enroll("mon-1", "device/mon-1", 7);
    if let Command::EnrollDevice(command) = &mut mismatched {
        command.sealed_inventory = record(&RecordPath::device("mon-1", key_id(8)), 1);
    }
    state.refuse(mismatched, Refusal::RecordUnfit);
}

#[test]
fn a_record_that_was_sealed_for_a_former_state_is_a_conflict() {
    let mut state = State::begun();
    let path = RecordPath::policy("p");
    for revision in [0, 2, u64::MAX] {
        let stale = policy_with(0, record(&path, revision));
        state.refuse(stale, Refusal::Conflict);
    }
    state.run(policy_with(0, record(&path, 1))).unwrap();
    // The expected revision is right, but the record is the one that is already stored.
    state.refuse(policy_with(1, record(&path, 1)), Refusal::Conflict);
    state.run(policy_with(1, record(&path, 2))).unwrap();
    let stored = &state.index.policy("p").unwrap().sealed;
    assert_eq!(stored.revision, 2);
    let (header, plaintext) = envelope::record::open(&term_key(), &stored.record).unwrap();
    assert!(path.purpose(&header));
    assert_eq!(header.revision, 2);
    assert_eq!(plaintext.expose(), b"revision 2");
    let later = create_with(record(&version_of("k", 1, 1), 2));
    state.refuse(later, Refusal::Conflict);
}

#[test]
fn genesis_refuses_records_of_other_clusters() {
    let refuse = |change: &dyn Fn(&mut Genesis)| {
        let mut genesis = genesis();
        change(&mut genesis);
        let begin = Command::Genesis(Box::new(genesis));
        State::empty().refuse(begin, Refusal::RecordUnfit);
    };
    refuse(&|genesis| genesis.cluster_id = ClusterId::from_bytes([2; 16]));
    refuse(&|genesis| genesis.ca_key = genesis.key_ring.clone());
    refuse(&|genesis| genesis.key_ring = genesis.ca_key.clone());
    refuse(&|genesis| genesis.seal_wraps[0].seal = "another".to_owned());
}
