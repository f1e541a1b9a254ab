//! What the key index remembers of a closed side-car, to notice that somebody else has changed it.
//! Writing over a file does not change its folder, so each file is checked by itself.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, io};

use common::known_store::unless_absent;
use envelope::segment::SideCar;

use super::counts::version_of;
use crate::reader::read_side_car;

/// Two hashes, since an archive has very many side-cars. They never leave the process.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fingerprint {
    /// Of the key versions that were counted.
    versions: u64,
    /// Of the metadata of a file that had those versions, if that shows the next change.
    stamp: Option<u64>,
}

impl Fingerprint {
    /// The fingerprint of a side-car that is read again at its first check.
    pub(super) fn of(side_car: &SideCar) -> Self {
        let versions: Vec<_> = side_car.keys.iter().map(version_of).collect();
        Self {
            versions: hash(&versions),
            stamp: None,
        }
    }

    /// Reads a side-car; `None` where it is missing or damaged. After a change that was not before
    /// `long_ago`, the next one may bear the same time.
    pub(super) fn read(path: &Path, long_ago: SystemTime) -> io::Result<Option<(SideCar, Self)>> {
        // The stamp comes first, so that a change during the read is noticed at the next check.
        let stamp = stamp(path, long_ago)?;
        let Some(side_car) = read_side_car(path)? else {
            return Ok(None);
        };

        let fingerprint = Self {
            stamp,
            ..Self::of(&side_car)
        };
        Ok(Some((side_car, fingerprint)))
    }

    /// Whether this side-car has the key versions that were counted.
    pub(super) fn matches(&self, side_car: &SideCar) -> bool {
        self.versions == Self::of(side_car).versions
    }

    /// Returns whether the file still has the key versions that were counted. It is read only if
    /// its metadata does not prove that.
    pub(super) fn confirm(&mut self, path: &Path, long_ago: SystemTime) -> io::Result<bool> {
        if self.stamp.is_some() && self.stamp == stamp(path, long_ago)? {
            return Ok(true);
        }
        let Some((_, present)) = Self::read(path, long_ago)? else {
            return Ok(false);
        };

        let is_same = present.versions == self.versions;
        if is_same {
            self.stamp = present.stamp;
        }
        Ok(is_same)
    }
}

/// Uses the time of the inode's last change, which `cp -p` and `rsync` cannot set back.
fn stamp(path: &Path, long_ago: SystemTime) -> io::Result<Option<u64>> {
    let Some(file) = unless_absent(fs::metadata(path))? else {
        return Ok(None);
    };

    let changed = UNIX_EPOCH + Duration::from_secs(u64::try_from(file.ctime()).unwrap_or(0));
    let facts = (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
    Ok((changed < long_ago).then(|| hash(&facts)))
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
