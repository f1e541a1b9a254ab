//! The destruction of keys and versions, and the record of their use that guards it.

use envelope::id::{KeyId, KeyVersion};
use serde::{Deserialize, Serialize};

use super::key_ring;
use super::keys::{SetKeyState, SetVersionState};
use crate::context::ApplyContext;
use crate::{
    Deletion, DestructionRecord, KeyState, Outcome, Record, RecordId, Refusal, VersionRecord,
};

/// Disables a key or version, and begins its waiting period.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleDestruction {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Which version; 0 for all.
    pub version: u32,
    pub wait_s: u32,
}

impl ScheduleDestruction {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let key_id = self.key_id;
        let version = self.version;
        let key = index.key(&key_id).ok_or(Refusal::KeyNotFound)?;
        if index
            .destruction(key_id, 0)
            .or(index.destruction(key_id, version))
            .is_some()
        {
            return Err(Refusal::Destroyed);
        }
        let state = KeyState::Disabled;
        match version {
            0 => SetKeyState { key_id, state }.apply(context)?,
            primary if primary == key.primary => return Err(Refusal::PrimaryVersion),
            version => SetVersionState {
                key_id,
                version,
                state,
            }
            .apply(context)?,
        };
        // By the later of the two clocks: a leader whose clock is behind must not shorten the wait.
        let due_ms = context
            .now_ms
            .saturating_add(u64::from(self.wait_s) * 1_000);
        let destruction = DestructionRecord {
            key_id,
            version,
            scheduled_by: context.operator()?.to_owned(),
            approved_by: context.approver.clone(),
            due_ms,
            deletion: None,
        };
        let due = RecordId::DestructionDue(due_ms, key_id, version);
        context.writes.put(due, Record::DestructionDue);
        put(context, destruction);
        Ok(Outcome::KeyChanged { key_id })
    }
}

/// A step of a destruction that was scheduled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceDestruction {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Which version; 0 for all.
    pub version: u32,
    pub step: DestructionStep,
}

/// New variants go to the end: their numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DestructionStep {
    /// Ends the waiting period without destroying anything.
    Cancel,
    /// Deletes the material, if the waiting period has ended at the proposal's time.
    Delete,
    /// Records that the audit log has the certificate.
    Certify,
}

impl AdvanceDestruction {
    /// A cancellation must not wait for disk space until it is too late.
    pub(super) fn is_cancellation(&self) -> bool {
        self.step == DestructionStep::Cancel
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key_id = self.key_id;
        let version = self.version;
        let stored = context.index.destruction(key_id, version);
        let mut destruction = stored.ok_or(Refusal::DestructionNotFound)?.clone();
        let due = RecordId::DestructionDue(destruction.due_ms, key_id, version);
        let uncertified = RecordId::UncertifiedDestruction(key_id, version);
        let is_due = destruction.due_ms <= context.leader_time_ms;
        match (self.step, &mut destruction.deletion) {
            (DestructionStep::Cancel, None) => {
                // The material of this version is gone with that of the whole key.
                let whole = context.index.destruction(key_id, 0);
                if whole.is_some_and(|whole| whole.deletion.is_some()) {
                    return Err(Refusal::Destroyed);
                }
                context.writes.remove(due);
                context
                    .writes
                    .remove(RecordId::Destruction(key_id, version));
            }
            (DestructionStep::Delete, deletion @ None) if is_due => {
                *deletion = Some(self.delete(context)?);
                context.writes.remove(due);
                context
                    .writes
                    .put(uncertified, Record::UncertifiedDestruction);
                put(context, destruction);
            }
            (DestructionStep::Certify, Some(deletion)) => {
                deletion.certified_ms = context.leader_time_ms;
                context.writes.remove(uncertified);
                put(context, destruction);
            }
            (DestructionStep::Cancel, Some(_)) => return Err(Refusal::Destroyed),
            (DestructionStep::Delete | DestructionStep::Certify, _) => {
                return Err(Refusal::Conflict);
            }
        }
        Ok(Outcome::KeyChanged { key_id })
    }

    /// Empties the sealed records, and marks their terms for erasure. The versions stay, so that
    /// their numbers are not used again.
    fn delete(&self, context: &mut ApplyContext<'_>) -> Result<Deletion, Refusal> {
        let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
        let mut predates_erase_keys = false;
        let versions = context.index.key_versions(&self.key_id);
        for stored in versions.filter(|it| self.version == 0 || self.version == it.version) {
            predates_erase_keys |= stored.created_ms <= ring.unerasable_until_ms;
            let mut version = VersionRecord {
                state: KeyState::Disabled,
                ..stored.clone()
            };
            version.sealed.record.clear();
            let id = RecordId::KeyVersion(self.key_id, version.version);
            context.writes.put_new(id, Record::KeyVersion(version));
        }
        let term = ring.active_term;
        ring.erase_through = term;
        key_ring::put(context, ring);
        Ok(Deletion {
            deleted_ms: context.leader_time_ms,
            term,
            predates_erase_keys,
            certified_ms: 0,
        })
    }
}

fn put(context: &mut ApplyContext<'_>, destruction: DestructionRecord) {
    let id = RecordId::Destruction(destruction.key_id, destruction.version);
    let record = Record::Destruction(Box::new(destruction));
    context.writes.put(id, record);
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordKeyUses(pub Vec<KeyUse>);

/// The last use of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyUse {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    pub version: u32,
    /// Milliseconds since 1970-01-01 UTC.
    pub used_ms: u64,
}

impl RecordKeyUses {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        for used in &self.0 {
            let exists = index
                .key_version(&used.key_id, KeyVersion(used.version))
                .is_some();
            if exists && used.used_ms > index.last_use_ms(used.key_id, used.version) {
                let id = RecordId::LastUse(used.key_id, used.version);
                context.writes.put(id, Record::LastUse(used.used_ms));
            }
        }
        Ok(Outcome::Stored)
    }
}
