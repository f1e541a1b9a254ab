//! What was deleted from an archive because it had expired: the file `deletions`, to which the
//! gateway appends before it removes anything.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};

use common::error::Result;
use envelope::FormatError;
use envelope::id::ObjectId;
use envelope::segment::{Deletion, SUMMARY_BYTES_MAX, Series, segment_name};

use super::file::SequentialReader;
use super::location::{ArchiveLocation, unreadable};

/// The name of the file in the archive's folder.
pub const DELETIONS: &str = "deletions";

/// The records of deletions, in the order in which they were made.
#[derive(Debug)]
pub struct Deletions {
    path: PathBuf,
    /// None when there are no records, or no more.
    file: Option<BufReader<SequentialReader>>,
    /// Length of the whole records so far.
    read: u64,
}

/// Which segments were deleted, and which objects lost their beginning by it.
#[derive(Debug, Default)]
pub(super) struct Deleted {
    sequences: BTreeSet<u64>,
    /// The objects that continue behind a deleted segment whose next one still exists. After years
    /// of deletions there are no more of them in memory.
    cut: BTreeMap<u64, Vec<ObjectId>>,
}

impl Deletions {
    /// Opens the records of the archive in `dir`; there need not be any.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the file cannot be read.
    pub fn open(dir: &Path) -> Result<Self> {
        Self::of(&ArchiveLocation::in_dir(dir))
    }

    pub(super) fn of(files: &ArchiveLocation) -> Result<Self> {
        let path = files.path(DELETIONS);
        let file = match files.open(DELETIONS) {
            Ok(file) => Some(BufReader::new(file.whole())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(unreadable(&path, error)),
        };
        let read = 0;
        Ok(Self { path, file, read })
    }

    /// Length of the whole records that were read. What follows the last one is a torn tail.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.read
    }

    fn record(&mut self) -> io::Result<Option<Deletion>> {
        let Some(file) = &mut self.file else {
            return Ok(None);
        };
        let mut bytes = Vec::new();
        file.take(4).read_to_end(&mut bytes)?;
        let Some(length) = bytes.first_chunk() else {
            return Ok(None);
        };
        // A length that no record has is refused below, before anything is allocated for it.
        let length = (u32::from_be_bytes(*length) as usize).min(SUMMARY_BYTES_MAX + 1);
        file.take(length as u64 + 4).read_to_end(&mut bytes)?;
        let record = Deletion::decode(&bytes);
        if let Ok(Some((record, length))) = record {
            self.read += length as u64;
            return Ok(Some(record));
        }
        // What is as it was written is of a newer version, and not torn.
        if !Deletion::is_whole(&bytes) {
            file.take(TORN_BYTES_MAX).read_to_end(&mut bytes)?;
            if is_torn(&bytes) {
                return Ok(None);
            }
        }
        let what = "a record of a deletion";
        let error = record.err().unwrap_or(FormatError::Truncated { what });
        Err(io::Error::new(io::ErrorKind::InvalidData, error))
    }
}

/// Whether these bytes at the end of the records are only a part of the last one. Each is durable
/// before the next is written, so no whole one follows it. A power cut may leave any of its blocks,
/// and zeros for the others.
fn is_torn(bytes: &[u8]) -> bool {
    let is_whole = |at: &usize| Deletion::is_whole(&bytes[*at..]);
    // The one that is whole by now was being written while it was read.
    let first = (0..bytes.len()).find(is_whole);
    bytes.len() as u64 <= TORN_BYTES_MAX && first.is_none_or(|at| at == 0)
}

/// Upper bound on the length of a record, and so of a torn one.
const TORN_BYTES_MAX: u64 = SUMMARY_BYTES_MAX as u64 + 32;

impl Iterator for Deletions {
    type Item = Result<Deletion>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = self.record();
        if !matches!(record, Ok(Some(_))) {
            self.file = None;
        }
        let path = &self.path;
        record.map_err(|error| unreadable(path, error)).transpose()
    }
}

/// Whether a segment that was there a moment ago was deleted meanwhile.
pub(super) fn was_deleted(files: &ArchiveLocation, sequence: u64) -> Result<bool> {
    let there = files
        .has_segment(sequence)
        .map_err(|error| unreadable(&files.path(&segment_name(sequence)), error))?;
    Ok(!there && Deleted::read(files)?.contains(sequence))
}

impl Deleted {
    pub(super) fn read(files: &ArchiveLocation) -> Result<Self> {
        let mut deleted = Self::default();
        for record in Deletions::of(files)? {
            deleted.add(&record?);
        }
        Ok(deleted)
    }

    fn add(&mut self, record: &Deletion) {
        let sequence = record.sequence;
        self.sequences.insert(sequence);
        if let Some(before) = sequence.checked_sub(1) {
            self.cut.remove(&before);
        }
        if !self.contains(sequence.saturating_add(1)) {
            let open = record.summary.open.iter().map(|open| open.object);
            self.cut.insert(sequence, open.collect());
        }
    }

    /// The objects whose beginning was deleted and whose end may be there.
    pub(super) fn cut(&self) -> impl Iterator<Item = ObjectId> {
        self.cut.values().flatten().copied()
    }

    pub(super) fn contains(&self, sequence: u64) -> bool {
        self.sequences.contains(&sequence)
    }

