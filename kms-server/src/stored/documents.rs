//! Values of documents. Backups have these bytes too.

use super::text;
use crate::state::commands::{Command, WriteDocument};
use crate::state::{DocumentKey, DocumentRecord, Record, RecordId, Sealed};

pub(super) fn ids() -> Vec<RecordId> {
    vec![RecordId::Document(key()), RecordId::DocumentBytes]
}

pub(super) fn records() -> Vec<Record> {
    let document = DocumentRecord {
        revision: 2,
        written_ms: 3,
        author: text("ops"),
        sealed: Sealed::first(b"sealed"),
    };
    vec![
        Record::Document(Box::new(document)),
        Record::DocumentBytes(1),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    vec![Command::WriteDocument(WriteDocument {
        key: key(),
        expected_revision: 1,
        sealed: b"sealed".to_vec(),
        author: text("ops"),
    })]
}

fn key() -> DocumentKey {
    DocumentKey {
        kind: text("class"),
        name: text("name"),
    }
}
