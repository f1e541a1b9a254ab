//! Keys: made, rotated, enabled and disabled, with their versions.

use envelope::id::{KeyId, KeyVersion};
use serde::{Deserialize, Serialize};

use super::key_names::{check_labels, put_labels};
use super::sealed;
use crate::context::ApplyContext;
use crate::limits::PUBLIC_KEY_BYTES_MAX;
use crate::names::{ALIAS_PREFIX, is_key_name};
use crate::{
    EARLY_DIVISOR, KeyRecord, KeyRotation, KeyState, KeyTraits, KeyType, Labels, Outcome,
    PERIOD_MAX_S, PERIOD_MIN_S, Record, RecordId, RecordPath, Refusal, VersionRecord,
};

/// A key and the sealed material of its version 1, revision 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateKey {
    /// Random.
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Unique among existing keys.
    pub name: String,
    /// The sealed record of version 1.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

/// Names with this prefix belong to devices; only enrolment makes them.
pub(super) const DEVICE_PREFIX: &str = "device/";

impl CreateKey {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.name.starts_with(DEVICE_PREFIX) {
            return Err(Refusal::NameInvalid);
        }
        self.create(context, KeyType::default())?;
        Ok(Outcome::KeyCreated {
            key_id: self.key_id,
        })
    }

    /// Makes the key whatever its name's prefix; enrolment uses this too.
    pub(super) fn create(
        &self,
        context: &mut ApplyContext<'_>,
        key_type: KeyType,
    ) -> Result<(), Refusal> {
        if self.name.starts_with(ALIAS_PREFIX) || !is_key_name(&self.name) {
            return Err(Refusal::NameInvalid);
        }
        if context.index.key(&self.key_id).is_some() {
            return Err(Refusal::IdExists);
        }
        if context.index.key_by_name(&self.name).is_some() {
            return Err(Refusal::NameTaken);
        }
        self.insert(context, key_type)
    }

    /// Stores the key; the caller has checked its id and its name.
    pub(super) fn insert(
        &self,
        context: &mut ApplyContext<'_>,
        key_type: KeyType,
    ) -> Result<(), Refusal> {
        let path = RecordPath::key_version(key_type, self.key_id, KeyVersion(1), &self.name);
        let sealed = sealed::check_sealed(context.cluster_id, &path, None, &self.sealed)?;
        let created_ms = context.now_ms;
        context.writes.put(
            RecordId::Key(self.key_id),
            Record::Key(KeyRecord {
                key_id: self.key_id,
                name: self.name.clone(),
                state: KeyState::Enabled,
                primary: 1,
                revision: 1,
                epoch: 0,
                created_ms,
            }),
        );
        context.writes.put(
            RecordId::KeyVersion(self.key_id, 1),
            Record::KeyVersion(VersionRecord {
                version: 1,
                state: KeyState::Enabled,
                created_ms,
                sealed,
            }),
        );
        context.writes.put(
            RecordId::KeyName(self.name.clone()),
            Record::KeyName(self.key_id),
        );
        Ok(())
    }
}

/// A key of any type, and the public key of its version 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateTypedKey {
    /// As for any key; the sealed record says the type too.
    pub key: CreateKey,
    /// Never changes.
    pub key_type: KeyType,
    /// A SubjectPublicKeyInfo in DER; empty for types that have none.
    #[serde(with = "serde_bytes")]
    pub public_key: Vec<u8>,
    /// What operators find it by.
    pub labels: Labels,
}

impl CreateTypedKey {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.key.name.starts_with(DEVICE_PREFIX) {
            return Err(Refusal::NameInvalid);
        }
        check_public_key(self.key_type, &self.public_key)?;
        check_labels(&self.labels)?;
        self.key.create(context, self.key_type)?;
        let key_id = self.key.key_id;
        if self.key_type != KeyType::default() {
            context.writes.put(
                RecordId::KeyTraits(key_id),
                Record::KeyTraits(KeyTraits::of(self.key_type)),
            );
        }
        if !self.public_key.is_empty() {
            context.writes.put(
                RecordId::PublicKey(key_id, 1),
                Record::PublicKey(self.public_key.clone()),
            );
        }
        if !self.labels.is_empty() {
            put_labels(context, key_id, self.labels.clone());
        }
        Ok(Outcome::KeyCreated { key_id })
    }
}

