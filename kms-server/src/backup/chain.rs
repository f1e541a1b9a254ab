//! A full backup with the increments next to it, and the names of both in a target.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::generation::Generation;

use super::read::FileReader;
use super::{BackupError, Contents, Entry, Header, Inspected, Target, TargetSettings, Verified};
use crate::ca::Authority;
use crate::seal::{RootKey, SealSecret, SealSettings};
use crate::state::{BackupId, BackupRecord, Index};

/// A backup on a disk, of which every file that counts is whole and signed.
#[derive(Debug)]
pub struct Backup {
    /// Its full backup's file.
    pub path: PathBuf,
    pub full: Inspected,
    /// The increments that follow it without a gap, in order.
    pub increments: Vec<(PathBuf, Inspected)>,
    /// The first increment beyond those, which is damaged or follows a missing one.
    pub unusable: Option<PathBuf>,
    folder: Folder,
}

/// The files of backups in one folder, by their headers and names alone.
#[derive(Debug)]
struct Folder {
    full: Vec<(PathBuf, Header)>,
    /// With the id of their backup, by index.
    increments: Vec<(u64, String, PathBuf)>,
    /// The names of the files that restores have left.
    marks: Vec<String>,
}

impl Backup {
    /// Reads a backup without a key: the one in a file, or the newest in a folder.
    ///
    /// # Errors
    /// It is none, is cut off or changed, or a newer version wrote it.
    pub fn inspect(path: &Path) -> Result<Self, BackupError> {
        let (folder, path) = if path.is_dir() {
            let folder = Folder::read(path)?;
            let newest = folder.newest_backup(path)?;
            (folder, newest)
        } else {
            let parent = path
                .parent()
                .filter(|parent| !parent.as_os_str().is_empty());
            (
                Folder::read(parent.unwrap_or(Path::new(".")))?,
                path.to_owned(),
            )
        };
        let full = reader(&path)?.inspect()?;
        if full.header.follows.is_some() {
            return Err(BackupError::Increment);
        }
        let mut backup = Self {
            path,
            full,
            increments: Vec::new(),
            unusable: None,
            folder,
        };
        backup.add_increments();
        Ok(backup)
    }

    #[must_use]
    pub fn last(&self) -> &Header {
        let last = self.increments.last();
        last.map_or(&self.full.header, |(_, increment)| &increment.header)
    }

    /// The highest index of its cluster in the same folder, and the file that has it; none if this
    /// backup reaches that index.
    #[must_use]
    pub fn newer(&self) -> Option<(u64, &Path)> {
        let of_cluster = self
            .others()
            .map(|(path, header)| self.folder.end(path, header));
        let own = self.folder.end(&self.path, &self.full.header);
        let newest = of_cluster.chain([own]).max();
        newest.filter(|(index, _)| *index > self.last().index)
    }

    /// The generation of a restore: after every one that the folder has a backup or a mark of.
    #[must_use]
    pub fn next_generation(&self) -> Generation {
        let newest = self.newer().map_or(self.last().index, |(index, _)| index);
        let prefix = self.mark_prefix();
        let marks = self.folder.marks.iter();
        let marked = marks.filter_map(|name| name.strip_prefix(&prefix)?.parse().ok());
        marked
            .map(Generation::new)
            .fold(Generation::of_index(newest), Generation::max)
            .next()
    }

    /// Leaves an empty file next to it, so that a second restore gets another generation: gateways
    /// could not distinguish two of the same number.
    pub(crate) fn mark_restored(&self, generation: Generation) -> io::Result<()> {
        let name = format!("{}{generation}", self.mark_prefix());
        sys::file::write_atomic(&self.path.with_file_name(name), &[], 0o644)
    }

    /// The secret of one of its seals that these settings open.
    ///
    /// # Errors
    /// They open none.
    pub fn secret(&self, settings: &SealSettings) -> Result<SealSecret, BackupError> {
        let seals = self.full.header.seal_records()?.into_iter();
        let seals: Vec<_> = seals.map(|seal| (seal.name, seal.kind)).collect();
        settings.wait_for_secret(&seals).map_err(BackupError::Seal)
    }

    /// Decrypts every file, and opens sample keys. It installs nothing.
    ///
    /// # Errors
    /// The seal is none of its seals, an increment is missing, or something does not open.
    pub fn verify(&self, secret: &SealSecret) -> Result<Verified, BackupError> {
        let verified = self.open(secret, drop)?.verified;
        match self.unusable.clone() {
            None => Ok(verified),
            Some(increment) => Err(BackupError::Gap {
                reaches: self.last().index,
                increment,
            }),
        }
    }

