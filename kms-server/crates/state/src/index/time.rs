//! Reads across the records that have a time.

use std::ops::Bound::{Included, Unbounded};

use envelope::id::KeyId;

use crate::{DocumentKey, Index, KeyRotation, NEVER, Record, RecordId};

impl Index {
    /// Whether something has ended at `now_ms` that an entry would delete or make unusable.
    pub fn has_unrecorded_end(&self, now_ms: u64) -> bool {
        let unrecorded = self.counters().time_ms.saturating_add(1)..=now_ms;
        self.ended_policies(now_ms).next().is_some()
            || self.expired_approvals(now_ms).next().is_some()
            || self.expired_imports(now_ms).next().is_some()
            || self
                .tokens()
                .any(|(_, token)| unrecorded.contains(&token.expires_ms))
            // The state's time decides who the last administrator is.
            || self
                .administrators_with_key()
                .map(|id| self.operator_key(id).first_end_ms())
                .any(|end_ms| end_ms != NEVER && unrecorded.contains(&end_ms))
    }

    pub(crate) fn key_rotations(&self) -> impl Iterator<Item = (KeyId, KeyRotation)> {
        let first = RecordId::KeyRotation(KeyId::from_bytes([0; 16]));
        self.range((Included(first), Unbounded)).map_while(|found| {
            let (RecordId::KeyRotation(key_id), Record::KeyRotation(rotation)) = found else {
                return None;
            };
            Some((*key_id, *rotation))
        })
    }

    /// The last recorded use of each key version that has one.
    pub(crate) fn last_uses(&self) -> impl Iterator<Item = (&RecordId, u64)> {
        let first = RecordId::LastUse(KeyId::from_bytes([0; 16]), 0);
        self.range((Included(first), Unbounded))
            .map_while(|(id, record)| {
                let Record::LastUse(used_ms) = record else {
                    return None;
                };
                Some((id, *used_ms))
            })
    }

    /// The latest date of any document or enrolment.
    pub(crate) fn latest_date_ms(&self) -> Option<u64> {
        let first = RecordId::Document(DocumentKey {
            kind: String::new(),
            name: String::new(),
        });
        let written = self
            .range((Included(first), Unbounded))
            .map_while(|(_, record)| {
                let Record::Document(document) = record else {
                    return None;
                };
                Some(document.written_ms)
            });
        written
            .chain(self.devices("").map(|device| device.enrolled_ms))
            .max()
    }

    /// A time that no key version was created after: `now_ms`, unless the time was set back.
    pub(crate) fn after_all_versions_ms(&self, now_ms: u64) -> u64 {
        let first = RecordId::KeyVersion(KeyId::from_bytes([0; 16]), 0);
        let created = self
            .range((Included(first), Unbounded))
            .map_while(|(_, record)| {
                let Record::KeyVersion(version) = record else {
                    return None;
                };
                Some(version.created_ms)
            });
        created.fold(now_ms, u64::max)
    }
}
