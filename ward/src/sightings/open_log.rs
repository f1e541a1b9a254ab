//! Reads whole lines from one open file that is still being written.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::rc::Rc;

use super::parts::{LINE_BYTES_MAX, Parts, is_header};

pub(super) struct OpenLog {
    /// Its device and inode.
    pub(super) id: (u64, u64),
    /// What the last read has not reached.
    pub(super) unread_bytes: u64,
    file: Rc<File>,
    offset: u64,
    /// The bytes before `offset`. They differ in a file that was cut, even if it has grown again.
    last_bytes: Vec<u8>,
    /// The latest `#fields` line.
    header: Vec<u8>,
    is_in_long_line: bool,
}

/// Lines that are sent while no newer ones wait.
pub(super) struct Backlog {
    pub(super) parts: Parts,
    /// Too few, of a compressed file.
    pub(super) unread_bytes: u64,
}

impl OpenLog {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        Ok(Self {
            id: (metadata.dev(), metadata.ino()),
            unread_bytes: metadata.len(),
            file: Rc::new(file),
            offset: 0,
            last_bytes: Vec::new(),
            header: Vec::new(),
            is_in_long_line: false,
        })
    }

    pub(super) fn has_content(&self) -> bool {
        self.file.metadata().is_ok_and(|it| it.len() > 0)
    }

    /// The next whole lines behind their header, or nothing. `None` if the file was cut: the next
    /// read is from its beginning. With `is_closed`, the last line needs no line feed.
    pub(super) fn read(&mut self, is_closed: bool) -> io::Result<Option<Vec<u8>>> {
        let length = self.file.metadata()?.len();
        let known = self.last_bytes.len() as u64;
        let bytes = self.bytes_at(self.offset - known, known + PART_BYTES)?;
        let Some(new) = bytes.strip_prefix(self.last_bytes.as_slice()) else {
            (self.offset, self.unread_bytes) = (0, length);
            (self.last_bytes, self.header) = (Vec::new(), Vec::new());
            self.is_in_long_line = false;
            return Ok(None);
        };
        if self.offset == 0 {
            check_beginning(new)?;
        }
        self.unread_bytes = length.saturating_sub(self.offset + new.len() as u64);
        let is_full = new.len() as u64 == PART_BYTES;
        let whole = match memchr::memrchr2(b'\n', 0, new) {
            _ if is_closed && !is_full => new.len(),
            Some(last) => last + 1,
            None if is_full => return Ok(Some(self.skip_long_line(new))),
            None => 0,
        };
        if whole == 0 {
            return Ok(Some(Vec::new()));
        }
        let mut lines = &new[..whole];
        self.advance(lines);
        if std::mem::take(&mut self.is_in_long_line) {
            lines = &lines[memchr::memchr2(b'\n', 0, lines).unwrap_or(whole)..];
        }
        let content = [self.header.as_slice(), lines].concat();
        let mut lines = lines.split(|byte| matches!(byte, b'\n' | 0));
        if let Some(header) = lines.rfind(|line| is_header(line)) {
            self.header = [header, b"\n".as_slice()].concat();
        }
        Ok(Some(content))
    }

    /// If it is far behind, continues near the end, and returns the lines in between.
    pub(super) fn skip_to_end(&mut self) -> io::Result<Option<Backlog>> {
        if self.unread_bytes <= PART_BYTES {
            return Ok(None);
        }
        let start = self.offset;
        let near_end = start + self.unread_bytes - PART_BYTES;
        let bytes = self.bytes_at(near_end, LINE_BYTES_MAX)?;
        let Some(last) = memchr::memrchr2(b'\n', 0, &bytes) else {
            return Ok(None);
        };
        (self.offset, self.last_bytes) = (near_end, Vec::new());
        self.is_in_long_line = false;
        self.advance(&bytes[..=last]);
        let skipped = self.offset - start;
        self.unread_bytes -= skipped;
        // The empty lines prevent a guess of another character set.
        let header = Cursor::new([b"\n\n".as_slice(), self.header.as_slice()].concat());
        let lines = self.reader_at(start).take(skipped);
        Ok(Some(Backlog {
            parts: Parts::open(Box::new(header.chain(lines)))?,
            unread_bytes: skipped,
        }))
    }

    /// Returns the beginning of the line once, so that the collector refuses and counts it.
    fn skip_long_line(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.advance(bytes);
        if std::mem::replace(&mut self.is_in_long_line, true) {
            return Vec::new();
        }
        [self.header.as_slice(), &bytes[..LONG_LINE_BYTES_SENT]].concat()
    }

    fn advance(&mut self, bytes: &[u8]) {
        self.offset += bytes.len() as u64;
        let last = &bytes[bytes.len().saturating_sub(COMPARED_BYTES)..];
        self.last_bytes.extend_from_slice(last);
        let excess = self.last_bytes.len().saturating_sub(COMPARED_BYTES);
        self.last_bytes.drain(..excess);
    }

    fn bytes_at(&self, offset: u64, count: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.reader_at(offset).take(count).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn reader_at(&self, offset: u64) -> OffsetReader {
        let file = Rc::clone(&self.file);
        OffsetReader { file, offset }
    }
}

/// Has an offset of its own, so that several can read one file.
struct OffsetReader {
    file: Rc<File>,
    offset: u64,
}

impl Read for OffsetReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

fn check_beginning(bytes: &[u8]) -> io::Result<()> {
    let begins = |marks: &[&[u8]]| marks.iter().any(|mark| bytes.starts_with(mark));
    let what = if begins(&[
        b"\x1f\x8b",
        b"PK\x03\x04",
        b"BZh",
        b"\xfd7z",
        b"\x28\xb5\x2f\xfd",
    ]) {
        "compressed"
    } else if begins(&[b"\xff\xfe", b"\xfe\xff"]) {
        "in UTF-16"
    } else if begins(&[b"<?xml", b"<nmaprun", b"{\"nftables\""]) {
        "the output of nmap or nft"
    } else {
        return Ok(());
    };
    let advice = "import it without --follow, or follow the log that Suricata or Zeek is writing";
    let message = format!("it is {what}: {advice}");
    Err(io::Error::new(ErrorKind::InvalidData, message))
}

/// A new alert waits for one such part of a backlog.
pub(super) const PART_BYTES: u64 = 4 * LINE_BYTES_MAX;
/// Enough to include the time of an entry.
const COMPARED_BYTES: usize = 4 << 10;
const LONG_LINE_BYTES_SENT: usize = 16;
