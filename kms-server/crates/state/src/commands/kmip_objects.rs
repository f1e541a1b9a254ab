//! KMIP objects: what clients do to them.

use std::collections::BTreeSet;

use common::kmip::{Content, ObjectId, ObjectKind, ObjectState};
use serde::{Deserialize, Serialize};

use super::kmip_draft::ScopeDraft;
use super::sealed::check_sealed;
use crate::context::ApplyContext;
use crate::{Index, KmipObject, Outcome, Record, RecordId, RecordPath, Refusal, SpkiHash};

/// Stores a new object in the scope of the client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateKmipObject {
    pub client_key: SpkiHash,
    pub id: ObjectId,
    pub kind: ObjectKind,
    pub content: Content,
    /// The value, sealed for that scope.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

impl CreateKmipObject {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let (client_name, client) = index.kmip_client_of(&self.client_key)?;
        let scope = &client.scope;
        if index.kmip_object(scope, self.id).is_some() {
            return Err(Refusal::IdExists);
        }
        check_contents(index, scope, &[(self.id, &self.content)])?;

        let path = RecordPath::kmip_value(scope, self.id);
        let sealed = check_sealed(context.cluster_id, &path, None, &self.sealed)?;
        let object = KmipObject {
            kind: self.kind,
            revision: 1,
            change: index.changes() + 1,
            created_ms: context.now_ms,
            created_by: client_name.to_owned(),
            content: self.content.clone(),
            destruction: None,
        };

        let mut draft = ScopeDraft::stored(index, scope)?;
        draft.add(self.id, object, sealed)?;
        draft.store(context);
        Ok(Outcome::Stored)
    }
}

/// Replaces the contents of objects together, so that a name can move from one to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeKmipObjects {
    pub client_key: SpkiHash,
    pub changes: Vec<ContentChange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContentChange {
    pub id: ObjectId,
    pub expected_revision: u64,
    pub content: Content,
}

impl ChangeKmipObjects {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let (_, client) = index.kmip_client_of(&self.client_key)?;
        let mut draft = ScopeDraft::stored(index, &client.scope)?;

        for change in &self.changes {
            let former = draft.live(change.id)?;
            if former.revision != change.expected_revision {
                return Err(Refusal::Conflict);
            }
            if change.content.state < former.content.state {
                return Err(Refusal::KmipObjectInvalid);
            }
            draft.set_content(change.id, former, change.content.clone())?;
        }

        let contents = Vec::from_iter(self.changes.iter().map(|it| (it.id, &it.content)));
        check_contents(index, &client.scope, &contents)?;
        draft.store(context);
        Ok(Outcome::Stored)
    }
}

/// Hides an object that is not active, and frees its names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DestroyKmipObject {
    pub client_key: SpkiHash,
    pub id: ObjectId,
}

impl DestroyKmipObject {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let (client_name, client) = context.index.kmip_client_of(&self.client_key)?;
        let mut draft = ScopeDraft::stored(context.index, &client.scope)?;

        let object = draft.live(self.id)?;
        if object.content.state_at(context.now_ms) == ObjectState::Active {
            return Err(Refusal::KmipObjectActive);
        }
        draft.hide(
            self.id,
            object,
            &format!("client:{client_name}"),
            context.now_ms,
        );
        draft.store(context);
        Ok(Outcome::Stored)
    }
}

/// Records that a client has got the value of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordKmipUse {
    pub client_key: SpkiHash,
    pub id: ObjectId,
}

impl RecordKmipUse {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let (_, client) = context.index.kmip_client_of(&self.client_key)?;
        ScopeDraft::stored(context.index, &client.scope)?.live(self.id)?;

        let id = RecordId::KmipLastUse(client.scope.clone(), self.id);
        context.writes.put(id, Record::LastUse(context.now_ms));
        Ok(Outcome::Stored)
    }
}

/// Checks the limits, and that no two objects have one name once these have their new contents.
fn check_contents(
    index: &Index,
    scope: &str,
    contents: &[(ObjectId, &Content)],
) -> Result<(), Refusal> {
    let ids = BTreeSet::from_iter(contents.iter().map(|(id, _)| *id));
    if ids.len() < contents.len() || !contents.iter().all(|(_, content)| content.is_valid()) {
        return Err(Refusal::KmipObjectInvalid);
    }

    let mut names = BTreeSet::new();
    for name in contents.iter().flat_map(|(_, content)| &content.names) {
        let holder = index.kmip_object_named(scope, name);
        let is_held_by_other = holder.is_some_and(|holder| !ids.contains(&holder));
        if is_held_by_other || !names.insert(name) {
            return Err(Refusal::KmipNameTaken);
        }
    }
    Ok(())
}
