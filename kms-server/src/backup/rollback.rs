//! Notices that a target has changes of this generation which the cluster lacks (ADR 0117).
//!
//! Nodes that were put back to an older copy of their disks cannot tell that from their own files.
//! If they went on writing increments, a restore would mix those with the ones of the lost time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use common::generation::Generation;

use super::names::{FULL, parse_increment_name};
use super::read::FileReader;
use super::{BackupError, Header, Target};
use crate::state::{BackupRecord, Index};

/// Why a node deletes nothing permanently. It is displayed with what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rollback {
    /// No search has come to a result since the node's start.
    Possible,
    Found,
}

impl fmt::Display for Rollback {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Possible => {
                "the node has not read the target of backups since its start, and may lack changes \
                 that are there; repair the target. If it is lost, accept an empty one with `ward \
                 store accept backups --config FILE`, or remove [backup] from the nodes' settings"
            }
            Self::Found => {
                "the nodes were put back to an older copy, and lack later changes; restore from \
                 the backups, or give the cluster an empty target"
            }
        })
    }
}

/// What a cluster knows of its own history.
pub(crate) struct History {
    cluster_id: String,
    generation: Generation,
    listed: Vec<BackupRecord>,
}

impl History {
    pub(crate) fn of(index: &Index, cluster_id: String, generation: Generation) -> Self {
        Self {
            cluster_id,
            generation,
            listed: index.backups().cloned().collect(),
        }
    }

    /// Whether a file that has failed with `error` may be this cluster's, and readable later.
    fn must_wait_for(&self, name: &str, error: &io::Error) -> bool {
        // Another cluster's files may belong to another user.
        if error.kind() == io::ErrorKind::PermissionDenied {
            return self.continues_listed(name);
        }
        ![io::ErrorKind::NotFound, io::ErrorKind::IsADirectory].contains(&error.kind())
    }

    /// Whether `name` is an increment of a listed backup, and so a file of this cluster.
    fn continues_listed(&self, name: &str) -> bool {
        let mut ids = self.listed.iter().map(|it| hex::encode(it.backup_id));
        parse_increment_name(name).is_some_and(|(id, _)| ids.any(|listed| listed == id))
    }

    /// Those of `names` that may have more than the list says: full backups that it lacks, and the
    /// last increment of each backup, if the list ends before that.
    fn unaccounted<'a>(&self, names: &'a [String]) -> Vec<&'a String> {
        let listed = self.listed.iter();
        let ends: BTreeMap<_, _> = listed
            .map(|it| (hex::encode(it.backup_id), it.through.index))
            .collect();

        let mut found = Vec::new();
        let mut last_increments = BTreeMap::new();
        for name in names {
            if let Some((id, index)) = parse_increment_name(name) {
                if ends.get(id).is_none_or(|end| *end < index) {
                    last_increments.insert(id, name);
                }
            } else if let Some(stem) = name.strip_suffix(FULL) {
                let id = stem.rsplit('-').next().unwrap_or_default();
                if !ends.contains_key(id) {
                    found.push(name);
                }
            }
        }
        found.extend(last_increments.into_values());
        found
    }
}

/// How far the cluster had come when it wrote a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    changes: u64,
    /// The file's log index, if the cluster had stored that before.
    announced: Option<u64>,
}

impl Progress {
    pub(super) fn of(header: &Header) -> Self {
        Self {
            changes: header.changes,
            announced: header.announced.then_some(header.index),
        }
    }

    /// Whether the file has changes that this state lacks. The count shows that only until the
    /// cluster has made as many other changes, and an announcement for good.
    pub(crate) fn is_ahead_of(self, index: &Index) -> bool {
        // A backup that was saved by hand after the rollback says nothing of the target's files.
        let scheduled = index.backups().filter(|it| it.name.is_some());
        let saved = scheduled.map(|it| it.through.changes).max();
        let is_unannounced = self.announced > Some(index.announced_backup());

        self.changes > index.changes() || (is_unannounced && Some(self.changes) > saved)
    }
}

/// Searches a target repeatedly. All calls block.
pub(crate) struct RollbackSearch {
    /// Has the name of the file that was found. The cluster's count of changes soon passes that of
    /// the file, which then no longer shows anything.
    record: PathBuf,
    /// The same, since a full disk may prevent the record.
    found: Option<String>,
    /// Of each file whose header was read; `None` for another cluster's or generation's.
    progress: BTreeMap<String, Option<Progress>>,
}

impl RollbackSearch {
    pub(crate) fn new(data_dir: &Path) -> Self {
        let record = data_dir.join(RECORD);
        Self {
            found: std::fs::read_to_string(&record).ok(),
            record,
            progress: BTreeMap::new(),
        }
    }

    pub(crate) fn found(&self) -> Option<String> {
        self.found.clone()
    }

    pub(crate) fn set_found(&mut self, found: Option<String>) {
        if found != std::fs::read_to_string(&self.record).ok() {
            // The next search tries again.
            drop(match &found {
                Some(name) => sys::file::write_atomic(&self.record, name.as_bytes(), 0o600),
                None => std::fs::remove_file(&self.record),
            });
        }
        self.found = found;
    }

    /// The files of this generation that `history` does not account for.
    ///
    /// # Errors
    /// When one of them cannot be read now, so that nothing is ruled out.
    pub(crate) fn unlisted(
        &mut self,
        target: &Target,
        names: &[String],
        history: &History,
    ) -> io::Result<Vec<(String, Progress)>> {
        self.progress
            .retain(|it, _| names.binary_search(it).is_ok());

        let mut found = Vec::new();
        for name in history.unaccounted(names) {
            if !self.progress.contains_key(name) {
                match read_progress(target, name, history) {
                    Ok(progress) => self.progress.insert(name.clone(), progress),
                    Err(BackupError::Io(error)) if history.must_wait_for(name, &error) => {
                        let sentence = format!(
                            "{name} may have changes that this cluster lacks ({error}); make it \
                             readable, or move it out of the target"
                        );
                        return Err(io::Error::new(error.kind(), sentence));
                    }
                    // It is damaged, or may be another cluster's. It is tried again next time.
                    Err(_) => continue,
                };
            }
            found.extend(self.progress[name].map(|progress| (name.clone(), progress)));
        }
        Ok(found)
    }
}

/// `None` for a file of another cluster or generation.
fn read_progress(
    target: &Target,
    name: &str,
    history: &History,
) -> Result<Option<Progress>, BackupError> {
    let header = FileReader::begin(target.read(name)?)?.header;
    let is_own =
        header.cluster_id == history.cluster_id && header.generation() == history.generation;

    Ok(is_own.then(|| Progress::of(&header)))
}

const RECORD: &str = "rolled-back";
