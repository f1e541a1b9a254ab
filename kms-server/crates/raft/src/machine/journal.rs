//! Which records have changed recently, for the increments of backups. Every node with a target has
//! it, so that a new leader continues the backup of the former one.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use kms_server_state::{Index, RecordId, Write};

use crate::limits::JOURNAL_RECORDS_MAX;

/// Records nothing until it is started.
#[derive(Debug, Default)]
pub(crate) struct Journal(Mutex<Option<Changed>>);

#[derive(Debug)]
struct Changed {
    /// Every change after this index is in `records`.
    since: u64,
    /// The index of each record's last change.
    records: BTreeMap<RecordId, u64>,
}

impl Journal {
    /// Records every change after `index`, which is the applied one.
    pub(crate) fn start(&self, index: u64) {
        self.changed().get_or_insert(Changed {
            since: index,
            records: BTreeMap::new(),
        });
    }

    /// Notes what an entry writes. A full journal begins again, and the next backup is a full one.
    pub(crate) fn note(&self, writes: &[Write], log_index: u64) {
        let mut changed = self.changed();
        let Some(changed) = changed.as_mut() else {
            return;
        };
        let ids = writes
            .iter()
            .map(|(id, _)| id)
            .filter(|id| id.is_backed_up());
        changed
            .records
            .extend(ids.map(|id| (id.clone(), log_index)));
        if changed.records.len() > JOURNAL_RECORDS_MAX {
            changed.records.clear();
            changed.since = log_index;
        }
    }

    pub(crate) fn forget_through(&self, index: u64) {
        if let Some(changed) = self.changed().as_mut().filter(|it| it.since < index) {
            changed.records.retain(|_, at| *at > index);
            changed.since = index;
        }
    }

    /// The records that changed after `index`; none if the journal does not reach back so far.
    pub(crate) fn after(&self, index: u64) -> Option<Vec<RecordId>> {
        let changed = self.changed();
        let changed = changed.as_ref().filter(|changed| changed.since <= index)?;
        let later = changed.records.iter().filter(|(_, at)| **at > index);
        Some(later.map(|(id, _)| id.clone()).collect())
    }

    /// Whether a complete backup is known to have a record as it is in `state`.
    pub(crate) fn is_saved(&self, state: &Index, id: &RecordId) -> bool {
        let Some(point) = state.saved_through() else {
            return false;
        };
        state.unsaved_changes() == 0 || self.is_unchanged_after(id, point.index)
    }

    /// Whether a record is known to be as it was at `index`.
    fn is_unchanged_after(&self, id: &RecordId, index: u64) -> bool {
        self.changed().as_ref().is_some_and(|changed| {
            changed.since <= index && changed.records.get(id).is_none_or(|at| *at <= index)
        })
    }

    fn changed(&self) -> MutexGuard<'_, Option<Changed>> {
        // An id too many only makes an increment larger.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use kms_server_state::commands::testing::{begin, create_key, key_id};
    use kms_server_state::{BackupPoint, BackupRecord, Proposal, Record, apply};

    use super::*;

    #[test]
    fn no_sequence_makes_a_key_count_as_saved_that_no_backup_has() {
        let mut random = testkit::random::generator();
        let mut saved_despite_changes = 0;
        for _ in 0..2_000 {
            let mut state = Index::default();
            let mut journal = Journal::default();
            state.put_all(
                apply(&state, 1, &Proposal::internal(1, begin()))
                    .writes
                    .into_vec(),
            );
            // The log indexes of the keys, and of two backups.
            let mut keys = Vec::new();
            let mut backups = [0; 2];

            for at in 2..24 {
                let slot = random.u8(0..2);
                match random.u8(0..8) {
                    0 | 1 => {
                        let command = create_key(&format!("key-{at}"), at);
                        let writes = apply(&state, at, &Proposal::internal(1, command)).writes;
                        let writes = writes.into_vec();
                        journal.note(&writes, at);
                        state.put_all(writes);
                        keys.push(at);
                    }
                    2 | 3 => {
                        let has_files = random.u8(0..4) > 0;
                        let record = backup(slot, at, state.changes(), has_files);
                        state.put(RecordId::Backup([slot; 8]), Some(record));
                        backups[usize::from(slot)] = if has_files { at } else { 0 };
                    }
                    4 => journal = Journal::default(),
                    5 => journal.forget_through(random.u64(0..=at)),
                    _ => journal.start(at),
                }

                for &key in &keys {
                    let is_saved = journal.is_saved(&state, &RecordId::KeyVersion(key_id(key), 1));
                    assert!(!is_saved || backups.iter().any(|backup| *backup > key));
                    saved_despite_changes += u32::from(is_saved && state.unsaved_changes() > 0);
                }
            }
        }
        assert!(saved_despite_changes > 1_000, "{saved_despite_changes}");
    }

    fn backup(slot: u8, index: u64, changes: u64, has_files: bool) -> Record {
        let point = BackupPoint {
            index,
            time_ms: 1,
            changes,
        };
        Record::Backup(Box::new(BackupRecord {
            backup_id: [slot; 8],
            location: String::new(),
            name: Some("scheduled".to_owned()),
            snapshot: point,
            through: point,
            increments: 0,
            bytes: 1,
            seals: Vec::new(),
            key_ring_revision: 0,
            oldest_term: 0,
            verified_ms: has_files.into(),
        }))
    }

    fn device(number: usize) -> Write {
        (RecordId::Device(number.to_string()), None)
    }

    #[test]
    fn it_answers_only_for_indexes_that_it_reaches_back_to() {
        let journal = Journal::default();
        journal.note(&[device(0)], 5);
        assert_eq!(journal.after(5), None);
        journal.start(5);
        journal.note(&[device(1), (RecordId::Token([0; 16]), None)], 6);
        journal.note(&[device(2)], 7);
        assert_eq!(journal.after(4), None);
        assert_eq!(journal.after(5), Some(vec![device(1).0, device(2).0]));
        let is_unchanged = |number, index| journal.is_unchanged_after(&device(number).0, index);
        assert!(is_unchanged(0, 5) && is_unchanged(1, 6));
        assert!(!is_unchanged(0, 4) && !is_unchanged(1, 5));
        journal.forget_through(6);
        assert_eq!(journal.after(5), None);
        assert_eq!(journal.after(6), Some(vec![device(2).0]));
        let many: Vec<_> = (0..=JOURNAL_RECORDS_MAX).map(device).collect();
        journal.note(&many, 8);
        assert_eq!((journal.after(7), journal.after(8)), (None, Some(vec![])));
    }
}
