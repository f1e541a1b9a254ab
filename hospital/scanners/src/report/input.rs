//! The bytes of a report, with their limits and their lines.

use std::io::{self, BufRead, ErrorKind, Read};

use common::error::Error;
use common::text::size;

use crate::limits::{ITEM_BYTES_MAX, REPORT_BYTES_MAX};

pub(super) struct Input<R> {
    reader: R,
    /// Of the next byte, counted from 1.
    pub(super) line: u64,
    bytes: u64,
    /// Where the text or row began that a parser is collecting.
    item_start: u64,
}

/// Why a report is not read to its end.
#[derive(Debug)]
pub(super) enum Stop {
    CutOff,
    Damaged,
    ItemTooLong,
    /// Nothing of the file is taken.
    Refused(Error),
}

impl<R: BufRead> Input<R> {
    pub(super) fn new(reader: R) -> Self {
        Self {
            reader,
            line: 1,
            bytes: 0,
            item_start: 0,
        }
    }

    pub(super) fn begin_item(&mut self) {
        self.item_start = self.bytes;
    }
}

impl<R: BufRead> BufRead for Input<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.bytes > REPORT_BYTES_MAX {
            return Err(ErrorKind::FileTooLarge.into());
        }
        if self.bytes - self.item_start > ITEM_BYTES_MAX {
            return Err(ErrorKind::OutOfMemory.into());
        }
        self.reader.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        // With bytes in the buffer, this reads nothing.
        if amount > 0
            && let Ok(buffer) = self.reader.fill_buf()
        {
            let line_feeds = buffer[..amount].iter().filter(|byte| **byte == b'\n');
            self.line += line_feeds.count() as u64;
        }
        self.bytes += amount as u64;
        self.reader.consume(amount);
    }
}

impl<R: BufRead> Read for Input<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl Stop {
    /// Why the rest of the file is refused.
    ///
    /// # Errors
    /// The whole file is.
    pub(super) fn into_reason(self) -> Result<&'static str, Error> {
        match self {
            Self::CutOff => Ok("the report is cut off here, so hosts may be missing"),
            Self::Damaged => Ok("the report is damaged here, and its rest is not read"),
            Self::ItemTooLong => Ok("a text here has more than 16 MiB; the rest is not read"),
            Self::Refused(error) => Err(error),
        }
    }

    /// For a report that has more of something than fits.
    pub(super) fn too_many(what: &str, max: usize) -> Self {
        Self::Refused(Error::invalid(format!(
            "the report has more than {max} {what}: export it in parts, such as one for each \
             network"
        )))
    }
}

impl From<&io::Error> for Stop {
    fn from(error: &io::Error) -> Self {
        if error.kind() == ErrorKind::UnexpectedEof {
            Self::CutOff
        } else if error.kind() == ErrorKind::OutOfMemory {
            Self::ItemTooLong
        } else if error.kind() == ErrorKind::FileTooLarge {
            Self::Refused(too_large())
        } else {
            Self::Refused(Error::invalid(format!("cannot read the file: {error}")))
        }
    }
}

/// The refusal of a report above [`REPORT_BYTES_MAX`].
#[must_use]
pub fn too_large() -> Error {
    Error::invalid(format!(
        "the report has more than {}: export it in parts, such as one for each network",
        size(REPORT_BYTES_MAX)
    ))
}
