//! Sealed entries on their way to the disk.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Whole entries out of an [`EntryBuffer`](super::EntryBuffer). They do not change, so a write that
/// is repeated writes the same.
#[derive(Debug)]
pub struct EntryBlock {
    pub(super) bytes: Vec<u8>,
    /// Where the first entry begins.
    pub(super) start: usize,
    /// The runs that have a record here, by slot.
    pub(super) runs: BTreeMap<u16, RunEntry>,
}

/// Where the entry of a run was appended.
#[derive(Debug)]
pub(super) enum RunEntry {
    InBlock,
    /// In an earlier block, as these bytes.
    Earlier(Arc<[u8]>),
}

impl RunEntry {
    pub(super) fn earlier(&self) -> Option<&[u8]> {
        match self {
            Self::InBlock => None,
            Self::Earlier(entry) => Some(entry),
        }
    }
}

impl EntryBlock {
    /// Returns the encoded entries.
    #[must_use]
    pub fn entries(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    /// Returns its memory for another block.
    #[must_use]
    pub fn into_memory(self) -> Vec<u8> {
        self.bytes
    }

    /// Joins consecutive blocks, so that a segment can begin with them. The entries of runs that
    /// began in earlier blocks come first.
    #[must_use]
    pub fn join(blocks: &[Arc<Self>]) -> Vec<u8> {
        let mut runs = BTreeMap::new();
        for (slot, run) in blocks.iter().flat_map(|block| &block.runs) {
            runs.entry(slot).or_insert(run);
        }

        let earlier = runs.into_values().filter_map(RunEntry::earlier);
        let own = blocks.iter().map(|block| block.entries());
        Vec::from_iter(earlier.chain(own)).concat()
    }
}
