//! Imports of key material: a key pair for one import, and the key that is made of it.

use serde::{Deserialize, Serialize};

use super::keys::DEVICE_PREFIX;
use super::{CreateTypedKey, sealed};
use crate::context::ApplyContext;
use crate::names::{ALIAS_PREFIX, is_key_name};
use crate::{
    IMPORT_TTL_MAX_MS, ImportId, ImportRecord, Index, KeyType, Outcome, Record, RecordId,
    RecordPath, Refusal, Role, Writes,
};

/// A key pair, its private half sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateImport {
    /// Random.
    pub import_id: ImportId,
    pub name: String,
    pub key_type: KeyType,
    /// The role of the caller.
    pub role: Role,
    pub id: String,
    /// What the material is sealed to.
    pub public_key: [u8; 32],
    /// The sealed record of the private half.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
    /// By the state's clock.
    pub expires_ms: u64,
}

impl CreateImport {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let reserved = [DEVICE_PREFIX, ALIAS_PREFIX];
        let reserved = reserved.iter().any(|it| self.name.starts_with(it));
        if reserved || !is_key_name(&self.name) {
            return Err(Refusal::NameInvalid);
        }
        if context.index.key_by_name(&self.name).is_some() {
            return Err(Refusal::NameTaken);
        }
        if context.index.import(&self.import_id).is_some() {
            return Err(Refusal::IdExists);
        }
        let last_ms = context.now_ms.saturating_add(IMPORT_TTL_MAX_MS);
        if self.expires_ms <= context.now_ms || self.expires_ms > last_ms {
            return Err(Refusal::ImportInvalid);
        }
        if context.index.is_full_of_imports(context.now_ms) {
            return Err(Refusal::ImportsFull);
        }
        let path = RecordPath::import(&self.import_id);
        let record = ImportRecord {
            import_id: self.import_id,
            name: self.name.clone(),
            key_type: self.key_type,
            role: self.role,
            id: self.id.clone(),
            public_key: self.public_key,
            sealed: sealed::check_sealed(context.cluster_id, &path, None, &self.sealed)?,
            expires_ms: self.expires_ms,
        };
        let import_id = self.import_id;
        let expires_ms = self.expires_ms;
        let record = Record::Import(Box::new(record));
        context.writes.put(RecordId::Import(import_id), record);
        let expiry = RecordId::ImportExpiry(expires_ms, import_id);
        context.writes.put(expiry, Record::ImportExpiry);
        Ok(Outcome::ImportCreated { import_id })
    }
}

/// Deletes expired imports with their private keys; every entry deletes a few.
pub(crate) fn sweep(index: &Index, now_ms: u64, writes: &mut Writes) {
    for (at, import_id) in index.expired_imports(now_ms).take(SWEEP_MAX) {
        remove(writes, at, import_id);
    }
}

pub(super) fn remove(writes: &mut Writes, expires_ms: u64, import_id: ImportId) {
    writes.remove(RecordId::Import(import_id));
    writes.remove(RecordId::ImportExpiry(expires_ms, import_id));
}

const SWEEP_MAX: usize = 2;

/// A key, its import, and a fingerprint of its material.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportKey {
    /// Deleted with this command.
    pub import_id: ImportId,
    /// The key, as one that was made here.
    pub key: CreateTypedKey,
    /// Identifies the material among all imports, and reveals nothing else about it.
    pub fingerprint: [u8; 32],
}

impl ImportKey {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let import = context.index.import(&self.import_id);
        let import = import.ok_or(Refusal::ImportInvalid)?;
        let name = &self.key.key.name;
        let key_type = self.key.key_type;
        let fits = (&import.name, import.key_type) == (name, key_type);
        if !fits || import.expires_ms <= context.now_ms {
            return Err(Refusal::ImportInvalid);
        }
        if context.index.is_known_material(&self.fingerprint) {
            return Err(Refusal::MaterialKnown);
        }
        let expires_ms = import.expires_ms;
        let outcome = self.key.apply(context)?;
        let key_id = self.key.key.key_id;
        let writes = &mut context.writes;
        writes.put(RecordId::KeyOrigin(key_id), Record::KeyOrigin);
        let material = RecordId::ImportedMaterial(self.fingerprint);
        writes.put(material, Record::ImportedMaterial(key_id));
        remove(writes, expires_ms, self.import_id);
        Ok(outcome)
    }
}
