//! Side-cars by segment: where a reader finds wrapped data keys.

use std::collections::{BTreeMap, HashMap, HashSet};

use common::error::{Error, Result};
use envelope::FormatError;
use envelope::blob::BlobHeader;
use envelope::id::{DataKeyId, KeyVersion};
use envelope::segment::{SIDE_CAR_BYTES_MAX, Series, SideCar, SideCarKey, side_car_name};

use super::deletions::was_deleted;
use super::location::{ArchiveLocation, is_unanswered, malformed};
use super::object::ObjectInfo;

/// The side-car of one segment of each series, read again when a key is missing in it: the gateway
/// adds every new data key.
#[derive(Debug)]
pub(super) struct SideCars {
    files: ArchiveLocation,
    salvages: bool,
    current: BTreeMap<Series, Loaded>,
    /// The segment that was found last to be deleted.
    deleted: Option<u64>,
}

/// What was read of one side-car.
#[derive(Debug, Default)]
struct Loaded {
    sequence: u64,
    /// In the order of first use.
    keys: Vec<SideCarKey>,
    positions: HashMap<DataKeyId, usize>,
    /// Why keys may be missing.
    damage: Option<Error>,
    /// Keys for which it was read in vain. A key is written before the entries that need it, so
    /// another read would not find them either.
    absent: HashSet<DataKeyId>,
}

/// The result of decoding a side-car.
enum Decoded {
    Intact(SideCar),
    /// With the keys that still parse.
    Damaged(FormatError, Vec<SideCarKey>),
}

impl SideCars {
    /// Uses no key of a damaged side-car, so that the damage is reported.
    pub(super) fn strict(files: &ArchiveLocation) -> Self {
        Self {
            files: files.clone(),
            salvages: false,
            current: BTreeMap::new(),
            deleted: None,
        }
    }

    /// Uses the keys of a damaged side-car that still parse. The KMS authenticates each.
    pub(super) fn salvaging(files: &ArchiveLocation) -> Self {
        Self {
            salvages: true,
            ..Self::strict(files)
        }
    }

    /// Whether what is missing of a segment is so because the gateway has just deleted it.
    pub(super) fn are_deleted(&mut self, sequence: u64) -> bool {
        if self.deleted != Some(sequence) && matches!(was_deleted(&self.files, sequence), Ok(true))
        {
            self.deleted = Some(sequence);
        }
        self.deleted == Some(sequence)
    }

    /// Makes the next search read its side-car again.
    pub(super) fn forget(&mut self) {
        self.current.clear();
    }

    /// Which version of its key wraps an object's data key.
    pub(super) fn key_version(&mut self, info: &ObjectInfo) -> Result<Option<KeyVersion>> {
        let key = self.find(info.position.sequence, &info.data_key_id)?;
        let header = key.and_then(|key| BlobHeader::parse(&key.wrapped).ok());
        Ok(header.map(|header| header.key_version))
    }

    /// Finds a data key beside a segment.
    pub(super) fn find(&mut self, sequence: u64, id: &DataKeyId) -> Result<Option<&SideCarKey>> {
        Ok(self.keys_from(sequence, id)?.first())
    }

    /// A data key and all that follow it in its side-car; none if that lacks it.
    pub(super) fn keys_from(&mut self, sequence: u64, id: &DataKeyId) -> Result<&[SideCarKey]> {
        let loaded = self.current.entry(Series::of(sequence)).or_default();
        if loaded.sequence != sequence {
            *loaded = Loaded {
                sequence,
                ..Loaded::default()
            };
        }
        if !loaded.positions.contains_key(id) && !loaded.absent.contains(id) {
            loaded.read(&self.files, self.salvages)?;
        }

        if let Some(&position) = loaded.positions.get(id) {
            return Ok(&loaded.keys[position..]);
        }
        loaded.absent.insert(*id);
        match &loaded.damage {
            Some(damage) => Err(damage.reworded(damage.message())),
            None => Ok(&[]),
        }
    }
}

impl Loaded {
    /// Fails only if a store does not answer.
    fn read(&mut self, files: &ArchiveLocation, salvages: bool) -> Result<()> {
        let name = side_car_name(self.sequence);
        match decode(|| files.read(&name, SIDE_CAR_BYTES_MAX)) {
            Ok(Decoded::Intact(side_car)) => {
                self.damage = None;
                self.keys = side_car.keys;
            }
            Ok(Decoded::Damaged(error, salvaged)) => {
                self.damage = Some(malformed(&files.path(&name), error));
                if salvages {
                    self.keys = salvaged;
                }
            }
            Err(error) if is_unanswered(&error) => return Err(error),
            Err(error) => self.damage = Some(error),
        }

        let ids = self.keys.iter().map(|key| key.data_key_id);
        self.positions = ids.zip(0..).collect();
        Ok(())
    }
}

/// Decodes what `read` returns. A side-car of version 2 grows in place, so a read that races with
/// the gateway looks like damage, and is repeated.
fn decode<E>(mut read: impl FnMut() -> Result<Vec<u8>, E>) -> Result<Decoded, E> {
    let mut rereads = 0;
    loop {
        let bytes = read()?;
        let error = match SideCar::decode(&bytes) {
            Ok(side_car) => return Ok(Decoded::Intact(side_car)),
            Err(error) => error,
        };

        match SideCar::salvage(&bytes) {
            Some(_) if rereads < REREADS_MAX => rereads += 1,
            Some(salvaged) => return Ok(Decoded::Damaged(error, salvaged.keys)),
            None => return Ok(Decoded::Damaged(error, Vec::new())),
        }
    }
}

/// Reads the side-car at `path`; `None` where it is missing or damaged.
///
/// # Errors
/// What the file system answers.
#[cfg(feature = "writer")]
pub(crate) fn read_side_car(path: &std::path::Path) -> std::io::Result<Option<SideCar>> {
    use std::io::ErrorKind::{FileTooLarge, NotFound};
    use std::io::{self, Read};

    let read = || -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut file = std::fs::File::open(path)?.take(SIDE_CAR_BYTES_MAX as u64 + 1);
        if file.read_to_end(&mut bytes)? > SIDE_CAR_BYTES_MAX {
            return Err(FileTooLarge.into());
        }
        Ok(bytes)
    };

    match decode(read) {
        Ok(Decoded::Intact(side_car)) => Ok(Some(side_car)),
        Ok(Decoded::Damaged(..)) => Ok(None),
        Err(error) if [NotFound, FileTooLarge].contains(&error.kind()) => Ok(None),
        Err(error) => Err(error),
    }
}

/// How often a side-car that may be growing is read again before it counts as damaged.
const REREADS_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use envelope::id::SegmentId;
    use envelope::segment::SideCarAppender;

    use super::*;

    #[test]
    fn a_read_that_races_with_an_append_is_repeated() {
        let (_, whole) = SideCarAppender::new(&SideCar {
            segment_id: SegmentId::random(),
            keys: Vec::new(),
        });
        // The count is ahead of the keys.
        let mut raced = whole.clone();
        raced[27] = 1;

        let is_intact_after = |races: usize| {
            let mut reads = std::iter::repeat_n(raced.clone(), races).chain([whole.clone()]);
            matches!(decode(|| reads.next().ok_or(())), Ok(Decoded::Intact(_)))
        };
        assert!(is_intact_after(REREADS_MAX));
        assert!(!is_intact_after(REREADS_MAX + 1));
    }
}
