//! The rules by which versions of secrets end, over generated sequences of commands.

use std::collections::{BTreeMap, BTreeSet};

use common::secret::PasswordRules;
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;

use super::{START, State};
use crate::commands::testing::record;
use crate::commands::{
    ChangeSecret, Command, DeleteSecret, ExpireSecretVersions, PutSecret, SecretChange,
    SetTimeBack, SettingsChange, UpdateSecret,
};
use crate::limits::SECRET_ENTRY_BYTES;
use crate::{FORMAT_UNDELETE, Outcome, Proposal, Record, RecordId, RecordPath, Refusal, apply};

const NAME: &str = "app/db/1";
const DAY_MS: u64 = 86_400_000;

#[derive(Clone, Debug)]
enum Step {
    Put,
    Generate,
    Confirm(u32),
    Remove(Option<u32>),
    Change(SecretChange),
    /// Tries to expire a version, whatever its age.
    Expire(u32),
}

fn steps() -> impl Strategy<Value = Step> {
    let version = || 1..8_u32;
    let versions = || btree_set(version(), 1..3);
    let settings = (0..4_u32, any::<bool>()).prop_map(|(limit, clear_metadata)| SettingsChange {
        max_versions: Some(limit),
        clear_metadata,
        set_metadata: [(limit.to_string(), "v".to_owned())].into(),
        ..SettingsChange::default()
    });
    let changes = prop_oneof![
        versions().prop_map(SecretChange::Delete),
        versions().prop_map(SecretChange::Destroy),
        versions().prop_map(SecretChange::UndeleteAsApplication),
        versions().prop_map(SecretChange::UndeleteAsOperator),
        versions().prop_map(SecretChange::Erase),
        settings.prop_map(SecretChange::Configure),
    ];
    prop_oneof![
        3 => Just(Step::Put),
        1 => Just(Step::Generate),
        1 => version().prop_map(Step::Confirm),
        1 => proptest::option::of(version()).prop_map(Step::Remove),
        8 => changes.prop_map(Step::Change),
        2 => version().prop_map(Step::Expire),
    ]
}

fn put(state: &State, name: &str, rules: Option<PasswordRules>) -> Command {
    let former = state.index.secret_record(name).cloned().unwrap_or_default();
    Command::PutSecret(Box::new(PutSecret {
        name: name.to_owned(),
        expected_revision: former.revision,
        sealed: record(&RecordPath::secret(name, former.last_version + 1), 1),
        rules,
        owner: String::new(),
        author: "ops".to_owned(),
    }))
}

fn command(state: &State, step: Step) -> Command {
    let name = NAME.to_owned();
    match step {
        Step::Put => put(state, NAME, None),
        Step::Generate => put(state, NAME, Some(PasswordRules::default())),
        Step::Confirm(version_in_use) => Command::UpdateSecret(UpdateSecret {
            name,
            version_in_use,
            owner: String::new(),
        }),
        Step::Remove(version) => Command::DeleteSecret(DeleteSecret { name, version }),
        Step::Change(change) => Command::ChangeSecret(Box::new(ChangeSecret {
            name,
            expected_revision: state.index.secret_revision(NAME),
            change,
        })),
        Step::Expire(version) => {
            let hidden = state.index.hidden_version(NAME, version);
            let versions = [(version, hidden.map_or(0, |it| it.hidden_ms))].into();
            Command::ExpireSecretVersions(ExpireSecretVersions { name, versions })
        }
    }
}

fn run(state: &mut State, step: Step) -> Result<Outcome, Refusal> {
    state.run(command(state, step))
}

fn readable(state: &State) -> BTreeSet<u32> {
    let stored = stored(state).into_iter();
    stored
        .filter(|it| state.index.secret_value(NAME, *it).is_ok())
        .collect()
}

/// The versions whose sealed values the state has.
fn stored(state: &State) -> BTreeSet<u32> {
    let version_of = |(id, _): (&RecordId, _)| {
        let RecordId::SecretValue(_, version) = id else {
            return None;
        };
        Some(*version)
    };
    state
        .index
        .range_after(None)
        .filter_map(version_of)
        .collect()
}

