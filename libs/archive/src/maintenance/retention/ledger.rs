//! Enters closed and deleted segments into the archive's ledger. The cluster has its entries too
//! (ADR 0039), so nobody can remove them here.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use envelope::id::ArchiveId;
use envelope::segment::{
    LEDGER_HEADER_BYTES, LEDGER_RECORD_BYTES, LedgerChain, LedgerEntry, LedgerEvent, Summary,
    ledger_header,
};
use rustix::fs::{FallocateFlags, fallocate};

use crate::reader::{Deletions, LEDGER, Ledger};

#[derive(Debug)]
pub(super) struct LedgerWriter {
    path: PathBuf,
    chain: LedgerChain,
    /// The numbers that were entered: a few bytes for each segment that there ever was.
    closed: BTreeSet<u64>,
    deleted: BTreeSet<u64>,
}

impl LedgerWriter {
    /// Opens the ledger of the archive in `dir`, begins one where there is none, and cuts off an
    /// entry that a power cut has torn. What was read is durable then, also after a sync that
    /// failed.
    ///
    /// # Errors
    /// What the file system answers, or a ledger that is damaged.
    pub(super) fn open(dir: &Path) -> io::Result<Self> {
        let _alone = WRITING_AGAIN.lock().unwrap_or_else(PoisonError::into_inner);
        let mut ledger = match Ledger::open(dir).map_err(io::Error::other)? {
            Some(ledger) => ledger,
            None => begin(dir)?,
        };
        let mut closed = BTreeSet::new();
        let mut deleted = BTreeSet::new();
        for entry in &mut ledger {
            let entry = entry.map_err(io::Error::other)?;
            match entry.event {
                LedgerEvent::Closed => closed.insert(entry.sequence),
                LedgerEvent::Deleted => deleted.insert(entry.sequence),
            };
        }
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).open(dir.join(LEDGER))?;
        let book = Self {
            path: dir.join(LEDGER),
            chain: ledger.reached(),
            closed,
            deleted,
        };
        if file.metadata()?.len() > book.bytes() {
            file.set_len(book.bytes())?;
        }
        reserve(&file, book.bytes());
        sys::durable::write_again(&file, 0..book.bytes())?;
        sys::durable::sync(&file)?;
        Ok(book)
    }

    /// Whether this was entered of a segment.
    pub(super) fn has(&self, event: LedgerEvent, sequence: u64) -> bool {
        match event {
            LedgerEvent::Closed => self.closed.contains(&sequence),
            LedgerEvent::Deleted => self.deleted.contains(&sequence),
        }
    }

    /// Enters what became of a segment, once. When this returns, it is durable.
    ///
    /// # Errors
    /// What the file system answers. The ledger must then be opened again.
    pub(super) fn append(
        &mut self,
        event: LedgerEvent,
        sequence: u64,
        summary: &Summary,
    ) -> io::Result<()> {
        if self.has(event, sequence) {
            return Ok(());
        }
        let mut chain = self.chain;
        let record = record(&mut chain, &LedgerEntry::of(event, sequence, summary));
        let file = open_for_append(&self.path, self.bytes())?;
        file.write_all_at(&record, self.bytes())?;
        sys::durable::sync(&file)?;
        self.chain = chain;
        reserve(&file, self.bytes());
        match event {
            LedgerEvent::Closed => self.closed.insert(sequence),
            LedgerEvent::Deleted => self.deleted.insert(sequence),
        };
        Ok(())
    }

    fn bytes(&self) -> u64 {
        offset(self.chain.entries)
    }
}

/// Makes entries durable that were read, also if their writer's sync is under way or has failed.
/// Whole entries do not change: the writer only appends.
pub(in crate::maintenance) fn sync_ledger(dir: &Path, entries: Range<u64>) -> io::Result<()> {
    let _alone = WRITING_AGAIN.lock().unwrap_or_else(PoisonError::into_inner);
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).open(dir.join(LEDGER))?;
    sys::durable::write_again(&file, offset(entries.start)..offset(entries.end))?;
    sys::durable::sync_data(&file)
}

/// While one job writes entries again, another could read an unsynced one as zeros and store those.
static WRITING_AGAIN: Mutex<()> = Mutex::new(());

fn offset(entry: u64) -> u64 {
    LEDGER_HEADER_BYTES as u64 + entry * LEDGER_RECORD_BYTES as u64
}

/// Begins the ledger of an archive with what was deleted from it before it had one: whatever is
/// recorded as deleted and not entered later is forged.
fn begin(dir: &Path) -> io::Result<Ledger> {
    let archive = ArchiveId::random();
    let mut chain = LedgerChain::begin(archive);
    let mut bytes = ledger_header(archive).to_vec();
    for deletion in Deletions::open(dir).map_err(io::Error::other)? {
        let deletion = deletion.map_err(io::Error::other)?;
        let event = LedgerEvent::Deleted;
        let sequence = deletion.sequence;
        let entry = LedgerEntry::of(event, sequence, &deletion.summary);
        bytes.extend_from_slice(&record(&mut chain, &entry));
    }
    sys::file::write_atomic(&dir.join(LEDGER), &bytes, 0o600)?;
    tracing::info!(%archive, "the archive's ledger was created");
    let ledger = Ledger::open(dir).map_err(io::Error::other)?;
    ledger.ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// An entry with the head behind it.
fn record(chain: &mut LedgerChain, entry: &LedgerEntry) -> Vec<u8> {
    let entry = entry.encode();
    chain.push(&entry);
    [&entry[..], &chain.head].concat()
}

/// Opens a file of records that must have `length` bytes. None stays open between two records: on a
/// share that hangs, it would retain the ports of a killed gateway (ADR 0090).
pub(super) fn open_for_append(path: &Path, length: u64) -> io::Result<File> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    if file.metadata()?.len() != length {
        let message = format!("another program has changed {}", path.display());
        return Err(io::Error::other(message));
    }
    Ok(file)
}

/// Reserves blocks for the records behind `length`: on a full disk only a deletion frees space, and
/// it must be recorded first.
pub(super) fn reserve(file: &File, length: u64) {
    let reserved = fallocate(file, FallocateFlags::KEEP_SIZE, length, RESERVED_BYTES);
    if let Err(error) = reserved {
        // What was reserved before stays so on a full disk; some file systems reserve nothing.
        tracing::debug!(%error, "cannot reserve blocks for records of deletions");
    }
}

/// Some thousand records.
pub(crate) const RESERVED_BYTES: u64 = 1024 * 1024;
