//! Checks that every object of an archive opens, with keys from the KMS.

use std::io;

use common::error::{Error, Result};
use envelope::id::ObjectId;

use super::Archive;
use super::key_cache::KeyCache;
use super::keys::{DataKeySource, is_withheld};
use super::list::SeriesObjects;
use super::location::is_unanswered;
use super::merge::SeriesList;
use super::object::{Filter, ObjectInfo};
use super::object_reader::ObjectReader;
use super::query::Query;
use super::segment_walk::Depth;
use super::side_cars::SideCars;
use super::verify_pass::{Pass, Progress};
use super::verify_structure::StructureReport;

/// What a check with keys found.
#[derive(Debug, Default)]
pub struct VerifyReport {
    /// The number of objects that were decrypted and authenticated in full.
    pub opened: u64,
    /// The total plaintext size of the objects counted in `opened`, in bytes.
    pub bytes: u64,
    /// Objects that lack their end because the gateway was stopped in them; their chunks opened.
    pub truncated: u64,
    /// Objects that did not open, and places that could not be read.
    pub failed: u64,
    /// The first of what failed, at most [`FAILURES_MAX`].
    pub failures: Vec<VerifyFailure>,
    /// Objects whose data keys the KMS does not provide to the caller: no policy permits it, or the
    /// key is disabled. That is no error of the archive.
    pub withheld: u64,
    /// Why, for the first of them.
    pub withheld_why: Option<Error>,
    /// Why the check stopped early: the KMS or the store did not answer. The rest is in no count.
    pub stopped: Option<Error>,
    /// The number of recorded gaps, where traffic was forwarded but not archived.
    pub gaps: u64,
}

/// An object that did not open, or a part of the archive that could not be read.
#[derive(Debug)]
pub struct VerifyFailure {
    /// The object; `None` for a part that could not be read.
    pub object: Option<ObjectId>,
    /// The error from opening the object or reading the archive.
    pub error: Error,
}

/// Most failures a [`VerifyReport`] names; all are counted.
pub const FAILURES_MAX: usize = 1_000;

/// Data keys that a check caches at a time: twice as many as begin in a segment.
const KEYS_MAX: usize = 16_384;

impl Archive {
    /// Opens every object that `filter` selects, and counts.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read. When the KMS does not answer, the check stops, and
    /// the report has the reason.
    pub async fn verify(&self, filter: Filter, keys: &impl DataKeySource) -> Result<VerifyReport> {
        let mut verifier = Verifier::new(self, filter, keys, explains_nothing);
        verifier.check_listed(None).await?;

        let mut report = verifier.report;
        report.gaps = self.gaps()?.filter(Result::is_ok).count() as u64;
        Ok(report)
    }

    /// Does [`verify_structure`](Self::verify_structure) and [`verify`](Self::verify) of all
    /// objects in one pass over the segments. A failure for which `is_explained` returns true is
    /// counted and not listed, so that many of one known cause hide no other.
    ///
    /// # Errors
    ///
    /// As those two.
    pub async fn verify_all(
        &self,
        keys: &impl DataKeySource,
        is_explained: impl FnMut(&ObjectInfo, &Error) -> bool,
    ) -> Result<(StructureReport, VerifyReport)> {
        let mut pass = Pass::new(self)?;
        let mut verifier = Verifier::new(self, Filter::default(), keys, is_explained);
        verifier.check_listed(Some(&mut pass)).await?;
        verifier.advance(&mut pass, None).await?;

        let structure = pass.finish()?;
        let mut report = verifier.report;
        report.gaps = structure.gaps;
        Ok((structure, report))
    }
}

fn explains_nothing(_: &ObjectInfo, _: &Error) -> bool {
    false
}

/// One check with keys.
struct Verifier<'a, K, E> {
    archive: &'a Archive,
    query: Query,
    source: &'a K,
    is_explained: E,
    keys: KeyCache,
    reader: ObjectReader,
    report: VerifyReport,
}