fn current(state: &State) -> Option<u32> {
    let version = state.index.secret(NAME).ok()?.current_version();
    (version != 0).then_some(version)
}

/// What somebody knows who sees only the steps and which versions are readable.
#[derive(Default)]
struct Observer {
    /// The versions that were written, and not erased by a step that may do so.
    expected: BTreeSet<u32>,
    unreadable_since_ms: BTreeMap<u32, u64>,
    for_operators: BTreeSet<u32>,
}

impl Observer {
    fn run(&mut self, state: &mut State, step: &Step) {
        let readable_before = readable(state);
        let current_before = current(state);
        let answer = run(state, step.clone());

        if let Step::Expire(version) = step {
            let since_ms = self.unreadable_since_ms.get(version);
            let is_due = since_ms.is_some_and(|it| state.now_ms - it >= 7 * DAY_MS);
            assert_eq!(answer.is_ok(), is_due);
        }
        if let Ok(outcome) = answer {
            self.record(step, &outcome);
        }
        assert_eq!(stored(state), self.expected);

        let readable = readable(state);
        assert!(
            readable_before.is_subset(&self.expected),
            "erased without being hidden"
        );
        assert!(readable.is_disjoint(&self.for_operators));

        let unreadable = &self.expected - &readable;
        self.unreadable_since_ms
            .retain(|version, _| unreadable.contains(version));
        for version in &unreadable {
            self.unreadable_since_ms
                .entry(*version)
                .or_insert(state.now_ms);
        }
        check_undeletable(state, unreadable);

        let leaves_current = matches!(step, Step::Generate | Step::Change(SecretChange::Delete(_)));
        if leaves_current && current_before.is_some() {
            assert_eq!(current(state), current_before);
        }
    }

    fn record(&mut self, step: &Step, outcome: &Outcome) {
        if let Outcome::SecretWritten { version } = outcome {
            assert!(self.expected.insert(*version));
        }
        match step {
            Step::Remove(None) => self.for_operators.extend(&self.expected),
            Step::Remove(version) => self.for_operators.extend(version),
            Step::Change(SecretChange::Destroy(versions)) => {
                self.for_operators.extend(versions & &self.expected)
            }
            Step::Change(SecretChange::UndeleteAsOperator(versions)) => {
                self.for_operators = &self.for_operators - versions
            }
            Step::Change(SecretChange::Erase(versions)) => {
                self.expected = &self.expected - versions
            }
            Step::Expire(version) => self.expected.retain(|it| it != version),
            Step::Put | Step::Generate | Step::Confirm(_) | Step::Change(_) => {}
        }
    }
}

fn check_undeletable(state: &State, unreadable: BTreeSet<u32>) {
    let count = state.index.secret_details(NAME).hidden_count;
    assert_eq!(count as usize, unreadable.len());

    let undelete = command(
        state,
        Step::Change(SecretChange::UndeleteAsOperator(unreadable)),
    );
    let effect = apply(&state.index, 0, &Proposal::internal(state.now_ms, undelete));
    assert_eq!(effect.answer.is_ok(), count > 0);
}

fn check_counted_bytes(state: &State) {
    let mut sizes = Vec::new();
    for (_, record) in state.index.range_after(None) {
        if let Record::SecretValue(sealed) = record {
            sizes.push(sealed.record.len());
        } else if let Record::SecretDetails(details) = record {
            sizes.extend(
                details
                    .custom_metadata
                    .iter()
                    .map(|(key, value)| key.len() + value.len()),
            );
        } else if let Record::Secret(_) = record {
            sizes.push(0);
        }
    }
    let counted = sizes.iter().map(|size| *size as u64 + SECRET_ENTRY_BYTES);
    assert_eq!(state.index.secret_bytes(), counted.sum::<u64>());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_version_can_be_brought_back_until_it_is_erased_on_purpose_or_after_seven_days(
        sequence in vec((steps(), 0..3_u64), 1..40),
    ) {
        let mut state = State::begun();
        let mut observer = Observer::default();
        for (step, days) in &sequence {
            state.now_ms += days * DAY_MS;
            observer.run(&mut state, step);
            check_counted_bytes(&state);
        }

        let hidden = observer.unreadable_since_ms.keys().copied().collect();
        observer.run(&mut state, &Step::Change(SecretChange::UndeleteAsOperator(hidden)));
        assert_eq!(readable(&state), observer.expected);
    }
}

