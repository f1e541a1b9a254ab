//! One side-car on its way to newer versions: what is chosen, what the KMS made of it, and whether
//! what came back from the disk is the same.

use std::collections::BTreeMap;

use common::error::Error;
use common::reason::Reason;
use envelope::id::{DataKeyId, KeyId, KeyVersion};
use envelope::segment::{SideCar, SideCarKey};

use super::counts::version_of;
use super::limits::{BATCH, STEP_KEYS};
use super::replace::ReplaceError;
use crate::kms::{RewrapItem, Rewrapped, RunningRewrap};
use crate::maintenance::kms::Kms;

/// Which data keys of a side-car are to be moved.
pub(super) struct SelectedKeys {
    pub(super) positions: BTreeMap<KeyId, Vec<usize>>,
    /// Whether there were more than a step may move.
    pub(super) more: bool,
}

impl SelectedKeys {
    /// Selects data keys; `wants` returns how many of a key one step may move, if this one is to be
    /// moved.
    pub(super) fn of(
        side_car: &SideCar,
        wants: impl Fn(KeyId, KeyVersion, &DataKeyId) -> Option<usize>,
    ) -> Option<Self> {
        let mut chosen = Self {
            positions: BTreeMap::new(),
            more: false,
        };
        let mut all = 0;
        for (at, key) in side_car.keys.iter().enumerate() {
            let Some((key_id, version)) = version_of(key) else {
                continue;
            };
            let Some(most) = wants(key_id, version, &key.data_key_id) else {
                continue;
            };
            let positions = chosen.positions.entry(key_id).or_default();
            if all == STEP_KEYS || positions.len() >= most {
                chosen.more = true;
                continue;
            }
            positions.push(at);
            all += 1;
        }
        (all > 0).then_some(chosen)
    }
}

/// A side-car as it is, and as it is to be.
pub(super) struct SidecarUpdate<'a> {
    before: &'a SideCar,
    after: SideCar,
    /// The places of what was moved, by key.
    moved: BTreeMap<KeyId, Vec<usize>>,
}

impl<'a> SidecarUpdate<'a> {
    pub(super) fn new(before: &'a SideCar) -> Self {
        Self {
            before,
            after: before.clone(),
            moved: BTreeMap::new(),
        }
    }

    pub(super) fn after(&self) -> &SideCar {
        &self.after
    }

    pub(super) fn moved(&self) -> usize {
        self.moved.values().map(Vec::len).sum()
    }

    /// Moves the data keys at these positions by the KMS; returns those that it refused.
    ///
    /// # Errors
    /// What the KMS answers to all of them.
    pub(super) fn rewrap(
        &mut self,
        kms: &impl Kms,
        job: RunningRewrap,
        positions: &[usize],
    ) -> Result<Vec<(&'a SideCarKey, Reason)>, Error> {
        let items: Vec<_> = positions
            .iter()
            .map(|at| item(&self.before.keys[*at], None))
            .collect();
        let answers = kms.rewrap(job.key_id, &items)?;
        let mut refused = Vec::new();
        for (at, answer) in positions.iter().zip(answers) {
            let former = &self.before.keys[*at];
            let accepted = answer.map_err(|error| error.reason());
            match accepted.and_then(|moved| accept(former, job, moved)) {
                Ok(moved) => {
                    self.after.keys[*at] = moved;
                    self.moved.entry(job.key_id).or_default().push(*at);
                }
                Err(reason) => refused.push((former, reason)),
            }
        }
        Ok(refused)
    }

    /// Makes the KMS open everything that was moved, as it was read back, and compare it with the
    /// original: both are the same data key.
    ///
    /// # Errors
    /// The first that does not, or what the KMS answers to all of them.
    pub(super) fn confirm(&self, kms: &impl Kms, read: &SideCar) -> Result<(), ReplaceError> {
        for (key_id, positions) in &self.moved {
            for batch in positions.chunks(BATCH) {
                let compared = |at: &usize| {
                    let rewrapped = Some(read.keys[*at].wrapped.clone());
                    item(&self.before.keys[*at], rewrapped)
                };
                let items: Vec<_> = batch.iter().map(compared).collect();
                for answer in kms.rewrap(*key_id, &items).map_err(ReplaceError::Kms)? {
                    answer.map_err(ReplaceError::Kms)?;
                }
            }
        }
        Ok(())
    }
}

fn item(key: &SideCarKey, rewrapped: Option<Vec<u8>>) -> RewrapItem {
    RewrapItem {
        wrapped: key.wrapped.clone(),
        context: key.context.clone(),
        rewrapped,
    }
}

/// The new entry of a data key, if the answer is what was requested.
fn accept(former: &SideCarKey, job: RunningRewrap, moved: Rewrapped) -> Result<SideCarKey, Reason> {
    let moved = SideCarKey {
        wrapped: moved.wrapped,
        ..former.clone()
    };
    match version_of(&moved) {
        Some((key_id, version)) if key_id == job.key_id && version >= job.target => Ok(moved),
        Some(_) | None => Err(Reason::Internal),
    }
}
