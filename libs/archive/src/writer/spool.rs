//! The folder that takes segments while the archive is missing, and their move into the archive.
//!
//! A segment's number is only in the names of its files, so it can follow any other of its series.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use common::known_store::unless_absent;
use envelope::segment::{Series, segment_name, side_car_name};

use super::segment_file::{NEW_FILES, UNFINISHED, check_headroom};
use super::truncation::PendingTruncation;
use super::writers::NewestSegments;
use crate::reader::{ItemReader, SPOOL, segments_in};

/// Where the gateway that has its identity in `identity_dir` writes while its archive is missing.
/// Its state folder may be on the missing disk too.
#[must_use]
pub fn spool_dir(identity_dir: &Path) -> PathBuf {
    identity_dir.join(SPOOL)
}

/// Whether that gateway has a spool that must be moved into its archive.
#[must_use]
pub fn has_spool(identity_dir: &Path) -> bool {
    let dir = spool_dir(identity_dir);
    Spool { dir }.is_used()
}

#[derive(Clone)]
pub(super) struct Spool {
    pub(super) dir: PathBuf,
}

impl Spool {
    /// A folder that has never taken a file must not keep a gateway from its archive.
    pub(super) fn is_used(&self) -> bool {
        match unless_absent(fs::read_dir(&self.dir)) {
            Ok(entries) => entries.is_some_and(|mut it| it.next().is_some()),
            Err(_) => self.dir.exists(),
        }
    }

    /// Records that the archive with this name needs no recovery before the spool's segments: it
    /// has no open flows, or they continue here. Its unclosed segments have these `ends`.
    pub(super) fn set_predecessor(&self, name: &str, ends: &[PendingTruncation]) -> io::Result<()> {
        let lines: String = ends.iter().map(PendingTruncation::line).collect();
        sys::file::write_atomic(&self.dir.join(ENDS), lines.as_bytes(), 0o600)?;
        self.rename_predecessor(name)
    }

    /// Takes `archive` for the predecessor if it has all its last commits, and returns whether it
    /// does. On some SMB mounts, the same folder gets another name each time it is mounted.
    pub(super) fn recognise(&self, archive: &Path, name: &str) -> io::Result<bool> {
        let Some(lines) = unless_absent(fs::read_to_string(self.dir.join(ENDS)))? else {
            return Ok(false);
        };

        for line in lines.lines() {
            let end = PendingTruncation::parse(line);
            if !end.map_or(Ok(false), |end| end.is_complete_in(archive))? {
                return Ok(false);
            }
        }
        self.rename_predecessor(name).map(|()| true)
    }

    fn rename_predecessor(&self, name: &str) -> io::Result<()> {
        sys::file::write_atomic(&self.dir.join(PREDECESSOR), name.as_bytes(), 0o600)
    }

    pub(super) fn follows(&self, name: &str) -> bool {
        fs::read_to_string(self.dir.join(PREDECESSOR)).is_ok_and(|stored| stored == name)
    }

    /// Whether it continues another folder of the archive with this id. The one with this name is
    /// then a copy, which may lack the last messages.
    pub(super) fn follows_original_of(&self, id: &str, name: &str) -> bool {
        let stored = fs::read_to_string(self.dir.join(PREDECESSOR));
        let differs = stored.is_ok_and(|stored| stored.starts_with(id) && stored != name);
        differs && !self.dir.join(ACCEPTED).exists()
    }

    /// Lets it be moved into such a copy.
    pub(super) fn accept_copy(&self) -> io::Result<()> {
        if !self.is_used() {
            return Ok(());
        }
        sys::file::write_atomic(&self.dir.join(ACCEPTED), b"", 0o600)
    }

    /// Records what the archive may have after its last commits. The spool gets those entries.
    pub(super) fn set_truncations(
        &self,
        truncations: impl Iterator<Item = PendingTruncation>,
    ) -> io::Result<()> {
        let lines: String = truncations.map(|truncation| truncation.line()).collect();
        if lines.is_empty() {
            return Ok(());
        }
        sys::file::write_atomic(&self.dir.join(TRUNCATIONS), lines.as_bytes(), 0o600)
    }

    pub(super) fn has_truncations(&self) -> bool {
        self.dir.join(TRUNCATIONS).exists()
    }

    /// Cuts that off. The caller has the archive's lock, so no late write can follow.
    pub(super) fn apply_truncations(&self, archive: &Path) -> io::Result<()> {
        let path = self.dir.join(TRUNCATIONS);
        let Some(lines) = unless_absent(fs::read_to_string(&path))? else {
            return Ok(());
        };

        for truncation in lines.lines().filter_map(PendingTruncation::parse) {
            // An accepted copy may lack the segment.
            unless_absent(truncation.apply(archive))?;
        }
        fs::remove_file(path)
    }

