//! Reads of the list of backups, and of what they lack.

use std::ops::Bound::{Included, Unbounded};

use crate::{BackupId, BackupPoint, BackupRecord, Index, Record, RecordId};

impl Index {
    /// How many changes of keys, devices, identities, policies and seals there were.
    pub fn changes(&self) -> u64 {
        match self.get(&RecordId::Changes) {
            Some(Record::Changes(count)) => *count,
            Some(_) | None => 0,
        }
    }

    /// The highest log index of a backup that a leader has announced; 0 if there is none.
    pub fn announced_backup(&self) -> u64 {
        match self.get(&RecordId::AnnouncedBackup) {
            Some(Record::AnnouncedBackup(index)) => *index,
            Some(_) | None => 0,
        }
    }

    /// How many of the changes no complete backup has.
    pub fn unsaved_changes(&self) -> u64 {
        let complete = self.backups().filter(|backup| backup.is_usable());
        let saved = complete.map(|backup| backup.through.changes).max();
        // The count began at 0 in a cluster that had keys before it was upgraded.
        saved.map_or(self.changes().max(1), |saved| {
            self.changes().saturating_sub(saved)
        })
    }

    /// The latest point that a complete backup has.
    pub fn saved_through(&self) -> Option<BackupPoint> {
        let complete = self.backups().filter(|backup| backup.is_usable());
        complete
            .map(|backup| backup.through)
            .max_by_key(|point| point.index)
    }

    pub fn backup(&self, id: &BackupId) -> Option<&BackupRecord> {
        let Record::Backup(found) = self.get(&RecordId::Backup(*id))? else {
            return None;
        };
        Some(found)
    }

    /// All backups, by id.
    pub fn backups(&self) -> impl Iterator<Item = &BackupRecord> {
        self.range((Included(RecordId::Backup([0; 8])), Unbounded))
            .map_while(|(_, record)| {
                let Record::Backup(found) = record else {
                    return None;
                };
                Some(&**found)
            })
    }

    /// Whether a gateway has yet to report the orders that it had before the restore.
    pub fn awaits_orders(&self, gateway_id: &str) -> bool {
        let id = RecordId::AwaitedOrders(gateway_id.to_owned());
        self.get(&id).is_some()
    }
}
