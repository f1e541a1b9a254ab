//! Collects the violations of a topic whose faults last, so that each symptom is reported once.

use std::collections::BTreeSet;
use std::time::Duration;

use super::report::{Symptom, Violation};
use crate::process::wait;

#[derive(Default)]
pub(super) struct Violations {
    new: Vec<Violation>,
    reported: BTreeSet<Symptom>,
}

impl Violations {
    /// Those since the last call.
    pub(super) fn take(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.new)
    }

    /// Reports what stays affected, since writers, reports and reconnections take their time.
    pub(super) fn confirm(&mut self, symptom: Symptom, mut affected: impl FnMut() -> Vec<String>) {
        if self.reported.contains(&symptom) {
            return;
        }

        let mut items = Vec::new();
        wait::within(TIMEOUT, || {
            items = affected();
            items.is_empty().then_some(())
        });
        self.report(symptom, items);
    }

    pub(super) fn report(&mut self, symptom: Symptom, items: Vec<String>) {
        if let Some(violation) = Violation::of_items(symptom, items)
            && self.reported.insert(symptom)
        {
            self.new.push(violation);
        }
    }
}

const TIMEOUT: Duration = Duration::from_secs(30);
