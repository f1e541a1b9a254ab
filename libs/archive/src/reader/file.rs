//! One file of an archive, on disk or in a store, read at any offset.

use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use super::store::Store;

/// A file that is open.
#[derive(Clone, Debug)]
pub(super) enum ArchiveFile {
    /// On a disk of this machine.
    Here(Arc<File>),
    Stored(ReadCache),
}

/// The bytes that were read last of a file in a store. Reads at random offsets get little at a
/// time, sequential ones more each time.
#[derive(Clone, Debug)]
pub(super) struct ReadCache {
    store: Arc<dyn Store>,
    name: String,
    file_bytes: u64,
    bytes: Vec<u8>,
    at: u64,
    /// How much is read next.
    ahead: u64,
}

/// A file from its beginning to its end.
#[derive(Debug)]
pub(super) struct SequentialReader {
    file: ArchiveFile,
    at: u64,
}

/// The least that is requested from a store: a request costs more than these bytes.
const AHEAD_MIN: u64 = 16 * 1024;

/// The most that is requested at once, and cached.
const AHEAD_MAX: u64 = 4 * 1024 * 1024;

impl ArchiveFile {
    /// Opens a file in a store; its first bytes come with the answer.
    pub(super) fn in_store(store: Arc<dyn Store>, name: &str) -> io::Result<Self> {
        let first = store.read(name, 0..AHEAD_MIN)?;
        Ok(Self::Stored(ReadCache {
            store,
            name: name.to_owned(),
            file_bytes: first.file_bytes,
            bytes: first.bytes,
            at: 0,
            ahead: AHEAD_MIN,
        }))
    }

    /// How long the file is: on disk now, in a store when it was opened.
    pub(super) fn bytes(&self) -> io::Result<u64> {
        match self {
            Self::Here(file) => Ok(file.metadata()?.len()),
            Self::Stored(window) => Ok(window.file_bytes),
        }
    }

    /// Reads at `offset` into `buffer`, perhaps less than it takes; 0 at the end of the file.
    pub(super) fn read_at(&mut self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        match self {
            Self::Here(file) => loop {
                match file.read_at(buffer, offset) {
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    read => return read,
                }
            },
            Self::Stored(window) => window.read_at(buffer, offset),
        }
    }

    /// Fills `buffer` from `offset` on.
    pub(super) fn read_exact_at(&mut self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.read_at(&mut buffer[filled..], offset + filled as u64)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => filled += read,
            }
        }
        Ok(())
    }

    pub(super) fn whole(self) -> SequentialReader {
        SequentialReader { file: self, at: 0 }
    }
}

impl ReadCache {
    fn read_at(&mut self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if offset >= self.file_bytes || buffer.is_empty() {
            return Ok(0);
        }
        if !self.held().contains(&offset) {
            self.fill(offset)?;
        }
        let from = usize::try_from(offset - self.at).unwrap_or(usize::MAX);
        let there = self.bytes.get(from..).unwrap_or_default();
        let read = there.len().min(buffer.len());
        buffer[..read].copy_from_slice(&there[..read]);
        Ok(read)
    }

    fn held(&self) -> Range<u64> {
        self.at..self.at + self.bytes.len() as u64
    }

    fn fill(&mut self, offset: u64) -> io::Result<()> {
        self.ahead = if offset == self.held().end {
            (self.ahead * 2).min(AHEAD_MAX)
        } else {
            AHEAD_MIN
        };
        let end = self.file_bytes.min(offset + self.ahead);
        let part = self.store.read(&self.name, offset..end)?;
        // Records of deletions become more while they are read; what was there stays as it is.
        if part.bytes.is_empty() || part.file_bytes < self.file_bytes {
            let message = format!("{}/{} has changed while it was read", self.store, self.name);
            return Err(io::Error::other(message));
        }
        (self.at, self.bytes) = (offset, part.bytes);
        Ok(())
    }
}

impl Read for SequentialReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use std::fmt;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::super::store::Part;
    use super::*;
    use crate::reader::location::ArchiveLocation;

    /// A store whose file is another one at each request: of other bytes, and longer or not.
    #[derive(Debug)]
    struct Changing {
        grows: bool,
        requests: AtomicU64,
    }

    const BYTES: u64 = 100_000;

    impl Changing {
        fn new(grows: bool) -> Arc<Self> {
            let requests = AtomicU64::new(0);
            Arc::new(Self { grows, requests })
        }
    }

    impl fmt::Display for Changing {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("s3://a/b")
        }
    }

    impl Store for Changing {
        fn names(&self, _: &str) -> io::Result<Vec<String>> {
            Ok(Vec::new())
        }

        fn read(&self, _: &str, range: Range<u64>) -> io::Result<Part> {
            let requests = self.requests.fetch_add(1, Ordering::SeqCst);
            let (byte, more) = if self.grows {
                (7, requests)
            } else {
                (requests as u8, 0)
            };
            let file_bytes = BYTES + more;
            let length = range.end.min(file_bytes) - range.start;
            Ok(Part {
                bytes: vec![byte; length as usize],
                file_bytes,
            })
        }
    }

    // Mutation: a side-car is read in several requests, between which its gateway replaces it.
    #[test]
    fn a_file_that_is_replaced_is_read_as_one_of_its_versions() {
        let files = ArchiveLocation::Store(Changing::new(false));
        for version in 0..3 {
            let read = files.read("a", 1 << 20).unwrap();
            assert!(read == vec![version; BYTES as usize], "version {version}");
        }
    }

    // Mutation: whatever is longer than it was when it was opened is an error.
    #[test]
    fn a_file_that_grows_is_read_up_to_its_length_at_the_start() {
        let file = ArchiveFile::in_store(Changing::new(true), "deletions").unwrap();
        let mut read = Vec::new();
        file.whole().read_to_end(&mut read).unwrap();
        assert!(read == [7; BYTES as usize]);
    }
}
