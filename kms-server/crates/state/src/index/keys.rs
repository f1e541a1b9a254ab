//! Reads over the index by which keys are found: names, aliases, labels.

use std::ops::Bound;

use envelope::id::KeyId;
use envelope::import::IMPORT_ID_BYTES;

use crate::records::imports::{IMPORTS_MAX, ImportId, ImportRecord};
use crate::records::keys::KeyRotation;
use crate::{AliasRecord, Index, KeyRecord, Labels, Record, RecordId};

impl Index {
    /// A key, by its name or by an alias.
    pub fn key_by_name_or_alias(&self, name: &str) -> Option<&KeyRecord> {
        // No key has an alias's name.
        self.key_by_name(name)
            .or_else(|| self.key(&self.alias(name)?.key_id?))
    }

    pub fn keys_count(&self) -> usize {
        let first = Bound::Included(RecordId::Key(KeyId::from_bytes([0; 16])));
        let last = Bound::Included(RecordId::Key(KeyId::from_bytes([0xff; 16])));
        self.range((first, last)).count()
    }

    /// An alias, or what a deleted one left.
    pub fn alias(&self, name: &str) -> Option<&AliasRecord> {
        let Record::Alias(found) = self.get(&RecordId::Alias(name.to_owned()))? else {
            return None;
        };
        Some(found)
    }

    /// Aliases by name, and what deleted ones left: those after `after` (exclusive; empty for all)
    /// that begin with `prefix`.
    pub fn aliases<'a>(
        &'a self,
        prefix: &'a str,
        after: &str,
    ) -> impl Iterator<Item = &'a AliasRecord> {
        let start = if after < prefix {
            Bound::Included(RecordId::Alias(prefix.to_owned()))
        } else {
            Bound::Excluded(RecordId::Alias(after.to_owned()))
        };
        self.range((start, Bound::Unbounded))
            .map_while(|(_, record)| {
                let Record::Alias(found) = record else {
                    return None;
                };
                Some(found)
            })
            .take_while(move |alias| alias.name.starts_with(prefix))
    }

    pub fn aliases_of(&self, key_id: KeyId) -> impl Iterator<Item = &str> {
        let start = Bound::Included(RecordId::KeyAlias(key_id, String::new()));
        self.range((start, Bound::Unbounded))
            .map_while(move |(id, _)| {
                let RecordId::KeyAlias(of, name) = id else {
                    return None;
                };
                (*of == key_id).then_some(&**name)
            })
    }

    pub fn key_labels(&self, id: &KeyId) -> Option<&Labels> {
        let Record::KeyLabels(found) = self.get(&RecordId::KeyLabels(*id))? else {
            return None;
        };
        Some(found)
    }
}

impl Index {
    pub fn import(&self, id: &ImportId) -> Option<&ImportRecord> {
        let Record::Import(found) = self.get(&RecordId::Import(*id))? else {
            return None;
        };
        Some(found)
    }

    /// Whether the maximum number of imports has been started, not counting expired ones.
    pub(crate) fn is_full_of_imports(&self, now_ms: u64) -> bool {
        let alive = RecordId::ImportExpiry(now_ms.saturating_add(1), [0; IMPORT_ID_BYTES]);
        self.import_expiries(alive).nth(IMPORTS_MAX - 1).is_some()
    }

    /// Imports that have expired at `now_ms`, the oldest first.
    pub(crate) fn expired_imports(&self, now_ms: u64) -> impl Iterator<Item = (u64, ImportId)> {
        let all = RecordId::ImportExpiry(0, [0; IMPORT_ID_BYTES]);
        self.import_expiries(all)
            .take_while(move |(at, _)| *at <= now_ms)
    }

    fn import_expiries(&self, from: RecordId) -> impl Iterator<Item = (u64, ImportId)> {
        use std::ops::Bound::{Included, Unbounded};
        self.range((Included(from), Unbounded))
            .map_while(|(id, _)| {
                let RecordId::ImportExpiry(at, import_id) = id else {
                    return None;
                };
                Some((*at, *import_id))
            })
    }

    /// Whether a key's first version was imported.
    pub fn is_imported(&self, key_id: &envelope::id::KeyId) -> bool {
        self.get(&RecordId::KeyOrigin(*key_id)).is_some()
    }

    pub fn is_known_material(&self, fingerprint: &[u8; 32]) -> bool {
        self.get(&RecordId::ImportedMaterial(*fingerprint))
            .is_some()
    }
}

impl Index {
    /// How often a key is rotated; none of one that has no period.
    pub fn key_rotation(&self, id: &KeyId) -> Option<KeyRotation> {
        let Record::KeyRotation(found) = self.get(&RecordId::KeyRotation(*id))? else {
            return None;
        };
        Some(*found)
    }

    /// Enabled keys whose rotation is due at `now_ms`, and since when, the longest due first. Looks
    /// at no other key.
    pub fn rotations_due(&self, now_ms: u64) -> impl Iterator<Item = (u64, KeyId)> {
        let first = RecordId::RotationDue(0, KeyId::from_bytes([0; 16]));
        self.range((Bound::Included(first), Bound::Unbounded))
            .map_while(move |(id, _)| {
                let RecordId::RotationDue(due_ms, key_id) = id else {
                    return None;
                };
                (*due_ms <= now_ms).then_some((*due_ms, *key_id))
            })
    }
}
