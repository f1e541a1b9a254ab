//! Writes what the comparison finds to the file `clock-offsets`.
//!
//! What could not be compared yet has a line without an offset. The process replaces that line once
//! the KMS answers. If it ends before, the line stays, since nobody can compare that time any more.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::comparison::{Change, is_same_offset};
use crate::reader::{CLOCK_OFFSETS, ClockOffset};

/// What the archive's file lacks.
pub(super) struct Record {
    /// Has a file of the same name while the archive cannot be written, for the next process.
    state_dir: Option<PathBuf>,
    /// What an earlier process has left there; `None` until that is read.
    inherited: Option<Vec<ClockOffset>>,
    unsaved: Vec<Change>,
    /// The line for what is not compared yet.
    uncompared: Option<ClockOffset>,
    /// That line, as this process has written it to the archive.
    saved_uncompared: Option<ClockOffset>,
}

impl Record {
    pub(super) fn new(state_dir: Option<PathBuf>) -> Self {
        Self {
            state_dir,
            inherited: None,
            unsaved: Vec::new(),
            uncompared: None,
            saved_uncompared: None,
        }
    }

    /// `uncompared_ms` is a time before all that is not compared yet, if there is any.
    pub(super) fn add(&mut self, changes: Vec<Change>, uncompared_ms: Option<u64>) {
        self.unsaved.extend(changes);
        self.unsaved.truncate(OFFSETS_MAX);

        self.uncompared = uncompared_ms.map(|from_ms| ClockOffset {
            from_ms,
            to_ms: None,
            offset_ms: None,
        });
    }

    pub(super) fn is_saved(&self) -> bool {
        self.inherited.as_ref().is_some_and(Vec::is_empty)
            && self.unsaved.is_empty()
            && self.saved_uncompared == self.uncompared
    }

    /// `archive` is `None` while it is missing. Leaves no file for a clock that stays right.
    pub(super) fn save(&mut self, archive: Option<&Path>) -> io::Result<()> {
        if self.inherited.is_none() {
            // A damaged file must not hold up the archive's. Its update reports it.
            let found = self.state_dir.as_deref().map(ClockOffset::read_all);
            self.inherited = Some(found.and_then(Result::ok).unwrap_or_default());
        }

        let saved = archive.map_or(Ok(()), |dir| self.save_in_archive(dir));
        if let Some(dir) = &self.state_dir {
            let pending = if self.is_saved() {
                Vec::new()
            } else {
                self.added_to(Vec::new())
            };
            update(dir, |_| pending)?;
        }
        saved
    }

    fn save_in_archive(&mut self, dir: &Path) -> io::Result<()> {
        update(dir, |mut offsets| {
            let is_own = |line: &ClockOffset| Some(*line) == self.saved_uncompared;
            if let Some(at) = offsets.iter().rposition(is_own) {
                offsets.remove(at);
            }
            self.added_to(offsets)
        })?;

        self.inherited = Some(Vec::new());
        self.unsaved.clear();
        self.saved_uncompared = self.uncompared;
        Ok(())
    }

    fn added_to(&self, mut offsets: Vec<ClockOffset>) -> Vec<ClockOffset> {
        offsets.extend(self.inherited.iter().flatten());
        for change in &self.unsaved {
            apply(&mut offsets, change);
        }
        offsets.extend(self.uncompared);
        offsets
    }
}

/// Gives each period without an end this one.
pub(super) fn end_periods(dir: &Path, now_ms: u64) -> io::Result<()> {
    let end = Change {
        earliest_ms: now_ms,
        seen_ms: now_ms,
        wrong_by_ms: None,
    };
    update(dir, |mut offsets| {
        apply(&mut offsets, &end);
        offsets
    })
}

/// Writes only if the lines change.
fn update(dir: &Path, change: impl FnOnce(Vec<ClockOffset>) -> Vec<ClockOffset>) -> io::Result<()> {
    let stored = ClockOffset::read_all(dir)?;
    let offsets = change(stored.clone());
    if offsets == stored {
        return Ok(());
    }
    write(&dir.join(CLOCK_OFFSETS), &offsets)
}

fn write(path: &Path, offsets: &[ClockOffset]) -> io::Result<()> {
    if offsets.is_empty() {
        return fs::remove_file(path);
    }
    if offsets.len() > OFFSETS_MAX {
        return Err(io::Error::other("it is full; move it out of the archive"));
    }

    let text = Vec::from_iter(offsets.iter().map(ToString::to_string)).concat();
    sys::file::write_atomic(path, text.as_bytes(), 0o600)
}

/// The moment of a change is not known exactly, so the periods before and after it overlap.
fn apply(offsets: &mut Vec<ClockOffset>, change: &Change) {
    let mut is_known = false;
    for open in offsets.iter_mut().filter(|it| it.to_ms.is_none()) {
        // As after a restart with the same wrong clock.
        let both = change.wrong_by_ms.zip(open.offset_ms);
        if both.is_some_and(|(found, recorded)| is_same_offset(found, recorded)) {
            is_known = true;
            continue;
        }

        open.to_ms = Some(change.seen_ms);
        // The nodes' clocks were ahead at its beginning.
        if open.offset_ms.is_none() && open.from_ms > change.seen_ms {
            open.from_ms = 0;
        }
    }

    if change.wrong_by_ms.is_some() && !is_known {
        offsets.push(ClockOffset {
            from_ms: change.earliest_ms,
            to_ms: None,
            offset_ms: change.wrong_by_ms,
        });
    }
}

/// Such a file has about 4 MB.
const OFFSETS_MAX: usize = 100_000;