/// A version that signs has a public key, and no other has.
pub(super) fn check_public_key(key_type: KeyType, public_key: &[u8]) -> Result<(), Refusal> {
    if public_key.len() > PUBLIC_KEY_BYTES_MAX {
        return Err(Refusal::TooLarge);
    }
    if key_type.algorithm().is_some() == public_key.is_empty() {
        Err(Refusal::RecordUnfit)
    } else {
        Ok(())
    }
}

/// A new version, sealed for exactly this revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateKey {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// The revision it was decided on; another one is a conflict.
    pub expected_revision: u64,
    /// The next number, as the sealed record says.
    pub version: u32,
    /// The sealed record of the new version.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

impl RotateKey {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key_type = context.index.key_traits(&self.key_id).key_type;
        if key_type.algorithm().is_some() {
            // Its public key is missing.
            return Err(Refusal::RecordUnfit);
        }
        self.rotate(context, key_type)
    }

    /// Makes the version, whatever else belongs to it.
    pub(super) fn rotate(
        &self,
        context: &mut ApplyContext<'_>,
        key_type: KeyType,
    ) -> Result<Outcome, Refusal> {
        let key = context
            .index
            .key(&self.key_id)
            .ok_or(Refusal::KeyNotFound)?;
        if key.state == KeyState::Disabled {
            return Err(Refusal::KeyDisabled);
        }
        let next = context.index.next_key_version(key);
        if key.revision != self.expected_revision || next != Some(self.version) {
            return Err(Refusal::Conflict);
        }
        let version = KeyVersion(self.version);
        let path = RecordPath::key_version(key_type, self.key_id, version, &key.name);
        let sealed = sealed::check_sealed(context.cluster_id, &path, None, &self.sealed)?;
        let mut key = key.clone();
        key.primary = self.version;
        key.revision += 1;
        restart_period(context, &key);
        context
            .writes
            .put(RecordId::Key(self.key_id), Record::Key(key));
        context.writes.put(
            RecordId::KeyVersion(self.key_id, self.version),
            Record::KeyVersion(VersionRecord {
                version: self.version,
                state: KeyState::Enabled,
                created_ms: context.now_ms,
                sealed,
            }),
        );
        Ok(Outcome::KeyRotated {
            key_id: self.key_id,
            version: self.version,
        })
    }
}

/// A new version, as for any key, and its public key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateSigningKey {
    pub rotation: RotateKey,
    /// A SubjectPublicKeyInfo in DER.
    #[serde(with = "serde_bytes")]
    pub public_key: Vec<u8>,
}

impl RotateSigningKey {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let RotateKey {
            key_id, version, ..
        } = self.rotation;
        let key_type = context.index.key_traits(&key_id).key_type;
        let outcome = self.rotation.rotate(context, key_type)?;
        check_public_key(key_type, &self.public_key)?;
        context.writes.put(
            RecordId::PublicKey(key_id, version),
            Record::PublicKey(self.public_key.clone()),
        );
        Ok(outcome)
    }
}

/// The new minima; 0 leaves one as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeyMinimum {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// For what makes something new; at most the primary. It rises with the other one.
    pub encrypt: u32,
    /// For every use.
    pub decrypt: u32,
}

impl SetKeyMinimum {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key = context
            .index
            .key(&self.key_id)
            .ok_or(Refusal::KeyNotFound)?;
        let former = context.index.key_traits(&self.key_id);
        let mut traits = former;
        if self.decrypt != 0 {
            traits.minimum_decrypt = self.decrypt;
        }
        // What may not be opened may not be sealed.
        traits.minimum_encrypt = match self.encrypt {
            0 => traits.minimum_encrypt.max(traits.minimum_decrypt),
            requested => requested,
        };
        let ordered = traits.minimum_decrypt <= traits.minimum_encrypt;
        if !ordered || traits.minimum_encrypt > key.primary {
            return Err(Refusal::MinimumInvalid);
        }
        if traits != former {
            let mut key = key.clone();
            key.revision += 1;
            let loses = traits.minimum_encrypt > former.minimum_encrypt
                || traits.minimum_decrypt > former.minimum_decrypt;
            if loses {
                key.epoch += 1;
            }
            context
                .writes
                .put(RecordId::Key(self.key_id), Record::Key(key));
            context
                .writes
                .put(RecordId::KeyTraits(self.key_id), Record::KeyTraits(traits));
        }
        Ok(Outcome::KeyChanged {
            key_id: self.key_id,
        })
    }
}

/// The new rotation period of a key. The same period again changes nothing, so that setting it
/// every day does not delay the rotation for ever.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeyRotation {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// How often, in seconds; 0 for never.
    pub period_s: u32,
    /// How long before each period's end; drawn by the leader.
    pub early_s: u32,
}

