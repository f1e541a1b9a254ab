//! The files of backups in one folder, by their headers and names alone.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use common::generation::Generation;
use common::time::parse_rfc3339;

use super::fork::Branch;
use super::names::{FULL, MARK, OVERLAP, parse_increment_name};
use super::read::FileReader;
use super::{BackupError, Header};

#[derive(Debug)]
pub(super) struct Folder {
    full: Vec<(PathBuf, Header)>,
    /// With the id of their backup, by index.
    pub(super) increments: Vec<(u64, String, PathBuf)>,
    /// The names of the files that restores, and the clusters that ran on after them, have left.
    pub(super) marks: Vec<String>,
}

impl Folder {
    pub(super) fn read(dir: &Path) -> Result<Self, BackupError> {
        let mut full = Vec::new();
        let mut increments = Vec::new();
        let mut marks = Vec::new();
        for entry in std::fs::read_dir(dir)? {
            let path = entry?.path();
            let name = path
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default();
            if let Some((id, index)) = parse_increment_name(name) {
                increments.push((index, id.to_owned(), path));
            } else if name.starts_with(MARK) || name.starts_with(OVERLAP) {
                marks.push(name.to_owned());
            } else if name.ends_with(FULL)
                && let Ok(file) = reader(&path)
            {
                full.push((path, file.header));
            }
        }
        increments.sort();
        Ok(Self {
            full,
            increments,
            marks,
        })
    }

    /// The full backups, without those that were saved from a practice cluster.
    pub(super) fn real_backups(&self) -> impl Iterator<Item = (&Path, &Header)> {
        let all = self.full.iter().map(|(path, header)| (&**path, header));
        all.filter(|(_, header)| header.generation() != Generation::PRACTICE)
    }

    /// The file of the backup with the highest index, of `generation` if one is given.
    pub(super) fn newest_backup(
        &self,
        dir: &Path,
        generation: Option<Generation>,
    ) -> Result<PathBuf, BackupError> {
        let (_, first) = self.full.first().ok_or(BackupError::NotABackup)?;
        let is_other_cluster = |(_, it): &(PathBuf, Header)| it.cluster_id != first.cluster_id;
        if self.full.iter().any(is_other_cluster) {
            return Err(BackupError::Ambiguous(dir.to_owned()));
        }

        let all = self.full.iter();
        let chosen =
            all.filter(|(_, header)| generation.is_none_or(|it| it == header.generation()));
        let newest = chosen.max_by_key(|(path, header)| {
            let is_real = header.generation() != Generation::PRACTICE;
            (is_real, self.end(path, header).0)
        });
        match newest {
            Some((path, _)) => Ok(path.clone()),
            None => Err(BackupError::NoSuchGeneration(
                generation.unwrap_or_default(),
            )),
        }
    }

    /// The highest index that a backup has files for, and that file.
    pub(super) fn end<'a>(&'a self, path: &'a Path, header: &Header) -> (u64, &'a Path) {
        let last = self.increments.iter().rfind(|it| it.1 == header.backup_id);
        last.map_or((header.index, path), |(index, _, path)| (*index, path))
    }

    /// Sums up these backups and their increments by generation, the earliest first.
    pub(super) fn branches<'a>(
        &self,
        backups: impl Iterator<Item = (&'a Path, &'a Header)>,
    ) -> Vec<Branch> {
        let mut branches = BTreeMap::new();
        for (_, header) in backups {
            let first = header.point();
            let last = self.last_increment(header).map_or(first, |it| it.point());

            let entry = branches.entry(header.generation());
            let branch = entry.or_insert_with(|| Branch::at(first));
            branch.include(first);
            branch.include(last);
        }
        branches.into_values().collect()
    }

    /// The last one whose header can be read.
    pub(super) fn last_increment(&self, full: &Header) -> Option<Header> {
        let newest_first = self.increments.iter().rev();
        let mut own = newest_first.filter(|(_, id, _)| *id == full.backup_id);
        own.find_map(|(_, _, path)| Some(reader(path).ok()?.header))
    }
}

pub(super) fn reader(path: &Path) -> Result<FileReader<File>, BackupError> {
    FileReader::begin(File::open(path)?)
}

/// When a restore left this mark. That of a release before 0.5.0 is empty, and has only its date.
pub(super) fn marked_ms(mark: &Path) -> Option<u64> {
    let text = std::fs::read_to_string(mark).ok()?;
    parse_rfc3339(&text).or_else(|| {
        let modified = mark.metadata().ok()?.modified().ok()?;
        modified
            .duration_since(UNIX_EPOCH)
            .ok()?
            .as_millis()
            .try_into()
            .ok()
    })
}