    /// When its oldest segment was begun.
    pub(super) fn since_ms(&self) -> Option<u64> {
        let begun_ms = |sequences: &Vec<u64>| {
            let oldest = self.dir.join(segment_name(*sequences.first()?));
            Some(ItemReader::open(&oldest).ok()?.header().created_ms)
        };
        let series = Series::group(segments_in(&self.dir).ok()?);
        series.values().filter_map(begun_ms).min()
    }

    /// Whether it has taken half of the space that its disk had for it. The gateway needs that disk
    /// for its certificates and orders.
    pub(super) fn is_full(&self) -> io::Result<bool> {
        let mut bytes = 0;
        for entry in fs::read_dir(&self.dir)? {
            bytes += entry?.metadata()?.size();
        }

        let disk = rustix::fs::statvfs(&self.dir)?;
        Ok(bytes >= disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    /// Copies segments of different series behind the `newest` ones of `archive`, and returns its
    /// newest ones after that. After an error, a timeout or a crash it can be called again.
    pub(super) fn copy_segments(
        &self,
        sequences: &[u64],
        archive: &Path,
        mut newest: NewestSegments,
    ) -> io::Result<NewestSegments> {
        for sequence in sequences {
            let number = self.copy_segment(*sequence, archive, &newest)?;
            newest.add(number);
        }
        Ok(newest)
    }

    /// Called once all of them are copied: after a crash, only the spool is searched for open
    /// flows.
    pub(super) fn remove_segments(&self, sequences: &[u64]) -> io::Result<()> {
        for sequence in sequences {
            fs::remove_file(self.dir.join(segment_name(*sequence)))?;
            sys::file::sync_dir(&self.dir)?;
        }
        Ok(())
    }

    /// Returns the segment's number in the archive.
    fn copy_segment(
        &self,
        sequence: u64,
        archive: &Path,
        newest: &NewestSegments,
    ) -> io::Result<u64> {
        let segment = self.dir.join(segment_name(sequence));
        let side_car = self.dir.join(side_car_name(sequence));

        let id_of = |path: &Path| Some(ItemReader::open(path).ok()?.header().segment_id);
        let is_copy = |last: &u64| {
            let last_id = id_of(&archive.join(segment_name(*last)));
            last_id.is_some() && last_id == id_of(&segment)
        };
        let series = Series::of(sequence);
        let number = newest
            .of(series)
            .filter(is_copy)
            .unwrap_or(newest.next(series));

        // A slow share finishes a copy after its timeout, and would never finish it in time.
        let segment_bytes = fs::metadata(&segment)?.size();
        let copied = fs::metadata(archive.join(segment_name(number)));
        if newest.of(series) == Some(number) && copied.is_ok_and(|it| it.size() == segment_bytes) {
            sys::file::sync_dir(archive)?;
            return Ok(number);
        }

        let bytes = segment_bytes + fs::metadata(&side_car)?.size();
        check_headroom(archive, bytes as usize, NEW_FILES)?;

        // The side-car comes first, as when a segment is begun.
        copy(&side_car, archive, &side_car_name(number))?;
        copy(&segment, archive, &segment_name(number))?;
        Ok(number)
    }

    /// Removes the folder, once all its segments are moved.
    pub(super) fn remove(&self) -> io::Result<()> {
        fs::remove_dir_all(&self.dir)?;
        self.dir.parent().map_or(Ok(()), sys::file::sync_dir)
    }
}

fn copy(from: &Path, dir: &Path, name: &str) -> io::Result<()> {
    let unfinished = dir.join(format!(".{name}{UNFINISHED}"));
    let copied = copy_durably(from, &unfinished);
    if copied.is_err() {
        // It would occupy the rest of a full disk.
        drop(fs::remove_file(&unfinished));
    }
    copied?;
    sys::file::rename(&unfinished, &dir.join(name))
}

/// `fs::copy` would change the mode, which an SMB share may refuse.
fn copy_durably(from: &Path, to: &Path) -> io::Result<()> {
    let mut source = File::open(from)?;
    let mut target = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(source.metadata()?.mode())
        .open(to)?;

    io::copy(&mut source, &mut target)?;
    sys::durable::sync(&target)
}

const ACCEPTED: &str = "accepted";
const ENDS: &str = "ends";
const PREDECESSOR: &str = "predecessor";
const TRUNCATIONS: &str = "truncations";
