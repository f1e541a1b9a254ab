//! The runs of one series that take further records (ADR 0098). All flows of a device share them.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use envelope::id::DataKeyId;
use envelope::segment::{RunSealer, SEGMENT_RUNS_MAX};
use protocols::labels::MessageLabels;
use protocols::protocol::Protocol;

use super::data_keys::{Lease, ObjectKey};
use super::origin::{KEY_IS_CHECKED, Origin};
use crate::tap::Direction;

#[derive(Default)]
pub(super) struct Runs {
    by_key: HashMap<DataKeyId, KeyRuns>,
    next_slot: u16,
}

/// The runs of one data key, oldest first.
struct KeyRuns {
    /// Weak: a run must not keep its data key in memory.
    lease: Weak<dyn Lease>,
    runs: Vec<Run>,
}

/// A sealer, and all that its context has beyond that of the data key.
struct Run {
    direction: Direction,
    protocol: Protocol,
    incarnations: Option<Arc<str>>,
    labels: MessageLabels,
    sealer: RunSealer,
}

impl Runs {
    /// Finds or begins the run for a message; `None` if the segment has no slot left.
    pub(super) fn sealer(
        &mut self,
        key: &ObjectKey,
        origin: &Origin,
        labels: &MessageLabels,
    ) -> Option<&mut RunSealer> {
        let of_key = self.by_key.entry(key.wrapped.data_key_id);
        let KeyRuns { runs, .. } = of_key.or_insert_with(|| KeyRuns {
            lease: Arc::downgrade(&key.lease),
            runs: Vec::new(),
        });
        if let Some(at) = runs.iter().position(|run| run.takes(origin, labels)) {
            return Some(&mut runs[at].sealer);
        }

        runs.retain(|run| !run.sealer.is_full());
        if usize::from(self.next_slot) >= SEGMENT_RUNS_MAX {
            return None;
        }
        if runs.len() >= KEY_RUNS_MAX {
            runs.remove(0);
        }

        runs.push(Run::begin(key, origin, labels, self.next_slot));
        self.next_slot += 1;
        runs.last_mut().map(|run| &mut run.sealer)
    }

    /// Wipes the keys that were derived from leases that have ended.
    pub(super) fn end_unleased(&mut self) {
        self.by_key
            .retain(|_, of_key| of_key.lease.strong_count() > 0);
    }

    /// Ends all runs. Their slots stay taken.
    pub(super) fn end_all(&mut self) {
        self.by_key.clear();
    }
}

impl Run {
    fn begin(key: &ObjectKey, origin: &Origin, labels: &MessageLabels, slot: u16) -> Self {
        let context = origin
            .run_context(&key.wrapped, labels)
            .expect(KEY_IS_CHECKED);
        let sealer = RunSealer::new(key.lease.secret(), key.wrapped.data_key_id, context, slot);
        Self {
            direction: origin.direction,
            protocol: origin.info.protocol,
            incarnations: origin.info.incarnations.clone(),
            labels: labels.clone(),
            sealer: sealer.expect(KEY_IS_CHECKED),
        }
    }

    fn takes(&self, origin: &Origin, labels: &MessageLabels) -> bool {
        self.direction == origin.direction
            && self.protocol == origin.info.protocol
            && self.incarnations == origin.info.incarnations
            && self.labels == *labels
            && !self.sealer.is_full()
    }
}

/// Beyond this, a data key's oldest run ends. A device chooses its labels, and must not make the
/// search slow for all others.
const KEY_RUNS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::writer::tests::fixture::{TestKeys, leased_origin};

    #[test]
    fn a_run_ends_with_its_lease() {
        let keys = TestKeys::new();
        let (key, origin) = leased_origin(&keys);
        let mut runs = Runs::default();
        assert!(
            runs.sealer(&key, &origin, &MessageLabels::default())
                .is_some()
        );
        drop(key);

        runs.end_unleased();
        assert_eq!(runs.by_key.len(), 1);

        keys.renew();
        runs.end_unleased();
        assert!(runs.by_key.is_empty());
    }

    #[test]
    fn the_runs_of_a_key_and_of_a_segment_are_limited() {
        let (key, mut origin) = leased_origin(&TestKeys::new());
        let mut runs = Runs {
            next_slot: u16::try_from(SEGMENT_RUNS_MAX - 100).unwrap(),
            ..Runs::default()
        };
        let mut has_run = |number: usize| {
            let incarnations = format!("gateway/edge#{number}");
            std::rc::Rc::make_mut(&mut origin.info).incarnations = Some(incarnations.into());
            runs.sealer(&key, &origin, &MessageLabels::default())
                .is_some()
        };

        assert!((0..100).all(&mut has_run));
        assert!(!has_run(100), "no slot is left");
        assert!(has_run(100 - KEY_RUNS_MAX), "its run continues");
        assert!(!has_run(99 - KEY_RUNS_MAX), "its run has ended");
    }
}
