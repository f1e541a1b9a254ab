//! Documents: written and deleted.

use serde::{Deserialize, Serialize};

use super::sealed::check_sealed;
use crate::context::ApplyContext;
use crate::limits::DOCUMENTS_BYTES_MAX;
use crate::names::is_id;
use crate::{DocumentKey, DocumentRecord, Outcome, Record, RecordId, RecordPath, Refusal, Sealed};

/// Writes or deletes a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteDocument {
    pub key: DocumentKey,
    /// The revision that it replaces, also of a deleted one; 0 when there never was one.
    pub expected_revision: u64,
    /// The sealed body; empty to delete the document.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
    pub author: String,
}

impl WriteDocument {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !is_id(&self.key.kind) || !is_id(&self.key.name) {
            return Err(Refusal::NameInvalid);
        }
        let former = context.index.document(&self.key);
        if former.map_or(0, |it| it.revision) != self.expected_revision {
            return Err(Refusal::Conflict);
        }
        let former_sealed = former.map(|it| &it.sealed);
        let sealed = if self.sealed.is_empty() {
            Sealed {
                revision: former_sealed.ok_or(Refusal::Conflict)?.revision,
                record: Vec::new(),
            }
        } else {
            let path = RecordPath::document(&self.key);
            check_sealed(context.cluster_id, &path, former_sealed, &self.sealed)?
        };
        let document = DocumentRecord {
            revision: self.expected_revision + 1,
            written_ms: super::time::ordered_date_ms(context),
            author: self.author.clone(),
            sealed,
        };
        let others = context.index.document_bytes();
        let others = others.saturating_sub(former.map_or(0, DocumentRecord::bytes));
        let bytes = others + document.bytes();
        if bytes > DOCUMENTS_BYTES_MAX {
            return Err(Refusal::DocumentsFull);
        }
        let revision = document.revision;
        let id = RecordId::Document(self.key.clone());
        context.writes.put(id, Record::Document(Box::new(document)));
        let total = Record::DocumentBytes(bytes);
        context.writes.put(RecordId::DocumentBytes, total);
        Ok(Outcome::DocumentWritten { revision })
    }
}
