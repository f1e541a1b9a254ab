//! HL7 in UTF-16. MLLP does not provide for it, and senders frame it in two ways:
//!
//! ```text
//!                       big endian                     little endian
//! marks of two bytes    00 0B 00 M … 00 1C 00 0D       0B 00 M 00 … 1C 00 0D 00
//! marks of one byte        0B 00 M … 1C 0D             0B M 00 … 1C 0D
//! ```
//!
//! Three of the four are alike behind SB, and letters contain the bytes of the marks. So a mark is
//! recognised by whether its offset is even or odd.

use encoding_rs::{UTF_16BE, UTF_16LE};

use super::header::{Fields, HEADER_BYTES_MAX};
use super::{CR, EB, SB};
use crate::charset::decode;

/// How SB, EB and CR of a frame are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Marks {
    OneByte,
    BigEndian,
    LittleEndian,
}

/// Finds the end of a frame in the bytes behind its SB.
pub(super) struct Scanner {
    /// Whether SB was the second byte of a pair.
    is_sb_odd: bool,
    head: Vec<u8>,
    tail: [u8; 5],
    count: usize,
}

impl Marks {
    /// Those of a frame with so many bytes between SB and EB, and behind EB.
    pub(super) fn of(between: usize, behind: usize) -> Self {
        match (between % 2, behind % 2) {
            (0, _) => Self::OneByte,
            (_, 0) => Self::BigEndian,
            _ => Self::LittleEndian,
        }
    }

    /// The frame with these bytes between SB and EB.
    pub(super) fn frame(self, between: &[u8]) -> Vec<u8> {
        match self {
            Self::OneByte => [&[SB], between, &[EB, CR]].concat(),
            Self::BigEndian => [&[0, SB], between, &[EB, 0, CR]].concat(),
            Self::LittleEndian => [&[SB], between, &[EB, 0, CR, 0]].concat(),
        }
    }

    /// The text of the bytes behind SB.
    pub(super) fn text(self, bytes: &[u8]) -> String {
        let (encoding, bytes) = match bytes {
            [0, 0xff, 0xfe, rest @ ..] | [0xff, 0xfe, rest @ ..] => (UTF_16LE, rest),
            [0xfe, 0xff, rest @ ..] => (UTF_16BE, rest),
            [0, rest @ ..] if self == Self::LittleEndian => (UTF_16LE, rest),
            [0, ..] => (UTF_16BE, bytes),
            _ => (UTF_16LE, bytes),
        };
        decode(encoding, &bytes[..bytes.len() & !1])
    }
}

impl Scanner {
    pub(super) fn new(is_sb_odd: bool) -> Self {
        Self {
            is_sb_odd,
            head: Vec::new(),
            tail: [0; 5],
            count: 0,
        }
    }

    /// Takes the next byte; returns the frame's marks if it ends there.
    pub(super) fn push(&mut self, byte: u8) -> Option<Marks> {
        if !self.has_header() {
            self.head.push(byte);
        }
        self.tail.rotate_left(1);
        self.tail[4] = byte;
        self.count += 1;
        match (self.tail, self.count % 2, self.is_sb_odd) {
            ([.., EB, CR], 0, _) => Some(Marks::OneByte),
            ([_, 0, EB, 0, CR], 0, true) => Some(Marks::BigEndian),
            ([0, EB, 0, CR, 0], 1, false) => Some(Marks::LittleEndian),
            _ => None,
        }
    }

    /// Whether the frame is whole if nothing of it follows: without its CR, or with marks that can
    /// also be a letter and a line end.
    pub(super) fn may_have_ended(&self) -> bool {
        matches!(
            (self.tail, self.count % 2, self.is_sb_odd),
            ([.., EB], 1, _)
                | ([.., 0, EB, 0] | [_, EB, 0, CR, 0], 1, false)
                | ([.., 0, EB], 0, true)
        )
    }

    /// Whether as much has come as is read for labels.
    pub(super) fn has_header(&self) -> bool {
        self.head.len() == 2 * HEADER_BYTES_MAX
    }

    /// The beginning of the message; `marks` are known once it has ended.
    pub(super) fn header(&self, marks: Option<Marks>) -> String {
        let mut text = match marks {
            Some(Marks::OneByte) => Marks::OneByte.text(&self.head[..self.head.len() - 2]),
            Some(marks) => marks.text(&self.head),
            None => text_without_end(&self.head, self.is_sb_odd),
        };
        text.truncate(text.find(char::from(EB)).unwrap_or(text.len()));
        text
    }
}

/// Whether the SB in front of these bytes begins a message in UTF-16; `None` until more has come.
pub(super) fn is_start(behind: &[u8]) -> Option<bool> {
    let text = match behind {
        [0xfe] | [0xfe, 0xff] | [0xff] | [0, 0xff] => return None,
        [0xfe, 0xff, 0, text @ ..]
        | [0, 0xff, 0xfe, text @ ..]
        | [0xff, 0xfe, text @ ..]
        | [0, text @ ..]
        | text => text,
    };
    let names = [b"M\0S\0H\0", b"F\0H\0S\0", b"B\0H\0S\0"];
    if names
        .iter()
        .any(|name| name.iter().zip(text).all(|(own, sent)| own == sent))
    {
        text.get(6).map(u8::is_ascii_punctuation)
    } else {
        Some(false)
    }
}

/// The text behind the SB of a frame whose end is not known. The wrong byte order joins separators
/// with the letters next to them.
pub(super) fn text_without_end(behind: &[u8], is_sb_odd: bool) -> String {
    let big = Marks::BigEndian.text(behind);
    if is_sb_odd {
        return big;
    }
    std::cmp::max_by_key(big, Marks::LittleEndian.text(behind), |text| {
        let has_kind = Fields::read(text.as_bytes()).kind().is_some();
        (has_kind, text.matches(['|', '^']).count())
    })
}
