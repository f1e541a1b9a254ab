//! Uploads one file of a segment. The copy in the store may be the last intact one: it is replaced
//! only by a file that is proven to be whole, of the same segment, and not older.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use envelope::segment::{
    SIDE_CAR_BYTES_MAX, SegmentStatement, Series, SideCar, SideCarKey, SignedStatement,
};

use super::metrics;
use super::work::{Point, UploadWorker};
use crate::maintenance::rewrap::counts::version_of;
use crate::maintenance::upload_record::{FileKind, Version};
use crate::reader::{Index, scan};

/// What a file here is to what the store has under its name. Where it must not get there, that is
/// an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RemoteCopy {
    Same,
    Nothing,
    /// The store has one that may be replaced.
    Other,
}

impl UploadWorker {
    /// Brings a file to the store, unless it has it; whether it had it. Of a segment that was not
    /// noted only length and end are compared, of everything else each byte.
    pub(super) fn put(&mut self, sequence: u64, kind: FileKind, file: &File) -> io::Result<bool> {
        // Only a segment that needs the store takes long enough to count as a turn.
        self.left.end_turn(Series::of(sequence));

        let name = kind.name(sequence);
        let version = Version::of(file)?;
        let there = match kind {
            FileKind::SideCar => self.compare_side_car(sequence, file)?,
            FileKind::Segment => self.compare_segment(sequence, file, version)?,
            FileKind::Index => self.compare_index(sequence, file)?,
            FileKind::Signature => self.compare_signature(sequence, file)?,
        };
        match there {
            RemoteCopy::Same => return Ok(true),
            // It claims the number: of two archives one is refused.
            RemoteCopy::Nothing if kind == FileKind::SideCar => {
                self.store.create(&name, read(file, SIDE_CAR_BYTES_MAX)?)?;
            }
            RemoteCopy::Nothing | RemoteCopy::Other => {
                self.store.put_file(&name, file, version.bytes)?
            }
        }
        self.reach(Point::Uploaded)?;
        metrics::uploaded(version.bytes);
        Ok(false)
    }

    fn compare_side_car(&self, sequence: u64, file: &File) -> io::Result<RemoteCopy> {
        let name = FileKind::SideCar.name(sequence);
        let bytes = read(file, SIDE_CAR_BYTES_MAX)?;
        let of = self.id_in(sequence, FileKind::Segment)?;
        let here = SideCar::decode(&bytes).ok();
        let here = here.filter(|here| of.is_none_or(|id| id == *here.segment_id.as_bytes()));
        let here = here.ok_or_else(|| self.damaged(&name))?;
        let Some(there) = self.stored(&name, SIDE_CAR_BYTES_MAX)? else {
            return Ok(RemoteCopy::Nothing);
        };
        if there == bytes {
            return Ok(RemoteCopy::Same);
        }
        if there.get(SEGMENT_ID) != Some(here.segment_id.as_bytes()) {
            return Err(if self.has_payloads(sequence) {
                self.damaged(&name)
            } else {
                self.foreign(sequence)
            });
        }
        match SideCar::decode(&there) {
            Ok(there) if !has_all_of(&here, &there) => Err(self.damaged(&name)),
            // A damaged remote copy is replaced by this one.
            Ok(_) | Err(_) => Ok(RemoteCopy::Other),
        }
    }

    fn compare_segment(&self, sequence: u64, file: &File, here: Version) -> io::Result<RemoteCopy> {
        let name = FileKind::Segment.name(sequence);
        let noted = self.noted.get(&sequence);
        if !self.has_payloads(sequence) {
            return match self.stored_version(&name)? {
                None => Ok(RemoteCopy::Nothing),
                Some(there) if there == here => Ok(RemoteCopy::Same),
                Some(_) => Err(self.foreign(sequence)),
            };
        }
        // A closed segment does not change; before it is compared, it must match its index.
        let dir = self.segments.dir();
        let index = Index::open(dir, sequence)?;
        let is_whole = match index {
            Some(index) if noted.is_some_and(|noted| noted.has(FileKind::Segment, here)) => {
                let found = scan(dir, sequence, None)?;
                found.damaged_at.is_none() && found.summary.root == index.summary().root
            }
            Some(_) | None => false,
        };
        if !is_whole {
            return Err(self.damaged(&name));
        }
        self.compare_bytes(&name, file)
    }

    fn compare_index(&self, sequence: u64, file: &File) -> io::Result<RemoteCopy> {
        let name = FileKind::Index.name(sequence);
        let index = Index::open(self.segments.dir(), sequence)?;
        if !index.map_or(Ok(false), Index::is_whole)? {
            return Err(self.damaged(&name));
        }
        self.compare_bytes(&name, file)
    }

