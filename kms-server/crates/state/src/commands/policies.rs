//! Policies: written, replaced, deleted, and expired.

use serde::{Deserialize, Serialize};

use super::{plain_text, sealed};
use crate::context::ApplyContext;
use crate::names::is_id;
use crate::{
    Counters, Index, Outcome, POLICY_TTL_MAX_MS, PolicyRecord, Record, RecordId, RecordPath,
    Refusal, Sealed, Writes,
};

/// A policy, validated and sealed by the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutPolicy {
    pub policy_id: String,
    /// The revision it replaces, also of one that was deleted; 0 when there never was one.
    pub expected_revision: u64,
    /// The sealed record of revision `expected_revision` + 1.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutEndingPolicy {
    pub put: PutPolicy,
    /// By the state's clock.
    pub ends_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletePolicy {
    pub policy_id: String,
}

impl PutPolicy {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !is_id(&self.policy_id) {
            return Err(Refusal::NameInvalid);
        }
        let revision = context.index.policy_revision(&self.policy_id);
        if revision != self.expected_revision {
            return Err(Refusal::Conflict);
        }
        let path = RecordPath::policy(&self.policy_id);
        let former = (revision != 0).then(|| Sealed {
            revision,
            record: Vec::new(),
        });
        let sealed =
            sealed::check_sealed(context.cluster_id, &path, former.as_ref(), &self.sealed)?;
        context.counters.policy_epoch += 1;
        forget_end(context.index, &mut context.writes, &self.policy_id);
        let id = &self.policy_id;
        context.writes.remove(RecordId::DeletedPolicy(id.clone()));
        context.writes.put(
            RecordId::Policy(id.clone()),
            Record::Policy(PolicyRecord {
                policy_id: id.clone(),
                revision: sealed.revision,
                sealed,
            }),
        );
        Ok(Outcome::PolicyPut {
            policy_epoch: context.counters.policy_epoch,
        })
    }
}

impl PutEndingPolicy {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let ends_ms = self.ends_ms;
        let last_ms = context.now_ms.saturating_add(POLICY_TTL_MAX_MS);
        if ends_ms <= context.now_ms || ends_ms > last_ms {
            return Err(Refusal::EndInvalid);
        }
        let outcome = self.put.apply(context)?;
        put_end(&mut context.writes, &self.put.policy_id, ends_ms);
        Ok(outcome)
    }
}

impl DeletePolicy {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if context.index.policy(&self.policy_id).is_none() {
            return Err(Refusal::PolicyNotFound);
        }
        context.counters.policy_epoch += 1;
        remove(context.index, &mut context.writes, &self.policy_id);
        Ok(Outcome::PolicyDeleted)
    }
}

/// Deletes expired policies; every entry deletes a few.
pub(crate) fn sweep(index: &Index, counters: &mut Counters, writes: &mut Writes) {
    for (_, id) in index.ended_policies(counters.time_ms).take(SWEEP_MAX) {
        // It may have been written or deleted by this entry.
        if !writes.touches(&RecordId::Policy(id.to_owned())) {
            counters.policy_epoch += 1;
            remove(index, writes, id);
        }
    }
}

pub(super) fn put_end(writes: &mut Writes, id: &str, ends_ms: u64) {
    writes.put(
        RecordId::PolicyEnd(id.to_owned()),
        Record::PolicyEnd(ends_ms),
    );
    writes.put(
        RecordId::PolicyEnding(ends_ms, id.to_owned()),
        Record::PolicyEnding,
    );
}

pub(super) fn remove(index: &Index, writes: &mut Writes, id: &str) {
    forget_end(index, writes, id);
    writes.remove(RecordId::Policy(id.to_owned()));
    let last = Record::DeletedPolicy(index.policy_revision(id));
    writes.put(RecordId::DeletedPolicy(id.to_owned()), last);
    plain_text::record_end(index, writes, id);
}

fn forget_end(index: &Index, writes: &mut Writes, id: &str) {
    if let Some(ends_ms) = index.policy_end(id) {
        writes.remove(RecordId::PolicyEnd(id.to_owned()));
        writes.remove(RecordId::PolicyEnding(ends_ms, id.to_owned()));
    }
}

const SWEEP_MAX: usize = 4;
