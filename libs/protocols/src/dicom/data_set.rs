//! Walks the elements of a data set (PS3.5, 7), into its sequences, without a dictionary.

use miniz_oxide::inflate::{
    TINFLStatus, decompress_to_vec_with_limit, decompress_to_vec_zlib_with_limit,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Implicit VR, little endian.
    Implicit,
    /// Explicit VR, little endian: also of all compressed images.
    Explicit,
    /// Explicit VR, big endian.
    BigEndian,
}

/// An element, or an item of a sequence.
#[derive(Clone, Copy)]
pub struct Element<'a> {
    /// Group and element number.
    pub tag: (u16, u16),
    /// The value representation, where it is explicit.
    pub vr: Option<[u8; 2]>,
    /// `None` for a sequence or an item, whose content follows.
    pub value: Option<&'a [u8]>,
    /// How many sequences and items it is in.
    pub depth: usize,
}

/// The elements in the order of their bytes. They end early at bytes that are no element.
pub struct Elements<'a> {
    rest: &'a [u8],
    encoding: Encoding,
    open: Vec<Container>,
}

/// What precedes the value of an element.
pub(crate) struct Head {
    pub(crate) tag: (u16, u16),
    pub(crate) vr: Option<[u8; 2]>,
    /// `None` where a delimiter ends the value.
    pub(crate) length: Option<usize>,
}

/// A sequence or an item that has not ended.
struct Container {
    /// How many bytes follow its end; `None` where a delimiter ends it.
    bytes_behind: Option<usize>,
    encoding: Encoding,
    /// Whether its items are fragments of compressed pixels.
    has_fragments: bool,
}

impl Encoding {
    /// Recognises the encoding by the first element, whose group is low.
    #[must_use]
    pub fn of(data_set: &[u8]) -> Self {
        match data_set {
            [first, second, _, _, b'A'..=b'Z', b'A'..=b'Z', ..] if first < second => {
                Self::BigEndian
            }
            [_, _, _, _, b'A'..=b'Z', b'A'..=b'Z', ..] => Self::Explicit,
            _ => Self::Implicit,
        }
    }

    /// Reads an unsigned number of at most eight bytes.
    #[must_use]
    pub fn number(self, bytes: &[u8]) -> u64 {
        let append = |number: u64, byte: &u8| number << 8 | u64::from(*byte);
        match self {
            Self::BigEndian => bytes.iter().fold(0, append),
            Self::Implicit | Self::Explicit => bytes.iter().rev().fold(0, append),
        }
    }
}

impl Head {
    /// The head and what follows it; `None` if the bytes end within it.
    pub(crate) fn parse(bytes: &[u8], encoding: Encoding) -> Option<(Self, &[u8])> {
        let head = bytes.get(..8)?;
        let tag = [0, 2].map(|at| encoding.number(&head[at..at + 2]) as u16);
        let tag = (tag[0], tag[1]);
        let vr = (encoding != Encoding::Implicit && tag.0 != ITEM.0).then(|| [head[4], head[5]]);
        let length = match &vr {
            None => 4..8,
            Some(vr) if LONG_VRS.contains(&vr) => 8..12,
            Some(_) => 6..8,
        };
        let rest = bytes.get(length.end..)?;
        let length = encoding.number(&bytes[length]) as usize;
        let length = (length != UNDEFINED_LENGTH).then_some(length);
        Some((Self { tag, vr, length }, rest))
    }
}

impl<'a> Elements<'a> {
    #[must_use]
    pub fn new(data_set: &'a [u8], encoding: Encoding) -> Self {
        Self {
            rest: data_set,
            encoding,
            open: Vec::new(),
        }
    }

    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads an element or a delimiter.
    fn read(&mut self) -> Option<Element<'a>> {
        let has_ended = |it: &mut Container| it.bytes_behind >= Some(self.rest.len());
        while self.open.pop_if(has_ended).is_some() {}
        let encoding = self.open.last().map_or(self.encoding, |it| it.encoding);
        let (Head { tag, vr, length }, rest) = Head::parse(self.rest, encoding)?;
        let value = match length {
            None => None,
            Some(length) => Some(rest.get(..length)?),
        };
        let is_container = match (tag, vr) {
            (ITEM, _) => !self.open.last().is_some_and(|it| it.has_fragments),
            (PIXEL_DATA, _) => false,
            (_, Some(vr)) => vr == *b"SQ",
            (_, None) => value.is_some_and(|it| it.starts_with(b"\xfe\xff\0\xe0")),
        };
        let element = Element {
            tag,
            vr,
            value: value.filter(|_| !is_container),
            depth: self.open.len(),
        };
        if element.value.is_none() {
            (self.open.len() < DEPTH_MAX).then_some(())?;
            self.open.push(Container {
                bytes_behind: value.map(|it| rest.len() - it.len()),
                // A sequence of unknown VR is always implicit (PS3.5, 6.2.2).
                encoding: if vr == Some(*b"UN") {
                    Encoding::Implicit
                } else {
                    encoding
                },
                has_fragments: tag == PIXEL_DATA,
            });
        }
        self.rest = &rest[element.value.map_or(0, <[u8]>::len)..];
        Some(element)
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Element<'a>;

