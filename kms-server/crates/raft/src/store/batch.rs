//! Merges the changes of consecutive entries before they go to sled.
//!
//! Many entries rewrite the same few records. Under any load, each node's audit anchors change once
//! a second: 6 KB of which 50 bytes are new. A batch has only the last value of each record.

use std::collections::BTreeMap;
use std::io;

use kms_server_state::{Record, RecordId, Write};
use openraft::alias::{LogIdOf, StoredMembershipOf};

use super::LogId;
use super::entry::{StoredChange, encoded_bytes};
use crate::TypeConfig;

#[derive(Debug)]
pub(super) struct Batch {
    /// The entry before the first one.
    follows: LogId,
    /// The last membership that began in it.
    membership: Option<StoredMembershipOf<TypeConfig>>,
    records: BTreeMap<RecordId, LastValue>,
    entries: u64,
    bytes: usize,
}

#[derive(Debug)]
struct LastValue {
    /// `None` if the record was removed.
    record: Option<Record>,
    bytes: usize,
}

impl Batch {
    pub(super) fn after(follows: LogId) -> Self {
        Self {
            follows,
            membership: None,
            records: BTreeMap::new(),
            entries: 0,
            bytes: 0,
        }
    }

    /// Adds what the next entry changed.
    pub(super) fn add(
        &mut self,
        membership: Option<&StoredMembershipOf<TypeConfig>>,
        writes: &[Write],
    ) -> io::Result<()> {
        self.entries += 1;
        if let Some(membership) = membership {
            self.membership = Some(membership.clone());
        }

        for write in writes {
            let bytes = encoded_bytes(write)?;
            let (id, record) = write.clone();

            self.bytes += bytes;
            if let Some(replaced) = self.records.insert(id, LastValue { record, bytes }) {
                self.bytes -= replaced.bytes;
            }
        }
        Ok(())
    }

    pub(super) fn is_full(&self) -> bool {
        self.entries >= ENTRIES_MAX || self.records.len() >= RECORDS_MAX || self.bytes >= BYTES_MAX
    }

    /// What all its entries changed; `last` is the last of them.
    pub(super) fn into_change(self, last: LogIdOf<TypeConfig>) -> StoredChange {
        let records = self.records.into_iter();
        let writes = records.map(|(id, value)| (id, value.record)).collect();

        StoredChange::new(self.follows, last, self.membership, writes)
    }
}

/// A node that is killed loses its batch, and applies these entries again.
pub(super) const ENTRIES_MAX: u64 = 1_024;
/// sled copies up to 16 values whenever it rewrites a page, so they should be small.
const RECORDS_MAX: usize = 128;
/// The anchors of all nodes fit several times.
const BYTES_MAX: usize = 128 * 1024;
