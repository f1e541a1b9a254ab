//! What the retention of copies in a backup target needs: the age of a file, and the note that
//! says which files were deleted.

use std::io::{self, BufRead, BufReader, Read};

use serde::{Deserialize, Serialize};

use super::limits::LINE_BYTES_MAX;

/// Says that a copy of a log lacks its beginning because that has expired. It is not signed, so a
/// verifier reports where the copy begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expired {
    /// The first record that must still be there.
    pub before_sequence: u64,
}

impl Expired {
    /// Its file, next to those of the log.
    pub const FILE: &str = "expired.json";
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineStamp {
    pub sequence: u64,
    pub time_ms: u64,
}

impl LineStamp {
    /// That of a file's first line, if it is whole.
    pub fn first(file: impl Read) -> io::Result<Option<Self>> {
        let mut line = Vec::new();
        read_line(&mut BufReader::new(file), &mut line)?;
        Ok(Self::parse(&line))
    }

    /// That of the last line that can be read.
    pub fn last(file: impl Read) -> io::Result<Option<Self>> {
        let mut file = BufReader::new(file);
        let mut line = Vec::new();
        let mut last = None;
        while read_line(&mut file, &mut line)? > 0 {
            last = Self::parse(&line).or(last);
        }
        Ok(last)
    }

    pub(super) fn parse(line: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Fields<'a> {
            seq: u64,
            time: &'a str,
        }
        let fields: Fields<'_> = serde_json::from_slice(line).ok()?;
        Some(Self {
            sequence: fields.seq,
            time_ms: common::time::parse_rfc3339(fields.time)?,
        })
    }
}

fn read_line(file: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<usize> {
    line.clear();
    file.take(LINE_BYTES_MAX as u64).read_until(b'\n', line)
}
