//! Reads one segment file entry by entry, also while it grows. Called by everything that reads an
//! archive, and by the gateway when it recovers its last segment.

use std::fs::File;
use std::io;
use std::path::Path;

use envelope::FormatError;
use envelope::segment::{Item, SEGMENT_HEADER_BYTES, SegmentFormat, SegmentHeader};

use super::file::ArchiveFile;

/// Reads a segment of either format; holds at most one entry and one read ahead.
///
/// It checks each entry by itself, not whether records fit their runs.
#[derive(Clone, Debug)]
pub struct ItemReader {
    file: ArchiveFile,
    header: SegmentHeader,
    format: SegmentFormat,
    buffer: Vec<u8>,
    /// How much of the buffer is from the file. The rest is kept, so that it is zeroed only once.
    filled: usize,
    /// Where in the file the buffer begins.
    buffer_at: u64,
    /// The entry that was stepped to.
    entry: std::ops::Range<usize>,
    /// Nothing more can be read for now.
    drained: bool,
    /// How much is read next.
    read_bytes: usize,
}

/// What follows in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A whole entry that begins here; [`ItemReader::item`] has it.
    Entry(u64),
    /// Bytes that are no entry, from here up to the next step.
    Damaged(u64),
    /// The end of the whole entries. Behind it there may be a part of one: in the last segment the
    /// one being written, or a torn tail.
    End(u64),
}

/// Bytes of the first read: most objects are one short entry. Each further read is twice as long.
const READ_BYTES_MIN: usize = 4 * 1024;

/// Most bytes read from the file at once.
const READ_BYTES_MAX: usize = 256 * 1024;

impl ItemReader {
    /// Opens the segment at `path` and reads its header.
    ///
    /// # Errors
    ///
    /// What the file system answers; `InvalidData` around a [`FormatError`] when the file is no
    /// segment or of a newer version.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::of(ArchiveFile::Here(File::open(path)?.into()))
    }

    /// Reads a segment's header.
    pub(super) fn of(mut file: ArchiveFile) -> io::Result<Self> {
        let mut header = [0; SEGMENT_HEADER_BYTES];
        file.read_exact_at(&mut header, 0)?;
        let (header, format) = SegmentHeader::parse_any(&header).map_err(invalid)?;
        let buffer_at = SEGMENT_HEADER_BYTES as u64;
        Ok(Self {
            file,
            header,
            format,
            buffer: Vec::new(),
            filled: 0,
            buffer_at,
            entry: 0..0,
            drained: false,
            read_bytes: READ_BYTES_MIN,
        })
    }

    /// The segment's header.
    #[must_use]
    pub fn header(&self) -> &SegmentHeader {
        &self.header
    }

    /// The format that the header names.
    #[must_use]
    pub fn format(&self) -> SegmentFormat {
        self.format
    }

    /// How long the file is now.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn file_bytes(&self) -> io::Result<u64> {
        self.file.bytes()
    }

    /// Continues at `offset` of the file, where an entry begins. What was read ahead is not read
    /// again.
    pub fn seek(&mut self, offset: u64) {
        let buffered = self.buffer_at..=self.buffer_at + self.filled as u64;
        if buffered.contains(&offset) {
            let start = (offset - self.buffer_at) as usize;
            self.entry = start..start;
        } else {
            self.restart_at(offset);
            self.read_bytes = READ_BYTES_MIN;
        }
    }

    /// Continues at `offset`, with what the file has there now.
    pub(super) fn restart_at(&mut self, offset: u64) {
        self.filled = 0;
        self.buffer_at = offset;
        self.entry = 0..0;
    }

    /// Goes to the next entry. At the end, call it again to see what was written since.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn step(&mut self) -> io::Result<Step> {
        self.drained = false;
        let at = self.buffer_at + self.entry.end as u64;
        self.entry.start = self.entry.end;
        match self.measure()? {
            Found::Entry => Ok(Step::Entry(at)),
            Found::Nothing => Ok(Step::End(at)),
            Found::Other => self.pass_damage(at),
        }
    }

    /// The entry that was stepped to.
    ///
    /// # Panics
    ///
    /// When the last step was not to an entry.
    #[must_use]
    pub fn item(&self) -> Item<'_> {
        Item::parse(self.format, self.entry_bytes()).expect("the last step was to an entry")
    }

    /// All bytes of the current entry, as in the file.
    #[must_use]
    pub fn entry_bytes(&self) -> &[u8] {
        &self.buffer[self.entry.clone()]
    }

    /// Skips to before the next whole entry. Where none follows, it is the tail that is torn.
    fn pass_damage(&mut self, at: u64) -> io::Result<Step> {
        loop {
            self.entry = self.entry.start + 1..self.entry.start + 1;
            match self.measure()? {
                Found::Entry => {
                    self.entry.end = self.entry.start;
                    return Ok(Step::Damaged(at));
                }
                // What seems to be an entry that reaches beyond the end need not be one.
                Found::Nothing if self.entry.start < self.filled => {}
                Found::Nothing => {
                    self.restart_at(at);
                    return Ok(Step::End(at));
                }
                Found::Other => {}
            }
        }
    }

    /// Measures what begins at the entry's start, reading as much as that takes.
    fn measure(&mut self) -> io::Result<Found> {
        loop {
            let left = &self.buffer[self.entry.start..self.filled];
            match Item::decode(self.format, left) {
                Ok(Some((_, length))) => {
                    self.entry.end = self.entry.start + length;
                    return Ok(Found::Entry);
                }
                Ok(None) => {}
                Err(_) => return Ok(Found::Other),
            }
            if self.drained || !self.fill()? {
                return Ok(Found::Nothing);
            }
        }
    }

    /// Reads ahead; `false` at the end of the file.
    fn fill(&mut self) -> io::Result<bool> {
        self.buffer.copy_within(self.entry.start..self.filled, 0);
        self.filled -= self.entry.start;
        self.buffer_at += self.entry.start as u64;
        self.entry = 0..0;
        let end = self.filled + self.read_bytes;
        self.buffer.resize(end.max(self.buffer.len()), 0);
        self.read_bytes = (self.read_bytes * 2).min(READ_BYTES_MAX);
        let at = self.buffer_at + self.filled as u64;
        let read = self.file.read_at(&mut self.buffer[self.filled..end], at)?;
        self.filled += read;
        self.drained = read == 0;
        Ok(read > 0)
    }
}

enum Found {
    Entry,
    /// The file ends before a whole entry.
    Nothing,
    /// The bytes here are not a valid entry.
    Other,
}

pub(super) fn invalid(error: FormatError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
