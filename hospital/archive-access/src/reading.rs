//! What a reader declares to the KMS with each data key that it opens: purpose, reason, and count
//! and period of that device's objects. Policies decide by it, and the audit log records it.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::io;

use archive::reader::{Archive, DataKeySource, ObjectInfo, ObjectOpener};
use common::archive_read::{ArchiveRead, Purpose};
use common::error::Error;
use envelope::context::{EncryptionContext, reserved};
use envelope::id::ObjectId;
use envelope::secret::SecretKey;
use kms_client::Client;
use kms_client::archive::ArchiveReader;
use zeroize::Zeroizing;

use crate::selection::time_ms;
use crate::several::Origins;

/// The source of data keys of one command.
pub struct Reading<'a> {
    client: &'a Client,
    common: ArchiveRead,
    by_device: HashMap<String, ArchiveRead>,
}

impl<'a> Reading<'a> {
    /// `reason` is empty where none was given.
    pub fn new(client: &'a Client, purpose: Purpose, reason: &str) -> Self {
        let common = ArchiveRead {
            id: ObjectId::random().to_string(),
            purpose,
            reason: reason.to_owned(),
            objects: 0,
            from_ms: 0,
            to_ms: 0,
            destination: String::new(),
            plaintext: false,
        };
        Self {
            client,
            common,
            by_device: HashMap::new(),
        }
    }

    /// Declares where a replay goes.
    pub fn sent_to(mut self, destination: String, plaintext: bool) -> Self {
        (self.common.destination, self.common.plaintext) = (destination, plaintext);
        self
    }

    /// Declares the objects that are opened.
    pub fn of(mut self, objects: impl IntoIterator<Item: Borrow<ObjectInfo>>) -> Self {
        for object in objects {
            let device = &object.borrow().device;
            let ms = time_ms(object.borrow());
            let read = self
                .by_device
                .entry(device.clone())
                .or_insert_with(|| ArchiveRead {
                    from_ms: ms,
                    ..self.common.clone()
                });
            read.objects += 1;
            (read.from_ms, read.to_ms) = (read.from_ms.min(ms), read.to_ms.max(ms));
        }
        self
    }
}

impl DataKeySource for Reading<'_> {
    async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> common::error::Result<SecretKey> {
        let device = context.get(reserved::DEVICE).unwrap_or_default();
        let counted = self.by_device.get(device).unwrap_or(&self.common);
        let read = ArchiveRead {
            objects: counted.objects,
            from_ms: counted.from_ms,
            to_ms: counted.to_ms,
            ..self.common.clone()
        };
        let reader = ArchiveReader {
            client: self.client,
            read: &read,
        };
        reader.unwrap_data_key(wrapped, context).await
    }
}

/// Decrypts objects into memory.
pub struct Decryptor<'a> {
    /// One for each archive.
    openers: Vec<ObjectOpener<'a, Reading<'a>>>,
    origins: Option<&'a Origins>,
}

impl<'a> Decryptor<'a> {
    pub fn new(archive: &'a Archive, reading: &'a Reading<'a>) -> Self {
        Self {
            openers: vec![archive.opener(reading)],
            origins: None,
        }
    }

    /// Opens each object in that of `archives` in which it was selected.
    pub fn of_several(
        archives: &'a [Archive],
        origins: &'a Origins,
        reading: &'a Reading<'a>,
    ) -> Self {
        Self {
            openers: archives.iter().map(|it| it.opener(reading)).collect(),
            origins: Some(origins),
        }
    }

    /// The authentic bytes of an object; after a failure they are only its beginning.
    pub async fn decrypt(
        &mut self,
        object: &ObjectInfo,
    ) -> (Zeroizing<Vec<u8>>, Result<ObjectInfo, Error>) {
        self.decrypt_beginning(object, usize::MAX).await
    }

    /// The same for its first `bytes_max` bytes. The others are authenticated and dropped.
    pub(crate) async fn decrypt_beginning(
        &mut self,
        object: &ObjectInfo,
        bytes_max: usize,
    ) -> (Zeroizing<Vec<u8>>, Result<ObjectInfo, Error>) {
        let bytes = Zeroizing::new(Vec::new());
        let mut beginning = Beginning { bytes, bytes_max };
        let origin = self.origins.map_or(0, |origins| origins.of(object));
        let opened = self.openers[origin].open(object, &mut beginning).await;
        (beginning.bytes, opened)
    }
}

struct Beginning {
    bytes: Zeroizing<Vec<u8>>,
    bytes_max: usize,
}

impl io::Write for Beginning {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        let taken = more.len().min(self.bytes_max - self.bytes.len());
        self.bytes.extend_from_slice(&more[..taken]);
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
