//! What a reader declares to the KMS with each data key that it opens: purpose, reason, and count
//! and period of that device's objects. Policies decide by it, and the audit log records it.

use std::io;

use archive::reader::{Archive, DataKeySource, ObjectInfo, ObjectOpener};
use common::archive_read::{ArchiveRead, Purpose};
use common::error::Error;
use envelope::context::{EncryptionContext, reserved};
use envelope::id::ObjectId;
use envelope::secret::{SecretKey, SecretVec};
use envelope::segment::SideCarKey;
use kms_client::Client;
use kms_client::archive::ArchiveReader;
use zeroize::Zeroizing;

use crate::several::Listed;
use crate::tallies::Tallies;

/// The source of data keys of one command.
pub struct Reading<'a> {
    client: &'a Client,
    common: ArchiveRead,
    tallies: Tallies,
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
            tallies: Tallies::default(),
        }
    }

    /// Declares where a replay goes.
    pub fn sent_to(mut self, destination: String, plaintext: bool) -> Self {
        (self.common.destination, self.common.plaintext) = (destination, plaintext);
        self
    }

    /// Declares the objects that are opened.
    pub fn of(mut self, objects: impl Into<Tallies>) -> Self {
        self.tallies = objects.into();
        self
    }

    /// What is declared with a data key that was wrapped under `context`.
    fn declaration(&self, context: &EncryptionContext) -> ArchiveRead {
        let device = context.get(reserved::DEVICE).unwrap_or_default();
        let tally = self.tallies.of(device);
        ArchiveRead {
            objects: tally.count,
            from_ms: tally.from_ms,
            to_ms: tally.to_ms,
            ..self.common.clone()
        }
    }
}

impl DataKeySource for Reading<'_> {
    async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> common::error::Result<SecretKey> {
        let read = self.declaration(context);
        let reader = ArchiveReader {
            client: self.client,
            read: &read,
        };
        reader.unwrap_data_key(wrapped, context).await
    }

    async fn unwrap_data_keys(
        &self,
        keys: &[SideCarKey],
    ) -> Result<Vec<Result<SecretKey, Error>>, Error> {
        let mut declared = Vec::with_capacity(keys.len());
        for key in keys {
            declared.push((key, self.declaration(&key.context)));
        }
        self.client.unwrap_archive_keys(&declared).await
    }
}

/// Decrypts objects into memory.
pub struct Decryptor<'a> {
    /// One for each archive.
    openers: Vec<ObjectOpener<'a, Reading<'a>>>,
}

impl<'a> Decryptor<'a> {
    pub fn new(archives: &'a [Archive], reading: &'a Reading<'a>) -> Self {
        Self {
            openers: archives.iter().map(|it| it.opener(reading)).collect(),
        }
    }

    /// Requests the data keys of a chunk together. A refusal is returned with its objects.
    pub(crate) async fn prefetch(&mut self, chunk: &[Listed]) -> Result<(), Error> {
        for (index, opener) in self.openers.iter_mut().enumerate() {
            let own = chunk.iter().filter(|(origin, _)| *origin == index);
            let objects: Vec<_> = own.map(|(_, object)| object).collect();
            Box::pin(opener.prefetch(&objects)).await?;
        }
        Ok(())
    }

    /// The authentic bytes of an object; after a failure they are only its beginning.
    pub async fn decrypt(
        &mut self,
        (origin, object): &Listed,
    ) -> (Zeroizing<Vec<u8>>, Result<ObjectInfo, Error>) {
        let mut bytes = Zeroizing::new(Vec::new());
        let opened = self.openers[*origin].open(object, &mut *bytes).await;
        (bytes, opened)
    }

    /// Replaces `bytes` by its first `bytes_max` bytes. The others are authenticated and dropped.
    /// Returns whether the object is complete.
    pub(crate) async fn decrypt_beginning(
        &mut self,
        (origin, object): &Listed,
        bytes: &mut SecretVec,
        bytes_max: usize,
    ) -> Result<bool, Error> {
        bytes.clear();
        let mut beginning = Beginning { bytes, bytes_max };
        let opened = self.openers[*origin].open_borrowed(object, &mut beginning);
        Ok(opened.await?.complete)
    }
}

struct Beginning<'a> {
    bytes: &'a mut SecretVec,
    bytes_max: usize,
}

impl io::Write for Beginning<'_> {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        let taken = more.len().min(self.bytes_max - self.bytes.len());
        self.bytes.extend_from_slice(&more[..taken]);
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