    /// As [`Self::verify`] up to a gap, and returns the state at its last index.
    pub(crate) fn load(&self, secret: &SealSecret) -> Result<(Opened, Index), BackupError> {
        let mut writes = Vec::new();
        let opened = self.open(secret, |entry| {
            if let Entry::Record(id, record) = entry {
                writes.push((id, record));
            }
        })?;
        Ok((opened, Index::of_writes(writes)))
    }

    /// Passes every entry to `visit` in order.
    fn open(
        &self,
        secret: &SealSecret,
        mut visit: impl FnMut(Entry),
    ) -> Result<Opened, BackupError> {
        let header = &self.full.header;
        let root = RootKey::unwrap(header.cluster()?, &header.seal_records()?, secret);
        let root = Arc::new(root.map_err(BackupError::Seal)?);
        let mut contents = Contents::default();
        let increments = self.increments.iter().map(|(path, it)| (path, it));
        for (path, inspected) in [(&self.path, &self.full)].into_iter().chain(increments) {
            let found = reader(path)?.open(&root, |entry| {
                contents.add(&entry);
                visit(entry);
            })?;
            if found.manifest != inspected.manifest {
                return Err(BackupError::Damaged("it was replaced while it was read"));
            }
        }
        let (authority, verified) = contents.verify(Arc::clone(&root), header)?;
        Ok(Opened {
            root,
            authority,
            erase_keys: contents.erase_keys,
            verified,
        })
    }

    /// Entries for the list of backups: of the others of its cluster in the folder, then its own.
    pub(crate) fn records(&self, verified_ms: u64) -> Result<Vec<BackupRecord>, BackupError> {
        let others = self.others().filter_map(|(path, header)| {
            let bytes = std::fs::metadata(path).ok()?.len();
            Some(BackupRecord {
                bytes,
                ..record_of(header, path).ok()?
            })
        });
        let own = BackupRecord {
            through: self.last().point(),
            increments: u32::try_from(self.increments.len()).unwrap_or(u32::MAX),
            bytes: self.full.bytes,
            verified_ms,
            ..record_of(&self.full.header, &self.path)?
        };
        Ok(others.chain([own]).collect())
    }

    fn mark_prefix(&self) -> String {
        mark_prefix(&self.full.header.cluster_id)
    }

    fn others(&self) -> impl Iterator<Item = &(PathBuf, Header)> {
        let own = &self.full.header;
        let all = self.folder.full.iter();
        all.filter(|(_, it)| it.cluster_id == own.cluster_id && it.backup_id != own.backup_id)
    }

    /// Two leaders may have written increments that overlap; each has all changes of its range.
    fn add_increments(&mut self) {
        let own = &self.full.header;
        let mut reaches = own.index;
        for (index, _, path) in self
            .folder
            .increments
            .iter()
            .filter(|it| it.1 == own.backup_id)
        {
            let increment = reader(path)
                .and_then(FileReader::inspect)
                .ok()
                .filter(|increment| {
                    let header = &increment.header;
                    (&header.backup_id, &header.authority, header.index)
                        == (&own.backup_id, &own.authority, *index)
                        && header.follows.is_some_and(|follows| follows <= reaches)
                });
            match increment {
                Some(increment) => {
                    (reaches, self.unusable) = (*index, None);
                    self.increments.push((path.clone(), increment));
                }
                None => drop(self.unusable.get_or_insert_with(|| path.clone())),
            }
        }
    }
}

/// What a restore needs beside the records.
pub(crate) struct Opened {
    pub(crate) root: Arc<RootKey>,
    pub(crate) authority: Authority,
    pub(crate) erase_keys: Vec<(u32, Vec<u8>)>,
    verified: Verified,
}

impl Folder {
    fn read(dir: &Path) -> Result<Self, BackupError> {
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
            } else if name.starts_with(MARK) {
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

    fn newest_backup(&self, dir: &Path) -> Result<PathBuf, BackupError> {
        let newest = self
            .full
            .iter()
            .max_by_key(|(path, header)| self.end(path, header).0);
        let (path, header) = newest.ok_or(BackupError::NotABackup)?;
        if self
            .full
            .iter()
            .all(|(_, it)| it.cluster_id == header.cluster_id)
        {
            Ok(path.clone())
        } else {
            Err(BackupError::Ambiguous(dir.to_owned()))
        }
    }

    /// The highest index that a backup has files for, and that file.
    fn end<'a>(&'a self, path: &'a Path, header: &Header) -> (u64, &'a Path) {
        let last = self.increments.iter().rfind(|it| it.1 == header.backup_id);
        last.map_or((header.index, path), |(index, _, path)| (*index, path))
    }
}

