//! What a command changes: collected by its `apply`, written by the state machine at once.

use crate::{Record, RecordId};

/// One change: the record to store under an id, or `None` to delete it.
pub type Write = (RecordId, Option<Record>);

/// Changes, each id at most once; a later one replaces an earlier one.
#[derive(Debug, Default)]
pub struct Writes(Vec<Write>);

impl Writes {
    pub(crate) fn put(&mut self, id: RecordId, record: Record) {
        self.set(id, Some(record));
    }

    /// As [`Self::put`], in constant time, for an id that is known not to be changed yet.
    pub(crate) fn put_new(&mut self, id: RecordId, record: Record) {
        self.0.push((id, Some(record)));
    }

    /// Adds changes of other ids than these, without comparing them.
    pub(crate) fn append_new(&mut self, others: Self) {
        self.0.extend(others.0);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = (&RecordId, &Record)> {
        let writes = self.0.iter();
        writes.filter_map(|(id, record)| Some((id, record.as_ref()?)))
    }

    pub(crate) fn all(&self) -> &[Write] {
        &self.0
    }

    pub(crate) fn remove(&mut self, id: RecordId) {
        self.set(id, None);
    }

    /// As [`Self::remove`], in constant time, for an id that is known not to be changed yet.
    pub(crate) fn remove_new(&mut self, id: RecordId) {
        self.0.push((id, None));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn touches(&self, id: &RecordId) -> bool {
        self.0.iter().any(|(written, _)| written == id)
    }

    pub fn into_vec(self) -> Vec<Write> {
        self.0
    }

    fn set(&mut self, id: RecordId, record: Option<Record>) {
        match self.0.iter_mut().find(|(written, _)| *written == id) {
            Some((_, former)) => *former = record,
            None => self.0.push((id, record)),
        }
    }
}
