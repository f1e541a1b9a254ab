//! A writer that waits while the disk is full; the snapshot builder writes through it.

use std::io::{self, Write};

use super::AppliedState;
use crate::free_space::wait_for_space;

/// Passes on what is written. Retries writes that found the disk full, until the replica closes.
pub(super) struct RetryingWriter<'a, W> {
    out: W,
    core: &'a AppliedState,
}

impl<'a, W: Write> RetryingWriter<'a, W> {
    pub(super) fn new(out: W, core: &'a AppliedState) -> Self {
        Self { out, core }
    }

    pub(super) fn into_inner(self) -> W {
        self.out
    }

    fn again<T>(&mut self, mut write: impl FnMut(&mut W) -> io::Result<T>) -> io::Result<T> {
        loop {
            match write(&mut self.out) {
                Err(error) if sys::file::is_full(&error) && !self.core.is_closing() => {
                    wait_for_space("snapshot");
                }
                written => return written,
            }
        }
    }
}

impl<W: Write> Write for RetryingWriter<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A write that failed has taken nothing.
        self.again(|out| out.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.again(W::flush)
    }
}