/// Copies the backups and increments of a target that the folder `out` lacks; returns their names.
pub fn download(target: &TargetSettings, out: &Path) -> Result<Vec<String>, BackupError> {
    sys::file::create_dirs(out, 0o700)?;
    let from = Target::open(target)?;
    let to = Target::open(&TargetSettings::Folder(out.to_owned()))?;
    let mut names = from.names()?;
    names.retain(|name| name.ends_with(FULL) || name.ends_with(INCREMENT));
    names.retain(|name| !out.join(name).exists());
    for name in &names {
        let mut copy = to.create(name)?;
        io::copy(&mut from.read(name)?, &mut copy)?;
        copy.finish()?;
    }
    Ok(names)
}

/// The files that a store only hides, behind delete markers, and that are newer than its newest
/// visible full backup. In a large bucket some may be missed.
pub fn hidden_files(target: &TargetSettings) -> Result<BTreeSet<String>, BackupError> {
    let target = Target::open(target)?;
    let visible = target.names()?;
    let newest = visible.iter().rev().find_map(|it| it.strip_suffix(FULL));
    let mut names = BTreeSet::new();
    for prefix in newest.into_iter().chain(["ward-"]) {
        names.extend(target.versioned_names(prefix)?);
    }
    names.retain(|name| name.ends_with(FULL) || name.ends_with(INCREMENT));
    names.retain(|name| Some(name.as_str()) > newest && visible.binary_search(name).is_err());
    Ok(names)
}

/// Deletes a scheduled backup from a target: its increments, newest first, then its file.
pub(crate) fn remove(target: &Target, name: &str) -> io::Result<()> {
    let prefix = format!("{name}.");
    let is_increment = |file: &str| file.starts_with(&prefix) && file.ends_with(INCREMENT);
    let files = target.names()?;
    let full = full_name(name);
    let files = files.iter().rev().map(String::as_str);
    target.remove_all(files.filter(|it| is_increment(it)).chain([full.as_str()]))?;
    target.remove_hidden(&prefix, is_increment)
}

/// `ward-20261224T031500Z-ID`; in an accepted target `ward-20261224T031500Z-tEPOCH-ID`.
pub(crate) fn scheduled_name(id: &BackupId, now_ms: u64, epoch: u64) -> String {
    let time = common::time::in_utc(now_ms, "%Y%m%dT%H%M%SZ");
    let id = hex::encode(id);
    match epoch {
        0 => format!("ward-{time}-{id}"),
        _ => format!("ward-{time}-t{epoch}-{id}"),
    }
}

/// The epoch of the target to which a scheduled backup was written.
pub(crate) fn epoch_in_name(name: &str) -> u64 {
    let epoch = |part: &str| part.strip_prefix('t')?.parse().ok();
    name.split('-').find_map(epoch).unwrap_or(0)
}

pub(crate) fn full_name(name: &str) -> String {
    format!("{name}{FULL}")
}

pub(crate) fn increment_name(name: &str, index: u64) -> String {
    format!("{name}.{index:016}{INCREMENT}")
}

/// The name of the file that a restore leaves, without the generation at its end.
pub(super) fn mark_prefix(cluster_id: &str) -> String {
    format!("{MARK}{cluster_id}-generation-")
}

/// A backup that was saved without a quorum has no location; it gets the one where it was found.
fn record_of(header: &Header, path: &Path) -> Result<BackupRecord, BackupError> {
    let mut record = header.to_record()?;
    if record.location.is_empty() {
        record.location = std::path::absolute(path)?.display().to_string();
    }
    Ok(record)
}

/// The id of the backup, and the index.
fn parse_increment_name(name: &str) -> Option<(&str, u64)> {
    let (name, index) = name.strip_suffix(INCREMENT)?.rsplit_once('.')?;
    Some((name.rsplit_once('-')?.1, index.parse().ok()?))
}

fn reader(path: &Path) -> Result<FileReader<File>, BackupError> {
    FileReader::begin(File::open(path)?)
}

pub(super) const FULL: &str = ".wbk";
pub(super) const INCREMENT: &str = ".wbi";
const MARK: &str = "restored-";
