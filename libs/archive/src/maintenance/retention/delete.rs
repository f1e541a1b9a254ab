//! Deletes one segment: enters it into the ledger, records the deletion, then removes the files.
//! Until the record is durable nothing is removed, and after it the next start removes the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use envelope::segment::{
    Deletion, LedgerEvent, Summary, index_name, segment_name, sequence_of, side_car_name,
    signature_name,
};

use super::ledger::LedgerWriter;
use crate::maintenance::retention::ledger::reserve;
use crate::reader::{DELETIONS, Deletions, HoldLock, HoldOrder, holds};

#[derive(Debug)]
pub(super) struct DeletionLog {
    dir: PathBuf,
    pub(super) book: LedgerWriter,
    file: File,
    /// Length of the whole records.
    length: u64,
    /// Segments that were to be deleted and are still there.
    left: BTreeSet<u64>,
}

/// A point at which a test ends the work, as a power cut would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CrashPoint {
    Entered,
    Written,
    Recorded,
    SegmentRemoved,
    IndexRemoved,
    SideCarRemoved,
}

impl DeletionLog {
    /// Opens the records of the archive in `dir`, cuts off a torn one, and ends what was recorded
    /// and not done. What was read is durable before anything is removed for it.
    ///
    /// # Errors
    /// What the file system answers, or a record that is damaged.
    pub(super) fn open(dir: &Path) -> io::Result<Self> {
        // Makes the file of holds, so that operators need not.
        let _lock = HoldLock::take(dir)?;
        let mut deletions = Deletions::open(dir).map_err(io::Error::other)?;
        let mut recorded = BTreeSet::new();
        for deletion in &mut deletions {
            recorded.insert(deletion.map_err(io::Error::other)?.sequence);
        }
        let length = deletions.bytes();
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(0o600).open(dir.join(DELETIONS))?;
        if file.metadata()?.len() > length {
            file.set_len(length)?;
        }
        reserve(&file, length);
        sys::durable::write_again(&file, 0..length)?;
        sys::durable::sync(&file)?;
        let left = remove_leftovers(dir, &recorded)?;
        sys::file::sync_dir(dir)?;
        Ok(Self {
            dir: dir.to_owned(),
            book: LedgerWriter::open(dir)?,
            file,
            length,
            left,
        })
    }

    /// Deletes a segment, unless a device in it is held; whether it did.
    ///
    /// # Errors
    /// What the file system answers. The records must then be opened again.
    pub(super) fn delete(
        &mut self,
        sequence: u64,
        summary: &Summary,
        now_ms: u64,
        mut reached: impl FnMut(CrashPoint) -> io::Result<()>,
    ) -> io::Result<bool> {
        // No hold can be ordered between the check and the deletion.
        let _lock = HoldLock::take(&self.dir)?;
        let held = holds(&self.dir).map_err(io::Error::other)?;
        if is_held(summary, &held) {
            return Ok(false);
        }
        if !self.left.contains(&sequence) {
            // The ledger first: a deletion record without a ledger entry is treated as forged.
            let event = LedgerEvent::Deleted;
            self.book.append(event, sequence, summary)?;
            reached(CrashPoint::Entered)?;
            let deletion = Deletion {
                sequence,
                deleted_ms: now_ms,
                summary: summary.clone(),
            };
            let mut record = Vec::new();
            deletion.append(&mut record);
            self.file.write_all_at(&record, self.length)?;
            reached(CrashPoint::Written)?;
            sys::durable::sync(&self.file)?;
            self.length += record.len() as u64;
            reserve(&self.file, self.length);
            self.left.insert(sequence);
        }
        reached(CrashPoint::Recorded)?;
        // The segment first: without it, the other files are leftovers.
        remove(&self.dir.join(segment_name(sequence)))?;
        reached(CrashPoint::SegmentRemoved)?;
        remove(&self.dir.join(index_name(sequence)))?;
        remove(&self.dir.join(signature_name(sequence)))?;
        reached(CrashPoint::IndexRemoved)?;
        remove(&self.dir.join(side_car_name(sequence)))?;
        reached(CrashPoint::SideCarRemoved)?;
        sys::file::sync_dir(&self.dir)?;
        self.left.remove(&sequence);
        Ok(true)
    }
}

/// Whether anything of a held device is in a segment, or may be.
pub(crate) fn is_held(summary: &Summary, held: &BTreeMap<String, HoldOrder>) -> bool {
    let named = |device: &str| !device.is_empty() && !held.contains_key(device);
    let free = summary.devices.iter().all(|share| named(&share.device));
    !held.is_empty() && (summary.devices.is_empty() || !free)
}

/// Removes leftovers of deleted segments; returns the recorded segments that still exist.
fn remove_leftovers(dir: &Path, recorded: &BTreeSet<u64>) -> io::Result<BTreeSet<u64>> {
    let mut left = BTreeSet::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        // What is in a store is removed there before it is forgotten here.
        if path.extension().is_some_and(|it| it == "stored") {
            continue;
        }
        let segment = path.with_extension("seg");
        let name = segment.file_name().and_then(|name| name.to_str());
        let Some(sequence) = name
            .and_then(sequence_of)
            .filter(|it| recorded.contains(it))
        else {
            continue;
        };
        if segment.try_exists()? {
            left.insert(sequence);
        } else {
            remove(&path)?;
        }
    }
    Ok(left)
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}
