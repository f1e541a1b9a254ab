//! Follows a body in chunks up to its end, trailers included (RFC 9112, 7.1).
//!
//! ```text
//! size [; extension] CR LF data CR LF … 0 CR LF [trailer CR LF …] CR LF
//! ```

use memchr::memchr;

use super::HEAD_BYTES_MAX;

/// Longest line with a chunk's size.
const LINE_BYTES_MAX: usize = 4096;

/// How far the body has come.
#[derive(Default)]
pub(crate) struct Chunked {
    next: Next,
    line: Vec<u8>,
    /// Bytes of trailers so far.
    trailers: usize,
}

#[derive(Clone, Copy, Default)]
enum Next {
    #[default]
    Size,
    /// So many bytes of data.
    Data(u64),
    /// The end of the line behind data.
    DataEnd,
    /// A trailer, or the empty line that ends them.
    Trailer,
}

impl Chunked {
    /// Reads some of the bytes; returns how many, and whether the body ends there. An error has the
    /// number of bytes that were read to find that these are no chunks.
    pub(crate) fn take(&mut self, bytes: &[u8]) -> Result<(usize, bool), usize> {
        if let Next::Data(left) = &mut self.next {
            let used = usize::try_from(*left).map_or(bytes.len(), |it| it.min(bytes.len()));
            *left -= used as u64;
            if *left == 0 {
                self.next = Next::DataEnd;
            }
            return Ok((used, false));
        }
        let end = memchr(b'\n', bytes);
        let used = end.map_or(bytes.len(), |at| at + 1);
        let capacity = LINE_BYTES_MAX - self.line.len();
        if used > capacity {
            return Err(capacity);
        }
        self.line.extend_from_slice(&bytes[..used]);
        if end.is_none() {
            return Ok((used, false));
        }
        let line = std::mem::take(&mut self.line);
        let over = self.line(&line).ok_or(used)?;
        Ok((used, over))
    }

    /// Skips the data that comes next; answers how much that is.
    pub(crate) fn skip_data(&mut self) -> u64 {
        let Next::Data(left) = self.next else {
            return 0;
        };
        self.next = Next::DataEnd;
        left
    }

    /// Reads a whole line. Returns whether the body ends with it; `None` when it is not allowed
    /// here.
    fn line(&mut self, line: &[u8]) -> Option<bool> {
        // A line end without CR is read in different ways by different servers.
        let line = line.strip_suffix(b"\r\n")?;
        match self.next {
            Next::Size => {
                self.next = match size(line)? {
                    0 => Next::Trailer,
                    size => Next::Data(size),
                };
            }
            Next::DataEnd if line.is_empty() => self.next = Next::Size,
            Next::Trailer if line.is_empty() => return Some(true),
            Next::Trailer => {
                self.trailers += line.len();
                (self.trailers <= HEAD_BYTES_MAX).then_some(())?;
            }
            Next::DataEnd | Next::Data(_) => return None,
        }
        Some(false)
    }
}

/// A chunk's size, in front of what extends it.
fn size(line: &[u8]) -> Option<u64> {
    let digits = line.split(|byte| *byte == b';').next()?.trim_ascii_end();
    let is_hex = !digits.is_empty() && digits.iter().all(u8::is_ascii_hexdigit);
    let digits = std::str::from_utf8(digits).ok().filter(|_| is_hex)?;
    u64::from_str_radix(digits, 16).ok()
}
