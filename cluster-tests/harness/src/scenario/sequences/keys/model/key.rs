//! What people have chosen for one key.

use std::collections::{BTreeMap, BTreeSet};

use crate::scenario::sequences::step::Step;

#[derive(Clone, Debug, Default)]
pub(crate) struct Key {
    pub(crate) versions: BTreeSet<u64>,
    pub(crate) disabled: BTreeSet<Scope>,
    pub(crate) minimum_decrypt: u64,
    pub(crate) destructions: BTreeMap<Scope, Destruction>,
    pub(crate) has_rewrap_job: bool,
}

/// A version, or `None` for the whole key.
pub(crate) type Scope = Option<u64>;

#[derive(Clone, Debug)]
pub(crate) struct Destruction {
    due_day: u64,
    /// Whether it was ever due without a hold. A later hold may have come too late.
    is_permitted: bool,
}

impl Key {
    pub(crate) fn primary(&self) -> u64 {
        self.versions.last().copied().unwrap_or_default()
    }

    /// Whether nobody has disabled this version, which a destruction does too.
    pub(crate) fn is_enabled(&self, version: u64) -> bool {
        let is_disabled = self.disabled.contains(&None) || self.disabled.contains(&Some(version));

        !is_disabled && version >= self.minimum_decrypt
    }

    pub(crate) fn can_encrypt(&self) -> bool {
        self.is_enabled(self.primary())
    }

    pub(crate) fn may_be_destroyed(&self, scope: Scope) -> bool {
        let mut destructions = [None, scope]
            .into_iter()
            .filter_map(|scope| self.destructions.get(&scope));

        destructions.any(|destruction| destruction.is_permitted)
    }

    /// Follows `ward key destroy`.
    pub(super) fn destroy(&mut self, step: &Step, today: u64) {
        let scope = step.number("--version");
        let Some(period) = step.value("--in") else {
            self.destructions.remove(&scope);
            return;
        };

        let days: u64 = period.trim_end_matches('d').parse().expect("days");
        let destruction = Destruction {
            due_day: today + days,
            is_permitted: false,
        };

        self.disabled.insert(scope);
        self.destructions.insert(scope, destruction);
    }

    pub(super) fn permit_due_destructions(&mut self, confirmed_day: u64) {
        for destruction in self.destructions.values_mut() {
            destruction.is_permitted |= destruction.due_day <= confirmed_day;
        }
    }
}
