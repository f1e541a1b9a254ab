//! Reads a whole HL7 v2 message in its MLLP frame: for people, and for a replay.

use super::header::Fields;
use super::{CR, EB, SB, is_blank};

/// A message, without its frame.
#[derive(Clone, Copy)]
pub struct Message<'a>(&'a [u8]);

/// What a receiver answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// `AA`, `AE`, `AR`, `CA`, `CE` or `CR` (table 0008); `COMMIT-ACK` or `COMMIT-NAK` of MLLP
    /// release 2.
    pub code: &'static str,
    /// The control id of the message that is answered.
    pub control_id: Vec<u8>,
}

impl<'a> Message<'a> {
    /// Takes the frame off, with what is blank around it; `None` where there is no whole frame.
    #[must_use]
    pub fn in_frame(bytes: &'a [u8]) -> Option<Self> {
        let first = bytes.iter().position(|byte| !is_blank(*byte))?;
        let last = bytes.iter().rposition(|byte| !is_blank(*byte))?;
        let content = bytes[first..=last].strip_prefix(&[SB])?;
        content.strip_suffix(&[EB]).map(Self)
    }

    /// The message in a frame.
    #[must_use]
    pub fn framed(self) -> Vec<u8> {
        [&[SB], self.0, &[EB, CR]].concat()
    }

    /// Its segments.
    pub fn segments(self) -> impl Iterator<Item = &'a [u8]> {
        let segments = self.0.split(|byte| matches!(byte, b'\r' | b'\n'));
        segments.filter(|segment| !segment.is_empty())
    }

    /// A field of its MSH by its number, from 3 on; empty where there is none.
    #[must_use]
    pub fn header_field(self, number: usize) -> &'a [u8] {
        // The separator itself is the first field.
        let field = self.named(b"MSH").next().map(|it| field(it, number - 1));
        field.unwrap_or_default()
    }

    /// Whether a receiver that accepts it must answer (MSH-15 and MSH-16, table 0155).
    #[must_use]
    pub fn requests_answer(self) -> bool {
        let modes = [15, 16].map(|number| self.header_field(number));
        let is_declined = |mode: &&[u8]| matches!(*mode, b"NE" | b"ER");
        !is_declined(&modes[0]) || !(is_declined(&modes[1]) || modes[1].is_empty())
    }

    /// Whether it may be answered twice: the enhanced mode.
    #[must_use]
    pub fn is_enhanced(self) -> bool {
        [15, 16].iter().any(|it| !self.header_field(*it).is_empty())
    }

    /// Reads it as an answer; `None` when it is none.
    #[must_use]
    pub fn answer(self) -> Option<Answer> {
        let (code, control_id) = match self.0 {
            [0x06] => ("COMMIT-ACK", &[][..]),
            [0x15] => ("COMMIT-NAK", &[][..]),
            _ => {
                let msa = self.named(b"MSA").next()?;
                (super::header::code(field(msa, 1))?, field(msa, 2))
            }
        };
        let control_id = control_id.to_vec();
        Some(Answer { code, control_id })
    }

    /// Whether a receiver may act on it as on an order. So it is unless each MSH in the frame names
    /// a kind that [`may_be_order`] excludes, and each ORC only reports.
    #[must_use]
    pub fn may_be_order(self) -> bool {
        let kinds = self.named(b"MSH").map(|it| Fields::read(it).kind());
        let mut kinds = kinds.peekable();
        let reports = |orc| REPORTING_CONTROLS.contains(&field(orc, 1));
        kinds.peek().is_none()
            || kinds.any(|kind| kind.as_deref().is_none_or(may_be_order))
            || !self.named(b"ORC").all(reports)
    }

    /// The segments of this name, also behind bytes that receivers skip or take for a new frame.
    fn named(self, name: &'static [u8; 3]) -> impl Iterator<Item = &'a [u8]> {
        let lines = self.0.split(|byte| matches!(*byte, CR | b'\n' | SB | EB));
        lines.filter_map(move |line| {
            let segment = &line[line.iter().position(|byte| !is_blank(*byte))?..];
            segment.starts_with(name).then_some(segment)
        })
    }
}

impl Answer {
    /// Whether the message was accepted.
    #[must_use]
    pub fn is_positive(&self) -> bool {
        matches!(self.code, "AA" | "CA" | "COMMIT-ACK")
    }
}

/// Whether messages of this kind, such as `ORM^O01`, can order something. Only kinds that are known
/// to report or to query cannot: a new or a local kind may.
#[must_use]
pub fn may_be_order(kind: &str) -> bool {
    let code = kind.split('^').next().unwrap_or_default();
    !NO_ORDERS.contains(&code) || ORDERING_RESULTS.contains(&kind)
}

fn field(segment: &[u8], index: usize) -> &[u8] {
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
        let is_order = |text: &str| Message(text.as_bytes()).may_be_order();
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

    #[test]
    fn an_answer_is_requested_unless_both_modes_decline_it() {
        for (modes, expected) in [
            ("|", true),
            ("NE|AL", true),
            ("NE|NE", false),
            ("ER|", false),
        ] {
            let text = format!("MSH|^~\\&|||||||ORU^R01|7|P|2.5|||{modes}");
            assert_eq!(Message(text.as_bytes()).requests_answer(), expected);
        }
    }
}
