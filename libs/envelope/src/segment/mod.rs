//! Archive segments and their side-cars: what the core gateway writes and the client library
//! reads (docs/reference/formats.md, "Archive segment").
//!
//! ```text
//! <sequence>.seg    header ‖ entry ‖ entry ‖ …        append-only; a torn tail is cut off
//! <sequence>.keys   the wrapped data keys of every object that has bytes in that segment
//! <sequence>.idx    of a closed segment: everything but the payloads, and a summary
//! deletions         the summaries of segments that had expired and were deleted
//! ledger            a chain over all that were closed and deleted, which the KMS follows
//!
//! fragment    object bytes, in order; the fragments of different objects interleave,
//!             and an object may continue in the next segment
//! run         in format 2: the context, salt and commitment that its records share
//! record      in format 2: a whole small object, under the key of its run
//! flow        opened, carried into this segment, or closed
//! gap         bytes that were forwarded and not kept
//! mark        the moment of a group commit
//! ```
//!
//! The fragments of one object, joined, are exactly the object of [`crate::object`]. A checksum
//! finds a torn tail; only the object's own encryption proves that it was not changed.
//!
//! [`EntryBuffer`] writes both formats and [`Item`] reads them. [`append`] and [`decode`] know only
//! format 1.

#[cfg(target_arch = "x86_64")]
mod blake3_avx2;
mod body;
mod entry;
mod entry_block;
mod entry_buffer;
mod format;
mod header;
mod index;
mod index_builder;
mod item;
mod ledger;
mod merkle;
mod outline_builder;
mod root;
mod run;
mod run_key;
mod run_record;
mod series;
mod side_car;
mod statement;
mod summary;

pub use body::{
    CloseCause, CommitMark, FlowClosed, FlowOpened, Gap, GapCause, Range, TRAILER_BYTES, Trailer,
    UNKNOWN_OFFSET,
};
pub use entry::{
    CHECKSUM_BYTES, ENTRY_HEADER_BYTES, Entry, EntryHeader, EntryKind, Flags, Fragment, append,
    append_fragment, checksum, decode,
};
pub use entry_block::EntryBlock;
pub use entry_buffer::EntryBuffer;
pub use format::{RootHash, SegmentFormat};
pub use header::{SEGMENT_HEADER_BYTES, SegmentHeader};
pub use index::{
    INDEX_BYTES_MAX, INDEX_HEADER_BYTES, INDEX_ID_BYTES, IndexHeader, IndexedEntry, IndexedItem,
    index_id,
};
pub use index_builder::IndexBuilder;
pub use item::Item;
pub use ledger::{
    LEDGER_ENTRY_BYTES, LEDGER_HEADER_BYTES, LEDGER_PART_ENTRIES, LEDGER_RECORD_BYTES, LedgerChain,
    LedgerEntry, LedgerEvent, ledger_header, ledger_of,
};
pub use merkle::{MerkleRoot, MerkleTree};
pub use root::RootHasher;
pub use run::RunHeader;
pub use run_key::{RunOpener, RunSealer};
pub use run_record::{RecordFields, RunRecord};
pub use series::Series;
pub use side_car::{SideCar, SideCarAppend, SideCarAppender, SideCarKey};
pub use statement::{SegmentStatement, SignedStatement};
pub use summary::{
    Deletion, DeviceShare, OpenObject, SUMMARY_BYTES_MAX, SUMMARY_ITEMS_MAX, Summary,
};

/// Most object bytes of one fragment: 256 KiB of plaintext sealed, and the object's header.
pub const FRAGMENT_BYTES_MAX: usize = (256 + 64) * 1024;

/// Longest body of any entry: a fragment with its trailer.
pub const BODY_BYTES_MAX: usize = FRAGMENT_BYTES_MAX + TRAILER_BYTES;

/// Most bytes of plaintext in a record; a longer message is an object in fragments.
pub const RECORD_BYTES_MAX: usize = 16_384;

/// Most records of a run. Two of their random nonces are equal with a probability below 2⁻⁵⁷.
pub const RUN_RECORDS_MAX: u32 = 1 << 20;

/// Most runs of a segment; their slots are below this.
pub const SEGMENT_RUNS_MAX: usize = 32_768;

// A record has its length and its slot in 16 bits each.
const _: () = assert!(RECORD_BYTES_MAX <= u16::MAX as usize);
const _: () = assert!(SEGMENT_RUNS_MAX <= u16::MAX as usize);

/// Longest text in a flow entry or a gap.
pub const TEXT_BYTES_MAX: usize = 256;

/// Most data keys in one side-car; the writer starts another segment long before.
pub const SIDE_CAR_KEYS_MAX: usize = 262_144;

/// Largest side-car that is read.
pub const SIDE_CAR_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Gives the file name of the segment with this number; those of a series sort as written.
#[must_use]
pub fn segment_name(sequence: u64) -> String {
    format!("{sequence:016x}.seg")
}

/// Gives the file name of the side-car of the segment with this number.
#[must_use]
pub fn side_car_name(sequence: u64) -> String {
    format!("{sequence:016x}.keys")
}

/// Gives the file name of the index of the segment with this number.
#[must_use]
pub fn index_name(sequence: u64) -> String {
    format!("{sequence:016x}.idx")
}

/// Gives the file name of the signature of the segment with this number.
#[must_use]
pub fn signature_name(sequence: u64) -> String {
    format!("{sequence:016x}.sig")
}

/// Reads the number out of a segment's file name; `None` for any other file.
#[must_use]
pub fn sequence_of(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".seg")?;
    let sequence = u64::from_str_radix(digits, 16).ok()?;
    (segment_name(sequence) == name).then_some(sequence)
}

#[cfg(test)]
mod tests;
