//! What is needed of a store to read an archive in it. With the feature `s3` there is one for
//! stores that speak S3; an application may have its own.

use std::ops::Range;
use std::{fmt, io};

/// A store that has an archive's files under their names. Its calls block, as those of a disk do.
///
/// An error whose cause is an [`Error`](common::error::Error) is reported as it is; so its sentence
/// names the store and says what to do.
pub trait Store: fmt::Debug + fmt::Display + Send + Sync {
    /// The names that end in `suffix`, in no order.
    ///
    /// # Errors
    ///
    /// The store does not answer.
    fn names(&self, suffix: &str) -> io::Result<Vec<String>>;

    /// Reads the bytes `range` of a file, fewer where it ends before.
    ///
    /// # Errors
    ///
    /// `NotFound` where there is no such file.
    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Part>;
}

/// What was read of a file in a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The bytes of the requested range; fewer if the file ends before it does.
    pub bytes: Vec<u8>,
    /// How long the whole file is.
    pub file_bytes: u64,
}

#[cfg(feature = "s3")]
impl Store for s3::S3Store {
    fn names(&self, suffix: &str) -> io::Result<Vec<String>> {
        self.names_ending_in(suffix)
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Part> {
        let (bytes, file_bytes) = self.read_range(name, range)?;
        Ok(Part { bytes, file_bytes })
    }
}
