//! Secrets: versions are added, confirmed and deleted.

use common::secret::{PasswordRules, VERSIONS_MAX, check_name, check_owner};
use serde::{Deserialize, Serialize};

use super::sealed::check_sealed;
use crate::context::ApplyContext;
use crate::limits::{SECRET_ENTRY_BYTES, SECRETS_BYTES_MAX};
use crate::{
    Index, Outcome, Record, RecordId, RecordPath, Refusal, Sealed, SecretRecord, SecretVersion,
};

/// Adds a version. Beyond the limit, the oldest one that is not in use is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutSecret {
    pub name: String,
    /// The revision that this was decided on, also of a deleted secret; 0 when there never was one.
    pub expected_revision: u64,
    /// The value, sealed for the next version.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
    /// The rules by which the value was generated; none for a value that the operator gave.
    pub rules: Option<PasswordRules>,
    /// Empty for the former owner, or else the author.
    pub owner: String,
    /// The operator's id, or `app:ID`.
    pub author: String,
}

impl PutSecret {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if check_name(&self.name)
            .and(check_owner(&self.owner))
            .is_err()
        {
            return Err(Refusal::NameInvalid);
        }
        let former = context.index.secret_record(&self.name);
        let mut secret = former.cloned().unwrap_or_default();
        if secret.revision != self.expected_revision {
            return Err(Refusal::Conflict);
        }
        let version = context
            .index
            .next_secret_version(&secret)
            .ok_or(Refusal::TooLarge)?;
        let path = RecordPath::secret(&self.name, version);
        let sealed = check_sealed(context.cluster_id, &path, None, &self.sealed)?;

        if !self.owner.is_empty() {
            secret.owner.clone_from(&self.owner);
        } else if !secret.exists() {
            secret.owner.clone_from(&self.author);
        }
        let mut bytes = context.index.secret_bytes() + counted_bytes(&sealed);
        bytes += former.map_or(SECRET_ENTRY_BYTES, |_| 0);
        if secret.versions.len() >= VERSIONS_MAX {
            // Before the new version is in use: the one that it replaces is never deleted by it.
            let mut retained = secret.versions.iter().map(|it| it.version);
            let oldest = retained.find(|it| *it != secret.version_in_use);
            let freed = remove(context, &self.name, &mut secret, |it| Some(it) == oldest);
            bytes = bytes.saturating_sub(freed);
        }
        if bytes > SECRETS_BYTES_MAX {
            return Err(Refusal::SecretsFull);
        }
        match &self.rules {
            // No device has a generated value yet.
            Some(rules) => secret.rules = Some(rules.clone()),
            None => secret.version_in_use = version,
        }
        secret.last_version = version;
        secret.versions.push(SecretVersion {
            version,
            written_ms: context.now_ms,
            author: self.author.clone(),
            generated: self.rules.is_some(),
        });
        let id = RecordId::SecretValue(self.name.clone(), version);
        context.writes.put(id, Record::SecretValue(sealed));
        store(context, &self.name, secret, bytes);
        Ok(Outcome::SecretWritten { version })
    }
}

/// Changes the version in use, or the owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateSecret {
    pub name: String,
    /// 0 leaves it unchanged.
    pub version_in_use: u32,
    /// Empty leaves it unchanged.
    pub owner: String,
}

impl UpdateSecret {
    /// The secret after this command.
    pub fn updated(&self, index: &Index) -> Result<SecretRecord, Refusal> {
        check_owner(&self.owner).map_err(|_| Refusal::NameInvalid)?;
        let mut secret = index.secret(&self.name)?.clone();
        if self.version_in_use != 0 {
            index.secret_value(&self.name, self.version_in_use)?;
            secret.version_in_use = self.version_in_use;
        }
        if !self.owner.is_empty() {
            secret.owner.clone_from(&self.owner);
        }
        Ok(secret)
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let secret = self.updated(context.index)?;
        let bytes = context.index.secret_bytes();
        store(context, &self.name, secret, bytes);
        Ok(Outcome::Stored)
    }
}

/// Deletes a secret, or one version that is not in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteSecret {
    pub name: String,
    /// None for all versions.
    pub version: Option<u32>,
}

impl DeleteSecret {
    /// The secret, if this command can be applied to it.
    pub fn target<'a>(&self, index: &'a Index) -> Result<&'a SecretRecord, Refusal> {
        let secret = index.secret(&self.name)?;
        match self.version {
            Some(version) if !secret.has(version) => Err(Refusal::SecretVersionNotFound),
            Some(version) if version == secret.version_in_use => Err(Refusal::SecretVersionInUse),
            Some(_) | None => Ok(secret),
        }
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut secret = self.target(context.index)?.clone();
        let is_deleted = |version| self.version.is_none_or(|only| only == version);
        let freed = remove(context, &self.name, &mut secret, is_deleted);
        if !secret.exists() {
            secret = SecretRecord {
                revision: secret.revision,
                last_version: secret.last_version,
                ..SecretRecord::default()
            };
        }
        let bytes = context.index.secret_bytes().saturating_sub(freed);
        store(context, &self.name, secret, bytes);
        Ok(Outcome::Stored)
    }
}

/// Removes versions with their sealed values, and returns the bytes that they counted.
fn remove(
    context: &mut ApplyContext<'_>,
    name: &str,
    secret: &mut SecretRecord,
    is_removed: impl Fn(u32) -> bool,
) -> u64 {
    let mut freed = 0;
    for removed in secret.versions.extract_if(.., |it| is_removed(it.version)) {
        let sealed = context.index.secret_value(name, removed.version);
        freed += sealed.map_or(0, counted_bytes);
        let id = RecordId::SecretValue(name.to_owned(), removed.version);
        context.writes.remove(id);
    }
    freed
}

/// Stores the next revision of a secret, and the size of all secrets.
fn store(context: &mut ApplyContext<'_>, name: &str, mut secret: SecretRecord, bytes: u64) {
    secret.revision += 1;
    let id = RecordId::Secret(name.to_owned());
    let total = Record::SecretBytes(bytes);
    context.writes.put(id, Record::Secret(Box::new(secret)));
    context.writes.put(RecordId::SecretBytes, total);
}

fn counted_bytes(sealed: &Sealed) -> u64 {
    sealed.record.len() as u64 + SECRET_ENTRY_BYTES
}
