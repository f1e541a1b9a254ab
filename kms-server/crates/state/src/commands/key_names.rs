//! Aliases and labels of keys. Aliases are changed by compare-and-swap.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::names::{ALIASES_MAX, LABELS_MAX, is_alias, is_label};
use crate::{AliasRecord, Labels, Outcome, Record, RecordId, Refusal};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteAlias {
    pub name: String,
    pub expected_revision: u64,
}

impl DeleteAlias {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let alias = context.index.alias(&self.name);
        let former = check_delete(alias, self.expected_revision)?;
        take_from(context, former, &self.name);
        put_record(context, &self.name, self.expected_revision + 1, None);
        Ok(Outcome::AliasDeleted { former })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutAlias {
    /// The whole name, `alias/NAME`.
    pub name: String,
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// The revision it replaces; 0 when it shall be new.
    pub expected_revision: u64,
}

impl PutAlias {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        if !is_alias(&self.name) {
            return Err(Refusal::NameInvalid);
        }
        if index.key(&self.key_id).is_none() {
            return Err(Refusal::KeyNotFound);
        }
        let alias = index.alias(&self.name);
        let former = check_put(alias, self.expected_revision)?;
        let revision = alias.map_or(0, |alias| alias.revision) + 1;
        let moves = former != Some(self.key_id);
        if moves {
            if index.aliases_of(self.key_id).count() >= ALIASES_MAX {
                return Err(Refusal::AliasesFull);
            }
            if let Some(former) = former {
                take_from(context, former, &self.name);
            }
            let id = RecordId::KeyAlias(self.key_id, self.name.clone());
            context.writes.put(id, Record::KeyAlias);
        }
        put_record(context, &self.name, revision, Some(self.key_id));
        Ok(Outcome::AliasPut {
            key_id: self.key_id,
            revision,
            former: former.filter(|_| moves),
        })
    }
}

/// Compares the expected revision with the alias, or with the tombstone of a deleted one; returns
/// the key that has it. Checked when the write is authorized, and again by apply.
pub fn check_put(alias: Option<&AliasRecord>, expected: u64) -> Result<Option<KeyId>, Refusal> {
    if expected != 0 {
        return check_delete(alias, expected).map(Some);
    }
    match alias.and_then(|alias| alias.key_id) {
        Some(_) => Err(Refusal::NameTaken),
        None => Ok(None),
    }
}

/// As [`check_put`], for what there must be.
pub fn check_delete(alias: Option<&AliasRecord>, expected: u64) -> Result<KeyId, Refusal> {
    let alias = alias.ok_or(Refusal::AliasNotFound)?;
    let key_id = alias.key_id.ok_or(Refusal::AliasNotFound)?;
    if alias.revision == expected {
        Ok(key_id)
    } else {
        Err(Refusal::Conflict)
    }
}

/// Takes the alias from the key that had it. That key's epoch changes, so that cached data from
/// requests through the alias becomes invalid.
pub(super) fn take_from(context: &mut ApplyContext<'_>, key_id: KeyId, name: &str) {
    let Some(key) = context.index.key(&key_id) else {
        return;
    };
    let mut key = key.clone();
    key.revision += 1;
    key.epoch += 1;
    context.writes.put(RecordId::Key(key_id), Record::Key(key));
    context
        .writes
        .remove(RecordId::KeyAlias(key_id, name.to_owned()));
}

/// Stores an alias, or the tombstone of one.
pub(super) fn put_record(
    context: &mut ApplyContext<'_>,
    name: &str,
    revision: u64,
    key_id: Option<KeyId>,
) {
    let record = AliasRecord {
        name: name.to_owned(),
        revision,
        key_id,
    };
    context
        .writes
        .put(RecordId::Alias(name.to_owned()), Record::Alias(record));
}

/// Labels to set and to remove; the others remain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeyLabels {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Set or replaced.
    pub set: Labels,
    /// Removed, unless they are also set.
    pub remove: Vec<String>,
}

impl SetKeyLabels {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let key = context
            .index
            .key(&self.key_id)
            .ok_or(Refusal::KeyNotFound)?;
        let former = context.index.key_labels(&self.key_id);
        let former = former.cloned().unwrap_or_default();
        let mut labels = former.clone();
        labels.retain(|key, _| !self.remove.contains(key));
        labels.extend(self.set.clone());
        check_labels(&labels)?;
        if labels != former {
            let mut key = key.clone();
            key.revision += 1;
            // Policies may depend on labels: what they permitted they may refuse now.
            key.epoch += 1;
            context
                .writes
                .put(RecordId::Key(self.key_id), Record::Key(key));
            put_labels(context, self.key_id, labels);
        }
        Ok(Outcome::KeyChanged {
            key_id: self.key_id,
        })
    }
}

pub(super) fn check_labels(labels: &Labels) -> Result<(), Refusal> {
    let fit = labels.iter().all(|(key, value)| is_label(key, value));
    if fit && labels.len() <= LABELS_MAX {
        Ok(())
    } else {
        Err(Refusal::LabelsInvalid)
    }
}

/// Stores labels, or nothing if there are none.
pub(super) fn put_labels(context: &mut ApplyContext<'_>, key_id: KeyId, labels: Labels) {
    let id = RecordId::KeyLabels(key_id);
    if labels.is_empty() {
        context.writes.remove(id)
    } else {
        context.writes.put(id, Record::KeyLabels(labels))
    }
}
