//! The end of hidden versions' waiting periods. The leader decides it by confirmed time, which is
//! not in the state (ADR 0066).

use std::collections::BTreeMap;
use std::time::Duration;

use common::secret::UNDELETE_PERIOD;
use serde::{Deserialize, Serialize};

use super::key_ring;
use super::secret_draft::SecretDraft;
use crate::context::ApplyContext;
use crate::{HiddenVersion, Index, Outcome, Record, RecordId, Refusal, Writes};

/// Erases hidden versions of one secret, and starts a rotation of terms if that is due. Without
/// versions it does only the latter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpireSecretVersions {
    pub name: String,
    /// Each with the `hidden_ms` that the leader has seen: it may have been deleted again since.
    pub versions: BTreeMap<u32, u64>,
}

impl ExpireSecretVersions {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
        let mut erasure = context.index.secret_erasure();

        if !self.versions.is_empty() {
            self.erase(context)?;
            erasure.term = ring.active_term;
        }

        if erasure.is_rotation_due(&ring, context.now_ms) {
            erasure.rotated_ms = context.now_ms;
            ring.erase_through = erasure.term;
            key_ring::put(context, ring);
        }
        context
            .writes
            .put(RecordId::SecretErasure, Record::SecretErasure(erasure));
        Ok(Outcome::Stored)
    }

    fn erase(&self, context: &mut ApplyContext<'_>) -> Result<(), Refusal> {
        let index = context.index;
        let mut draft = SecretDraft::stored(index, &self.name, context.now_ms);

        for (version, hidden_ms) in &self.versions {
            let age = Duration::from_millis(context.now_ms.saturating_sub(*hidden_ms));
            let hidden = index.hidden_version(&self.name, *version);
            let expired = hidden.filter(|it| it.hidden_ms == *hidden_ms && age >= UNDELETE_PERIOD);
            draft.erase(expired.ok_or(Refusal::Conflict)?);
        }
        draft.store_same_revision(context);
        Ok(())
    }
}

/// The writes that let the selected waiting periods begin again at `now_ms`.
pub(crate) fn restart_periods(
    index: &Index,
    now_ms: u64,
    is_selected: impl Fn(&HiddenVersion) -> bool,
) -> Writes {
    let mut writes = Writes::default();
    for (name, hidden) in index
        .hidden_versions_from("")
        .filter(|(_, it)| is_selected(it))
    {
        let id = RecordId::HiddenVersion(name.to_owned(), hidden.stored.version);
        let restarted = HiddenVersion {
            hidden_ms: now_ms,
            ..hidden.clone()
        };
        writes.put_new(id, Record::HiddenVersion(Box::new(restarted)));
    }
    writes
}
