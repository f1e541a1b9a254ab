//! Reads a whole HL7 v2 message in its MLLP frame: for people, and for a replay.

use std::borrow::Cow;

use memchr::memchr;

use super::declaration::{self, Declaration};
use super::utf16::{self, Marks, Scanner};
use super::{CR, EB, SB, is_blank, kind_of};
use crate::charset::Charset;

/// The content of a frame: a message, or a batch of messages.
pub struct Message<'a> {
    /// The bytes between SB and EB.
    content: &'a [u8],
    marks: Marks,
    /// The same, with UTF-16 converted to UTF-8.
    pub(super) text: Cow<'a, [u8]>,
    is_utf16: bool,
}

impl<'a> Message<'a> {
    /// Takes the frame off, with what is blank around it; `None` where there is no whole frame.
    #[must_use]
    pub fn in_frame(bytes: &'a [u8]) -> Option<Self> {
        let first = bytes.iter().position(|byte| !is_blank(*byte))?;
        let last = bytes.iter().rposition(|byte| !is_blank(*byte))?;
        let content = bytes[first..=last]
            .strip_prefix(&[SB])?
            .strip_suffix(&[EB])?;
        if utf16::is_start(content) != Some(true) {
            return Some(Self::of_bytes(content));
        }
        let marks = Marks::of(content.len(), bytes.len() - last - 1);
        Some(Self {
            content,
            marks,
            text: marks.text(content).into_bytes().into(),
            is_utf16: true,
        })
    }

    fn of_bytes(content: &'a [u8]) -> Self {
        Self {
            content,
            marks: Marks::OneByte,
            text: content.into(),
            is_utf16: false,
        }
    }

    /// The message in a frame of the kind that it came in.
    #[must_use]
    pub fn framed(&self) -> Vec<u8> {
        self.marks.frame(self.content)
    }

    /// Whether it has the header of a batch or of a file.
    #[must_use]
    pub fn is_batch(&self) -> bool {
        self.batch_control_ids().next().is_some()
    }

    /// FHS-11 and BHS-11, which may be empty.
    pub fn batch_control_ids(&self) -> impl Iterator<Item = &[u8]> {
        self.batch_fields(11)
    }

    /// FHS-12 and BHS-12 where they are set: the control ids of the batch that this one answers.
    pub fn answered_batch_ids(&self) -> impl Iterator<Item = &[u8]> {
        self.batch_fields(12).filter(|id| !id.is_empty())
    }

    fn batch_fields(&self, number: usize) -> impl Iterator<Item = &[u8]> {
        let scheme = self.first_charset().scheme();
        let headers = self.named(b"FHS").chain(self.named(b"BHS"));
        headers.map(move |header| declaration::field(header, scheme, number))
    }

    /// Whether a receiver may act on it as on an order. So it is unless each MSH in the frame names
    /// a kind that [`may_be_order`] excludes, and each ORC only reports.
    #[must_use]
    pub fn may_be_order(&self) -> bool {
        let kinds = self.named(b"MSH").map(kind_of);
        let mut kinds = kinds.peekable();
        let reports = |orc| REPORTING_CONTROLS.contains(&field(orc, 1));
        // Letters of UTF-16 can be an MSH for a receiver that reads bytes.
        let is_mixed = self.is_utf16 && segments_named(self.content, b"MSH").next().is_some();
        kinds.peek().is_none()
            || is_mixed
            || kinds.any(|kind| kind.as_deref().is_none_or(may_be_order))
            || !self.named(b"ORC").all(reports)
    }

    /// The segments of this name, also behind bytes that receivers skip or take for a new frame.
    pub(super) fn named(&self, name: &'static [u8; 3]) -> impl Iterator<Item = &[u8]> {
        segments_named(&self.text, name)
    }

    fn first_charset(&self) -> Charset {
        self.charset_in(&self.text).unwrap_or_default()
    }

    fn charset_in(&self, text: &[u8]) -> Option<Charset> {
        let msh = segments_named(text, b"MSH")
            .next()
            .filter(|_| !self.is_utf16)?;
        Some(Declaration::of(msh).charset)
    }
}

/// The segments of a frame or of its beginning, each in the character set of its message.
#[must_use]
pub fn decoded_segments(bytes: &[u8]) -> Vec<String> {
    let message = Message::in_frame(bytes).unwrap_or_else(|| {
        let mut part = Message::of_bytes(bytes);
        if let Some(sb) = utf16_start(bytes) {
            let text = utf16::text_without_end(&bytes[sb + 1..], sb % 2 == 1);
            (part.text, part.is_utf16) = (text.into_bytes().into(), true);
        }
        part
    });
    let mut charset = message.first_charset();
    let segments = message.text.split(|byte| matches!(byte, b'\r' | b'\n'));
    let decode = |segment: &[u8]| {
        charset = message.charset_in(segment).unwrap_or(charset);
        charset.decode(segment)
    };
    segments.filter(|it| !it.is_empty()).map(decode).collect()
}

