//! Checks that every object of an archive opens, with keys from the KMS.

use std::collections::HashMap;
use std::io;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::id::ObjectId;
use envelope::secret::SecretKey;

use super::Archive;
use super::keys::DataKeySource;
use super::location::is_unanswered;
use super::object::{Filter, ObjectInfo};
use super::side_cars::SideCars;
use super::verify_pass::Pass;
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

/// Reasons for which the KMS does not provide a key that it could open.
const WITHHELD: &[Reason] = &[
    Reason::Denied,
    Reason::KeyDisabled,
    Reason::VersionDisabled,
    Reason::VersionTooOld,
    Reason::DeviceRevoked,
];

/// Reasons that concern the wrapped key that was sent; all others concern the KMS or the caller.
const OF_THE_WRAPPED_KEY: &[Reason] = &[
    Reason::OpenFailed,
    Reason::KeyNotFound,
    Reason::InvalidArgument,
];

impl Archive {
    /// Opens every object that `filter` selects, and counts.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read. When the KMS does not answer, the check stops, and
    /// the report has the reason.
    pub async fn verify(&self, filter: Filter, keys: &impl DataKeySource) -> Result<VerifyReport> {
        let mut report = self
            .verify_objects(filter, keys, None, |_, _| false)
            .await?;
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
        let report = self.verify_objects(Filter::default(), keys, Some(&mut pass), is_explained);
        let mut report = report.await?;
        let structure = pass.finish()?;
        report.gaps = structure.gaps;
        Ok((structure, report))
    }

    async fn verify_objects(
        &self,
        filter: Filter,
        keys: &impl DataKeySource,
        mut pass: Option<&mut Pass>,
        mut is_explained: impl FnMut(&ObjectInfo, &Error) -> bool,
    ) -> Result<VerifyReport> {
        let mut report = VerifyReport::default();
        let mut at_hand = VerifyCache {
            side_cars: SideCars::new(&self.files),
            answers: HashMap::new(),
        };
        for object in self.list(filter)? {
            let (id, checked) = match object {
                Err(error) => (None, Err(error.into())),
                Ok(info) => {
                    let checked = match pass.as_deref_mut() {
                        Some(pass) => self.check_in(pass, &info, keys, &mut at_hand).await?,
                        None => self.check(&info, keys, &mut at_hand).await,
                    };
                    if matches!(checked, Err(Unchecked::Damaged(_)))
                        && at_hand.side_cars.are_deleted(info.position.sequence)
                    {
                        continue;
                    }
                    if let Err(Unchecked::Damaged(error)) = &checked
                        && is_explained(&info, error)
                    {
                        report.failed += 1;
                        continue;
                    }
                    (Some(info.object_id), checked)
                }
            };
            match checked {
                Ok(None) => report.truncated += 1,
                Ok(Some(bytes)) => {
                    report.opened += 1;
                    report.bytes += bytes;
                }
                Err(Unchecked::Damaged(error)) => report.fail(id, error),
                Err(Unchecked::Withheld(why)) => {
                    report.withheld += 1;
                    report.withheld_why.get_or_insert(why);
                }
                Err(Unchecked::Unavailable(why)) => {
                    report.stopped = Some(why);
                    break;
                }
            }
        }
        Ok(report)
    }

    /// As [`check`](Self::check), by `pass` if the object opens there. The outer error ends the
    /// pass.
    async fn check_in(
        &self,
        pass: &mut Pass,
        info: &ObjectInfo,
        keys: &impl DataKeySource,
        at_hand: &mut VerifyCache,
    ) -> Result<Result<Option<u64>, Unchecked>> {
        while let Some(begun) = pass.advance(info)? {
            match at_hand.data_key(begun, keys).await {
                Ok((context, key)) => pass.begin(key, &context),
                Err(unavailable @ Unchecked::Unavailable(_)) => return Ok(Err(unavailable)),
                // It is reported when that object is listed.
                Err(Unchecked::Damaged(_) | Unchecked::Withheld(_)) => {}
            }
        }
        Ok(match pass.take_opened(info) {
            Some(bytes) => Ok(Some(bytes)),
            None => self.check(info, keys, at_hand).await,
        })
    }

    /// Opens one object and answers its bytes; `None` for one that lacks its end and whose chunks
    /// opened.
    async fn check(
        &self,
        info: &ObjectInfo,
        keys: &impl DataKeySource,
        at_hand: &mut VerifyCache,
    ) -> Result<Option<u64>, Unchecked> {
        let (context, key) = at_hand.data_key(info, keys).await?;
        let mut count = Count(0);
        match self.open_object(info, &context, key, &mut count) {
            Ok(opened) => Ok(Some(opened.bytes)),
            // It ends as listed: with its last whole chunk.
            Err(_) if info.truncated && count.0 == info.bytes => Ok(None),
            Err(error) => Err(error.into()),
        }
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
    /// Judges what the KMS answered for a data key.
    fn by_kms(error: Error) -> Self {
        let reason = error.reason();
        if WITHHELD.contains(&reason) {
            Self::Withheld(error)
        } else if OF_THE_WRAPPED_KEY.contains(&reason) {
            Self::Damaged(error)
        } else {
            Self::Unavailable(error)
        }
    }
}

impl VerifyReport {
    /// Whether every object was checked and opened.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.failed == 0 && self.withheld == 0 && self.stopped.is_none()
    }

    fn fail(&mut self, object: Option<ObjectId>, error: Error) {
        self.failed += 1;
        if self.failures.len() < FAILURES_MAX {
            self.failures.push(VerifyFailure { object, error });
        }
    }
}

/// What a check caches from object to object.
struct VerifyCache {
    side_cars: SideCars,
    /// What the KMS has answered, by wrapped key and encoded context. So a key that was changed in
    /// one of several side-cars is found.
    answers: HashMap<(Vec<u8>, Vec<u8>), Result<SecretKey>>,
}

impl VerifyCache {
    /// The data key of an object, and its context. A key that was refused is not requested again.
    async fn data_key(
        &mut self,
        info: &ObjectInfo,
        keys: &impl DataKeySource,
    ) -> Result<(EncryptionContext, &SecretKey), Unchecked> {
        let wrapped = Archive::wrapped_in(&mut self.side_cars, info)?;
        let request = (wrapped.bytes, wrapped.context.encode());
        if !self.answers.contains_key(&request) {
            let (_, answer) = Archive::data_key_in(&mut self.side_cars, info, keys).await?;
            let answer = match answer.map_err(Unchecked::by_kms) {
                Ok(key) => Ok(key),
                Err(Unchecked::Damaged(why) | Unchecked::Withheld(why)) => Err(why),
                Err(unavailable @ Unchecked::Unavailable(_)) => return Err(unavailable),
            };
            if self.answers.len() >= KEYS_MAX {
                self.answers.clear();
            }
            self.answers.insert(request.clone(), answer);
        }
        match &self.answers[&request] {
            Ok(key) => Ok((wrapped.context, key)),
            Err(why) => Err(Unchecked::by_kms(why.reworded(why.message()))),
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
