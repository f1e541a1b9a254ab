//! Side-cars by segment: where a reader finds wrapped data keys.

use std::collections::HashMap;

use common::error::Result;
use envelope::id::DataKeyId;
use envelope::segment::{SIDE_CAR_BYTES_MAX, SideCar, SideCarKey, side_car_name};

use super::deletions::was_deleted;
use super::location::{ArchiveLocation, malformed};

/// The side-car of one segment after the other, read again when a key is missing in it: the
/// gateway replaces it for every new data key.
#[derive(Debug)]
pub(super) struct SideCars {
    files: ArchiveLocation,
    current: Option<(u64, HashMap<DataKeyId, SideCarKey>)>,
    /// The segment that was found last to be deleted.
    deleted: Option<u64>,
}

impl SideCars {
    pub(super) fn new(files: &ArchiveLocation) -> Self {
        Self {
            files: files.clone(),
            current: None,
            deleted: None,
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

    /// Makes the next search read the side-car again.
    pub(super) fn forget(&mut self) {
        self.current = None;
    }

    /// Finds a data key beside a segment.
    pub(super) fn find(&mut self, sequence: u64, id: &DataKeyId) -> Result<Option<&SideCarKey>> {
        let known = self
            .current
            .as_ref()
            .is_some_and(|(of, keys)| *of == sequence && keys.contains_key(id));
        if !known {
            let keys = side_car_of(&self.files, sequence)?.keys.into_iter();
            let by_id = keys.map(|key| (key.data_key_id, key)).collect();
            self.current = Some((sequence, by_id));
        }
        Ok(self.current.as_ref().and_then(|(_, keys)| keys.get(id)))
    }
}

fn side_car_of(files: &ArchiveLocation, sequence: u64) -> Result<SideCar> {
    let name = side_car_name(sequence);
    let bytes = files.read(&name, SIDE_CAR_BYTES_MAX)?;
    SideCar::decode(&bytes).map_err(|error| malformed(&files.path(&name), error))
}

/// Reads the side-car at `path`; `None` where it is missing or damaged.
///
/// # Errors
/// What the file system answers.
#[cfg(feature = "writer")]
pub(crate) fn read_side_car(path: &std::path::Path) -> std::io::Result<Option<SideCar>> {
    use std::io::{self, Read};

    let file = match std::fs::File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let mut bytes = Vec::new();
    file.take(SIDE_CAR_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    let fits = bytes.len() <= SIDE_CAR_BYTES_MAX;
    Ok(SideCar::decode(&bytes).ok().filter(|_| fits))
}
