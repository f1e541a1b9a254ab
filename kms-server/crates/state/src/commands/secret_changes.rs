//! Secrets: versions are hidden, brought back and erased, and settings are changed.

use std::collections::{BTreeMap, BTreeSet};

use common::secret::{HiddenCause, VERSIONS_MAX, check_name, is_custom_metadata};
use serde::{Deserialize, Serialize};

use super::key_ring;
use super::secret_draft::SecretDraft;
use crate::context::ApplyContext;
use crate::{HiddenVersion, Index, Outcome, Refusal};

/// Changes a secret without a new value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeSecret {
    pub name: String,
    /// The revision at which the leader chose the versions and the permissions that this needs.
    pub expected_revision: u64,
    pub change: SecretChange,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretChange {
    /// Hides those of these versions that are readable.
    Delete(BTreeSet<u32>),
    /// The same, and only an operator can bring any of them back.
    Destroy(BTreeSet<u32>),
    /// Brings back those that an application may, and skips the others as Vault does.
    UndeleteAsApplication(BTreeSet<u32>),
    /// Brings back all of these hidden versions, or none.
    UndeleteAsOperator(BTreeSet<u32>),
    /// Erases these hidden versions, and starts a rotation of terms.
    Erase(BTreeSet<u32>),
    Configure(SettingsChange),
}

/// Changes the settings that are present.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsChange {
    pub max_versions: Option<u32>,
    pub cas_required: Option<bool>,
    pub clear_metadata: bool,
    pub remove_metadata: BTreeSet<String>,
    pub set_metadata: BTreeMap<String, String>,
    /// The owner, if this creates the secret.
    pub author: String,
}

impl ChangeSecret {
    /// Checks that it can be applied, so that nobody is asked to approve what would fail.
    pub fn check(&self, index: &Index) -> Result<(), Refusal> {
        self.draft(index, index.counters().time_ms).map(drop)
    }

    /// What an approval is bound to. For hidden versions it is their deletion, so that an
    /// application which continues to write does not make the approval void.
    pub(super) fn target_revision(&self, index: &Index) -> u64 {
        match &self.change {
            SecretChange::UndeleteAsOperator(versions) | SecretChange::Erase(versions) => {
                let hidden = self.all_hidden(index, versions).unwrap_or_default();
                hidden.iter().map(|it| it.revision).max().unwrap_or(0)
            }
            SecretChange::Delete(_)
            | SecretChange::Destroy(_)
            | SecretChange::UndeleteAsApplication(_)
            | SecretChange::Configure(_) => index.secret_revision(&self.name),
        }
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if context.index.secret_revision(&self.name) != self.expected_revision {
            return Err(Refusal::Conflict);
        }
        self.draft(context.index, context.now_ms)?.store(context);

        if matches!(self.change, SecretChange::Erase(_)) {
            let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
            ring.erase_through = ring.active_term;
            key_ring::put(context, ring);
        }
        Ok(Outcome::Stored)
    }

    fn draft<'a>(&'a self, index: &'a Index, now_ms: u64) -> Result<SecretDraft<'a>, Refusal> {
        let name = &self.name;
        let mut draft = SecretDraft::stored(index, name, now_ms);

        match &self.change {
            SecretChange::Delete(versions) => {
                index.secret(name)?;
                draft.pin_current(versions);
                draft.hide(HiddenCause::Deleted, |it| versions.contains(&it));
            }
            SecretChange::Destroy(versions) => {
                index.secret(name)?;
                draft.pin_current(versions);
                draft.hide_from_applications(HiddenCause::Destroyed, |it| versions.contains(&it));
            }
            SecretChange::UndeleteAsApplication(versions) => {
                index.secret(name)?;
                let hidden = versions
                    .iter()
                    .filter_map(|it| index.hidden_version(name, *it));
                for hidden in hidden.filter(|it| !it.cause.needs_operator()) {
                    draft.undelete(hidden)?;
                }
            }
            SecretChange::UndeleteAsOperator(versions) => {
                // Of several that once were in use, the newest is so again.
                for hidden in self.all_hidden(index, versions)?.into_iter().rev() {
                    draft.undelete(hidden)?;
                }
            }
            SecretChange::Erase(versions) => {
                for hidden in self.all_hidden(index, versions)? {
                    draft.erase(hidden);
                }
            }
            SecretChange::Configure(settings) => {
                check_name(name).map_err(|_| Refusal::NameInvalid)?;
                settings.apply(&mut draft, now_ms)?;
            }
        }
        Ok(draft)
    }

    /// The records of at least one version, all of which must be hidden.
    fn all_hidden<'a>(
        &self,
        index: &'a Index,
        versions: &BTreeSet<u32>,
    ) -> Result<Vec<&'a HiddenVersion>, Refusal> {
        index
            .secret_record(&self.name)
            .ok_or(Refusal::SecretNotFound)?;

        let found = versions
            .iter()
            .map(|it| index.hidden_version(&self.name, *it));
        let found: Option<Vec<_>> = found.collect();
        found
            .filter(|all| !all.is_empty())
            .ok_or(Refusal::SecretVersionNotHidden)
    }
}

impl SettingsChange {
    /// Whether later writes could displace versions that they would not displace now.
    pub fn lowers_limit(&self, index: &Index, name: &str) -> bool {
        let secret = index.secret(name).ok();
        let former = secret.map_or(0, |_| index.secret_details(name).max_versions);

        match self.max_versions {
            None => false,
            // Without the setting, only a secret that no application has written loses versions.
            Some(0) => {
                former as usize > VERSIONS_MAX
                    && secret.is_some_and(|it| !it.is_written_by_application())
            }
            Some(limit) => former == 0 || limit < former,
        }
    }

    fn apply(&self, draft: &mut SecretDraft<'_>, now_ms: u64) -> Result<(), Refusal> {
        draft.create_if_absent(&self.author);

        let details = &mut draft.details;
        details.max_versions = self.max_versions.unwrap_or(details.max_versions);
        details.cas_required = self.cas_required.unwrap_or(details.cas_required);
        details.configured_ms = now_ms;

        let metadata = &mut details.custom_metadata;
        metadata.retain(|key, _| !self.clear_metadata && !self.remove_metadata.contains(key));
        metadata.extend(self.set_metadata.clone());
        if !is_custom_metadata(metadata) {
            return Err(Refusal::SecretMetadataInvalid);
        }
        draft.check_space()
    }
}
