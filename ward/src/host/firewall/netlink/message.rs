//! The framing of netlink: messages, each with a fixed header and attributes (linux/netlink.h).

use std::io;

#[derive(Clone, Copy)]
pub(crate) struct Message<'a> {
    pub(crate) kind: u16,
    pub(crate) flags: u16,
    pub(crate) body: &'a [u8],
}

/// Yields the type and the value of each attribute.
#[derive(Clone)]
pub(crate) struct Attributes<'a>(pub(crate) &'a [u8]);

impl<'a> Message<'a> {
    /// Those in one datagram.
    pub(crate) fn all(mut datagram: &'a [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            let length = u32::from_ne_bytes(field(datagram, 0)?) as usize;
            let message = Self {
                kind: u16::from_ne_bytes(field(datagram, 4)?),
                flags: u16::from_ne_bytes(field(datagram, 6)?),
                body: datagram.get(HEADER_BYTES..length)?,
            };
            datagram = after(datagram, length);
            Some(message)
        })
    }

    /// Those that follow the fixed header of its kind.
    pub(crate) fn attributes(self, header_bytes: usize) -> Attributes<'a> {
        Attributes(after(self.body, header_bytes))
    }

    /// The result of a request, if this message ends its answer.
    pub(crate) fn outcome(self) -> Option<io::Result<()>> {
        let is_last = matches!(self.kind, NLMSG_ERROR | NLMSG_DONE);
        is_last.then(|| match field(self.body, 0).map(i32::from_ne_bytes) {
            Some(code @ ..0) => Err(io::Error::from_raw_os_error(-code)),
            Some(_) | None => Ok(()),
        })
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let length = (HEADER_BYTES + self.body.len()) as u32;
        let sequence_and_port = [0; 8];
        [
            length.to_ne_bytes().as_slice(),
            &self.kind.to_ne_bytes(),
            &self.flags.to_ne_bytes(),
            &sequence_and_port,
            self.body,
        ]
        .concat()
    }
}

impl<'a> Attributes<'a> {
    pub(crate) fn get(&self, kind: u16) -> Option<&'a [u8]> {
        self.clone()
            .find_map(|(found, value)| (found == kind).then_some(value))
    }

    pub(crate) fn nested(&self, kind: u16) -> Self {
        Self(self.get(kind).unwrap_or_default())
    }

    pub(crate) fn array<const N: usize>(&self, kind: u16) -> Option<[u8; N]> {
        self.get(kind)?.try_into().ok()
    }

    pub(crate) fn text(&self, kind: u16) -> Option<&'a str> {
        str::from_utf8(self.get(kind)?.strip_suffix(&[0])?).ok()
    }
}

impl<'a> Iterator for Attributes<'a> {
    type Item = (u16, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        let length = usize::from(u16::from_ne_bytes(field(self.0, 0)?));
        let kind = u16::from_ne_bytes(field(self.0, 2)?) & NLA_TYPE_MASK;
        let value = self.0.get(ATTRIBUTE_HEADER_BYTES..length)?;
        self.0 = after(self.0, length);
        Some((kind, value))
    }
}

pub(crate) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = (ATTRIBUTE_HEADER_BYTES + value.len()) as u16;
    let mut bytes = [length.to_ne_bytes().as_slice(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    bytes
}

pub(crate) fn text_attribute(kind: u16, text: &str) -> Vec<u8> {
    attribute(kind, &[text.as_bytes(), &[0]].concat())
}

pub(crate) fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

/// What follows an item of this length, and its padding.
pub(super) fn after(bytes: &[u8], length: usize) -> &[u8] {
    let rest = bytes.get(length.next_multiple_of(ALIGNMENT)..);
    rest.unwrap_or_default()
}

const HEADER_BYTES: usize = 16;
const ATTRIBUTE_HEADER_BYTES: usize = 4;
const ALIGNMENT: usize = 4;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const NLA_TYPE_MASK: u16 = 0x3fff;