impl SetKeyRotation {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key = context
            .index
            .key(&self.key_id)
            .ok_or(Refusal::KeyNotFound)?;
        let known = self.period_s == 0 || (PERIOD_MIN_S..=PERIOD_MAX_S).contains(&self.period_s);
        if !known || self.early_s > self.period_s / EARLY_DIVISOR {
            return Err(Refusal::PeriodInvalid);
        }
        let former = context.index.key_rotation(&self.key_id);
        if former.map_or(0, |former| former.period_s) != self.period_s {
            let mut key = key.clone();
            // A rotation that was decided under the former period is a conflict from here on.
            key.revision += 1;
            let next = KeyRotation::beginning(self.period_s, self.early_s, context.leader_time_ms);
            await_next(context, &key, (self.period_s != 0).then_some(next));
            context
                .writes
                .put(RecordId::Key(self.key_id), Record::Key(key));
        }
        Ok(Outcome::KeyChanged {
            key_id: self.key_id,
        })
    }
}

/// Restarts the period of a key after a rotation.
pub(super) fn restart_period(context: &mut ApplyContext<'_>, key: &KeyRecord) {
    if let Some(rotation) = context.index.key_rotation(&key.key_id) {
        await_next(context, key, Some(rotation.again(context.leader_time_ms)));
    }
}

/// Removes the key's next rotation from the index, or adds it again: the key was disabled or
/// enabled.
pub(super) fn follow_state(context: &mut ApplyContext<'_>, key: &KeyRecord) {
    if let Some(rotation) = context.index.key_rotation(&key.key_id) {
        await_next(context, key, Some(rotation));
    }
}

/// Records when `key` is rotated next.
fn await_next(context: &mut ApplyContext<'_>, key: &KeyRecord, next: Option<KeyRotation>) {
    let key_id = key.key_id;
    if let Some(former) = context.index.key_rotation(&key_id) {
        let due = RecordId::RotationDue(former.due_ms, key_id);
        context.writes.remove(due);
    }
    match next {
        None => context.writes.remove(RecordId::KeyRotation(key_id)),
        Some(next) => {
            let record = Record::KeyRotation(next);
            context.writes.put(RecordId::KeyRotation(key_id), record);
            if key.state == KeyState::Enabled {
                let due = RecordId::RotationDue(next.due_ms, key_id);
                context.writes.put(due, Record::RotationDue);
            }
        }
    }
}

/// The new state of a key. The same state again changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeyState {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    pub state: KeyState,
}

impl SetKeyState {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key = context
            .index
            .key(&self.key_id)
            .ok_or(Refusal::KeyNotFound)?;
        if self.state == KeyState::Enabled && context.index.destruction(self.key_id, 0).is_some() {
            return Err(Refusal::Destroyed);
        }
        if key.state != self.state {
            let mut key = key.clone();
            key.state = self.state;
            key.revision += 1;
            // Only disabling changes the epoch, which makes every cached version unreachable.
            if self.state == KeyState::Disabled {
                key.epoch += 1;
            }
            follow_state(context, &key);
            context
                .writes
                .put(RecordId::Key(self.key_id), Record::Key(key));
        }
        Ok(Outcome::KeyStateSet {
            key_id: self.key_id,
            state: self.state,
        })
    }
}

/// The new state of a version. The same state again changes nothing. The primary may be disabled
/// too: then the key makes nothing new until it is rotated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVersionState {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    pub version: u32,
    pub state: KeyState,
}

impl SetVersionState {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let number = KeyVersion(self.version);
        let key = index.key(&self.key_id).ok_or(Refusal::KeyNotFound)?;
        let version = index.key_version(&self.key_id, number);
        let version = version.ok_or(Refusal::VersionNotFound)?;
        let destruction = |version| index.destruction(self.key_id, version);
        if self.state == KeyState::Enabled && destruction(0).or(destruction(self.version)).is_some()
        {
            return Err(Refusal::Destroyed);
        }
        if version.state != self.state {
            let mut key = key.clone();
            let mut version = version.clone();
            version.state = self.state;
            key.revision += 1;
            // Only disabling changes the epoch, which is the key's.
            if self.state == KeyState::Disabled {
                key.epoch += 1;
            }
            context
                .writes
                .put(RecordId::Key(self.key_id), Record::Key(key));
            context.writes.put(
                RecordId::KeyVersion(self.key_id, self.version),
                Record::KeyVersion(version),
            );
        }
        Ok(Outcome::KeyChanged {
            key_id: self.key_id,
        })
    }
}
