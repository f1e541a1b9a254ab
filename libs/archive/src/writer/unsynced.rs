//! The entries of one series that are not durable yet. All stay in memory until their sync has
//! succeeded, so that they can be written again (ADR 0046).
//!
//! ```text
//! buffer ── full ──▶ blocks of the next commit ── started ──▶ syncing commits ── synced ──▶ pool
//!                              ▲─────────────────── a write has failed ──┘
//! ```

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use envelope::id::DataKeyId;
use envelope::segment::{EntryBlock, EntryBuffer, SegmentFormat, SideCarKey};

use super::block_pool::BlockPool;

pub(super) struct UnsyncedEntries {
    /// The newest entries of the next commit.
    pub(super) buffer: EntryBuffer,
    next: Commit,
    next_key_ids: HashSet<DataKeyId>,
    /// How many blocks of the next commit the disk's thread has been given.
    started_blocks: usize,
    /// Oldest first.
    syncing: VecDeque<Commit>,
    pool: BlockPool,
}

#[derive(Default)]
struct Commit {
    blocks: Vec<Arc<EntryBlock>>,
    /// The data keys of its entries.
    keys: Vec<Arc<SideCarKey>>,
    /// Since when it is needed.
    since: Option<Instant>,
    /// None of its entries is about an earlier time.
    from_ms: u64,
}

/// What the disk's thread is to write next.
pub(super) struct Unwritten {
    /// How many bytes lie between the last confirmed commit and these blocks.
    pub(super) offset: usize,
    pub(super) blocks: Vec<Arc<EntryBlock>>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
}

impl UnsyncedEntries {
    pub(super) fn new(format: SegmentFormat, direct_io: bool) -> Self {
        Self {
            buffer: EntryBuffer::new(format),
            next: Commit::default(),
            next_key_ids: HashSet::new(),
            started_blocks: 0,
            syncing: VecDeque::new(),
            pool: BlockPool::new(direct_io),
        }
    }

    /// Sets how further blocks will be written.
    pub(super) fn set_direct_io(&mut self, direct_io: bool) {
        self.pool = BlockPool::new(direct_io);
    }

    /// Whether there is neither a commit to make nor one to wait for.
    pub(super) fn is_clean(&self) -> bool {
        self.next.since.is_none() && self.syncing.is_empty()
    }

    /// Since when the next commit is needed.
    pub(super) fn pending_since(&self) -> Option<Instant> {
        self.next.since
    }

    pub(super) fn pending_from_ms(&self) -> u64 {
        self.next.from_ms
    }

    pub(super) fn unsynced_from_ms(&self) -> Option<u64> {
        let next = self.next.since.map(|_| &self.next);
        self.syncing.iter().chain(next).map(|it| it.from_ms).min()
    }

    pub(super) fn set_pending_from_ms(&mut self, from_ms: u64) {
        self.next.from_ms = from_ms;
    }

    /// The bytes of the next commit.
    pub(super) fn pending_bytes(&self) -> usize {
        bytes_of(&self.next.blocks) + self.buffer.len()
    }

    pub(super) fn pending_keys(&self) -> usize {
        self.next.keys.len()
    }

    /// The bytes of the commits that were started.
    pub(super) fn syncing_bytes(&self) -> usize {
        self.syncing.iter().map(|it| bytes_of(&it.blocks)).sum()
    }

    /// Whether the file may have more than its last commit.
    pub(super) fn has_blocks(&self) -> bool {
        !self.next.blocks.is_empty() || !self.syncing.is_empty()
    }

    pub(super) fn request_commit(&mut self) {
        self.next.since.get_or_insert_with(sys::clock::monotonic);
    }

    pub(super) fn add_key(&mut self, key: &Arc<SideCarKey>) {
        if self.next_key_ids.insert(key.data_key_id) {
            self.next.keys.push(Arc::clone(key));
        }
    }

    /// Makes a block of the buffer, unless that is empty, and returns its entries. `committed` is
    /// the length of the segment at its last confirmed commit.
    pub(super) fn end_block(&mut self, committed: u64) -> Option<&[u8]> {
        if self.buffer.is_empty() {
            return None;
        }

        let position = committed + (self.syncing_bytes() + self.pending_bytes()) as u64;
        let memory = self.pool.take(position, self.pending_bytes());
        self.next.blocks.push(self.buffer.take_block(memory).into());
        self.next.blocks.last().map(|block| block.entries())
    }

    /// Returns the blocks that the disk's thread has not been given, and counts them as given.
    pub(super) fn start_write(&mut self) -> Unwritten {
        let (started, blocks) = self.next.blocks.split_at(self.started_blocks);
        self.started_blocks = self.next.blocks.len();

        Unwritten {
            offset: self.syncing_bytes() + bytes_of(started),
            blocks: blocks.to_vec(),
            keys: self.next.keys.clone(),
        }
    }

    /// Ends the next commit, whose blocks were all started.
    pub(super) fn start_commit(&mut self) {
        debug_assert!(self.buffer.is_empty() && self.started_blocks == self.next.blocks.len());
        let started = std::mem::take(&mut self.next);
        self.next.from_ms = started.from_ms;
        self.syncing.push_back(started);
        self.next_key_ids.clear();
        self.started_blocks = 0;
    }

    /// The oldest commit is durable. Returns its bytes.
    pub(super) fn confirm(&mut self) -> usize {
        let commit = self.syncing.pop_front().expect("a commit was started");
        let bytes = bytes_of(&commit.blocks);

        for block in commit.blocks.into_iter().filter_map(Arc::into_inner) {
            self.pool.give_back(block.into_memory());
        }
        bytes
    }

    /// After a failure: all entries belong to the next commit again, and none counts as written.
    pub(super) fn take_back(&mut self) {
        self.started_blocks = 0;

        while let Some(mut earlier) = self.syncing.pop_back() {
            if self.next.since.is_some() {
                earlier.from_ms = earlier.from_ms.min(self.next.from_ms);
            }
            earlier.blocks.append(&mut self.next.blocks);

            let later = std::mem::replace(&mut self.next, earlier);
            self.next_key_ids = self.next.keys.iter().map(|key| key.data_key_id).collect();
            later.keys.iter().for_each(|key| self.add_key(key));
        }
    }

    /// The entries and keys of the next commit, as a new segment begins with them.
    pub(super) fn for_new_segment(&mut self) -> (Vec<u8>, Vec<Arc<SideCarKey>>) {
        self.end_block(0);
        (EntryBlock::join(&self.next.blocks), self.next.keys.clone())
    }

    /// A new segment has the next commit, and is so long. Returns the commit's bytes.
    pub(super) fn confirm_in_new_segment(&mut self, committed: u64) -> usize {
        self.started_blocks = self.next.blocks.len();
        self.start_commit();
        let bytes = self.confirm();

        // The empty buffer was aligned before that length was known.
        let aligned = self.pool.take(committed, bytes);
        self.pool
            .give_back(self.buffer.take_block(aligned).into_memory());
        bytes
    }

    /// Frees the memory that the last second has not needed.
    pub(super) fn sweep(&mut self) {
        if self.pool.sweep() && self.buffer.is_empty() {
            self.buffer.clear(0);
        }
    }
}

fn bytes_of(blocks: &[Arc<EntryBlock>]) -> usize {
    blocks.iter().map(|block| block.entries().len()).sum()
}
