//! Writes the files of an export. A copy has the series and the format of its source, and new
//! numbers without holes.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::id::{DataKeyId, SegmentId};
use envelope::segment::{
    Deletion, Item, SegmentFormat, SegmentHeader, Series, SideCar, SideCarKey, Summary,
    segment_name, side_car_name,
};

use super::deletions::DELETIONS;
use super::location::ArchiveLocation;

/// The copy of one series.
pub(super) struct SeriesCopy<'a> {
    source: &'a ArchiveLocation,
    series: Series,
    to: &'a Path,
    segment: Option<Segment>,
    /// Segments of the copy so far, with those that replace deleted ones.
    written: u64,
    /// Whether segments were deleted between what was copied and what comes.
    passed_deleted: bool,
    /// Reused for each entry.
    encoded: Vec<u8>,
}

/// The segment that is written, made of one of the archive.
struct Segment {
    source_sequence: u64,
    sequence: u64,
    id: SegmentId,
    format: SegmentFormat,
    file: BufWriter<File>,
    keys: BTreeMap<DataKeyId, SideCarKey>,
}

impl<'a> SeriesCopy<'a> {
    pub(super) fn new(source: &'a ArchiveLocation, series: Series, to: &'a Path) -> Self {
        Self {
            source,
            series,
            to,
            segment: None,
            written: 0,
            passed_deleted: false,
            encoded: Vec::new(),
        }
    }

    /// Appends an entry to the copy of the segment that it is from.
    pub(super) fn write(&mut self, source_sequence: u64, item: &Item<'_>) -> Result<()> {
        let current = self.segment.as_ref().map(|it| it.source_sequence);
        if current != Some(source_sequence) {
            self.finish_segment()?;
            self.segment = Some(self.begin_segment(source_sequence)?);
        }
        let segment = self.segment.as_mut().expect("a segment was begun above");

        self.encoded.clear();
        item.append(segment.format, &mut self.encoded);
        let written = segment.file.write_all(&self.encoded);
        written.map_err(|error| unwritable(&self.to.join(segment_name(segment.sequence)), error))
    }

    /// Adds a key to the side-car of the segment that is written; `false` if that has it.
    pub(super) fn add_key(&mut self, key: &SideCarKey) -> bool {
        let Some(segment) = &mut self.segment else {
            return false;
        };

        let before = segment.keys.len();
        segment
            .keys
            .entry(key.data_key_id)
            .or_insert_with(|| key.clone());
        segment.keys.len() > before
    }

    /// Notes that the source has deleted segments before the next entry.
    pub(super) fn pass_deleted(&mut self) {
        self.passed_deleted = self.written > 0;
    }

    /// Makes the segment that is written durable, with its side-car.
    pub(super) fn finish_segment(&mut self) -> Result<()> {
        let Some(segment) = self.segment.take() else {
            return Ok(());
        };

        let path = self.to.join(side_car_name(segment.sequence));
        let side_car = SideCar {
            segment_id: segment.id,
            keys: segment.keys.into_values().collect(),
        };
        let finish = || {
            let file = segment.file.into_inner();
            sys::durable::sync(&file.map_err(io::IntoInnerError::into_error)?)?;
            sys::file::write_atomic(&path, &side_car.encode(), 0o600)
        };
        finish().map_err(|error| unwritable(&path, error))
    }

    fn begin_segment(&mut self, source_sequence: u64) -> Result<Segment> {
        let source = self.source.open_segment(source_sequence)?;
        let header = SegmentHeader {
            segment_id: SegmentId::random(),
            created_ms: source.header().created_ms,
        };
        if std::mem::take(&mut self.passed_deleted) {
            self.record_deleted(header.created_ms)?;
        }

        let sequence = self.take_sequence();
        let path = self.to.join(segment_name(sequence));
        let create = || -> io::Result<_> {
            let mut options = OpenOptions::new();
            options.write(true).create_new(true).mode(0o600);
            let mut file = BufWriter::new(options.open(&path)?);
            file.write_all(&header.encode_as(source.format()))?;
            Ok(file)
        };
        Ok(Segment {
            source_sequence,
            sequence,
            id: header.segment_id,
            format: source.format(),
            file: create().map_err(|error| unwritable(&path, error))?,
            keys: BTreeMap::new(),
        })
    }

    /// Records in the copy too that a segment was deleted here, so that the copy is checked as the
    /// archive is. Its content is not recorded.
    fn record_deleted(&mut self, next_begun_ms: u64) -> Result<()> {
        let deletion = Deletion {
            sequence: self.take_sequence(),
            deleted_ms: sys::clock::wall_ms(),
            summary: Summary {
                segment_id: SegmentId::random(),
                segment_bytes: 0,
                begun_ms: next_begun_ms,
                last_ms: next_begun_ms,
                root: [0; 32],
                devices: Vec::new(),
                open: Vec::new(),
            },
        };
        let mut record = Vec::new();
        deletion.append(&mut record);
        let path = self.to.join(DELETIONS);
        let append = || {
            let mut options = OpenOptions::new();
            let mut file = options.append(true).create(true).mode(0o600).open(&path)?;
            file.write_all(&record)?;
            sys::durable::sync(&file)
        };
        append().map_err(|error| unwritable(&path, error))
    }

    fn take_sequence(&mut self) -> u64 {
        let sequence = self.series.first() + self.written;
        self.written += 1;
        sequence
    }
}

/// Creates the empty folder that an export fills, and renames to `to` when it is complete.
///
/// # Errors
///
/// `ALREADY_INITIALISED` when either folder exists; `STORAGE` or `STORAGE_FULL` when it cannot be
/// created.
pub fn create_partial_folder(to: &Path) -> Result<PathBuf> {
    let exists = |path: &Path, remedy: &str| {
        let message = format!("{} is there already: {remedy}", path.display());
        Error::new(Reason::AlreadyInitialised, message)
    };
    if to.symlink_metadata().is_ok() {
        return Err(exists(to, "name a new folder"));
    }

    // It names people's devices: for its owner alone, until the owner decides otherwise.
    let mut builder = DirBuilder::new();
    builder.mode(0o700);

    let partial = to.with_added_extension("partial");
    let parent = partial.parent().unwrap_or(Path::new(""));
    let created = builder.recursive(true).create(parent);

    // What a killed export has left may be of other patients, and must not join this export.
    match created.and_then(|()| builder.recursive(false).create(&partial)) {
        Ok(()) => Ok(partial),
        Err(_) if partial.exists() => {
            let remedy = "another export is running, or was killed; remove it then";
            Err(exists(&partial, remedy))
        }
        Err(error) => Err(unwritable(to, error)),
    }
}

pub(super) fn unwritable(path: &Path, error: io::Error) -> Error {
    if sys::file::is_full(&error) {
        let message = "no space for the export: free some space, or name a folder on another disk";
        return Error::new(Reason::StorageFull, message).with_source(error);
    }
    let message = format!(
        "cannot write {}: {error}; check owner, mode and disk",
        path.display()
    );
    Error::new(Reason::Storage, message).with_source(error)
}
