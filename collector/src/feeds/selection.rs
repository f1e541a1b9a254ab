//! Which CVE records of a folder are stored (ADR 0103).

use std::sync::Arc;

use advisories::{CveRecord, Makers};

use super::entry::{Entry, advisory_key};

/// The makers of the inventory and the stored documents, at one moment.
pub(crate) struct Selection {
    pub(crate) makers: Arc<Makers>,
    pub(super) entries: Vec<Arc<Entry>>,
}

impl Selection {
    /// Whether a file is a CVE record that names none of the makers. A revision of a stored record
    /// is always taken: a rejection names nobody.
    pub(crate) fn leaves_out(&self, content: &[u8]) -> bool {
        let Some(record) = CveRecord::of_file(content) else {
            return false;
        };
        let key = advisory_key(record.id());
        let is_stored = self
            .entries
            .iter()
            .any(|it| it.documents.contains_key(&key));
        !is_stored && !record.names_any(&self.makers)
    }
}