    fn next(&mut self) -> Option<Element<'a>> {
        loop {
            let element = self.read()?;
            if !DELIMITERS.contains(&element.tag) {
                return Some(element);
            }
            self.open.pop();
        }
    }
}

/// The content of a data set in a deflated transfer syntax (PS3.5, A.5), up to `bytes_max`; `None`
/// for any other. Some senders add the header of zlib.
#[must_use]
pub fn inflated(data_set: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let mut elements = Elements::new(data_set, Encoding::of(data_set));
    elements.by_ref().for_each(drop);
    if elements.rest().is_empty() {
        return None;
    }
    let formats = [
        decompress_to_vec_with_limit,
        decompress_to_vec_zlib_with_limit,
    ];
    let mut contents =
        formats
            .into_iter()
            .filter_map(|inflate| match inflate(data_set, bytes_max) {
                Ok(content) => Some(content),
                Err(error) => (error.status == TINFLStatus::HasMoreOutput).then_some(error.output),
            });
    contents.find(|content| Encoding::of(content) == Encoding::Explicit)
}

pub const ITEM: (u16, u16) = (0xfffe, 0xe000);
/// The tags that end an item and a sequence.
pub(crate) const DELIMITERS: [(u16, u16); 2] = [(0xfffe, 0xe00d), (0xfffe, 0xe0dd)];
const PIXEL_DATA: (u16, u16) = (0x7fe0, 0x0010);
const UNDEFINED_LENGTH: usize = 0xffff_ffff;

/// Those with a length of four bytes (PS3.5, 7.1.2).
const LONG_VRS: [&[u8; 2]; 13] = [
    b"OB", b"OD", b"OF", b"OL", b"OV", b"OW", b"SQ", b"SV", b"UC", b"UN", b"UR", b"UT", b"UV",
];

/// Structured reports, the deepest data sets, have some twenty levels.
const DEPTH_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Each element as depth, group and value, and the number of bytes that are left.
    fn outline(bytes: &[u8]) -> String {
        let mut elements = Elements::new(bytes, Encoding::of(bytes));
        let text = |element: Element<'_>| {
            let value = element.value.unwrap_or(b"-").escape_ascii();
            format!("{}:{:x}:{value} ", element.depth, element.tag.0)
        };
        elements.by_ref().map(text).collect::<String>() + &elements.rest().len().to_string()
    }

    #[test]
    fn sequences_are_entered_in_each_encoding() {
        let defined = b"\x08\0\x40\x11\x12\0\0\0\xfe\xff\0\xe0\x0a\0\0\0\x10\0\x10\0\x02\0\0\0AB\
                        \x20\0\x10\0\x02\0\0\0CD";
        let delimited = b"\x08\0\x40\x11SQ\0\0\xff\xff\xff\xff\xfe\xff\0\xe0\xff\xff\xff\xff\
                          \x10\0\x10\0PN\x02\0AB\xfe\xff\x0d\xe0\0\0\0\0\xfe\xff\xdd\xe0\0\0\0\0\
                          \x20\0\x10\0SH\x02\0CD";
        for bytes in [&defined[..], delimited] {
            assert_eq!(outline(bytes), "0:8:- 1:fffe:- 2:10:AB 0:20:CD 0");
        }
        assert_eq!(outline(b"\0\x10\0\x10PN\0\x02ABcut"), "0:10:AB 3");
        let compressed = b"\xe0\x7f\x10\0OB\0\0\xff\xff\xff\xff\xfe\xff\0\xe0\x02\0\0\0AB";
        assert_eq!(outline(compressed), "0:7fe0:- 1:fffe:AB 0");
    }

    #[test]
    fn a_data_set_is_inflated_up_to_a_limit() {
        let plain = b"\x10\0\x10\0PN\x02\0AB".repeat(100);
        let deflated = miniz_oxide::deflate::compress_to_vec_zlib(&plain, 6);
        assert_eq!(inflated(&deflated, 500).unwrap(), plain[..500]);
        assert_eq!(inflated(&plain[..999], 5_000), None);
    }

    proptest! {
        #![proptest_config(testkit::random::cases(256))]

        #[test]
        fn any_bytes_end_without_a_panic(
            bytes in prop::collection::vec(prop::sample::select(&b"\0\x02\xfe\xff\xe0SQ"[..]), 0..99)
        ) {
            outline(&bytes);
        }
    }
}
