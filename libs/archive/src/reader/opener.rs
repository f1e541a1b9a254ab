//! Opens objects, and requests each data key once.

use std::borrow::Cow;
use std::collections::HashSet;
use std::io;

use common::error::Result;
use common::reason::Reason;
use envelope::id::{DataKeyId, ObjectId};

use super::Archive;
use super::key_cache::{KeyCache, KeyRequest};
use super::keys::{BATCH_KEYS_MAX, DataKeySource};
use super::location::unless_damaged;
use super::object::ObjectInfo;
use super::object_reader::ObjectReader;
use super::side_cars::SideCars;

/// How many objects to pass to [`ObjectOpener::prefetch`] at most.
pub const PREFETCH_OBJECTS: usize = 16_384;

/// Opens many objects of one archive, fastest in the order of their list; [`Archive::get`] searches
/// the archive and calls the KMS for each.
pub struct ObjectOpener<'a, K> {
    source: &'a K,
    reader: ObjectReader,
    keys: KeyCache,
    /// The data keys of the last prefetch. Any other is requested again after a refusal.
    prefetched: HashSet<DataKeyId>,
}

impl Archive {
    /// Opens object `id` and writes its bytes to `out`; nothing that is not authentic is written.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; what the KMS answers for the data key; `STORAGE` for files and `out`.
    /// `OPEN_FAILED` when the object was changed or is [truncated](ObjectInfo::truncated): what was
    /// written until then is its true beginning, not the whole.
    pub async fn get(
        &self,
        id: ObjectId,
        keys: &impl DataKeySource,
        out: &mut impl io::Write,
    ) -> Result<ObjectInfo> {
        let info = self.find(id)?;
        self.opener(keys).open(&info, out).await
    }

    /// Prepares to open objects with the data keys of `source`.
    pub fn opener<'a, K: DataKeySource>(&'a self, source: &'a K) -> ObjectOpener<'a, K> {
        ObjectOpener {
            source,
            reader: ObjectReader::new(&self.files),
            keys: KeyCache::new(SideCars::salvaging(&self.files)),
            prefetched: HashSet::new(),
        }
    }

    /// Finds object `id`, without a key. Its length and whether it is complete are certain only
    /// when it is opened.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; `STORAGE` for files.
    pub fn locate(&self, id: ObjectId) -> Result<ObjectInfo> {
        let mut info = self.find(id)?;
        info.key_version = SideCars::salvaging(&self.files).key_version(&info)?;
        Ok(info)
    }
}

impl<K: DataKeySource> ObjectOpener<'_, K> {
    /// Opens an object and writes its bytes to `out`; nothing that is not authentic is written.
    ///
    /// # Errors
    ///
    /// As for [`Archive::get`].
    pub async fn open(
        &mut self,
        info: &ObjectInfo,
        out: &mut impl io::Write,
    ) -> Result<ObjectInfo> {
        self.open_borrowed(info, out).await.map(Cow::into_owned)
    }

    /// As [`open`](Self::open), but does not copy `info` for a small message.
    ///
    /// # Errors
    ///
    /// As for [`Archive::get`].
    pub async fn open_borrowed<'i>(
        &mut self,
        info: &'i ObjectInfo,
        out: &mut impl io::Write,
    ) -> Result<Cow<'i, ObjectInfo>> {
        let id = &info.data_key_id;
        if !self.keys.is_open(id) {
            if !self.prefetched.contains(id) {
                self.keys.remove(id);
            }
            self.limit_keys();

            let request = self.keys.request_for(info)?;
            if let Some(request) = request {
                self.keys.fetch(self.source, &[request]).await?;
            }
        }

        self.reader.open(info, self.keys.get(info)?, out)
    }

    /// Requests in batches the data keys that `objects` still lack. [`open`](Self::open) reports
    /// refusals and damage; a refusal is remembered until a prefetch that does not need that key.
    ///
    /// # Errors
    ///
    /// The KMS or a store does not answer.
    pub async fn prefetch(&mut self, objects: &[&ObjectInfo]) -> Result<()> {
        let requests = self.begin_prefetch(objects)?;
        for batch in requests.chunks(BATCH_KEYS_MAX) {
            match self.keys.fetch(self.source, batch).await {
                // The keys so far have been charged, so their objects are still to be opened.
                Err(error) if error.reason() == Reason::Quota => break,
                fetched => fetched?,
            }
        }
        Ok(())
    }

    /// Returns what to request, in the order of first use.
    fn begin_prefetch(&mut self, objects: &[&ObjectInfo]) -> Result<Vec<KeyRequest>> {
        self.prefetched.clear();
        let mut requests = Vec::new();
        for info in objects {
            let is_first_use = self.prefetched.insert(info.data_key_id);
            if is_first_use && !self.keys.is_open(&info.data_key_id) {
                requests.extend(unless_damaged(self.keys.request_for(info))?.flatten());
            }
        }

        self.keys
            .retain(|id, is_open| is_open || self.prefetched.contains(id));
        self.limit_keys();
        Ok(requests)
    }

    fn limit_keys(&mut self) {
        if self.keys.count() >= self.prefetched.len() + KEYS_MAX {
            self.keys.retain(|id, _| self.prefetched.contains(id));
        }
    }
}

/// Data keys that are cached besides those of a prefetch: as many as begin in a segment.
const KEYS_MAX: usize = 8_192;
