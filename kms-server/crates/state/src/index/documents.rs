//! Reads of documents.

use std::ops::Bound::{Excluded, Unbounded};

use crate::{DocumentKey, DocumentRecord, Index, Record, RecordId};

impl Index {
    /// A document, or what a deleted one left.
    pub fn document(&self, key: &DocumentKey) -> Option<&DocumentRecord> {
        let Record::Document(found) = self.get(&RecordId::Document(key.clone()))? else {
            return None;
        };
        Some(found)
    }

    /// The documents of the kind of `after` that follow its name, without deleted ones.
    pub fn documents<'a>(
        &'a self,
        after: &'a DocumentKey,
    ) -> impl Iterator<Item = (&'a str, &'a DocumentRecord)> {
        self.range((Excluded(RecordId::Document(after.clone())), Unbounded))
            .map_while(|found| {
                let (RecordId::Document(key), Record::Document(document)) = found else {
                    return None;
                };
                (key.kind == after.kind).then_some((key.name.as_str(), &**document))
            })
            .filter(|(_, document)| document.exists())
    }

    pub(crate) fn document_bytes(&self) -> u64 {
        match self.get(&RecordId::DocumentBytes) {
            Some(Record::DocumentBytes(bytes)) => *bytes,
            Some(_) | None => 0,
        }
    }
}
