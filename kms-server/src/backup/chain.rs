//! A full backup with the increments next to it, and the copies of both in a target.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::generation::Generation;
use common::time::rfc3339_or_unknown;

use super::folder::{Folder, marked_ms, reader};
use super::fork::{Branch, Fork};
use super::names::{FULL, INCREMENT, OVERLAP, OverlapMark, full_name, mark_prefix};
use super::read::FileReader;
use super::rollback::Progress;
use super::{BackupError, Contents, Entry, Header, Inspected, Target, TargetSettings, Verified};
use crate::ca::Authority;
use crate::seal::{RootKey, SealSecret, SealSettings};
use crate::state::{BackupRecord, Index};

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
    selection: Selection,
}

/// How a backup was named, which shows what its reader has decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Selection {
    NewestInFolder,
    File,
    /// With its generation, so that those of other generations do not count as newer.
    Generation,
}

impl Backup {
    /// Reads a backup without a key: the one in a file, or the newest in a folder.
    ///
    /// # Errors
    /// It is none, is cut off or changed, or a newer version wrote it.
    pub fn inspect(path: &Path) -> Result<Self, BackupError> {
        Self::inspect_in(path, None)
    }

    /// As [`Self::inspect`], among the backups of `generation` if one is given.
    ///
    /// # Errors
    /// The same, or `path` has no backup of that generation.
    pub fn inspect_in(path: &Path, generation: Option<Generation>) -> Result<Self, BackupError> {
        let selection = match generation {
            Some(_) => Selection::Generation,
            None if path.is_dir() => Selection::NewestInFolder,
            None => Selection::File,
        };
        let (folder, path) = if path.is_dir() {
            let folder = Folder::read(path)?;
            let newest = folder.newest_backup(path, generation)?;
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
        if let Some(missing) = generation.filter(|it| *it != full.header.generation()) {
            return Err(BackupError::NoSuchGeneration(missing));
        }

        let mut backup = Self {
            path,
            full,
            increments: Vec::new(),
            unusable: None,
            folder,
            selection,
        };
        backup.add_increments();
        Ok(backup)
    }

    #[must_use]
    pub fn last(&self) -> &Header {
        let last = self.increments.last();
        last.map_or(&self.full.header, |(_, increment)| &increment.header)
    }

    /// What each generation of its cluster has written to its folder, the earliest first.
    #[must_use]
    pub fn branches(&self) -> Vec<Branch> {
        let mut branches = self.folder.branches(self.others().chain([self.own()]));
        let overlaps = self.overlaps();
        for branch in &mut branches {
            branch.include_overlaps(&overlaps);
            branch.restored_ms = marked_ms(&self.mark(branch.generation()));
        }
        branches
    }

    /// The branches of a fork in its folder, the earliest first.
    #[must_use]
    pub fn fork(&self) -> Option<Fork> {
        Fork::among(self.branches(), sys::clock::wall_ms())
    }

    /// Whether a restore of it loses nothing that its folder has, or only what was accepted.
    ///
    /// # Errors
    /// The folder has a fork and no branch was chosen, or it has a newer backup.
    pub fn check_restorable(&self, allow_older: bool) -> Result<(), BackupError> {
        // With a folder, `allow_older` accepts missing increments, and chooses no branch.
        let is_chosen = match self.selection {
            Selection::NewestInFolder => false,
            Selection::File => allow_older,
            Selection::Generation => true,
        };
        if let Some(fork) = self.fork().filter(|_| !is_chosen) {
            return Err(BackupError::Forked(fork));
        }

        let is_practice = self.last().generation() == Generation::PRACTICE;
        if is_practice && self.selection != Selection::Generation {
            return Err(BackupError::OfPractice);
        }

        match self.newer().filter(|_| !allow_older) {
            None => Ok(()),
            Some((known, newer)) => Err(BackupError::Older {
                reaches: self.last().index,
                known,
                newer: newer.to_owned(),
            }),
        }
    }

    /// Refuses a backup that was saved after its nodes were put back, beside the files of the time
    /// that they lost, unless it was chosen by name. Returns whether it is such a one.
    pub(crate) fn check_history(
        &self,
        state: &Index,
        allow_older: bool,
    ) -> Result<bool, BackupError> {
        let Some(other) = self.of_lost_time(state) else {
            return Ok(false);
        };
        if allow_older && self.selection == Selection::File {
            return Ok(true);
        }

        Err(BackupError::RolledBack {
            chosen: self.path.clone(),
            other: other.to_owned(),
        })
    }

    /// The newest backup with changes that `state` lacks, although its index is not higher.
    fn of_lost_time(&self, state: &Index) -> Option<&Path> {
        let own = self.last();
        let is_lost = |(_, full): &(&Path, &Header)| {
            let increment = self.folder.last_increment(full);
            let last = increment.as_ref().unwrap_or(full);

            // The same state precedes its own announcement.
            let is_same = (last.index, last.changes) == (own.index, own.changes);
            let seems_older = last.generation() == own.generation() && last.index <= own.index;
            seems_older && !is_same && Progress::of(last).is_ahead_of(state)
        };

        let lost = self.others().filter(is_lost);
        let newest = lost.max_by_key(|(path, header)| self.folder.end(path, header).0);
        newest.map(|(path, _)| path)
    }

    /// The highest index of its cluster in the same folder, and the file that has it; none if this
    /// backup reaches that index.
    fn newer(&self) -> Option<(u64, &Path)> {
        let counts = |(_, header): &(&Path, &Header)| {
            self.selection != Selection::Generation
                || header.generation() == self.last().generation()
        };
        let all = self.others().chain([self.own()]).filter(counts);
        let newest = all
            .map(|(path, header)| self.folder.end(path, header))
            .max();
        newest.filter(|(index, _)| *index > self.last().index)
    }

    /// The generation of a real restore: at least `lowest`, and after every one that the folder has
    /// a backup or a mark of.
    pub(crate) fn next_generation(&self, lowest: Generation) -> Generation {
        let prefix = self.mark_prefix();
        let marks = self.folder.marks.iter();
        let marked = marks.filter_map(|name| name.strip_prefix(&prefix)?.parse().ok());
        let written = self.others().map(|(_, header)| header.generation());
        let seen = self.overlaps().into_iter().map(|mark| mark.later);

        let known = marked.map(Generation::new).chain(written).chain(seen);
        let newest = known.fold(self.last().generation(), Generation::max);
        match newest.next().max(lowest) {
            Generation::PRACTICE => Generation::PRACTICE.next(),
            next => next,
        }
    }

    /// Leaves a file next to it, so that a second restore gets another generation: gateways could
    /// not distinguish two of the same number. Its time shows a fork.
    pub(crate) fn mark_restored(&self, generation: Generation) -> io::Result<()> {
        let time = rfc3339_or_unknown(sys::clock::wall_ms());
        sys::file::write_atomic(&self.mark(generation), time.as_bytes(), 0o644)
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

    fn mark(&self, generation: Generation) -> PathBuf {
        let name = format!("{}{generation}", self.mark_prefix());
        self.path.with_file_name(name)
    }

    fn overlaps(&self) -> Vec<OverlapMark> {
        OverlapMark::among(&self.folder.marks, &self.full.header.cluster_id)
    }

    fn mark_prefix(&self) -> String {
        mark_prefix(&self.full.header.cluster_id)
    }

    fn own(&self) -> (&Path, &Header) {
        (&self.path, &self.full.header)
    }

    fn others(&self) -> impl Iterator<Item = (&Path, &Header)> {
        let own = &self.full.header;
        let all = self.folder.real_backups();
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

/// Copies the backups, increments and marks of a fork that the folder `out` lacks; returns their
/// names.
pub fn download(target: &TargetSettings, out: &Path) -> Result<Vec<String>, BackupError> {
    sys::file::create_dirs(out, 0o700)?;
    let from = Target::open(target)?;
    let to = Target::open(&TargetSettings::Folder(out.to_owned()))?;
    let mut names = from.names()?;
    names.retain(|name| {
        name.ends_with(FULL) || name.ends_with(INCREMENT) || name.starts_with(OVERLAP)
    });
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

/// A backup that was saved without a quorum has no location; it gets the one where it was found.
fn record_of(header: &Header, path: &Path) -> Result<BackupRecord, BackupError> {
    let mut record = header.to_record()?;
    if record.location.is_empty() {
        record.location = std::path::absolute(path)?.display().to_string();
    }
    Ok(record)
}
