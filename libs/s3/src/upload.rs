//! Writes a file of unknown length to a store, with one part in memory at a time.

use std::io;
use std::sync::Arc;

use object_store::{MultipartUpload, ObjectStore, PutMultipartOptions, PutPayload};

use super::S3Store;
use super::write::PART_BYTES;

/// A file that is being written. Readers see it after [`finish`](Self::finish); dropped before
/// that, it leaves nothing.
pub struct S3Upload {
    store: Arc<S3Store>,
    name: String,
    /// What was not sent yet.
    part: Vec<u8>,
    /// None until the file is longer than one part.
    upload: Option<Box<dyn MultipartUpload>>,
    /// A part was lost, so the file must not be completed.
    has_failed: bool,
}

impl S3Upload {
    /// Begins a file that makes or replaces `name`.
    #[must_use]
    pub fn new(store: Arc<S3Store>, name: String) -> Self {
        Self {
            store,
            name,
            part: Vec::new(),
            upload: None,
            has_failed: false,
        }
    }

    /// Sends the rest and makes the file visible.
    ///
    /// # Errors
    ///
    /// The store does not take it.
    pub fn finish(mut self) -> io::Result<()> {
        if self.upload.is_none() && !self.has_failed {
            return self.store.put(&self.name, std::mem::take(&mut self.part));
        }
        self.send_part()?;
        let mut upload = self.upload.take().expect("a part was sent");
        self.store.request(&self.name, |_| async move {
            let completed = upload.complete().await;
            if completed.is_err() {
                drop(upload.abort().await);
            }
            completed.map(drop)
        })
    }

    fn send_part(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.has_failed, true) {
            let message = format!("{}/{}: an earlier write failed", self.store, self.name);
            return Err(io::Error::other(message));
        }
        let upload = match &mut self.upload {
            Some(upload) => upload,
            none => {
                let key = self.store.key(&self.name);
                none.insert(self.store.request(&self.name, |client| async move {
                    let options = PutMultipartOptions::default();
                    client.put_multipart_opts(&key, options).await
                })?)
            }
        };
        let part = upload.put_part(PutPayload::from(std::mem::take(&mut self.part)));
        self.store.request(&self.name, |_| part)?;
        self.has_failed = false;
        Ok(())
    }
}

impl io::Write for S3Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        const FULL: usize = PART_BYTES as usize;
        if self.part.len() == FULL {
            self.send_part()?;
        }
        let taken = bytes.len().min(FULL - self.part.len());
        self.part.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    /// Does nothing: a store takes no short part except the last.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for S3Upload {
    fn drop(&mut self) {
        if let Some(mut upload) = self.upload.take() {
            // After a failure, `S3Store::abort_uploads` removes the parts later.
            let abort = |_| async move { upload.abort().await };
            drop(self.store.request(&self.name, abort));
        }
    }
}

impl S3Store {
    /// Removes the parts of unfinished files below `folder` that were begun before `time`, which is
    /// RFC 3339 in UTC. Returns their number; 0 where the store does not list them.
    ///
    /// # Errors
    ///
    /// The store does not answer.
    pub fn abort_uploads(&self, folder: &str, time: &str) -> io::Result<usize> {
        let prefix = format!("{}/", self.key(folder));
        let time = time.to_owned();
        self.request(folder, |client| async move {
            client.abort_uploads(&prefix, &time).await
        })
    }
}
