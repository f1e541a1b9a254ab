//! Secrets: versions are added, confirmed and deleted.

use common::secret::{
    HiddenCause, PasswordRules, VERSIONS_MAX, check_name, check_owner, is_plain_name,
};
use serde::{Deserialize, Serialize};

use super::sealed::check_sealed;
use super::secret_draft::SecretDraft;
use crate::context::ApplyContext;
use crate::{FORMAT_UNDELETE, Index, Outcome, RecordPath, Refusal, SecretRecord, SecretVersion};

/// Adds a version, and displaces those beyond the secret's limit.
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
    /// Whether every member accepts this name.
    pub fn accepts_name(index: &Index, name: &str) -> bool {
        if index.format_version() < FORMAT_UNDELETE {
            return is_plain_name(name);
        }
        check_name(name).is_ok()
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        if !Self::accepts_name(index, &self.name) || check_owner(&self.owner).is_err() {
            return Err(Refusal::NameInvalid);
        }
        let mut draft = SecretDraft::stored(index, &self.name, context.now_ms);
        if draft.secret.revision != self.expected_revision {
            return Err(Refusal::Conflict);
        }

        let version = index
            .next_secret_version(&draft.secret)
            .ok_or(Refusal::TooLarge)?;
        let path = RecordPath::secret(&self.name, version);
        let sealed = check_sealed(context.cluster_id, &path, None, &self.sealed)?;

        draft.create_if_absent(&self.author);
        if !self.owner.is_empty() {
            draft.secret.owner.clone_from(&self.owner);
        }

        let displaced = self.displaced(index, &draft.secret, draft.details.max_versions);
        draft.hide(HiddenCause::Displaced, |it| displaced.contains(&it));

        match &self.rules {
            // No device has a generated value yet.
            Some(rules) => draft.secret.rules = Some(rules.clone()),
            None => draft.secret.version_in_use = version,
        }
        let added = SecretVersion {
            version,
            written_ms: context.now_ms,
            author: self.author.clone(),
            generated: self.rules.is_some(),
        };
        draft.add(added, sealed)?;
        draft.store(context);
        Ok(Outcome::SecretWritten { version })
    }

    /// The versions that make space for the new one: the oldest first, and the current one last.
    fn displaced(&self, index: &Index, secret: &SecretRecord, max_versions: u32) -> Vec<u32> {
        let count = secret.versions.len();
        let surplus = match max_versions {
            0 => usize::from(count >= VERSIONS_MAX),
            limit => (count + 1).saturating_sub(limit as usize),
        };
        let current = if index.format_version() < FORMAT_UNDELETE {
            secret.version_in_use
        } else {
            secret.current_version()
        };

        // A generated version does not replace the current one, which then exceeds a limit of 1.
        let replaced = self.rules.is_none().then_some(current);
        let numbers = secret.versions.iter().map(|it| it.version);
        numbers
            .filter(|it| *it != current)
            .chain(replaced)
            .take(surplus)
            .collect()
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
        let mut draft = SecretDraft::stored(context.index, &self.name, context.now_ms);
        draft.secret = secret;
        draft.store(context);
        Ok(Outcome::Stored)
    }
}

/// Deletes a secret, or one version that is not in use. Only an operator can undo it.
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
        self.target(context.index)?;

        let mut draft = SecretDraft::stored(context.index, &self.name, context.now_ms);
        if let Some(version) = self.version {
            draft.pin_current(&[version].into());
            draft.hide(HiddenCause::Destroyed, |it| it == version);
        } else {
            draft.hide_from_applications(HiddenCause::Removed, |_| true);
            draft.details.is_removed = true;
        }
        draft.store(context);
        Ok(Outcome::Stored)
    }
}
