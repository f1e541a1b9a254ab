//! What a store must be able to do to be uploaded to.

use std::fs::File;
use std::io;

use crate::reader::{S3Store, Store};

/// A store that takes files. Its calls block.
pub trait UploadTarget: Store {
    /// Makes a file that must not be there yet.
    ///
    /// # Errors
    /// `AlreadyExists` where it is; also after an answer that was lost.
    fn create(&self, name: &str, bytes: Vec<u8>) -> io::Result<()>;

    /// Makes or replaces a file by the first `length` bytes of `file`. Readers see the former one
    /// until the whole of it is there.
    fn put_file(&self, name: &str, file: &File, length: u64) -> io::Result<()>;

    /// Removes a file; one that is not there is removed already.
    ///
    /// # Errors
    /// `ReadOnlyFilesystem` where the store retains it for a time of its own, and hides it.
    /// Otherwise the error of the store.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Tries whether the store replaces a file that [`create`](Self::create) must not replace.
    fn replaces(&self) -> io::Result<bool>;

    /// Ends all waiting calls; later ones fail.
    fn end(&self);
}

impl UploadTarget for S3Store {
    fn create(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        Self::create(self, name, bytes)
    }

    fn put_file(&self, name: &str, file: &File, length: u64) -> io::Result<()> {
        Self::put_file(self, name, file, length)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        Self::remove(self, name)
    }

    fn replaces(&self) -> io::Result<bool> {
        Self::replaces(self)
    }

    fn end(&self) {
        Self::end(self);
    }
}