    /// The series of each deleted segment.
    pub(super) fn series(&self) -> impl Iterator<Item = Series> {
        self.sequences.iter().copied().map(Series::of)
    }

    /// The deleted segments of a series, oldest first.
    pub(super) fn in_series(&self, series: Series) -> impl DoubleEndedIterator<Item = u64> {
        self.sequences.range(series.sequences()).copied()
    }

    /// The first of these segments that was not deleted, and how many there are.
    pub(super) fn lost(&self, range: Range<u64>) -> Option<(u64, u64)> {
        let deleted = self.sequences.range(range.clone());
        let lost = (range.end - range.start) - deleted.clone().count() as u64;
        let first = deleted.fold(range.start, |first, removed| {
            first + u64::from(*removed == first)
        });
        (lost > 0).then_some((first, lost))
    }
}

#[cfg(test)]
mod tests {
    use envelope::id::{FlowId, SegmentId};
    use envelope::segment::{DeviceShare, OpenObject, Summary};

    use super::*;

    /// The record of a segment's deletion, in which so many objects were open.
    fn record(sequence: u64, open: u8) -> Vec<u8> {
        record_of(sequence, open, 0)
    }

    /// The same; of device 0 there is something in the segment, and of no other.
    fn record_of(sequence: u64, open: u8, device: u32) -> Vec<u8> {
        let open = (0..open).map(|number| OpenObject {
            object: ObjectId::from_bytes([number; 16]),
            flow: FlowId::from_bytes([number; 16]),
            device,
            bytes: 1,
        });
        let summary = Summary {
            segment_id: SegmentId::from_bytes([9; 16]),
            segment_bytes: 1,
            begun_ms: 1,
            last_ms: 1,
            root: [7; 32],
            devices: vec![DeviceShare::default()],
            open: open.collect(),
        };
        let deletion = Deletion {
            sequence,
            deleted_ms: 1,
            summary,
        };
        let mut bytes = Vec::new();
        deletion.append(&mut bytes);
        bytes
    }

    /// What is read of the records: the numbers of the segments, and whether there is damage.
    fn read(bytes: &[u8]) -> (Vec<u64>, bool) {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(DELETIONS), bytes).unwrap();
        let records = Deletions::open(dir.path()).unwrap();
        let mut read = Vec::new();
        let mut damaged = false;
        for record in records {
            match record {
                Ok(record) => read.push(record.sequence),
                Err(_) => damaged = true,
            }
        }
        (read, damaged)
    }

    // Mutation: only what is shorter than a record counts as torn.
    #[test]
    fn a_power_cut_tears_the_last_record_in_any_way() {
        let first = record(1, 0);
        let last = record(2, 50);
        let blanked = |from: usize, to: usize| {
            let mut last = last.clone();
            last[from..to].fill(0);
            last
        };
        let half = last.len() / 2;
        let whole = last.len();
        let torn = [
            last[..half].to_vec(),
            blanked(0, whole),
            blanked(half, whole),
            blanked(0, half),
            vec![0; 9_000],
        ];
        for torn in torn {
            assert_eq!(read(&[&first[..], &torn].concat()), (vec![1], false));
        }
        assert_eq!(read(&[&first[..], &last].concat()), (vec![1, 2], false));
    }

    // Mutation: whatever cannot be read ends the records, and all that follow are cut off.
    #[test]
    fn a_damaged_record_before_others_does_not_count_as_torn() {
        let records = [record(1, 0), record(2, 50), record(3, 0)];
        for at in [0, 3, 40] {
            let mut records = records.clone();
            records[1][at] ^= 1;
            assert_eq!(read(&records.concat()), (vec![1], true), "byte {at}");
        }
    }

    // Mutation: what this version cannot take apart is torn, and the gateway cuts it off.
    #[test]
    fn a_record_that_is_as_it_was_written_is_never_torn() {
        let newer = record_of(2, 1, 9);
        assert_eq!(read(&[record(1, 0), newer].concat()), (vec![1], true));
    }

    // Mutation: every object that was ever open where a segment ended stays in memory.
    #[test]
    fn only_objects_that_may_still_end_are_remembered() {
        let dir = tempfile::tempdir().unwrap();
        let records = [(3, 30), (1, 10), (2, 20), (7, 5)];
        let records = records.map(|(sequence, open)| record(sequence, open));
        std::fs::write(dir.path().join(DELETIONS), records.concat()).unwrap();
        let deleted = Deleted::read(&ArchiveLocation::in_dir(dir.path())).unwrap();
        assert_eq!(deleted.in_series(Series::DEFAULT).count(), 4);
        let behind: Vec<_> = deleted
            .cut
            .iter()
            .map(|(of, open)| (*of, open.len()))
            .collect();
        assert_eq!(behind, [(3, 30), (7, 5)]);
    }

    #[test]
    fn a_deleted_segment_is_not_reported_as_lost() {
        let deleted = Deleted {
            sequences: [1, 2, 4, 9].into(),
            ..Deleted::default()
        };
        assert_eq!(deleted.lost(1..3), None);
        assert_eq!(deleted.lost(1..4), Some((3, 1)));
        assert_eq!(deleted.lost(1..9), Some((3, 5)));
        assert_eq!(deleted.lost(9..10), None);
        assert_eq!(deleted.lost(10..u64::MAX), Some((10, u64::MAX - 10)));
    }
}
