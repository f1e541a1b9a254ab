//! The start of uploads: finds out what is in the store, and that it is this archive's. Two
//! archives with one prefix could not be told apart, and deletions of the one would look like
//! losses of the other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;

use envelope::segment::{segment_name, sequence_of};

use super::work::UploadWorker;
use crate::maintenance::upload_record::{FileKind, UploadRecord};
use crate::reader::{Deletions, Index, STORE_FILE, stored_name, stored_sequence_of};
use crate::writer::StoreLocation;

impl UploadWorker {
    /// Reads the records of uploads, compares them with the store, and writes the store's settings
    /// beside the segments.
    ///
    /// # Errors
    /// The files there are another archive's: nothing may be uploaded, nor removed.
    pub(super) fn claim(&mut self) -> io::Result<()> {
        let mut elsewhere = self.read_notes()?;
        // Waiting segments are counted also while the store does not answer.
        let mut waiting: BTreeSet<u64> = self.segments.closed()?.into_iter().collect();
        waiting.retain(|it| !elsewhere.contains(it) && !self.has_payloads(*it));
        self.waiting = waiting;
        let names = self.store.names(SIDE_CAR)?;
        if names.is_empty() {
            self.forget_uploads(&mut elsewhere)?;
        }
        self.try_out();
        let mut deleted = None;
        for sequence in side_car_sequences(&names) {
            if self.has_payloads(sequence) {
                continue;
            }
            let Some(there) = self.stored_id(sequence)? else {
                continue;
            };
            if self.is_here(sequence, there)? {
                self.take_over(sequence)?;
                continue;
            }
            let deleted = match &mut deleted {
                Some(deleted) => deleted,
                none => none.insert(self.deleted()?),
            };
            if deleted.get(&sequence) != Some(&there) {
                return Err(self.foreign(sequence));
            }
            // It was deleted here, and is to be removed there.
            self.noted.insert(sequence, self.nothing());
        }
        self.claimed = !names.is_empty();
        elsewhere.retain(|sequence| !self.noted.contains_key(sequence));
        if let Some(first) = elsewhere.first() {
            let segments = elsewhere.len();
            tracing::error!(
                first,
                segments,
                "segments exist only in another store: copy their files to this one, and restart"
            );
        }
        self.note_store()
    }

    /// Tells readers where they find the segments that are moved. None is moved to a folder.
    fn note_store(&self) -> io::Result<()> {
        let StoreLocation::S3(settings) = &self.settings.store else {
            return Ok(());
        };

        let text = toml::to_string(settings).map_err(io::Error::other)?;
        let path = self.segments.dir().join(STORE_FILE);
        if fs::read(&path).ok().as_deref() != Some(text.as_bytes()) {
            sys::file::write_atomic(&path, text.as_bytes(), 0o600)?;
        }
        Ok(())
    }

    /// Uploads the first side-car to a store that was empty. Another archive may have begun there
    /// with another series, so that no name would collide.
    pub(super) fn claim_with(&mut self, sequence: u64, side_car: &File) -> io::Result<()> {
        self.check_no_other_archive()?;
        self.put(sequence, FileKind::SideCar, side_car)?;
        // Of two that begin at the same moment, at least one sees the other now.
        self.check_no_other_archive()?;

        self.claimed = true;
        self.upload_records()
    }

    fn check_no_other_archive(&self) -> io::Result<()> {
        let names = self.store.names(SIDE_CAR)?;
        for sequence in side_car_sequences(&names) {
            let Some(there) = self.stored_id(sequence)? else {
                continue;
            };
            if !self.is_here(sequence, there)? {
                return Err(self.foreign(sequence));
            }
        }
        Ok(())
    }

    /// An empty store is not the one that took earlier uploads, whatever its url. Segments that are
    /// still here are uploaded again, and the others are added to `elsewhere`.
    fn forget_uploads(&mut self, elsewhere: &mut BTreeSet<u64>) -> io::Result<()> {
        for sequence in self.segments.closed()? {
            if !self.has_payloads(sequence) {
                continue;
            }
            self.noted.remove(&sequence);

            let dir = self.segments.dir();
            if dir.join(segment_name(sequence)).try_exists()? {
                // At the next start the store may no longer be empty.
                fs::remove_file(dir.join(stored_name(sequence)))?;
            } else {
                elsewhere.insert(sequence);
            }
        }
        sys::file::sync_dir(self.segments.dir())
    }

