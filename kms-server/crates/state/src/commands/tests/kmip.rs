//! No sequence of commands loses the value of a KMIP object, or gives two objects one name.

use std::collections::BTreeMap;

use common::kmip::{Content, ObjectId, ObjectKind, ObjectState};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::State;
use super::approvals::{by, operators};
use crate::commands::testing::record;
use crate::commands::{
    ChangeKmipDeletion, ChangeKmipObjects, Command, ContentChange, CreateKmipObject, DeletionStep,
    DestroyKmipObject, NameConflict, PutKmipClient, RevokeKmipClient,
};
use crate::{RecordPath, Refusal};

const SCOPE: &str = "disks";
const CLIENT_KEY: [u8; 32] = [9; 32];
const DAY_MS: u64 = 86_400_000;

#[derive(Clone, Debug)]
enum Step {
    Create(ObjectId, Content),
    Change(ObjectId, Content),
    Destroy(ObjectId),
    Operate(Vec<ObjectId>, DeletionStep),
    Days(u64),
}

fn steps() -> impl Strategy<Value = Step> {
    let id = || (0..4_u8).prop_map(|number| ObjectId([number; 16]));
    let states = [
        ObjectState::PreActive,
        ObjectState::Active,
        ObjectState::Deactivated,
    ];
    let content = (select(states.to_vec()), vec("[ab]", 0..2)).prop_map(|(state, names)| Content {
        state,
        names,
        ..Content::default()
    });
    let deletion = select(vec![
        DeletionStep::Destroy,
        DeletionStep::Undelete(NameConflict::Refuse),
        DeletionStep::Undelete(NameConflict::RemoveNames),
        DeletionStep::Undelete(NameConflict::Replace),
        DeletionStep::Erase,
    ]);

    prop_oneof![
        2 => (id(), content.clone()).prop_map(|(id, content)| Step::Create(id, content)),
        1 => (id(), content).prop_map(|(id, content)| Step::Change(id, content)),
        1 => id().prop_map(Step::Destroy),
        4 => (vec(id(), 1..3), deletion).prop_map(|(ids, step)| Step::Operate(ids, step)),
        1 => select(vec![1, 29]).prop_map(Step::Days),
    ]
}

fn with_client() -> State {
    let mut state = operators(&["alice"]);
    state.run(put_client(SCOPE)).unwrap();
    state
}

fn put_client(scope: &str) -> Command {
    Command::PutKmipClient(PutKmipClient {
        name: "array".to_owned(),
        scope: scope.to_owned(),
        spki_sha256: CLIENT_KEY,
    })
}

fn create(id: ObjectId, content: Content) -> Command {
    Command::CreateKmipObject(Box::new(CreateKmipObject {
        client_key: CLIENT_KEY,
        id,
        kind: ObjectKind::SymmetricKey,
        content,
        sealed: record(&RecordPath::kmip_value(SCOPE, id), 1),
    }))
}

fn run(state: &mut State, step: Step) {
    let client_key = CLIENT_KEY;
    let command = match step {
        Step::Create(id, content) => create(id, content),
        Step::Change(id, content) => {
            let former = state.index.kmip_object(SCOPE, id);
            let changes = vec![ContentChange {
                id,
                expected_revision: former.map_or(0, |it| it.revision),
                content,
            }];
            Command::ChangeKmipObjects(ChangeKmipObjects {
                client_key,
                changes,
            })
        }
        Step::Destroy(id) => Command::DestroyKmipObject(DestroyKmipObject { client_key, id }),
        Step::Operate(ids, step) => Command::ChangeKmipDeletion(ChangeKmipDeletion {
            scope: SCOPE.to_owned(),
            ids: ids.into_iter().collect(),
            step,
        }),
        Step::Days(days) => return state.now_ms += days * DAY_MS,
    };
    drop(by(state, "alice", command));
}

/// The objects that have their values, each with the time of its destruction.
fn stored(state: &State) -> BTreeMap<ObjectId, Option<u64>> {
    let objects = state.index.kmip_objects(SCOPE, None);
    let complete = objects.filter(|(id, _)| state.index.kmip_value(SCOPE, *id).is_some());
    complete
        .map(|(id, it)| (id, it.destruction.as_ref().map(|it| it.destroyed_ms)))
        .collect()
}

fn check_names_and_counts(state: &State) {
    let index = &state.index;
    for name in ["a", "b"] {
        let live = index
            .kmip_objects(SCOPE, None)
            .filter(|(_, it)| !it.is_destroyed());
        let holders = live.filter(|(_, it)| it.content.names.iter().any(|own| own == name));
        assert_eq!(
            Vec::from_iter(holders.map(|(id, _)| id)),
            Vec::from_iter(index.kmip_object_named(SCOPE, name))
        );
    }

    let scope = index.kmip_scope(SCOPE).unwrap();
    let objects = stored(state);
    assert_eq!(scope.objects as usize, objects.len());
    assert_eq!(scope.destroyed as usize, objects.values().flatten().count());
    assert_eq!(scope.bytes == 0, objects.is_empty());
}

proptest! {
    #[test]
    fn only_an_erasure_after_thirty_days_removes_a_value(steps in vec(steps(), 1..60)) {
        let mut state = with_client();

        for step in steps {
            let before = stored(&state);
            let is_erasure = matches!(step, Step::Operate(_, DeletionStep::Erase));
            run(&mut state, step);

            let after = stored(&state);
            for (_, destroyed_ms) in before.iter().filter(|(id, _)| !after.contains_key(id)) {
                let has_waited = destroyed_ms.is_some_and(|ms| state.now_ms >= ms + 30 * DAY_MS);
                prop_assert!(is_erasure && has_waited);
            }
            check_names_and_counts(&state);
        }
    }
}

#[test]
fn a_client_changes_its_scope_only_after_a_revocation_which_deletes_nothing() {
    let mut state = with_client();
    let id = ObjectId([1; 16]);
    state.run(create(id, Content::default())).unwrap();
    state.refuse(put_client("other"), Refusal::KmipScopeFixed);

    let revoke = RevokeKmipClient {
        name: "array".to_owned(),
        spki_sha256: None,
    };
    state.run(Command::RevokeKmipClient(revoke)).unwrap();
    let another = create(ObjectId([2; 16]), Content::default());
    state.refuse(another, Refusal::KmipClientRefused);

    state.run(put_client("other")).unwrap();
    assert_eq!(stored(&state), [(id, None)].into());
}
