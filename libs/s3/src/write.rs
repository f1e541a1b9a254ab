//! The writes of a gateway to its prefix in a store.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use common::error::{Error, Result};
use common::reason::Reason;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutPayload};

use super::S3Store;
use super::versions::Removed;

/// What is sent of a file at once, and held in memory: the least that a store takes as a part.
pub(super) const PART_BYTES: u64 = 5 * 1024 * 1024;

/// The name under which it is tried whether a store can be written.
const TRIAL: &str = "ward-check";

/// How long a store may take to remove a file, with all tries.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

impl S3Store {
    /// Makes a file that must not be there yet.
    ///
    /// # Errors
    ///
    /// `AlreadyExists` where it is; also after an answer that was lost.
    pub fn create(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        let key = self.key(name);
        self.request(name, |client| async move {
            let payload = PutPayload::from(bytes);
            client.put_opts(&key, payload, PutMode::Create.into()).await
        })?;
        Ok(())
    }

    /// Makes or replaces a file. Readers see the former one until the whole of it is there.
    ///
    /// # Errors
    ///
    /// The store does not take it.
    pub fn put(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        let key = self.key(name);
        self.request(name, |client| async move {
            client.put(&key, PutPayload::from(bytes)).await
        })?;
        Ok(())
    }

    /// As [`put`](Self::put), the first `length` bytes of `file`, of which a part is in memory at a
    /// time.
    ///
    /// # Errors
    ///
    /// The disk cannot be read, or the store does not take the file.
    pub fn put_file(&self, name: &str, file: &File, length: u64) -> io::Result<()> {
        if length <= PART_BYTES {
            return self.put(name, part(file, 0, length)?);
        }
        let key = self.key(name);
        let mut upload = self.request(name, |client| async move {
            let options = PutMultipartOptions::default();
            client.put_multipart_opts(&key, options).await
        })?;
        let mut sent = 0;
        let sending = loop {
            if sent == length {
                break Ok(());
            }
            let bytes = match part(file, sent, length) {
                Ok(bytes) => bytes,
                Err(error) => break Err(error),
            };
            sent += bytes.len() as u64;
            let part = upload.put_part(PutPayload::from(bytes));
            if let Err(error) = self.request(name, |_| part) {
                break Err(error);
            }
        };
        if let Err(error) = sending {
            // The parts that were sent would be stored and paid for. A store that cannot be reached
            // removes them by itself where it is configured so.
            drop(self.request(name, |_| async move { upload.abort().await }));
            return Err(error);
        }
        self.request(name, |_| async move { upload.complete().await })?;
        Ok(())
    }

    /// Removes a file with every version that the store has of it; a missing file is no error. It
    /// fails after a few seconds: while a gateway removes something, no device can be held.
    ///
    /// # Errors
    ///
    /// `ReadOnlyFilesystem` where the store does not let versions be listed or removed: the file is
    /// hidden then. Otherwise the error of the store.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        let key = self.key(name);
        let removed = self.request(name, |client| async move {
            let removed = tokio::time::timeout(REMOVAL_TIMEOUT, client.remove(&key)).await;
            removed.unwrap_or_else(|elapsed| {
                let store = "S3";
                let source = Box::new(elapsed);
                Err(object_store::Error::Generic { store, source })
            })
        });
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
            Ok(Removed::Whole) => Ok(()),
            Ok(Removed::Unchecked) => Err(self.unchecked()),
            Ok(Removed::Partly) => {
                let message = format!("{self}/{name}: the store still lists versions; try again");
                Err(io::Error::other(Error::new(Reason::Unavailable, message)))
            }
            Ok(Removed::Hidden(versions)) => {
                let message = format!(
                    "{self}/{name}: {versions} versions of it are hidden, and stay in the store: \
                     it does not delete them before their retention ends, or without the right \
                     s3:DeleteObjectVersion"
                );
                let error = Error::new(Reason::Denied, message);
                Err(io::Error::new(io::ErrorKind::ReadOnlyFilesystem, error))
            }
        }
    }

    /// The first names with this prefix of which the store has a version, also a hidden one.
    ///
    /// # Errors
    ///
    /// `ReadOnlyFilesystem` where these credentials may not list versions. Otherwise the error of
    /// the store.
    pub fn versioned_names(&self, prefix: &str) -> io::Result<Vec<String>> {
        let key = self.key(prefix);
        let folder = format!("{}/", self.key(""));
        let keys = self.request(
            "",
            |client| async move { client.versioned_keys(&key).await },
        )?;
        let keys = keys.ok_or_else(|| self.unchecked())?;
        let name = |key: &String| key.strip_prefix(&folder).unwrap_or(key).to_owned();
        Ok(keys.iter().map(name).collect())
    }

    fn unchecked(&self) -> io::Error {
        let message = format!(
            "{self}: these credentials may not list object versions, so what is deleted may stay \
             in the bucket: permit s3:ListBucketVersions and s3:DeleteObjectVersion"
        );
        let error = Error::new(Reason::Denied, message);
        io::Error::new(io::ErrorKind::ReadOnlyFilesystem, error)
    }

    /// Does with a small file what a gateway does with an archive's: makes it where there is none,
    /// reads it, lists it and removes it.
    ///
    /// # Errors
    ///
    /// What of it the store does not do.
    pub fn probe(&self) -> Result<()> {
        self.trial().map(drop)
    }

    /// The name of [`probe`](Self::probe) in the first release.
    #[doc(hidden)]
    pub fn try_out(&self) -> Result<()> {
        self.probe()
    }

    /// Tests what the store does otherwise than an archive needs it.
    ///
    /// # Errors
    ///
    /// What the store does not do at all.
    pub fn trial(&self) -> Result<Trial> {
        let tried = || {
            // One may be left of a try that was ended.
            hidden(self.remove(TRIAL))?;
            self.create(TRIAL, b"ward".to_vec())?;
            self.read_range(TRIAL, 0..1)?;
            self.names_ending_in(TRIAL)?;
            let is_versioned = hidden(self.remove(TRIAL))?;
            Ok(Trial {
                replaces: self.replaces()?,
                keeps_versions: is_versioned,
            })
        };
        // Every error of a request has a sentence of its own.
        tried().map_err(|error: io::Error| {
            error.downcast().unwrap_or_else(|error| {
                Error::new(Reason::Storage, format!("cannot read {TRIAL}: {error}"))
            })
        })
    }

    /// Tries whether the store replaces a file that [`create`](Self::create) must not replace:
    /// some take no notice of `If-None-Match`.
    ///
    /// # Errors
    ///
    /// The store does not take a file.
    pub fn replaces(&self) -> io::Result<bool> {
        self.put(TRIAL, b"ward".to_vec())?;
        let created = self.create(TRIAL, b"ward".to_vec());
        // One that stays is removed by the next try.
        drop(self.remove(TRIAL));
        match created {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
            created => created.map(|()| true),
        }
    }
}

/// What a store does otherwise than an archive needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trial {
    /// It replaces files that must not exist yet: two archives with one prefix are noticed late.
    pub replaces: bool,
    /// It retains versions of removed files, for a time of its own, or does not list them.
    pub keeps_versions: bool,
}

/// Whether what was removed is only hidden.
fn hidden(removed: io::Result<()>) -> io::Result<bool> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => Ok(true),
        removed => removed.map(|()| false),
    }
}

/// Reads a part of a file, from `at` on.
fn part(file: &File, at: u64, length: u64) -> io::Result<Vec<u8>> {
    let bytes = (length - at).min(PART_BYTES) as usize;
    let mut part = vec![0; bytes];
    file.read_exact_at(&mut part, at)?;
    Ok(part)
}
