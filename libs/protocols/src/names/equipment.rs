//! The equipment attributes (PS3.3, C.7.5.1) at the top level of a stored data set.
//!
//! The data set is read as it arrives, and every other value is skipped by its length, so nothing
//! of a patient is held. Sequences are skipped too: they name other equipment.

use std::borrow::Cow;

use super::disclosure::{Disclosure, NAME_BYTES_MAX, NameKind, report, text};
use crate::charset::Charset;
use crate::dicom::data_set::{DELIMITERS, Encoding, Head};

#[derive(Default)]
pub(super) struct Equipment {
    next: Next,
    /// As much of the next head or value as has come.
    held: Vec<u8>,
    /// Known from the first element on.
    encoding: Option<Encoding>,
    /// Of the last element at the top level.
    tag: (u16, u16),
    /// How many sequences and items of undefined length are open.
    depth: usize,
    /// The depth of an open sequence of unknown VR, whose content is implicit (PS3.5, 6.2.2).
    unknown_depth: Option<usize>,
    charset: Charset,
    /// In the order of [`ATTRIBUTES`].
    values: [Option<String>; ATTRIBUTES.len()],
}

/// What the next bytes are.
#[derive(Clone, Copy, Default, PartialEq)]
enum Next {
    #[default]
    Head,
    /// A value of this length that is read.
    Value(usize),
    /// So many bytes that are not read.
    Skipped(usize),
    /// What follows the last attribute, or is no data set.
    Rest,
}

impl Equipment {
    pub(super) fn take(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            self.next = match self.next {
                Next::Rest => return,
                Next::Skipped(left) if left > bytes.len() => {
                    self.next = Next::Skipped(left - bytes.len());
                    return;
                }
                Next::Skipped(left) => {
                    bytes = &bytes[left..];
                    Next::Head
                }
                Next::Head => {
                    // A head has 8 bytes, which show whether it has 12.
                    let length = if self.held.len() < 8 { 8 } else { 12 };
                    if !self.fill(length, &mut bytes) {
                        return;
                    }
                    self.head()
                }
                Next::Value(length) => {
                    if !self.fill(length, &mut bytes) {
                        return;
                    }
                    self.value()
                }
            };
        }
    }

    /// Whether no attribute can follow.
    pub(super) fn is_complete(&self) -> bool {
        self.next == Next::Rest
    }

    /// Passes on the attributes that were read.
    pub(super) fn report(&self, found: &mut dyn FnMut(Disclosure<'_>)) {
        let name = |at: usize| (ATTRIBUTES[at].1, self.values[at].as_deref().map(Cow::from));
        report::<{ ATTRIBUTES.len() }>(std::array::from_fn(name), found);
    }

    /// Moves bytes to `held`. Returns whether that has this length now.
    fn fill(&mut self, length: usize, bytes: &mut &[u8]) -> bool {
        let (taken, rest) = bytes.split_at(bytes.len().min(length - self.held.len()));
        self.held.extend_from_slice(taken);
        *bytes = rest;
        self.held.len() == length
    }

    fn head(&mut self) -> Next {
        let outer = *self.encoding.get_or_insert(Encoding::of(&self.held));
        let encoding = self.unknown_depth.map_or(outer, |_| Encoding::Implicit);
        let Some((head, _)) = Head::parse(&self.held, encoding) else {
            return Next::Head;
        };
        self.held.clear();
        if self.depth == 0 {
            if head.tag <= self.tag || head.tag > SOFTWARE_VERSIONS {
                return Next::Rest;
            }
            self.tag = head.tag;
        } else if DELIMITERS.contains(&head.tag) {
            self.depth -= 1;
            self.unknown_depth.take_if(|depth| *depth == self.depth);
            return Next::Head;
        }
        let Some(length) = head.length else {
            if head.vr == Some(*b"UN") {
                self.unknown_depth = Some(self.depth);
            }
            self.depth += 1;
            return Next::Head;
        };
        let is_read = self.depth == 0
            && (self.tag == CHARACTER_SET || self.attribute().is_some())
            && matches!(head.vr.as_ref(), None | Some(b"LO" | b"SH" | b"CS" | b"UN"))
            && (1..=NAME_BYTES_MAX).contains(&length);
        if is_read {
            Next::Value(length)
        } else {
            Next::Skipped(length)
        }
    }

    fn value(&mut self) -> Next {
        match self.attribute() {
            Some(at) => self.values[at] = name(&self.held, self.charset),
            None => self.charset = Charset::declared(&self.held, b'\\'),
        }
        self.held.clear();
        Next::Head
    }

    fn attribute(&self) -> Option<usize> {
        ATTRIBUTES.iter().position(|(tag, _)| *tag == self.tag)
    }
}

/// The values of an attribute, with commas between them.
fn name(bytes: &[u8], charset: Charset) -> Option<String> {
    let bytes = &bytes[..=bytes.iter().rposition(|byte| !matches!(byte, 0 | b' '))?];
    // A wrong length makes the next elements part of the value. Their heads have control bytes.
    if bytes.iter().any(|byte| *byte < b' ' && *byte != ESCAPE) {
        return None;
    }
    let converted = charset.convert_name(bytes);
    let bytes = converted.as_ref().map_or(bytes, String::as_bytes);
    let values = bytes.split(|byte| *byte == b'\\').filter_map(text);
    let name = values.collect::<Vec<_>>().join(", ");
    let is_placeholder = PLACEHOLDERS.contains(&name.to_ascii_lowercase().as_str());
    (!is_placeholder && name.len() <= NAME_BYTES_MAX).then_some(name)
}

const ATTRIBUTES: [((u16, u16), NameKind); 4] = [
    ((0x0008, 0x0070), NameKind::DicomManufacturer),
    ((0x0008, 0x1090), NameKind::DicomModel),
    ((0x0018, 0x1000), NameKind::DicomSerial),
    (SOFTWARE_VERSIONS, NameKind::DicomSoftwareVersions),
];
const CHARACTER_SET: (u16, u16) = (0x0008, 0x0005);
const SOFTWARE_VERSIONS: (u16, u16) = (0x0018, 0x1020);
/// Switches between the character sets of ISO 2022.
const ESCAPE: u8 = 0x1b;
/// What programs write where they have no value.
const PLACEHOLDERS: [&str; 7] = ["", "-", "n/a", "none", "unknown", "anonymous", "anonymized"];
