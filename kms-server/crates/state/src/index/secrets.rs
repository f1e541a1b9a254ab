//! Reads of secrets.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::RangeInclusive;

use crate::limits::{ONE_SECRET_BYTES_MAX, SECRET_ENTRY_BYTES, SECRETS_BYTES_MAX};
use crate::{
    HiddenVersion, Index, Record, RecordId, Refusal, Sealed, SecretDetails, SecretErasure,
    SecretRecord,
};

impl Index {
    /// A secret, or what a deleted one left.
    pub fn secret_record(&self, name: &str) -> Option<&SecretRecord> {
        let Record::Secret(found) = self.get(&RecordId::Secret(name.to_owned()))? else {
            return None;
        };
        Some(found)
    }

    /// A secret that is not removed. It may have only settings or hidden versions.
    pub fn secret(&self, name: &str) -> Result<&SecretRecord, Refusal> {
        let details = self.secret_details(name);
        let is_present = |secret: &&SecretRecord| {
            !details.is_removed && (secret.exists() || details.has_content())
        };
        self.secret_record(name)
            .filter(is_present)
            .ok_or(Refusal::SecretNotFound)
    }

    /// The details of a secret, also of a removed one.
    pub fn secret_details(&self, name: &str) -> &SecretDetails {
        static NONE: SecretDetails = SecretDetails {
            max_versions: 0,
            cas_required: false,
            custom_metadata: BTreeMap::new(),
            configured_ms: 0,
            is_removed: false,
            hidden_count: 0,
        };
        match self.get(&RecordId::SecretDetails(name.to_owned())) {
            Some(Record::SecretDetails(details)) => details,
            Some(_) | None => &NONE,
        }
    }

    pub fn hidden_version(&self, name: &str, version: u32) -> Option<&HiddenVersion> {
        match self.get(&RecordId::HiddenVersion(name.to_owned(), version)) {
            Some(Record::HiddenVersion(hidden)) => Some(hidden),
            Some(_) | None => None,
        }
    }

    /// The hidden versions of one secret, oldest first.
    pub fn hidden_versions<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a HiddenVersion> {
        self.hidden_versions_from(name)
            .map_while(move |(of, hidden)| (of == name).then_some(hidden))
    }

    /// The hidden versions of all secrets from this name on, each with its secret's name.
    pub fn hidden_versions_from<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = (&'a str, &'a HiddenVersion)> + use<'a> {
        let first = RecordId::HiddenVersion(name.to_owned(), 0);
        self.range((Included(first), Unbounded)).map_while(|found| {
            let (RecordId::HiddenVersion(name, _), Record::HiddenVersion(hidden)) = found else {
                return None;
            };
            Some((name.as_str(), &**hidden))
        })
    }

    /// Whether expired versions wait for a rotation of terms that may begin now.
    pub fn is_secret_rotation_due(&self, now_ms: u64) -> bool {
        self.key_ring()
            .is_some_and(|ring| self.secret_erasure().is_rotation_due(&ring, now_ms))
    }

    pub(crate) fn secret_erasure(&self) -> SecretErasure {
        match self.get(&RecordId::SecretErasure) {
            Some(Record::SecretErasure(erasure)) => *erasure,
            Some(_) | None => SecretErasure::default(),
        }
    }

    /// The revision of a secret, also of a deleted one; 0 when there never was one.
    pub fn secret_revision(&self, name: &str) -> u64 {
        self.secret_record(name).map_or(0, |it| it.revision)
    }

    /// The sealed value of a readable version.
    pub fn secret_value(&self, name: &str, version: u32) -> Result<&Sealed, Refusal> {
        let is_readable = self.secret(name)?.has(version);
        match self.get(&RecordId::SecretValue(name.to_owned(), version)) {
            Some(Record::SecretValue(sealed)) if is_readable => Ok(sealed),
            Some(_) | None => Err(Refusal::SecretVersionNotFound),
        }
    }

    /// The records of secrets whose names begin with `prefix` and follow `after`, with those of
    /// deleted ones.
    pub fn secret_records<'a>(
        &'a self,
        prefix: &'a str,
        after: &str,
    ) -> impl Iterator<Item = (&'a str, &'a SecretRecord)> {
        let start = if after < prefix {
            Included(RecordId::Secret(prefix.to_owned()))
        } else {
            Excluded(RecordId::Secret(after.to_owned()))
        };
        self.range((start, Unbounded)).map_while(move |found| {
            let (RecordId::Secret(name), Record::Secret(secret)) = found else {
                return None;
            };
            name.starts_with(prefix)
                .then_some((name.as_str(), &**secret))
        })
    }

    /// Whether only the last quarter of the space for secrets is free, which is for operators.
    pub fn is_secret_reserve_reached(&self) -> bool {
        self.secret_bytes() >= SECRETS_BYTES_MAX / 4 * 3
    }

    /// The same of the space for one secret.
    pub fn is_reserve_of_secret_reached(&self, name: &str) -> bool {
        self.secret_version_bytes(name, 0..=u32::MAX) >= ONE_SECRET_BYTES_MAX / 4 * 3
    }

    /// What these versions count towards the limits, whether they are readable or hidden.
    pub(crate) fn secret_version_bytes(&self, name: &str, versions: RangeInclusive<u32>) -> u64 {
        let bound = |version: &u32| Included(RecordId::SecretValue(name.to_owned(), *version));
        self.range((bound(versions.start()), bound(versions.end())))
            .filter_map(|(_, record)| record.sealed())
            .map(|sealed| sealed.record.len() as u64 + SECRET_ENTRY_BYTES)
            .sum()
    }

    pub(crate) fn secret_bytes(&self) -> u64 {
        match self.get(&RecordId::SecretBytes) {
            Some(Record::SecretBytes(bytes)) => *bytes,
            Some(_) | None => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_of_operators_begins_at_192_mib() {
        let mut index = Index::default();
        for (bytes, expected) in [((192 << 20) - 1, false), (192 << 20, true)] {
            index.put(RecordId::SecretBytes, Some(Record::SecretBytes(bytes)));
            assert_eq!(index.is_secret_reserve_reached(), expected);
        }
    }
}
