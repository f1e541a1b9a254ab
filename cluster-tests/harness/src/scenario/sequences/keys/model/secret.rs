//! The versions of one secret, and which of them must be readable or come back.

use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(crate) struct Secret {
    pub(crate) versions: BTreeMap<u64, Version>,
    /// The version last written or confirmed.
    pub(crate) in_use: Option<u64>,
    pub(super) max_versions: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct Version {
    /// `None` if Ward has generated it.
    pub(crate) value: Option<String>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Readable,
    Deleted {
        day: u64,
        undo: Right,
    },
    /// On purpose, or since its time is over.
    Erased,
}

/// What it takes to undo a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Right {
    Application,
    Operator,
}

impl Secret {
    pub(crate) fn readable(&self) -> Vec<u64> {
        self.numbers(|state| state == State::Readable)
    }

    pub(crate) fn recoverable(&self, right: Right) -> Vec<u64> {
        self.numbers(|state| matches!(state, State::Deleted { undo, .. } if undo <= right))
    }

    pub(super) fn write(&mut self, number: u64, value: Option<String>, today: u64) {
        let mut older = self.readable();
        let limit = self.max_versions.unwrap_or(VERSIONS_MAX);
        let excess = (older.len() + 1).saturating_sub(limit as usize);

        // The version in use is displaced last, and never by a generated one. While none is
        // confirmed, that is the oldest.
        let in_use = self.in_use.or(older.first().copied());
        older.retain(|older| Some(*older) != in_use);
        if value.is_some() {
            older.extend(in_use);
            self.in_use = Some(number);
        }

        for displaced in older.into_iter().take(excess) {
            self.delete(Some(displaced), Right::Application, today);
        }

        let state = State::Readable;
        self.versions.insert(number, Version { value, state });
    }

    /// Without a number, it removes the whole secret.
    pub(super) fn delete(&mut self, number: Option<u64>, right: Right, today: u64) {
        if number.is_none() {
            self.in_use = None;
            self.max_versions = None;
        }

        for state in self.states(number) {
            match state {
                State::Readable => {
                    *state = State::Deleted {
                        day: today,
                        undo: right,
                    }
                }
                State::Deleted { undo, .. } => *undo = right.max(*undo),
                State::Erased => {}
            }
        }
    }

    pub(super) fn undelete(&mut self, number: u64) {
        for state in self.states(Some(number)) {
            *state = State::Readable;
        }
    }

    pub(super) fn erase(&mut self, number: Option<u64>) {
        for state in self
            .states(number)
            .filter(|state| **state != State::Readable)
        {
            *state = State::Erased;
        }
    }

    pub(super) fn expire(&mut self, confirmed_day: u64) {
        for state in self.states(None) {
            if matches!(*state, State::Deleted { day, .. } if day + UNDO_DAYS <= confirmed_day) {
                *state = State::Erased;
            }
        }
    }

    fn numbers(&self, is_selected: impl Fn(State) -> bool) -> Vec<u64> {
        let selected = self
            .versions
            .iter()
            .filter(|(_, version)| is_selected(version.state));

        selected.map(|(number, _)| *number).collect()
    }

    /// Of one version, or of all.
    fn states(&mut self, number: Option<u64>) -> impl Iterator<Item = &mut State> {
        let numbers = number.map_or(0..=u64::MAX, |number| number..=number);

        self.versions
            .range_mut(numbers)
            .map(|(_, version)| &mut version.state)
    }
}

const UNDO_DAYS: u64 = 7;
const VERSIONS_MAX: u64 = 16;
