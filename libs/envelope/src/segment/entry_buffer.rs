//! Collects entries for the archive's writer, and seals its records.
//!
//! A record waits here as plaintext, so that one system call draws the nonces of many. Two rules
//! make that safe (ADR 0098):
//!
//! * A nonce is drawn after its message is fixed, and never stored for a later one. A virtual
//!   machine that is resumed twice would use a stored nonce for two messages.
//! * The buffer does not grow while a record waits: the allocator would not wipe the old copy.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use zeroize::Zeroize;

use super::entry::{CHECKSUM_BYTES, Entry, checksum};
use super::entry_block::{EntryBlock, RunEntry};
use super::format::SegmentFormat;
use super::item::append_entry;
use super::run_key::RunSealer;
use super::run_record::{RECORD_HEADER_BYTES, RecordFields, RunRecord};
use crate::aead::{NONCE_BYTES, RunKey, TAG_BYTES};
use crate::{random, wipe, wire};

/// Encoded entries, in either format. No method reveals plaintext.
pub struct EntryBuffer {
    format: SegmentFormat,
    bytes: Vec<u8>,
    /// Where the first entry begins. What precedes it only aligns it.
    start: usize,
    /// The records in `bytes` that are not sealed yet; at most [`WAITING_MAX`].
    waiting: Vec<WaitingRecord>,
    /// The runs that have a record in `bytes`, by slot.
    runs: BTreeMap<u16, RunEntry>,
    /// An entry is encoded here first, to learn whether `bytes` must grow for it.
    scratch: Vec<u8>,
}

impl EntryBuffer {
    /// Makes an empty buffer without an allocation.
    #[must_use]
    pub fn new(format: SegmentFormat) -> Self {
        Self {
            format,
            bytes: Vec::new(),
            start: 0,
            waiting: Vec::new(),
            runs: BTreeMap::new(),
            scratch: Vec::new(),
        }
    }

    /// Returns the format in which it encodes entries.
    #[must_use]
    pub fn format(&self) -> SegmentFormat {
        self.format
    }

    /// Returns the length of its entries, which sealing does not change.
    #[must_use]
    pub fn len(&self) -> usize {
        self.bytes.len() - self.start
    }

    /// Returns whether it has no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends an entry that both formats have.
    ///
    /// # Panics
    ///
    /// When a fragment is longer than [`FRAGMENT_BYTES_MAX`](super::FRAGMENT_BYTES_MAX).
    pub fn append(&mut self, entry: &Entry<'_>) {
        append_entry(self.format, entry, &mut self.scratch);
        self.reserve(self.scratch.len());
        self.bytes.append(&mut self.scratch);
    }

    /// Lets `write` append entries in place, with [`append_fragment`](super::append_fragment).
    /// Returns what `write` does, and removes what it appended if that is false.
    pub fn append_with(&mut self, write: impl FnOnce(&mut Vec<u8>) -> bool) -> bool {
        // `write` can read the buffer, and make it grow.
        self.seal();

        let start = self.bytes.len();
        let is_appended = write(&mut self.bytes);
        if !is_appended {
            self.bytes.truncate(start);
        }
        is_appended
    }

    /// Appends the next record of `run`, and before its first record the run's entry.
    ///
    /// # Panics
    ///
    /// In format 1, when the run is full, and when the plaintext is longer than
    /// [`RECORD_BYTES_MAX`](super::RECORD_BYTES_MAX) or ends beyond the offset 2⁶⁴ − 1.
    pub fn append_record(&mut self, run: &mut RunSealer, fields: &RecordFields, plaintext: &[u8]) {
        assert!(self.format != SegmentFormat::V1, "format 1 has no runs");
        let record = RunRecord {
            slot: run.slot,
            number: run.records + 1,
            fields: *fields,
            plaintext_bytes: plaintext.len(),
            sealed: &[],
        };
        record.check().expect("a record is within its limits");

        self.add_run(run);
        run.records = record.number;

        let start = self.bytes.len();
        let position = start..start + RunRecord::entry_bytes(plaintext.len());
        self.reserve(position.len());
        self.bytes.extend_from_slice(&record.header());
        self.bytes.extend_from_slice(&[0; NONCE_BYTES]);
        self.bytes.extend_from_slice(plaintext);
        self.bytes.resize(position.end, 0);

        self.waiting.push(WaitingRecord {
            position,
            at_ms: fields.at_ms,
            key: Arc::clone(&run.key),
        });
        if self.waiting.len() == WAITING_MAX {
            self.seal();
        }
    }

