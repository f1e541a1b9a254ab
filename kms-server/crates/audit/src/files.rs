//! The log's files: their names and order, and how they are read.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use super::chain::{self, ChainHead, Digest, Links};
use super::expiry::LineStamp;
use super::limits::{LINE_BYTES_MAX, SYNC_LINES_MAX};
use super::line::{CALL, CHECKPOINT};
use crate::error::ScanError;

/// A file with an intact chain.
pub(super) struct Scanned {
    pub(super) head: ChainHead,
    pub(super) checkpoint: Option<ChainHead>,
    /// Bytes up to and with the last newline.
    pub(super) whole_bytes: u64,
    /// Bytes after it: a write that a crash cut short, and that was never acknowledged.
    pub(super) torn_bytes: u64,
    /// Where the lines of the last sync begin.
    pub(super) unsure_from: u64,
    /// A time before its first call; none without a call.
    pub(super) first_call_ms: Option<u64>,
}

impl Scanned {
    /// A file that begins after `head`.
    pub(super) fn nothing_behind(head: ChainHead) -> Self {
        Self {
            head,
            checkpoint: None,
            whole_bytes: 0,
            torn_bytes: 0,
            unsure_from: 0,
            first_call_ms: None,
        }
    }
}

/// Checks the chain of one file; its first line is trusted.
pub(super) fn scan(path: &Path) -> Result<Scanned, ScanError> {
    let mut lines = Lines::open(path)?;
    let mut found = Scanned::nothing_behind(ChainHead::EMPTY);
    let mut newest = VecDeque::with_capacity(SYNC_LINES_MAX);
    let mut opened_ms = None;
    for number in 1.. {
        let Some(line) = lines.next()? else {
            found.torn_bytes = lines.rest;
            return Ok(found);
        };
        let broken = |problem| ScanError::Broken {
            path: path.to_owned(),
            line: number,
            problem,
        };
        let links = match chain::links(line) {
            Ok(links) => links,
            // Zeros come from blocks that were not written before a power cut; no line has such
            // bytes.
            Err(problem) if line.contains(&0) => {
                found.torn_bytes = line.len() as u64 + 1;
                return match lines.torn_to_the_end()? {
                    Some(bytes) => {
                        found.torn_bytes += bytes;
                        Ok(found)
                    }
                    None => Err(broken(problem)),
                };
            }
            Err(problem) => return Err(broken(problem)),
        };
        if number > 1 {
            chain::follows(&links, &found.head).map_err(broken)?;
        }
        found.head = ChainHead {
            sequence: links.seq,
            hash: Digest::of(line),
        };
        if newest.len() == SYNC_LINES_MAX {
            newest.pop_front();
        }
        newest.push_back(found.whole_bytes);
        found.unsure_from = newest[0];
        found.whole_bytes += line.len() as u64 + 1;
        if number == 1 {
            opened_ms = LineStamp::parse(line).map(|line| line.time_ms);
        } else if links.kind == CALL {
            found.first_call_ms = opened_ms;
        }
        if links.kind == CHECKPOINT {
            found.checkpoint = Some(found.head);
        }
    }
    unreachable!("a file ends before line numbers do")
}

/// Where a file with a broken chain ends, so that numbering can continue: the highest sequence in
/// its lines or its name, and the digest of its last line.
pub(super) fn last_readable(path: &Path) -> Result<ChainHead, ScanError> {
    let mut reader = BufReader::new(File::open(path).map_err(|e| read_error(path, e))?);
    let mut head = ChainHead {
        sequence: first_sequence(path).unwrap_or(0),
        hash: Digest::ZERO,
    };
    let mut line = Vec::new();
    loop {
        line.clear();
        let mut bounded = reader.by_ref().take(LINE_BYTES_MAX as u64);
        let read = bounded.read_until(b'\n', &mut line);
        if read.map_err(|e| read_error(path, e))? == 0 {
            return Ok(head);
        }
        line.pop_if(|last| *last == b'\n');
        head.hash = Digest::of(&line);
        if let Ok(links) = serde_json::from_slice::<Links>(&line) {
            head.sequence = head.sequence.max(links.seq);
        }
    }
}

