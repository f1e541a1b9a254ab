//! Excludes most HL7 messages from a search by their bytes. Parsing each would be slow.

use memchr::memmem::Finder;
use memchr::{memchr, memchr3};

pub(super) struct Prefilter {
    number: Finder<'static>,
    /// Whether the number has the same bytes in every character set that extends ASCII.
    is_literal: bool,
    header: Finder<'static>,
    /// The names of the segments that have identifiers.
    segments: [Finder<'static>; 2],
}

impl Prefilter {
    pub(super) fn new(number: &str) -> Self {
        Self {
            number: Finder::new(number).into_owned(),
            // An invalid byte is decoded like `\xfc`.
            is_literal: number.is_ascii() && !number.contains('\\'),
            header: Finder::new("MSH"),
            segments: [Finder::new("PID"), Finder::new("MRG")],
        }
    }

    /// Whether it is certain that no identifier in this frame has the number.
    pub(super) fn excludes(&self, frame: &[u8]) -> bool {
        let mut starts = self.segments.iter().flat_map(|name| name.find_iter(frame));
        self.is_plain(frame) && starts.all(|at| self.excludes_first_segment(&frame[at..]))
    }

    /// Not UTF-16, without the switches of ISO 2022, and with the usual escape character.
    fn is_plain(&self, frame: &[u8]) -> bool {
        let mut headers = self.header.find_iter(frame);
        frame.starts_with(b"\x0bMSH")
            && memchr3(ESCAPE, SHIFT_OUT, SHIFT_IN, frame).is_none()
            && headers.all(|at| frame[at..].starts_with(b"MSH|^~\\"))
    }

    fn excludes_first_segment(&self, bytes: &[u8]) -> bool {
        let segment = &bytes[..memchr(b'\r', bytes).unwrap_or(bytes.len())];
        (self.is_literal || segment.is_ascii())
            && memchr(b'\\', segment).is_none()
            && self.number.find(segment).is_none()
    }
}

const SHIFT_OUT: u8 = 0x0e;
const SHIFT_IN: u8 = 0x0f;
const ESCAPE: u8 = 0x1b;