    /// Seals the records that wait, and returns all entries. Bytes that were returned once do not
    /// change, so a write that is repeated writes the same.
    pub fn sealed(&mut self) -> &[u8] {
        self.seal();
        &self.bytes[self.start..]
    }

    /// Returns the encoded entries of the runs that have a record here, and began before it was
    /// last emptied. In a new segment they must precede the buffer's entries.
    #[must_use]
    pub fn earlier_runs(&self) -> Vec<u8> {
        Vec::from_iter(self.runs.values().filter_map(RunEntry::earlier)).concat()
    }

    /// Seals the records that wait, and takes all entries out. The next ones follow what `memory`
    /// has, which is no entry.
    ///
    /// A run's entry is appended only once. So a caller that does not write the block must not
    /// continue its runs.
    pub fn take_block(&mut self, memory: Vec<u8>) -> EntryBlock {
        self.seal();
        self.scratch = Vec::new();

        EntryBlock {
            start: std::mem::replace(&mut self.start, memory.len()),
            bytes: std::mem::replace(&mut self.bytes, memory),
            runs: std::mem::take(&mut self.runs),
        }
    }

    /// Discards all entries, and frees the memory beyond `capacity_max` bytes.
    pub fn clear(&mut self, capacity_max: usize) {
        self.wipe_waiting();
        self.runs.clear();
        self.start = 0;
        self.bytes.clear();
        self.bytes.shrink_to(capacity_max);
        self.scratch.shrink_to(capacity_max);
    }

    /// Notes that `run` gets a record, and appends its entry if that is the first.
    fn add_run(&mut self, run: &RunSealer) {
        if run.records == 0 {
            self.reserve(run.entry.len());
            self.bytes.extend_from_slice(&run.entry);
            self.runs.insert(run.slot, RunEntry::InBlock);
        } else {
            let earlier = || RunEntry::Earlier(Arc::clone(&run.entry));
            self.runs.entry(run.slot).or_insert_with(earlier);
        }
    }

    /// Provides capacity for `more` bytes, without leaving plaintext in freed memory.
    fn reserve(&mut self, more: usize) {
        if self.bytes.capacity() - self.bytes.len() < more {
            self.seal();
            self.bytes.reserve(more);
        }
    }

    fn seal(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        let mut drawn = [[0; NONCE_BYTES]; WAITING_MAX];
        let drawn = &mut drawn[..self.waiting.len()];
        random::fill(drawn.as_flattened_mut());

        for (record, random) in self.waiting.drain(..).zip(drawn) {
            record.seal(*random, &mut self.bytes);
        }
        wipe::wipe_stack();
    }

    fn wipe_waiting(&mut self) {
        for record in self.waiting.drain(..) {
            self.bytes[record.position].zeroize();
        }
    }
}

impl Drop for EntryBuffer {
    fn drop(&mut self) {
        self.wipe_waiting();
    }
}

/// A record that has its header and plaintext in the buffer, and zeros for all else.
struct WaitingRecord {
    /// Of its whole entry.
    position: Range<usize>,
    at_ms: u64,
    key: Arc<RunKey>,
}

impl WaitingRecord {
    fn seal(self, random: [u8; NONCE_BYTES], buffer: &mut [u8]) {
        let entry = &mut buffer[self.position];
        let (covered, sum) = entry.split_at_mut(entry.len() - CHECKSUM_BYTES);
        let (header, rest) = covered.split_at_mut(RECORD_HEADER_BYTES);
        let (stored_nonce, rest) = rest.split_at_mut(NONCE_BYTES);
        let (plaintext, tag) = rest.split_at_mut(rest.len() - TAG_BYTES);

        let nonce = nonce(random, self.at_ms);
        stored_nonce.copy_from_slice(&nonce);
        tag.copy_from_slice(&self.key.seal(nonce, header, plaintext));
        sum.copy_from_slice(&checksum(covered).to_be_bytes());
    }
}

/// XORs the time into the last bytes. If the system ever repeats its random bytes, a nonce then
/// repeats only for equal times.
fn nonce(mut random: [u8; NONCE_BYTES], at_ms: u64) -> [u8; NONCE_BYTES] {
    let time = wire::saturating_u48(at_ms);
    for (byte, mask) in random[NONCE_BYTES - time.len()..].iter_mut().zip(time) {
        *byte ^= mask;
    }
    random
}

/// Most records that wait: enough to share the cost of a system call.
const WAITING_MAX: usize = 256;

#[cfg(test)]
mod tests;
