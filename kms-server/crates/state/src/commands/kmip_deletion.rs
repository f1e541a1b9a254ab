//! KMIP objects: operators destroy them, bring them back and erase them.

use std::collections::BTreeSet;

use common::kmip::ObjectId;
use serde::{Deserialize, Serialize};

use super::key_ring;
use super::kmip_draft::ScopeDraft;
use crate::context::ApplyContext;
use crate::{Index, Outcome, Record, RecordId, Refusal, Writes};

/// Takes one step with all of these objects, or with none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeKmipDeletion {
    pub scope: String,
    pub ids: BTreeSet<ObjectId>,
    pub step: DeletionStep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeletionStep {
    /// Hides them, also active ones.
    Destroy,
    Undelete(NameConflict),
    /// Also starts a rotation of terms, after which no log has a copy that opens.
    Erase,
}

/// What happens if another object has a name of one that is brought back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameConflict {
    Refuse,
    /// It comes back without names.
    RemoveNames,
    /// The other object is destroyed.
    Replace,
}

impl ChangeKmipDeletion {
    /// Checks that it can be applied, so that nobody is asked to approve what would fail.
    pub fn check(&self, index: &Index, now_ms: u64) -> Result<(), Refusal> {
        self.draft(index, "", now_ms).map(drop)
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let by = format!("operator:{}", context.operator()?);
        self.draft(context.index, &by, context.now_ms)?
            .store(context);

        if self.step == DeletionStep::Erase {
            let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
            ring.erase_through = ring.active_term;
            key_ring::put(context, ring);
        }
        Ok(Outcome::Stored)
    }

    fn draft<'a>(
        &'a self,
        index: &'a Index,
        by: &str,
        now_ms: u64,
    ) -> Result<ScopeDraft<'a>, Refusal> {
        let mut draft = ScopeDraft::stored(index, &self.scope)?;

        let hidden = match self.step {
            DeletionStep::Destroy => self.ids.clone(),
            DeletionStep::Undelete(conflict) => self.undelete(index, &mut draft, conflict)?,
            DeletionStep::Erase => {
                self.ids
                    .iter()
                    .try_for_each(|id| draft.erase(*id, now_ms))?;
                BTreeSet::new()
            }
        };
        for id in hidden {
            draft.hide(id, draft.live(id)?, by, now_ms);
        }
        Ok(draft)
    }

    /// Returns the live objects that these replace. Of several with one name, the newest gets it.
    fn undelete(
        &self,
        index: &Index,
        draft: &mut ScopeDraft<'_>,
        conflict: NameConflict,
    ) -> Result<BTreeSet<ObjectId>, Refusal> {
        let objects = self.ids.iter().map(|id| Ok((*id, draft.destroyed(*id)?)));
        let mut objects = objects.collect::<Result<Vec<_>, Refusal>>()?;
        objects.sort_by_key(|(_, object)| std::cmp::Reverse(object.change));

        let mut replaced = BTreeSet::new();
        let mut returned_names = BTreeSet::new();
        for (id, object) in objects {
            let names = &object.content.names;
            let holder_of = |name: &String| index.kmip_object_named(&self.scope, name);
            let holders = Vec::from_iter(names.iter().filter_map(holder_of));
            let is_repeated = names.iter().any(|name| returned_names.contains(name));

            let mut content = object.content.clone();
            match conflict {
                _ if holders.is_empty() && !is_repeated => {}
                NameConflict::RemoveNames => content.remove_names(),
                NameConflict::Replace if !is_repeated => replaced.extend(holders),
                NameConflict::Replace | NameConflict::Refuse => return Err(Refusal::KmipNameTaken),
            }
            returned_names.extend(content.names.iter().cloned());
            draft.undelete(id, object, content);
        }
        Ok(replaced)
    }
}

/// The writes that let the waits for erasure begin again at `now_ms`, where their beginning is
/// selected.
pub(crate) fn restart_waits(
    index: &Index,
    now_ms: u64,
    is_selected: impl Fn(u64) -> bool,
) -> Writes {
    let mut writes = Writes::default();
    for (scope, _) in index.kmip_scopes() {
        for (id, object) in index.destroyed_kmip_objects(scope) {
            let mut object = Box::new(object.clone());
            let destruction = object.destruction.as_mut();
            let Some(destruction) = destruction.filter(|it| is_selected(it.waits_since_ms)) else {
                continue;
            };

            destruction.waits_since_ms = now_ms;
            let id = RecordId::KmipObject(scope.to_owned(), id);
            writes.put_new(id, Record::KmipObject(object));
        }
    }
    writes
}
