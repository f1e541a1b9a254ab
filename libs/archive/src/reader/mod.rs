//! Opens an archive: lists its objects, reads them with keys from the KMS, checks it.
//!
//! An archive is the folder that a core gateway appends to (docs/reference/formats.md, "Archive
//! segment"). It can be read while the gateway writes: unfinished entries are not listed yet.
//! Listing and the structural check need no keys; reading an object requests its data key from the
//! KMS.
//!
//! Its segments form series, by retention (ADR 0099). Lists merge them by time. Series are closed
//! and uploaded independently, so a store may lack objects that are older than its newest.
//!
//! Reads files and writes output without yielding; on a runtime that must not block, call from
//! a blocking thread.

mod clock_offsets;
mod closed;
mod deletions;
mod end;
mod entries;
mod export;
mod export_files;
mod file;
mod find;
mod fragments;
mod gaps;
mod holds;
mod incomplete;
mod index;
mod item_reader;
mod key_cache;
pub mod keys;
mod known;
mod ledger;
mod list;
mod location;
mod merge;
mod newest_segments;
mod object;
mod object_reader;
mod opener;
mod query;
mod range;
mod reorder;
mod runs;
mod scan;
mod segment_reader;
mod segment_walk;
mod series;
mod side_cars;
mod snapshot;
mod stats;
mod store;
mod tally;
#[cfg(test)]
mod tests;
mod verify;
mod verify_index;
mod verify_ledger;
mod verify_pass;
pub mod verify_signatures;
mod verify_structure;

use std::io;
use std::path::Path;
use std::sync::Arc;

pub use clock_offsets::{CLOCK_OFFSETS, ClockOffset};
#[cfg(feature = "writer")]
pub(crate) use closed::differs_from_ledger;
use common::error::{Error, Result};
use common::known_store::StoreFault;
use common::reason::Reason;
pub use deletions::{DELETIONS, Deletions};
pub use export::Exported;
#[doc(hidden)]
pub use export_files::create_partial_folder;
pub use gaps::{GapInfo, Gaps};
pub use holds::{HoldLock, HoldOrder, LocalHolds, holds};
#[doc(hidden)]
pub use incomplete::{INCOMPLETE, mark_incomplete};
pub use index::Index;
pub use item_reader::{ItemReader, Step};
pub use keys::DataKeySource;
pub use known::known_archive;
#[cfg(feature = "writer")]
pub(crate) use known::{has_segments, note_series};
pub use ledger::{LEDGER, Ledger};
pub use list::Objects;
#[cfg(feature = "writer")]
pub(crate) use location::SPOOL;
pub(crate) use location::UPLOADED;
pub use location::{has_segment, segments_in, stored_name, stored_sequence_of};
#[cfg(feature = "writer")]
pub(crate) use newest_segments::header_of;
#[doc(hidden)]
pub use newest_segments::lacking_segments;
pub use object::{Direction, Filter, ObjectInfo};
pub use opener::{ObjectOpener, PREFETCH_OBJECTS};
pub use query::Query;
#[cfg(feature = "s3")]
pub use s3::{S3Store, S3Upload, STORE_FILE, StoreSettings, Trial};
pub use scan::{SegmentScan, scan};
pub use segment_reader::SegmentReader;
#[cfg(feature = "writer")]
pub(crate) use side_cars::read_side_car;
pub use stats::{Counts, DeviceCounts, Stats};
pub use store::{Part, Store};
pub use tally::Tally;
pub use verify::{FAILURES_MAX, VerifyFailure, VerifyReport};
pub use verify_ledger::{Anchor, LedgerReport};
pub use verify_signatures::{PublicKeySource, SignatureReport};
pub use verify_structure::StructureReport;

use self::entries::EntryIterator;
use self::location::ArchiveLocation;
use self::segment_walk::Depth;
use self::snapshot::Snapshot;

