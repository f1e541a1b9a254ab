//! What a scan remembers of a followed folder: a few bytes for each file, since a clone of the CVE
//! list has hundreds of thousands.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::time::Duration;

use advisories::Makers;

use super::folder::FolderFile;
use super::limits::{SCAN_INTERVAL, scan_pause};

/// The files of one scan.
#[derive(Default)]
pub(crate) struct Scan {
    /// By the hash of its name: the hash of a file's version, and what became of that version.
    files: HashMap<u64, (u64, FileState)>,
    /// No record that is left out names one of these.
    pub(crate) makers: Arc<Makers>,
    /// How many files are named as CVE records are.
    pub(crate) record_files: u64,
    has_new_maker: bool,
    is_first: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileState {
    /// It may still be being written.
    Changed,
    /// It is to be read.
    Due,
    Read,
    /// It is a CVE record of another maker.
    LeftOut,
}

impl Scan {
    /// Begins the scan that follows `former`.
    pub(crate) fn after(former: &Self, makers: Arc<Makers>) -> Self {
        Self {
            files: HashMap::with_capacity(former.files.len()),
            has_new_maker: former.lacks_any(&makers),
            is_first: former.is_empty(),
            record_files: 0,
            makers,
        }
    }

    /// The state in which this scan finds a file.
    pub(crate) fn state_of(&self, file: &FolderFile, former: &Self) -> FileState {
        let known = former.files.get(&hash(&file.name));
        match known.filter(|(version, _)| *version == hash(file.version)) {
            None => FileState::Changed,
            Some((_, FileState::Changed)) => FileState::Due,
            Some((_, FileState::LeftOut)) if self.has_new_maker => FileState::Due,
            Some((_, state)) => *state,
        }
    }

    pub(crate) fn insert(&mut self, file: &FolderFile, state: FileState) {
        self.files
            .insert(hash(&file.name), (hash(file.version), state));
        self.record_files += u64::from(file.has_name_of_record());
    }

    /// Whether the folder has this file, and it is not left out.
    pub(crate) fn is_selected(&self, name: &str) -> bool {
        let known = self.files.get(&hash(name));
        known.is_some_and(|(_, state)| *state != FileState::LeftOut)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    pub(crate) fn count(&self, state: FileState) -> u64 {
        self.files.values().filter(|(_, own)| *own == state).count() as u64
    }

    /// Whether all files were read, except those that have just changed.
    pub(crate) fn is_complete(&self) -> bool {
        !self.is_first && self.count(FileState::Due) == 0
    }

    /// Whether it has not searched for one of these makers.
    pub(crate) fn lacks_any(&self, makers: &Makers) -> bool {
        !makers.names().is_subset(self.makers.names())
    }

    /// The time until the next scan.
    pub(crate) fn pause(&self) -> Duration {
        if self.is_complete() && self.count(FileState::Changed) == 0 {
            scan_pause(self.record_files)
        } else {
            SCAN_INTERVAL
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_record_is_read_again_only_after_a_change_or_for_a_new_maker() {
        let mut file = FolderFile::single(Path::new("CVE-2024-0001.json"));
        let mut former = Scan::default();
        for (makers, size, found, left) in [
            ("Norvane", 1, FileState::Changed, FileState::Changed),
            ("Norvane", 1, FileState::Due, FileState::LeftOut),
            ("NORVANE", 1, FileState::LeftOut, FileState::LeftOut),
            ("Norvane Tessel", 1, FileState::Due, FileState::Due),
            ("Norvane Tessel", 1, FileState::Due, FileState::Read),
            ("Orbis", 1, FileState::Read, FileState::Read),
            ("Orbis", 2, FileState::Changed, FileState::Changed),
        ] {
            file.version.1 = size;
            let mut scan = Scan::after(&former, Arc::new(Makers::new(makers.split(' '))));
            assert_eq!(scan.state_of(&file, &former), found, "{makers}");
            scan.insert(&file, left);
            assert_eq!(scan.is_selected(&file.name), left != FileState::LeftOut);
            former = scan;
        }
    }
}
