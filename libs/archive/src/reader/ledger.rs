//! Reads an archive's ledger: which segments were ever closed and deleted, in a chain that the KMS
//! has followed (docs/reference/formats.md, "Ledger").

use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use common::error::Result;
use envelope::FormatError;
use envelope::id::ArchiveId;
use envelope::segment::{
    LEDGER_ENTRY_BYTES, LEDGER_HEADER_BYTES, LEDGER_RECORD_BYTES, LedgerChain, LedgerEntry,
    ledger_of,
};

use super::file::SequentialReader;
use super::location::{ArchiveLocation, unreadable};

/// The name of the file in the archive's folder.
pub const LEDGER: &str = "ledger";

/// The entries of a ledger, in the order in which they were made.
#[derive(Debug)]
pub struct Ledger {
    path: PathBuf,
    archive_id: ArchiveId,
    /// None when there are no more entries.
    file: Option<BufReader<SequentialReader>>,
    chain: LedgerChain,
}

impl Ledger {
    /// Opens the ledger of the archive in `dir`; `None` where it has none.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the file cannot be read, or is no ledger.
    pub fn open(dir: &Path) -> Result<Option<Self>> {
        Self::of(&ArchiveLocation::in_dir(dir))
    }

    pub(super) fn of(files: &ArchiveLocation) -> Result<Option<Self>> {
        let path = files.path(LEDGER);
        let begin = || -> io::Result<_> {
            let mut file = BufReader::new(files.open(LEDGER)?.whole());
            let mut header = [0; LEDGER_HEADER_BYTES];
            file.read_exact(&mut header)?;
            let archive_id = ledger_of(&header).map_err(invalid)?;
            Ok((file, archive_id))
        };
        match begin() {
            Ok((file, archive_id)) => Ok(Some(Self {
                path,
                archive_id,
                file: Some(file),
                chain: LedgerChain::begin(archive_id),
            })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unreadable(&path, error)),
        }
    }

    /// Returns the id of the archive that the ledger belongs to.
    #[must_use]
    pub fn archive_id(&self) -> ArchiveId {
        self.archive_id
    }

    /// How far the chain has come with the entries that were read so far.
    #[must_use]
    pub fn reached(&self) -> LedgerChain {
        self.chain
    }

    fn entry(&mut self) -> io::Result<Option<LedgerEntry>> {
        let Some(file) = &mut self.file else {
            return Ok(None);
        };
        let mut record = Vec::with_capacity(LEDGER_RECORD_BYTES);
        file.take(LEDGER_RECORD_BYTES as u64)
            .read_to_end(&mut record)?;
        let (Some(entry), LEDGER_RECORD_BYTES) = (record.first_chunk(), record.len()) else {
            return Ok(None);
        };
        self.chain.push(entry);
        if self.chain.head == record[LEDGER_ENTRY_BYTES..] {
            return LedgerEntry::decode(entry).map(Some).map_err(invalid);
        }
        // Each is durable before the next is written: only the last one can be torn.
        if file.read(&mut [0])? == 0 {
            return Ok(None);
        }
        let what = "an entry of the ledger";
        Err(invalid(FormatError::NotCanonical { what }))
    }
}

impl Iterator for Ledger {
    type Item = Result<LedgerEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        let before = self.chain;
        let entry = self.entry();
        if !matches!(entry, Ok(Some(_))) {
            self.file = None;
            self.chain = before;
        }
        let path = &self.path;
        entry.map_err(|error| unreadable(path, error)).transpose()
    }
}

fn invalid(error: FormatError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests {
    use envelope::id::SegmentId;
    use envelope::segment::{LedgerEvent, ledger_header};

    use super::*;

    /// A ledger of so many segments.
    fn ledger(segments: u64) -> Vec<u8> {
        let archive = ArchiveId::from_bytes([7; 16]);
        let mut chain = LedgerChain::begin(archive);
        let mut bytes = ledger_header(archive).to_vec();
        for sequence in 1..=segments {
            let entry = LedgerEntry {
                event: LedgerEvent::Closed,
                sequence,
                segment_id: SegmentId::from_bytes([9; 16]),
                root: [3; 32],
            };
            chain.push(&entry.encode());
            bytes.extend_from_slice(&entry.encode());
            bytes.extend_from_slice(&chain.head);
        }
        bytes
    }

    /// How many entries are read, and whether there is damage behind them.
    fn read(bytes: &[u8]) -> (u64, bool) {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(LEDGER), bytes).unwrap();
        let mut ledger = Ledger::open(dir.path()).unwrap().unwrap();
        let damaged = ledger.by_ref().any(|entry| entry.is_err());
        (ledger.reached().entries, damaged)
    }

    // Mutation: whatever does not fit ends the ledger, and its gateway cuts off all that follows.
    #[test]
    fn only_the_last_entry_can_be_torn() {
        let whole = ledger(3);
        assert_eq!(read(&whole), (3, false));
        for cut in 1..LEDGER_RECORD_BYTES {
            assert_eq!(read(&whole[..whole.len() - cut]), (2, false));
        }
        let changed = |from_end: usize| {
            let mut bytes = whole.clone();
            let at = bytes.len() - from_end;
            bytes[at] ^= 1;
            bytes
        };
        assert_eq!(read(&changed(1)), (2, false));
        assert_eq!(read(&changed(1 + LEDGER_RECORD_BYTES)), (1, true));
    }

    #[test]
    fn an_archive_may_lack_a_ledger_and_another_file_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Ledger::open(dir.path()).unwrap().is_none());
        std::fs::write(dir.path().join(LEDGER), b"WLDG, and no more").unwrap();
        assert!(Ledger::open(dir.path()).is_err());
    }
}
