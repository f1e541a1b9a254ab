//! The names in MSH, and in an SFT right behind it (HL7 v2, chapter 2).
//!
//! A header counts only at the beginning of the stream and behind the end of a frame. That is
//! stricter than the archive's framer: text in an OBX may contain `MSH|`, also behind an SB.
//! Heartbeats between frames are skipped. A segment there is the content of a message.

use std::borrow::Cow;

use memchr::{memchr, memchr3};

use super::disclosure::{Disclosure, Grammar, NameKind, report, text};
use crate::cursor::Step;
use crate::hl7::declaration::Declaration;
use crate::hl7::header::{short, split};
use crate::hl7::{CR, EB, SB, is_blank};

/// Where in the stream the next byte is.
#[derive(Clone, Copy, Default)]
pub(super) enum Hl7 {
    #[default]
    Between,
    /// In a frame, before its MSH.
    Header,
    /// In what is not read.
    Content,
    /// Behind an EB, which ends the frame if a CR follows.
    BlockEnd,
}

impl Grammar for Hl7 {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        match self {
            Self::Between => match bytes {
                [SB, ..] => self.then(Self::Header, 1),
                [b'A'..=b'Z', rest @ ..] => match rest.first_chunk() {
                    None => Step::Short,
                    Some([b'A'..=b'Z', b'A'..=b'Z' | b'0'..=b'9', b'|']) => {
                        self.then(Self::Content, 0)
                    }
                    Some(_) => Step::Pass(1),
                },
                _ => Step::Pass(1),
            },
            Self::Header if is_blank(bytes[0]) || bytes[0] == SB => Step::Pass(1),
            Self::Header if bytes[0] == EB => self.then(Self::Between, 1),
            Self::Header => {
                let shown = &bytes[..bytes.len().min(HEADER_BYTES_MAX)];
                match self.header(shown, found) {
                    Some(step) => step,
                    None if shown.len() == HEADER_BYTES_MAX => self.then(Self::Content, 0),
                    None => Step::Short,
                }
            }
            Self::Content => match memchr(EB, bytes) {
                Some(end) => self.then(Self::BlockEnd, end + 1),
                None => Step::pass(bytes.len()),
            },
            Self::BlockEnd if bytes[0] == CR => self.then(Self::Between, 1),
            Self::BlockEnd => self.then(Self::Content, 0),
        }
    }
}

impl Hl7 {
    fn then(&mut self, next: Self, used: usize) -> Step {
        *self = next;
        Step::pass(used)
    }

    /// `None` while more bytes are needed.
    fn header(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Option<Step> {
        match bytes.first_chunk()? {
            b"MSH" => {}
            // The headers of a file and of a batch precede the first MSH.
            b"FHS" | b"BHS" => return Some(Step::pass(segment(bytes)?.len())),
            _ => return Some(self.then(Self::Content, 0)),
        }
        let msh = segment(bytes)?;
        let behind = &bytes[msh.len()..];
        let next = &behind[behind.iter().position(|byte| !is_blank(*byte))?..];
        let sft = if next[0] == b'S' && next.first_chunk()? == b"SFT" {
            segment(next)?
        } else {
            &[]
        };
        describe(msh, sft, found);
        Some(self.then(Self::Content, msh.len()))
    }
}

/// The first segment, if its end has come.
fn segment(bytes: &[u8]) -> Option<&[u8]> {
    Some(&bytes[..memchr3(b'\r', b'\n', EB, bytes)?])
}

/// Nothing is taken from an MSH whose fields are not where they belong: they could be anything.
fn describe(msh: &[u8], sft: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Option<()> {
    let separator = msh.get(3).copied().filter(u8::is_ascii_punctuation)?;
    let Declaration { charset, scheme } = Declaration::of(msh);
    let msh: [_; 13] = split(msh, scheme, Some(separator), 1);
    let encoding = msh[2];
    if !(1..=5).contains(&encoding.len()) || !encoding.iter().all(u8::is_ascii_punctuation) {
        return None;
    }
    let components = |field| split::<3>(field, charset.scheme(), Some(encoding[0]), 0);
    short(components(msh[9])[0])?;
    let sft: [_; 4] = if sft.get(3) == Some(&separator) {
        split(sft, charset.scheme(), Some(separator), 0)
    } else {
        [&[]; 4]
    };
    let [application, universal_id, id_type] = components(msh[3]);
    let hardware = eui64(universal_id, id_type).or_else(|| eui64(application, universal_id));
    // The other names keep their spelling: stored classes of devices are identified by it.
    let facility = components(msh[4])[0];
    let converted = charset.convert_name(facility);
    let facility = converted.as_ref().map_or(facility, String::as_bytes);
    let names = [
        (NameKind::Hl7Application, text(application)),
        (
            NameKind::Hl7ApplicationDetail,
            detail(universal_id, id_type),
        ),
        (NameKind::Hl7Eui64, hardware),
        (NameKind::Hl7Facility, text(facility)),
        (NameKind::Hl7Version, version(components(msh[12])[0])),
        (NameKind::Hl7SoftwareVendor, text(components(sft[1])[0])),
        (NameKind::Hl7SoftwareVersion, text(sft[2])),
        (NameKind::Hl7SoftwareProduct, text(sft[3])),
    ];
    report(names, found);
    Some(())
}

/// Some senders write `MAKER^MODEL` where the standard has `NAME^ID^TYPE`.
fn detail<'a>(second: &'a [u8], third: &[u8]) -> Option<Cow<'a, str>> {
    let is_type = |part: &[u8]| {
        ID_TYPES
            .iter()
            .any(|name| part.eq_ignore_ascii_case(name.as_bytes()))
    };
    text(second).filter(|_| !is_type(second) && !is_type(third))
}

fn eui64(id: &[u8], id_type: &[u8]) -> Option<Cow<'static, str>> {
    if !id_type.eq_ignore_ascii_case(b"EUI-64") {
        return None;
    }
    let digits = id.iter().filter(|byte| !matches!(byte, b'-' | b':'));
    let digits: String = digits
        .map(|it| char::from(it.to_ascii_uppercase()))
        .collect();
    let is_eui64 = digits.len() == 16 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_eui64.then_some(Cow::Owned(digits))
}

/// Such as `2.5.1` (table 0104).
fn version(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let is_number = bytes.iter().all(|it| it.is_ascii_digit() || *it == b'.');
    text(bytes).filter(|_| is_number && bytes.len() <= 7 && bytes.get(1) == Some(&b'.'))
}

/// Types of universal ids (table 0301), without the local ones, whose ids may be anything.
const ID_TYPES: [&str; 13] = [
    "CLIA", "CLIP", "DNS", "EUI-64", "EUI64", "GUID", "HCD", "ISO", "Random", "URI", "UUID",
    "x400", "x500",
];

/// MSH and SFT together.
const HEADER_BYTES_MAX: usize = 16 * 1024;
