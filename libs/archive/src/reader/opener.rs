//! Opens objects that were listed, and requests each data key once.

use std::collections::HashMap;
use std::io;

use common::error::Result;
use envelope::context::EncryptionContext;
use envelope::id::{DataKeyId, ObjectId};
use envelope::secret::SecretKey;

use super::Archive;
use super::keys::DataKeySource;
use super::list::key_version;
use super::object::ObjectInfo;
use super::side_cars::SideCars;

/// Opens many objects of one archive; [`Archive::get`] searches the archive and calls the KMS for
/// each.
pub struct ObjectOpener<'a, K> {
    archive: &'a Archive,
    source: &'a K,
    side_cars: SideCars,
    keys: HashMap<DataKeyId, (EncryptionContext, SecretKey)>,
}

impl Archive {
    /// Prepares to open objects with the data keys of `source`.
    pub fn opener<'a, K: DataKeySource>(&'a self, source: &'a K) -> ObjectOpener<'a, K> {
        ObjectOpener {
            archive: self,
            source,
            side_cars: SideCars::new(&self.files),
            keys: HashMap::new(),
        }
    }

    /// Finds object `id`, without a key. Its length and whether it is complete are filled in when
    /// it is opened.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; `STORAGE` for files.
    pub fn locate(&self, id: ObjectId) -> Result<ObjectInfo> {
        let mut info = self.find(id)?.info;
        info.key_version = key_version(&mut SideCars::new(&self.files), &info)?;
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
        let id = info.data_key_id;
        if !self.keys.contains_key(&id) {
            let unwrapped = Archive::data_key_in(&mut self.side_cars, info, self.source);
            let (context, key) = unwrapped.await?;
            if self.keys.len() >= KEYS_MAX {
                self.keys.clear();
            }
            self.keys.insert(id, (context, key?));
        }
        let (context, key) = &self.keys[&id];
        self.archive.open_object(info, context, key, out)
    }
}

/// Data keys that are cached: as many as begin in a segment.
const KEYS_MAX: usize = 8_192;
