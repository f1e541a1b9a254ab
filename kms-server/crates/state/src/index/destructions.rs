//! Reads of destructions, and of when keys were last used.

use std::ops::Bound::{Included, Unbounded};

use envelope::id::KeyId;

use crate::{DestructionRecord, Index, Record, RecordId};

impl Index {
    /// Whether a device that is enrolled anew gets a new key in place of this one.
    pub fn is_key_replaceable(&self, key_id: KeyId) -> bool {
        let destruction = self.destruction(key_id, 0);
        self.format_version() >= FORMAT_REPLACED_KEYS
            && destruction.is_some_and(|it| it.deletion.is_some())
    }

    /// The destruction of a version; with version 0, of the whole key.
    pub fn destruction(&self, key_id: KeyId, version: u32) -> Option<&DestructionRecord> {
        let Record::Destruction(found) = self.get(&RecordId::Destruction(key_id, version))? else {
            return None;
        };
        Some(found)
    }

    /// The destructions of a key: that of the whole key first.
    pub fn destructions_of(&self, key_id: KeyId) -> impl Iterator<Item = &DestructionRecord> {
        self.destructions_from(key_id)
            .take_while(move |destruction| destruction.key_id == key_id)
    }

    pub fn destructions(&self) -> impl Iterator<Item = &DestructionRecord> {
        self.destructions_from(LOWEST)
    }

    /// Keys and versions whose waiting period has ended at `now_ms`.
    pub fn destructions_due(&self, now_ms: u64) -> impl Iterator<Item = (KeyId, u32)> {
        self.range((Included(RecordId::DestructionDue(0, LOWEST, 0)), Unbounded))
            .map_while(move |(id, _)| {
                let RecordId::DestructionDue(due_ms, key_id, version) = id else {
                    return None;
                };
                (*due_ms <= now_ms).then_some((*key_id, *version))
            })
    }

    /// Destructions whose material is deleted and that have no certificate yet.
    pub fn uncertified_destructions(&self) -> impl Iterator<Item = &DestructionRecord> {
        let first = RecordId::UncertifiedDestruction(LOWEST, 0);
        self.range((Included(first), Unbounded))
            .map_while(|(id, _)| {
                let RecordId::UncertifiedDestruction(key_id, version) = id else {
                    return None;
                };
                self.destruction(*key_id, *version)
            })
    }

    /// The last recorded use of a version, or with version 0 of any; 0 for none.
    pub fn last_use_ms(&self, key_id: KeyId, version: u32) -> u64 {
        let last = if version == 0 { u32::MAX } else { version };
        let first = Included(RecordId::LastUse(key_id, version));
        let uses = self.range((first, Included(RecordId::LastUse(key_id, last))));
        let times = uses.filter_map(|(_, record)| {
            let Record::LastUse(used_ms) = record else {
                return None;
            };
            Some(*used_ms)
        });
        times.max().unwrap_or_default()
    }

    fn destructions_from(&self, key_id: KeyId) -> impl Iterator<Item = &DestructionRecord> {
        self.range((Included(RecordId::Destruction(key_id, 0)), Unbounded))
            .map_while(|(_, record)| {
                let Record::Destruction(found) = record else {
                    return None;
                };
                Some(&**found)
            })
    }
}

const LOWEST: KeyId = KeyId::from_bytes([0; 16]);

/// From this format on, the id of a device outlasts the destruction of its key.
const FORMAT_REPLACED_KEYS: u32 = 11;
