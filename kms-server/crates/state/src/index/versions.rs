//! The numbers of versions of keys and secrets: which is next, and which a restore has lost.

use envelope::id::{KeyId, KeyVersion};

use crate::{Index, KeyRecord, Record, RecordId, SecretRecord, VersionFloor};

impl Index {
    /// The number of a key's next version; none when all numbers are used.
    pub fn next_key_version(&self, key: &KeyRecord) -> Option<u32> {
        key.primary.max(self.floor_of(key)).checked_add(1)
    }

    /// The same of a secret. A new one begins above the floor too: its name may have been used.
    pub fn next_secret_version(&self, secret: &SecretRecord) -> Option<u32> {
        let floor = self.version_floor().version;
        secret.last_version.max(floor).checked_add(1)
    }

    /// Whether a restore has skipped this number of a key's versions.
    pub fn is_lost_version(&self, key_id: &KeyId, version: KeyVersion) -> bool {
        let floor = self.key(key_id).map_or(0, |key| self.floor_of(key));
        (1..=floor).contains(&version.0) && self.key_version(key_id, version).is_none()
    }

    /// That of the last restore; 0 without one.
    pub fn version_floor(&self) -> VersionFloor {
        match self.get(&RecordId::VersionFloor) {
            Some(Record::VersionFloor(floor)) => *floor,
            Some(_) | None => VersionFloor::default(),
        }
    }

    fn floor_of(&self, key: &KeyRecord) -> u32 {
        let floor = self.version_floor();
        if key.created_ms <= floor.newest_key_ms {
            floor.version
        } else {
            0
        }
    }
}
