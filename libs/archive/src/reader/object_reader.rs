//! Opens listed objects with their data keys. For records, it holds segments and runs open, so that
//! each costs neither a system call nor a key derivation.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, btree_map};
use std::io;
use std::ops::Range;

use common::error::Result;
use envelope::OpenFailed;
use envelope::secret::SecretVec;
use envelope::segment::{Item, RunOpener, Series};

use super::fragments::{cannot_write, open_failed, open_fragments};
use super::item_reader::{ItemReader, Step};
use super::key_cache::DataKey;
use super::location::ArchiveLocation;
use super::object::{EntryPosition, ObjectInfo, RecordOrigin};
use super::runs::RunInfo;

/// Is fastest in the order of a list.
pub(super) struct ObjectReader {
    files: ArchiveLocation,
    /// The last segment of each series, since a list alternates between them.
    segments: BTreeMap<Series, OpenSegment>,
    /// Empty between calls.
    plaintext: SecretVec,
}

struct OpenSegment {
    sequence: u64,
    reader: ItemReader,
    /// By the offsets of their entries.
    runs: HashMap<u64, Box<(RunInfo, RunOpener)>>,
}

impl ObjectReader {
    pub(super) fn new(files: &ArchiveLocation) -> Self {
        Self {
            files: files.clone(),
            segments: BTreeMap::new(),
            plaintext: SecretVec::new(),
        }
    }

    /// Writes the authentic bytes of an object to `out`, and returns it with its length.
    pub(super) fn open<'a>(
        &mut self,
        info: &'a ObjectInfo,
        key: DataKey<'_>,
        out: &mut impl io::Write,
    ) -> Result<Cow<'a, ObjectInfo>> {
        let Some(origin) = info.record else {
            return open_fragments(&self.files, info, key, out).map(Cow::Owned);
        };

        self.open_record(info, origin, key, 0..info.bytes as usize, out)?;
        Ok(Cow::Borrowed(info))
    }

    /// Authenticates a whole record and writes a `part` of it, which is within `info.bytes`.
    pub(super) fn open_record(
        &mut self,
        info: &ObjectInfo,
        origin: RecordOrigin,
        key: DataKey<'_>,
        part: Range<usize>,
        out: &mut impl io::Write,
    ) -> Result<()> {
        let files = &self.files;
        let sequence = info.position.sequence;
        let segment = match self.segments.entry(Series::of(sequence)) {
            btree_map::Entry::Occupied(open) => open.into_mut(),
            btree_map::Entry::Vacant(none) => none.insert(OpenSegment::new(files, sequence)?),
        };
        if segment.sequence != sequence {
            *segment = OpenSegment::new(files, sequence)?;
        }

        let decrypted = segment.decrypt(info, origin.run_offset, key, &mut self.plaintext);
        let written = match decrypted {
            Ok(()) => out
                .write_all(&self.plaintext.expose()[part])
                .map_err(cannot_write),
            Err(RecordError::Unreadable(error)) => Err(files.unreadable_segment(sequence, error)),
            Err(RecordError::NotAuthentic) => Err(open_failed(info, OpenFailed)),
        };
        self.plaintext.clear();
        written
    }
}

impl OpenSegment {
    fn new(files: &ArchiveLocation, sequence: u64) -> Result<Self> {
        Ok(Self {
            sequence,
            reader: files.open_segment(sequence)?,
            runs: HashMap::new(),
        })
    }

    fn decrypt(
        &mut self,
        info: &ObjectInfo,
        run_offset: u64,
        key: DataKey<'_>,
        plaintext: &mut SecretVec,
    ) -> Result<(), RecordError> {
        if !self.runs.contains_key(&run_offset) {
            self.open_run(run_offset, key)?;
        }
        let (run, opener) = &*self.runs[&run_offset];

        let Item::Record(record) = item_at(&mut self.reader, info.position.offset)? else {
            return Err(RecordError::NotAuthentic);
        };
        if !run.confirms(&record, info) {
            return Err(RecordError::NotAuthentic);
        }
        Ok(opener.open(&record, plaintext)?)
    }

    fn open_run(&mut self, offset: u64, key: DataKey<'_>) -> Result<(), RecordError> {
        let Item::Run(header) = item_at(&mut self.reader, offset)? else {
            return Err(RecordError::NotAuthentic);
        };
        let opener = RunOpener::new(key.secret, key.context, &header)?;
        let sequence = self.sequence;
        let run = RunInfo::parse(header, EntryPosition { sequence, offset }).ok_or(OpenFailed)?;

        if self.runs.len() >= RUNS_MAX {
            self.runs.clear();
        }
        self.runs.insert(offset, Box::new((run, opener)));
        Ok(())
    }
}

/// Why a record did not open.
enum RecordError {
    Unreadable(io::Error),
    NotAuthentic,
}

impl From<OpenFailed> for RecordError {
    fn from(_: OpenFailed) -> Self {
        Self::NotAuthentic
    }
}

fn item_at(reader: &mut ItemReader, offset: u64) -> Result<Item<'_>, RecordError> {
    reader.seek(offset);
    match reader.step().map_err(RecordError::Unreadable)? {
        Step::Entry(_) => Ok(reader.item()),
        Step::Damaged(_) | Step::End(_) => Err(RecordError::NotAuthentic),
    }
}

/// Open runs of one segment: two directions of 8 192 devices.
const RUNS_MAX: usize = 16_384;
