//! Writes what the comparison finds to the file `clock-offsets`.
//!
//! What could not be compared yet has a line without an offset. The process replaces that line once
//! the KMS answers. If it ends before, the line stays, since nobody can compare that time any more.

use std::path::Path;
use std::{fs, io};

use super::comparison::{Change, is_same_offset};
use crate::reader::{CLOCK_OFFSETS, ClockOffset};

/// What waits while the archive is missing or cannot be written.
#[derive(Default)]
pub(super) struct Record {
    unsaved: Vec<Change>,
    /// The line that this process has written for what is not compared yet.
    own_line: Option<ClockOffset>,
}

impl Record {
    pub(super) fn add(&mut self, changes: Vec<Change>) {
        self.unsaved.extend(changes);
        self.unsaved.truncate(OFFSETS_MAX);
    }

    pub(super) fn is_saved(&self, has_uncompared: bool) -> bool {
        self.unsaved.is_empty() && self.own_line.is_some() == has_uncompared
    }

    /// `uncompared_ms` is a time before all that is not compared yet, if there is any. Leaves no
    /// file for a clock that stays right.
    pub(super) fn save(&mut self, dir: &Path, uncompared_ms: Option<u64>) -> io::Result<()> {
        let stored = ClockOffset::read_all(dir)?;
        let mut offsets = stored.clone();
        if let Some(at) = offsets.iter().rposition(|it| Some(*it) == self.own_line) {
            offsets.remove(at);
        }
        for change in &self.unsaved {
            apply(&mut offsets, change);
        }

        let own_line = uncompared_ms.map(|from_ms| ClockOffset {
            from_ms,
            to_ms: None,
            offset_ms: None,
        });
        offsets.extend(own_line);
        if offsets != stored {
            write(&dir.join(CLOCK_OFFSETS), &offsets)?;
        }

        self.unsaved.clear();
        self.own_line = own_line;
        Ok(())
    }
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
        // Its beginning is from a clock that was ahead.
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