/// An archive, in a folder or in a store.
///
/// ```no_run
/// # async fn example(keys: &impl archive::reader::DataKeySource) -> common::error::Result<()> {
/// use archive::reader::{Archive, Filter};
///
/// let archive = Archive::open("ward-data")?;
/// for object in archive.list(Filter { device: Some("mon-1".into()) })? {
///     let object = object?;
///     let mut bytes = Vec::new();
///     archive.get(object.object_id, keys, &mut bytes).await?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Archive {
    files: ArchiveLocation,
    snapshot: Option<Arc<Snapshot>>,
}

impl Archive {
    /// Opens the archive in folder `dir`, or that of the data directory of `ward up`. With the
    /// feature `s3`, segments that its gateway has moved to a store are read there.
    ///
    /// # Errors
    ///
    /// `NOT_INITIALISED` when there is no such folder, or it is neither an archive nor a data
    /// directory; `STORAGE` when it cannot be read. A data directory whose core has archived
    /// nothing yet is an empty archive.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self> {
        let dir = dir.as_ref();
        let of_core = dir.join("core").join("archive");
        // A folder that may not be read is not missing.
        let there = |path: &Path| match path.try_exists() {
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => Ok(false),
            there => there.map_err(|error| location::unreadable(path, error)),
        };
        let [seal, cluster, lock] = ["seal", "cluster.toml", "lock"].map(|name| dir.join(name));
        if there(&of_core)? || there(&seal)? || there(&cluster)? {
            let known = known_archive(&dir.join("core").join("identity"), &of_core);
            if let Err(fault @ StoreFault::Missing) = known.check() {
                return Err(Error::new(Reason::Storage, known.sentence(&fault)));
            }
            return Ok(Self::in_dir(&of_core));
        }
        let has_lock = there(&lock)?;
        if dir.is_dir() && (has_lock || !ArchiveLocation::in_dir(dir).segments()?.is_empty()) {
            return Ok(Self::in_dir(dir));
        }
        if dir.join("1").is_dir() && dir.join("2").is_dir() {
            let message = format!(
                "no archive at {}: if this is an export of several archives, name each of its \
                 numbered folders with --archive-dir",
                dir.display()
            );
            return Err(Error::new(Reason::NotInitialised, message));
        }
        let message = format!(
            "no archive at {}: name the data directory of `ward up`, or an archive's folder, and \
             check that its disk is mounted",
            dir.display()
        );
        Err(Error::new(Reason::NotInitialised, message))
    }

    /// Opens the archive that a gateway has in `store`: each series up to its last closed segment.
    /// Nothing of the gateway itself is needed.
    ///
    /// # Errors
    ///
    /// `NOT_INITIALISED` when there is none; `STORAGE` when the store cannot be read.
    pub fn in_store(store: Arc<dyn Store>) -> Result<Self> {
        let files = ArchiveLocation::Store(store.clone());
        if files.segments()?.is_empty() {
            let message = format!(
                "no archive at {store}: correct the url, or wait until the gateway has closed and \
                 uploaded a segment"
            );
            return Err(Error::new(Reason::NotInitialised, message));
        }
        Ok(Self {
            files,
            snapshot: None,
        })
    }

    /// Whether it was opened [in a store](Self::in_store), which may lack its newest segments.
    #[must_use]
    pub fn is_in_store(&self) -> bool {
        matches!(self.files, ArchiveLocation::Store(_))
    }

    /// Whether it has only what a gateway has uploaded, and so none of the open segments: it is
    /// [in a store](Self::in_store), or a folder that a gateway has used as one.
    #[must_use]
    pub fn is_only_uploaded(&self) -> bool {
        // A gateway that has taken such a folder for its own archive has given it an id.
        let is_copy = |dir: &Path| dir.join(UPLOADED).exists() && !dir.join("archive.id").exists();
        self.dir().is_none_or(is_copy)
    }

    /// Its folder; `None` if it was opened [in a store](Self::in_store).
    #[must_use]
    pub fn dir(&self) -> Option<&Path> {
        self.files.dir()
    }

    /// Its folder or the URL of its store, for people.
    #[must_use]
    pub fn location(&self) -> String {
        match &self.files {
            ArchiveLocation::Dir { dir, .. } => dir.display().to_string(),
            ArchiveLocation::Store(store) => store.to_string(),
        }
    }

    /// Whether this is the folder that a gateway writes while its archive is missing.
    #[must_use]
    pub fn is_spool(&self) -> bool {
        let dir = self.dir().and_then(|dir| dir.canonicalize().ok());
        dir.is_some_and(|dir| dir.ends_with(location::SPOOL))
    }

    /// The segments that this folder lacks, and that are read from its gateway's store instead.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read.
    pub fn moved_segments(&self) -> Result<Vec<u64>> {
        if self.is_in_store() {
            return Ok(Vec::new());
        }

        let mut moved = Vec::new();
        for sequence in self.files.segments()? {
            let is_stored = self.files.is_stored(sequence);
            if is_stored.map_err(|error| self.files.unreadable_segment(sequence, error))? {
                moved.push(sequence);
            }
        }
        Ok(moved)
    }

    /// Reads segments that were moved out of this archive's folder in `store`.
    #[must_use]
    pub fn with_store(mut self, store: Arc<dyn Store>) -> Self {
        if let ArchiveLocation::Dir { moved_to, .. } = &mut self.files {
            *moved_to = Some(store);
        }
        self
    }

    fn in_dir(dir: &Path) -> Self {
        let files = ArchiveLocation::in_dir(dir);
        let archive = Self {
            files,
            snapshot: None,
        };
        #[cfg(feature = "s3")]
        if let Some(store) = S3Store::beside(dir) {
            return archive.with_store(Arc::new(store));
        }
        archive
    }

    /// Lists the objects that have ended, oldest first.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read. The iterator returns an error for each damaged
    /// part and continues behind it.
    pub fn list(&self, filter: Filter) -> Result<Objects> {
        self.query(filter.into())
    }

    /// Lists the objects that `query` selects, oldest first. Of segments outside its period, and of
    /// those without its device, only the summary in the index is read.
    ///
    /// # Errors
    ///
    /// As for [`list`](Self::list).
    pub fn query(&self, query: Query) -> Result<Objects> {
        Objects::new(self, &query)
    }

    /// Lists the gaps, in the order they were recorded.
    ///
    /// # Errors
    ///
    /// As for [`list`](Self::list).
    pub fn gaps(&self) -> Result<Gaps> {
        self.gaps_in(Query::default())
    }

    /// Lists the gaps that may be of the device and in the period of `query`.
    ///
    /// # Errors
    ///
    /// As for [`list`](Self::list).
    pub fn gaps_in(&self, query: Query) -> Result<Gaps> {
        // Any segment may have a gap of no device.
        Gaps::new(self, &query, None)
    }

    /// Reads in full the segments that a list of `query` needs, and returns their damage. A list
    /// trusts their indexes, whereas this compares their bytes with the ledger.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read.
    pub fn damage_in(&self, query: &Query) -> Result<impl Iterator<Item = Error> + use<>> {
        let walks = EntryIterator::of_each_series(&self.files, None, Depth::Payloads, query)?;
        let device = query.device.clone();
        let walks = walks.into_iter().map(move |it| it.only_of(device.clone()));
        Ok(walks.flat_map(|mut walk| std::iter::from_fn(move || walk.next_error())))
    }

    /// Reads the records of the segments that have expired.
    ///
    /// # Errors
    ///
    /// `STORAGE` when their file cannot be read.
    pub fn deletions(&self) -> Result<Deletions> {
        Deletions::of(&self.files)
    }

    /// One walk for each series, up to the end of the snapshot if this is one.
    fn walks(&self, depth: Depth, query: &Query) -> Result<Vec<EntryIterator>> {
        EntryIterator::of_each_series(&self.files, self.snapshot.as_ref(), depth, query)
    }
}