    /// Tests once whether two archives with one prefix would be noticed. Uploads continue if not:
    /// each checks before it writes, and only a write in between is not noticed.
    fn try_out(&mut self) {
        if self.tried {
            return;
        }
        match self.store.replaces() {
            Ok(replaces) => {
                self.tried = true;
                if replaces {
                    tracing::warn!(
                        "{} overwrites existing files in conditional writes: it ignores \
                         If-None-Match. Make sure that no other archive has this url",
                        self.store
                    );
                }
            }
            // What prevents writes is reported with the first upload.
            Err(error) => {
                tracing::debug!(%error, "cannot test whether the store supports If-None-Match")
            }
        }
    }

    /// Reads what is noted of this store; answers the segments that are in another one alone.
    fn read_notes(&mut self) -> io::Result<BTreeSet<u64>> {
        let dir = self.segments.dir();
        let here = self.store.to_string();
        let mut elsewhere = BTreeSet::new();
        self.noted.clear();
        for entry in fs::read_dir(dir)? {
            let name = entry?.file_name();
            let Some(sequence) = name.to_str().and_then(stored_sequence_of) else {
                continue;
            };
            match UploadRecord::read(dir, sequence)? {
                Some(noted) if noted.store == here => {
                    self.noted.insert(sequence, noted);
                }
                // What is still here is uploaded again.
                _ if dir.join(segment_name(sequence)).try_exists()? => {}
                _ => {
                    elsewhere.insert(sequence);
                }
            }
        }
        Ok(elsewhere)
    }

    /// Whether the segment with this id is in the folder, or was moved from there.
    fn is_here(&self, sequence: u64, id: [u8; 16]) -> io::Result<bool> {
        Ok(self.id_in(sequence, FileKind::Segment)? == Some(id)
            || self.id_in(sequence, FileKind::SideCar)? == Some(id))
    }

    /// Records what the store has of a segment without a record: its files were copied there, or
    /// the record is lost. All files but the payloads are compared at the next pass.
    fn take_over(&mut self, sequence: u64) -> io::Result<()> {
        let dir = self.segments.dir();
        let there = self.stored_version(&segment_name(sequence))?;
        let here = match fs::metadata(dir.join(segment_name(sequence))) {
            Ok(segment) => Some(segment.len()),
            Err(_) => Index::open(dir, sequence)?.map(|index| index.summary().segment_bytes),
        };
        if there.is_some_and(|there| Some(there.bytes) != here) {
            return Err(self.foreign(sequence));
        }
        if there.is_none() && !dir.join(segment_name(sequence)).try_exists()? {
            // The copy is not whole yet.
            return Ok(());
        }
        let mut noted = self.nothing();
        noted.set(FileKind::Segment, there);
        noted.write(dir, sequence)?;
        self.noted.insert(sequence, noted);
        Ok(())
    }

    /// The ids of the segments that were deleted here.
    fn deleted(&self) -> io::Result<BTreeMap<u64, [u8; 16]>> {
        let records = Deletions::open(self.segments.dir()).map_err(io::Error::other)?;
        let ids = records.map(|record| {
            let record = record.map_err(io::Error::other)?;
            Ok((record.sequence, *record.summary.segment_id.as_bytes()))
        });
        ids.collect()
    }

    pub(super) fn nothing(&self) -> UploadRecord {
        UploadRecord::nothing(&self.store.to_string())
    }

    /// The error for a store that has another archive's segment, or more of a segment than is here.
    /// Nothing is written there until that was checked again.
    pub(super) fn foreign(&self, sequence: u64) -> io::Error {
        let name = segment_name(sequence);
        let message = format!(
            "{} has another segment {name} than this archive: it belongs to another one, or \
             this folder was restored from an older copy; give this one a url or folder of its own",
            self.store
        );
        io::Error::new(io::ErrorKind::AlreadyExists, message)
    }
}

/// The numbers of the segments whose side-cars have these names.
fn side_car_sequences(names: &[String]) -> impl Iterator<Item = u64> {
    let stems = names.iter().filter_map(|name| name.strip_suffix(SIDE_CAR));
    stems.filter_map(|stem| sequence_of(&format!("{stem}.seg")))
}

/// How the names of side-cars end: they come first and go last.
const SIDE_CAR: &str = ".keys";