#[test]
fn the_17th_version_hides_the_first_only_once_all_members_would() {
    for (format, is_retained) in [(FORMAT_UNDELETE - 1, false), (FORMAT_UNDELETE, true)] {
        let mut state = State::begun_in(format);
        for _ in 0..17 {
            run(&mut state, Step::Put).unwrap();
        }
        assert_eq!(readable(&state), BTreeSet::from_iter(2..=17));
        assert_eq!(stored(&state).contains(&1), is_retained);
    }
}

#[test]
fn a_state_of_the_released_format_gets_no_record_and_no_name_that_the_release_lacks() {
    let mut state = State::begun_in(FORMAT_UNDELETE - 1);
    state.refuse(put(&state, "app/db/a=", None), Refusal::NameInvalid);

    for step in [
        Step::Put,
        Step::Generate,
        Step::Remove(Some(2)),
        Step::Remove(None),
    ] {
        let proposal = Proposal::internal(state.now_ms, command(&state, step));
        let writes = apply(&state.index, 0, &proposal).writes.into_vec();
        assert!(writes.iter().all(|(id, _)| *id <= RecordId::SecretBytes));
        state.propose(proposal).0.unwrap();
        check_counted_bytes(&state);
    }
    assert!(stored(&state).is_empty());
}

#[test]
fn a_version_that_was_hidden_in_the_future_waits_seven_days_from_the_correction() {
    let mut state = State::begun();
    state.now_ms = START + 400 * DAY_MS;
    run(&mut state, Step::Put).unwrap();
    run(&mut state, Step::Remove(None)).unwrap();

    let correction = SetTimeBack {
        to_ms: START,
        policy_epoch: state.index.counters().policy_epoch,
        measured: true,
    };
    state.run(Command::SetTimeBack(correction)).unwrap();

    state.now_ms = START + 7 * DAY_MS - 1;
    assert_eq!(run(&mut state, Step::Expire(1)), Err(Refusal::Conflict));
    state.now_ms += 1;
    run(&mut state, Step::Expire(1)).unwrap();
}

#[test]
fn expiries_rotate_the_term_once_a_day_and_an_operator_s_erasure_at_once() {
    let mut state = State::begun();
    for step in [Step::Put, Step::Put, Step::Put, Step::Remove(None)] {
        run(&mut state, step).unwrap();
    }
    state.now_ms += 7 * DAY_MS;

    run(&mut state, Step::Expire(1)).unwrap();
    assert!(rotate_if_requested(&mut state));
    run(&mut state, Step::Expire(2)).unwrap();
    assert!(!rotate_if_requested(&mut state));

    state.now_ms += DAY_MS;
    assert!(state.index.is_secret_rotation_due(state.now_ms));
    state
        .run(Command::ExpireSecretVersions(
            ExpireSecretVersions::default(),
        ))
        .unwrap();
    assert!(rotate_if_requested(&mut state));
    assert!(!state.index.is_secret_rotation_due(state.now_ms + DAY_MS));

    run(&mut state, Step::Change(SecretChange::Erase([3].into()))).unwrap();
    assert!(rotate_if_requested(&mut state));
}

fn rotate_if_requested(state: &mut State) -> bool {
    let mut ring = state.index.key_ring().unwrap();
    let is_requested = ring.erase_through >= ring.active_term;
    ring.active_term += u32::from(is_requested);
    state
        .index
        .put(RecordId::KeyRing, Some(Record::KeyRing(Box::new(ring))));
    is_requested
}

#[test]
fn removing_the_unconfirmed_version_that_is_served_serves_no_other() {
    let mut state = State::begun();
    for step in [Step::Generate, Step::Generate, Step::Remove(Some(1))] {
        run(&mut state, step).unwrap();
    }

    assert_eq!(readable(&state), [2].into());
    assert_eq!(current(&state), Some(1));
}