/// The length of the first frame, once it has come. Except in UTF-16 it ends with EB: some
/// receivers leave out the CR behind it.
#[must_use]
pub fn frame_length(bytes: &[u8]) -> Option<usize> {
    let Some(sb) = utf16_start(bytes) else {
        return memchr(EB, bytes).map(|at| at + 1);
    };
    let mut scanner = Scanner::new(sb % 2 == 1);
    let last = bytes[sb + 1..]
        .iter()
        .position(|byte| scanner.push(*byte).is_some())?;
    Some(sb + last + 2)
}

/// The position of SB, if the bytes begin with a frame in UTF-16.
fn utf16_start(bytes: &[u8]) -> Option<usize> {
    let at = bytes.iter().position(|byte| !is_blank(*byte))?;
    (bytes[at] == SB && utf16::is_start(&bytes[at + 1..])?).then_some(at)
}

fn segments_named<'a>(text: &'a [u8], name: &'static [u8; 3]) -> impl Iterator<Item = &'a [u8]> {
    let lines = text.split(|byte| matches!(*byte, CR | b'\n' | SB | EB));
    lines.filter_map(move |line| {
        let segment = &line[line.iter().position(|byte| !is_blank(*byte))?..];
        segment.starts_with(name).then_some(segment)
    })
}

/// Whether messages of this kind, such as `ORM^O01`, can order something. Only kinds that are known
/// to report or to query cannot: a new or a local kind may.
#[must_use]
pub fn may_be_order(kind: &str) -> bool {
    let code = kind.split('^').next().unwrap_or_default();
    !NO_ORDERS.contains(&code) || ORDERING_RESULTS.contains(&kind)
}

pub(super) fn field(segment: &[u8], index: usize) -> &[u8] {
    let separator = segment.get(3).copied();
    let mut fields = segment.split(|byte| Some(*byte) == separator);
    fields.nth(index).unwrap_or_default().trim_ascii()
}

/// Results, admissions, documents, states of laboratory equipment, queries (table 0076).
const NO_ORDERS: [&str; 15] = [
    "ORU", "OUL", "OPU", "ADT", "MDM", "ESU", "SSU", "INU", "EAN", "LSU", "TCU", "NMD", "QRY",
    "QBP", "QCN",
];

/// Point-of-care results for which the receiver places an order, or does when it finds none.
const ORDERING_RESULTS: [&str; 2] = ["ORU^R30", "ORU^R31"];

/// Order controls of results (table 0119): observations follow, combined result, status changed.
const REPORTING_CONTROLS: [&[u8]; 4] = [b"", b"RE", b"CN", b"SC"];

#[cfg(test)]
mod tests {
    use super::*;

    fn msh(kind: &str) -> String {
        format!("MSH|^~\\&|A|B|C|D|2026||{kind}|7|P|2.5\r")
    }

    #[test]
    fn only_what_is_known_to_report_is_no_order() {
        let is_order = |text: &str| Message::of_bytes(text.as_bytes()).may_be_order();
        let result = msh("ORU^R01^ORU_R01");
        for text in [msh("ADT^A01"), format!("{result}ORC|RE|1\rOBX|1")] {
            assert!(!is_order(&text), "{text}");
        }
        let kinds = "ORM^O01,OMP^O09,RDE^O11,RGV^O15,OML^O21,ORU^R30,ZZZ^Z01,oru^r01,";
        let mut orders: Vec<_> = kinds.split(',').map(msh).collect();
        orders.extend([
            "PID|1".to_owned(),
            format!("{result}ORC|NW|1"),
            format!("BHS|\r{result}{}", msh("ORM^O01")),
            format!("{result}OBX|1\x1c\x0b {}", msh("ORM^O01")),
        ]);
        for text in orders {
            assert!(is_order(&text), "{text}");
        }
    }

    #[test]
    fn a_frame_is_taken_off_and_put_on() {
        let message = Message::in_frame(b"\r\n\x0bMSH|1\r\x1c\r\n").unwrap();
        assert_eq!(message.framed(), b"\x0bMSH|1\r\x1c\r");
        for broken in [&b""[..], b"\x0b", b"\x0bMSH|1\r", b"MSH|1\x1c\r"] {
            assert!(Message::in_frame(broken).is_none());
        }
    }
}