/// Whether the files have a line with this number and digest.
pub(super) fn hold(dir: &Path, line_head: &ChainHead) -> Result<bool, ScanError> {
    let files = list(dir)?;
    let begins_before = |path: &&PathBuf| first_sequence(path) <= Some(line_head.sequence);
    let Some(path) = files.iter().rfind(begins_before) else {
        return Ok(false);
    };
    let mut lines = Lines::open(path)?;
    while let Some(line) = lines.next()? {
        match chain::links(line) {
            Ok(links) if links.seq == line_head.sequence => {
                return Ok(Digest::of(line) == line_head.hash);
            }
            Ok(_) | Err(_) => {}
        }
    }
    Ok(false)
}

/// Renames a file without any record, so that it is no longer part of the log: the process may have
/// crashed before its first line, or the disk may have lost its content.
pub(super) fn quarantine(path: &Path) -> io::Result<()> {
    if std::fs::metadata(path)?.len() == 0 {
        return std::fs::remove_file(path);
    }
    for number in 1.. {
        let renamed = path.with_extension(format!("jsonl.torn-{number}"));
        if !renamed.try_exists()? {
            tracing::warn!(aside = ?renamed, "an audit file without any record was renamed");
            return std::fs::rename(path, renamed);
        }
    }
    unreachable!("a directory holds fewer files than there are numbers")
}

/// All files of `dir`, oldest first.
pub(super) fn list(dir: &Path) -> Result<Vec<PathBuf>, ScanError> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(|e| read_error(dir, e))? {
        let path = entry.map_err(|e| read_error(dir, e))?.path();
        if first_sequence(&path).is_some() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// The name of the file whose first line has this sequence.
pub(super) fn file_name(first_sequence: u64) -> String {
    format!("audit-{first_sequence:016x}.jsonl")
}

/// The sequence of the first line by a file's name; none for other files.
pub fn first_sequence(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?;
    let digits = name.strip_prefix("audit-")?.strip_suffix(".jsonl")?;
    let sequence = u64::from_str_radix(digits, 16).ok()?;
    // Each number has exactly one name, so that no other file can be requested.
    (file_name(sequence) == name).then_some(sequence)
}

/// Whole lines of a file, without their newlines.
struct Lines<'a> {
    path: &'a Path,
    reader: BufReader<File>,
    line: Vec<u8>,
    /// Bytes after the last whole line, at the end.
    rest: u64,
}

impl<'a> Lines<'a> {
    fn open(path: &'a Path) -> Result<Self, ScanError> {
        let file = File::open(path).map_err(|error| read_error(path, error))?;
        Ok(Self {
            path,
            reader: BufReader::new(file),
            line: Vec::new(),
            rest: 0,
        })
    }

    /// The next line; one that is too long is cut, and is then no record.
    fn next(&mut self) -> Result<Option<&[u8]>, ScanError> {
        self.line.clear();
        let mut bounded = self.reader.by_ref().take(LINE_BYTES_MAX as u64);
        let read = bounded.read_until(b'\n', &mut self.line);
        let read = read.map_err(|error| read_error(self.path, error))?;
        if self.line.last() == Some(&b'\n') {
            self.line.pop();
        } else if read < LINE_BYTES_MAX {
            self.rest = read as u64;
            return Ok(None);
        }
        Ok(Some(&self.line))
    }

    /// How many bytes are left, if there is no record in them. If records follow the zeros, these
    /// are not the unwritten end of the file: acknowledged records may be lost.
    fn torn_to_the_end(&mut self) -> Result<Option<u64>, ScanError> {
        let mut bytes = 0;
        while let Some(line) = self.next()? {
            if chain::links(line).is_ok() {
                return Ok(None);
            }
            bytes += line.len() as u64 + 1;
        }
        Ok(Some(bytes + self.rest))
    }
}

fn read_error(path: &Path, source: io::Error) -> ScanError {
    ScanError::Read {
        path: path.to_owned(),
        source,
    }
}