impl<'a, K, E> Verifier<'a, K, E>
where
    K: DataKeySource,
    E: FnMut(&ObjectInfo, &Error) -> bool,
{
    fn new(archive: &'a Archive, filter: Filter, source: &'a K, is_explained: E) -> Self {
        Self {
            archive,
            query: filter.into(),
            source,
            is_explained,
            keys: KeyCache::new(SideCars::strict(&archive.files)),
            reader: ObjectReader::new(&archive.files),
            report: VerifyReport::default(),
        }
    }

    /// Checks what a reader would list, series by series. A pass meets the records by itself.
    async fn check_listed(&mut self, mut pass: Option<&mut Pass>) -> Result<()> {
        let lists_records = pass.is_none();
        let depth = if lists_records {
            Depth::Outline
        } else {
            Depth::Fragments
        };

        let lists = SeriesObjects::all(self.archive, depth, &self.query)?;
        for mut objects in lists {
            while self.report.stopped.is_none() {
                let next = objects.next_where(|_, _| lists_records);
                match (next, pass.as_deref_mut()) {
                    (Ok(Some(info)), Some(pass)) => self.check_in(pass, &info).await?,
                    (Ok(Some(info)), None) => self.check_alone(&info).await,
                    (Ok(None), _) => break,
                    (Err(error), _) => self.report.count_unchecked(None, error.into()),
                }
            }

            while self.report.stopped.is_none()
                && let Some(error) = objects.next_late_error()
            {
                self.report.count_unchecked(None, error.into());
            }
        }
        Ok(())
    }

    /// Counts an object in fragments, by `pass` if it opens there.
    async fn check_in(&mut self, pass: &mut Pass, info: &ObjectInfo) -> Result<()> {
        self.advance(pass, Some(info)).await?;
        match pass.take_opened(info) {
            Some(bytes) => self.report.count_opened(bytes),
            None if self.report.stopped.is_some() => {}
            None => self.check_alone(info).await,
        }
        Ok(())
    }

    /// Moves the pass to the end of `object`, or of the archive, and counts the records it meets.
    async fn advance(&mut self, pass: &mut Pass, object: Option<&ObjectInfo>) -> Result<()> {
        while self.report.stopped.is_none() && !object.is_some_and(|it| pass.has_passed(it)) {
            let progress = pass.step()?;
            match progress {
                Progress::Continued => {}
                Progress::NeedsKey => self.supply_key(pass).await,
                Progress::OpenedRecord { bytes } => self.report.count_opened(bytes),
                Progress::UnopenedRecord(mut info) => {
                    info.key_version = self.keys.side_cars.key_version(&info).unwrap_or(None);
                    self.check_alone(&info).await;
                }
                Progress::Ended => break,
            }
        }
        Ok(())
    }

    /// Lets the pass open the object or run that begins at its entry. A missing or refused key is
    /// reported later, for each object that needs it.
    async fn supply_key(&mut self, pass: &mut Pass) {
        let Some(begun) = pass.begun() else {
            return;
        };

        let fetched = self.fetch_key(begun).await;
        match fetched {
            Ok(()) => {
                if let Ok(key) = self.keys.get(begun) {
                    pass.begin(key);
                }
            }
            Err(Unchecked::Unavailable(why)) => self.report.stopped = Some(why),
            Err(Unchecked::Damaged(_) | Unchecked::Withheld(_)) => {}
        }
    }

    /// Reads one object by itself, and counts it.
    async fn check_alone(&mut self, info: &ObjectInfo) {
        let fetched = self.fetch_key(info).await;
        let Err(unchecked) = fetched.and_then(|()| self.open(info)) else {
            return;
        };

        if let Unchecked::Damaged(error) = &unchecked {
            if self.keys.side_cars.are_deleted(info.position.sequence) {
                return;
            }
            if (self.is_explained)(info, error) {
                self.report.failed += 1;
                return;
            }
        }
        self.report.count_unchecked(Some(info.object_id), unchecked);
    }

    /// Counts an object if it opens.
    fn open(&mut self, info: &ObjectInfo) -> Result<(), Unchecked> {
        let key = self.keys.get(info).map_err(Unchecked::of_refusal)?;
        let mut count = Count(0);
        match self.reader.open(info, key, &mut count) {
            Ok(opened) => self.report.count_opened(opened.bytes),
            // It ends as listed: with its last whole chunk.
            Err(_) if info.truncated && count.0 == info.bytes => self.report.truncated += 1,
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Gets the KMS's answer for a data key as the object's own side-car has it. So a key that was
    /// changed in one of several side-cars is found, and a refused one is not requested again.
    async fn fetch_key(&mut self, info: &ObjectInfo) -> Result<(), Unchecked> {
        if self.keys.request_for(info)?.is_none() {
            return Ok(());
        }
        if self.keys.count() >= KEYS_MAX {
            self.keys.clear();
        }
        self.keys.remove(&info.data_key_id);

        let requests = self
            .keys
            .requests_from(info, self.query.device.as_deref())?;
        let fetched = self.keys.fetch(self.source, &requests).await;

        // A quota may end within the batch. The check continues while it has keys.
        if self.keys.is_open(&info.data_key_id) {
            return Ok(());
        }
        fetched.map_err(Unchecked::Unavailable)
    }
}

/// Why an object was not opened.
enum Unchecked {
    /// It, or its key in the archive, is not what was written.
    Damaged(Error),
    /// The KMS answered, and does not provide the key.
    Withheld(Error),
    /// The KMS or the store does not answer, or not this caller: it will be the same for the next
    /// object.
    Unavailable(Error),
}

impl From<Error> for Unchecked {
    fn from(error: Error) -> Self {
        if is_unanswered(&error) {
            Self::Unavailable(error)
        } else {
            Self::Damaged(error)
        }
    }
}

impl Unchecked {
    /// Judges why the KMS has refused one data key.
    fn of_refusal(error: Error) -> Self {
        if is_withheld(&error) {
            Self::Withheld(error)
        } else {
            Self::Damaged(error)
        }
    }
}

impl VerifyReport {
    /// Whether every object was checked and opened.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.failed == 0 && self.withheld == 0 && self.stopped.is_none()
    }

    fn count_opened(&mut self, bytes: u64) {
        self.opened += 1;
        self.bytes += bytes;
    }

    fn count_unchecked(&mut self, object: Option<ObjectId>, unchecked: Unchecked) {
        match unchecked {
            Unchecked::Damaged(error) => {
                self.failed += 1;
                if self.failures.len() < FAILURES_MAX {
                    self.failures.push(VerifyFailure { object, error });
                }
            }
            Unchecked::Withheld(why) => {
                self.withheld += 1;
                self.withheld_why.get_or_insert(why);
            }
            Unchecked::Unavailable(why) => self.stopped = Some(why),
        }
    }
}

/// A writer that discards its input and counts the bytes.
struct Count(u64);

impl io::Write for Count {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