    fn compare_signature(&self, sequence: u64, file: &File) -> io::Result<RemoteCopy> {
        let name = FileKind::Signature.name(sequence);
        let here = SignedStatement::decode(&read(file, SIGNATURE_BYTES_MAX)?).ok();
        let index = Index::open(self.segments.dir(), sequence)?;
        let expected = index.map(|index| SegmentStatement::of(sequence, index.summary()));
        let here = here.filter(|here| expected.is_none_or(|expected| expected == here.statement));
        let here = here.ok_or_else(|| self.damaged(&name))?;
        let there = self.stored(&name, SIGNATURE_BYTES_MAX)?;
        let Some(there) = there else {
            return Ok(RemoteCopy::Nothing);
        };
        // Which of two signatures is valid cannot be checked here: one that the same key made of
        // the same segment stays.
        let stays = SignedStatement::decode(&there).is_ok_and(|there| {
            let by = |signed: &SignedStatement| (signed.key_id, signed.key_version);
            there.statement == here.statement && by(&there) == by(&here)
        });
        Ok(if stays {
            RemoteCopy::Same
        } else {
            RemoteCopy::Other
        })
    }

    /// Whether the store returns the same bytes as the file here.
    fn compare_bytes(&self, name: &str, file: &File) -> io::Result<RemoteCopy> {
        let length = file.metadata()?.len();
        let mut at = 0;
        let mut here = Vec::new();
        while at < length {
            let there = match self.store.read(name, at..at + COMPARED_BYTES) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    return Ok(RemoteCopy::Nothing);
                }
                there => there?,
            };
            here.resize(COMPARED_BYTES.min(length - at) as usize, 0);
            file.read_exact_at(&mut here, at)?;
            if there.file_bytes != length || there.bytes != here {
                return Ok(RemoteCopy::Other);
            }
            at += here.len() as u64;
        }
        Ok(RemoteCopy::Same)
    }

    pub(super) fn stored_version(&self, name: &str) -> io::Result<Option<Version>> {
        let length = match self.store.read(name, 0..1) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            first => first?.file_bytes,
        };
        let end = self.store.read(name, length.saturating_sub(4)..length)?;
        let end = end.bytes.first_chunk().copied().unwrap_or_default();
        Ok(Some(Version {
            bytes: length,
            end: u32::from_be_bytes(end),
        }))
    }

    /// A small file of the store.
    fn stored(&self, name: &str, bytes_max: usize) -> io::Result<Option<Vec<u8>>> {
        match self.store.read(name, 0..bytes_max as u64) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            there => Ok(Some(there?.bytes)),
        }
    }

    /// To which segment a side-car in the store belongs; `None` where there is none.
    pub(super) fn stored_id(&self, sequence: u64) -> io::Result<Option<[u8; 16]>> {
        let name = FileKind::SideCar.name(sequence);
        let there = self.stored(&name, SEGMENT_ID.end)?;
        // A file that is no side-car is never replaced.
        Ok(there.map(|there| id_of(&there).unwrap_or_default()))
    }

    /// The segment's id in its file here, or in its side-car.
    pub(super) fn id_in(&self, sequence: u64, kind: FileKind) -> io::Result<Option<[u8; 16]>> {
        match File::open(self.path(kind, sequence)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => Ok(id_of(&read(&file?, SEGMENT_ID.end)?)),
        }
    }

    /// The error for a file here that must not replace the one in the store.
    pub(super) fn damaged(&self, name: &str) -> io::Error {
        let path = self.segments.dir().join(name);
        let message = format!(
            "{} is missing, damaged, or older than what was uploaded: restore it from {}, whose \
             copy is unchanged, or from a copy",
            path.display(),
            self.store
        );
        io::Error::new(io::ErrorKind::InvalidData, message)
    }
}

/// Whether a side-car has each data key that another one has, under no older version of its key.
fn has_all_of(here: &SideCar, there: &SideCar) -> bool {
    let under = |key: &SideCarKey| (key.data_key_id, version_of(key));
    let here: HashMap<_, _> = here.keys.iter().map(under).collect();
    there.keys.iter().all(|key| {
        let here = here.get(&key.data_key_id);
        match (here.copied().flatten(), version_of(key)) {
            (Some((key_here, here)), Some((key, there))) => key_here == key && here >= there,
            (None, Some(_)) => false,
            // What is no wrapped data key there is no loss.
            (_, None) => true,
        }
    })
}

fn id_of(bytes: &[u8]) -> Option<[u8; 16]> {
    bytes.get(SEGMENT_ID)?.first_chunk().copied()
}

/// Reads a file from its beginning, up to so many bytes.
fn read(file: &File, bytes_max: usize) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len().min(bytes_max as u64);
    let mut bytes = vec![0; length as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// The position of the segment's id in a segment and in its side-car (docs/reference/formats.md).
const SEGMENT_ID: std::ops::Range<usize> = 8..24;

/// No signature's file is longer (docs/reference/formats.md).
const SIGNATURE_BYTES_MAX: usize = 1_024;

/// Bytes that are compared at once.
const COMPARED_BYTES: u64 = 4 * 1024 * 1024;
