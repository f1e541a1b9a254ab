//! Appends to a large file that is written once, past the page cache where that is possible.
//!
//! Direct I/O saves a copy of each byte and the kernel's work for each page. It takes only whole
//! pages from aligned memory, so the rest goes through the page cache:
//!
//! ```text
//! sync                                                        sync
//!  │ cached │ direct                 ┆ direct          │ cached │
//!       page boundary       between two appends    page boundary
//! ```
//!
//! Without an error no page is written in both ways, which not every file system keeps coherent.
//! And no page is written directly before all earlier ones are: a power cut could leave a hole.

use std::fs::File;
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;

use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::io::{Errno, pwritev};
use rustix::param::page_size;

use crate::{durable, page_cache};

/// A file, and the position of its next byte.
#[derive(Debug)]
pub struct AppendFile {
    file: File,
    /// Everything before it was given to the kernel.
    written: u64,
    /// From here on, bytes may be in the page cache only.
    cached_from: u64,
    /// The end of the last direct write, which waits for the rest of its page.
    partial_page: Vec<u8>,
    is_direct_refused: bool,
}

#[derive(Debug)]
pub enum AppendError {
    /// The file may have a part of the bytes. They can be appended again, after
    /// [`AppendFile::rewind`].
    NotWritten(io::Error),
    /// The disk has refused bytes that the page cache had taken. What the file has since its last
    /// sync is unknown, as after a [sync that failed](durable::sync).
    Lost(io::Error),
}

impl AppendFile {
    /// Continues at `length`, up to which the file is synced.
    #[must_use]
    pub fn new(file: File, length: u64) -> Self {
        Self {
            file,
            written: length,
            cached_from: length,
            partial_page: Vec::new(),
            is_direct_refused: false,
        }
    }

    /// Lets all further bytes go through the page cache.
    pub fn disable_direct_io(&mut self) {
        self.is_direct_refused = true;
    }

    #[must_use]
    pub fn file(&self) -> &File {
        &self.file
    }

    /// The position of the next byte.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.written + self.partial_page.len() as u64
    }

    /// Continues at the position of the last sync, after an error.
    pub fn rewind(&mut self, synced: u64) {
        self.written = synced;
        self.cached_from = synced;
        self.partial_page.clear();
    }

    /// Appends `bytes`, and returns how many were written directly. That needs many bytes, in
    /// memory that has the [`padding`] for this position. Up to a page waits for the next call.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn append(&mut self, bytes: &[u8]) -> Result<usize, AppendError> {
        let is_aligned = padding(bytes.as_ptr(), self.position()) == 0;
        if self.is_direct_refused || !is_aligned || bytes.len() < DIRECT_BYTES_MIN {
            return self.write_cached(bytes).map(|()| 0);
        }

        let (head, rest) = bytes.split_at(bytes.as_ptr().align_offset(page_size()));
        let (pages, tail) = rest.split_at(rest.len() - rest.len() % page_size());
        let follows_direct = !self.partial_page.is_empty() && self.cached_from == self.written;
        if follows_direct {
            self.partial_page.extend_from_slice(head);
        } else {
            self.write_cached(head)?;
            page_cache::write_back(&self.file, self.cached_from..self.written)
                .map_err(AppendError::Lost)?;
        }

        let direct_bytes = self.write_pages(pages)?;
        self.partial_page.extend_from_slice(tail);
        Ok(direct_bytes)
    }

    /// Makes everything durable that was appended.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn sync(&mut self) -> Result<(), AppendError> {
        self.write_cached(&[])?;
        durable::sync_data(&self.file).map_err(AppendError::Lost)?;

        if self.written - self.cached_from >= DIRECT_BYTES_MIN as u64 {
            page_cache::release_file(&self.file, self.written);
        }
        self.cached_from = self.written;
        Ok(())
    }

    /// Writes the page that waits, which is whole now, and then `pages`.
    fn write_pages(&mut self, pages: &[u8]) -> Result<usize, AppendError> {
        let mut memory = vec![0; 2 * page_size()];
        let start = padding(memory.as_ptr(), 0);
        let first = &mut memory[start..][..self.partial_page.len()];
        first.copy_from_slice(&self.partial_page);
        self.partial_page.clear();

        let direct_bytes = match self.write_direct(&[IoSlice::new(first), IoSlice::new(pages)]) {
            Ok(count) => count,
            Err(Errno::INVAL | Errno::OPNOTSUPP) => {
                tracing::debug!("a file system refuses direct I/O, so its page cache is used");
                self.disable_direct_io();
                0
            }
            Err(error) => return Err(AppendError::NotWritten(error.into())),
        };
        self.written += direct_bytes as u64;
        self.cached_from = self.written;

        // After a short write, this one gets the error.
        self.write_cached(first.get(direct_bytes..).unwrap_or_default())?;
        self.write_cached(&pages[direct_bytes.saturating_sub(first.len())..])?;
        Ok(direct_bytes)
    }

    fn write_direct(&self, pages: &[IoSlice<'_>]) -> rustix::io::Result<usize> {
        let flags = fcntl_getfl(&self.file)? - OFlags::DIRECT;
        fcntl_setfl(&self.file, flags | OFlags::DIRECT)?;
        let written = pwritev(&self.file, pages, self.written);
        fcntl_setfl(&self.file, flags)?;
        written
    }

    /// Writes what waits, and then `bytes`. The disk begins with many bytes at once.
    fn write_cached(&mut self, bytes: &[u8]) -> Result<(), AppendError> {
        let begin = self.written;
        for part in [&std::mem::take(&mut self.partial_page), bytes] {
            let written = self.file.write_all_at(part, self.written);
            written.map_err(AppendError::NotWritten)?;
            self.written += part.len() as u64;
        }

        if bytes.len() >= DIRECT_BYTES_MIN {
            page_cache::start_write_back(&self.file, begin..self.written);
        }
        Ok(())
    }
}

/// How many bytes of `memory` to skip, so that the next one can be written directly at `position`
/// of a file. It is less than [`PADDING_BYTES_MAX`].
#[must_use]
pub fn padding(memory: *const u8, position: u64) -> usize {
    let page = page_size();
    let in_page = (position % page as u64) as usize;
    (in_page + page - memory.addr() % page) % page
}

/// The largest page of the processors that Ward runs on.
pub const PADDING_BYTES_MAX: usize = 64 * 1024;

/// Fewer bytes are not worth a wait for the disk.
pub const DIRECT_BYTES_MIN: usize = 256 * 1024;

#[cfg(test)]
mod tests;
