//! Finds HL7 v2 messages in MLLP frames, and decides about each by its first segment.
//!
//! ```text
//!          SB, MSH: decide            EB            CR
//! Between ─────────────────▶ Message ───────▶ End ─────────▶ Between
//!                             │   ▲            └─ other: it was text ─▶ Line
//!                    line end ▼   │ text; or another MSH: decide
//!                             Line
//! ```
//!
//! Texts may have SB and EB too, and some receivers end or begin a message there: so the filter
//! decides about each MSH that any of them could interpret as the beginning of a message. Other
//! bytes do not pass: text between frames, a batch's own header. HL7 has no answer for a refusal by
//! a gateway: any answer would be the application's.

use memchr::memchr3;

use crate::filter::{FilterStep, ParseStop, ProtocolRequest, RequestParser, ViolationReason};
use crate::hl7::{CR, EB, SB, is_blank, is_filler, is_start, kind_of};

/// The messages of a device.
#[derive(Clone, Copy, Default)]
pub(crate) enum Hl7 {
    #[default]
    Between,
    /// Behind the beginning of a line, the message's first one or another.
    Message,
    /// Where a line begins, or behind blanks there.
    Line,
    /// Behind EB.
    End,
}

impl RequestParser for Hl7 {
    fn next<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        match (*self, bytes[0]) {
            (Self::Between, SB) => self.frame(bytes),
            (Self::Between, byte) if is_filler(byte) => Ok(FilterStep::Pass(1)),
            (Self::Between, _) => Err(ParseStop::Malformed),
            (Self::End, CR) => Ok(self.pass(1, Self::Between)),
            (Self::Message | Self::Line | Self::End, EB) => Ok(self.pass(1, Self::End)),
            (Self::Message | Self::Line | Self::End, SB) => match is_start(&bytes[1..]) {
                // The one before has no end.
                Some(true) => self.frame(bytes),
                Some(false) => Ok(self.pass(1, Self::Line)),
                None => Err(ParseStop::Short),
            },
            (Self::Message, _) => Ok(self.text(bytes)),
            (Self::Line | Self::End, _) => self.line(bytes),
        }
    }

    fn record_response(&mut self, _bytes: &[u8]) {}

    fn refusal(&self, _reason: ViolationReason) -> Option<Vec<u8>> {
        None
    }
}

impl Hl7 {
    /// A frame begins; receivers skip what is blank in front of its message.
    fn frame<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        match bytes[1..] {
            // These bytes are commit acknowledgements of MLLP release 2, and no messages.
            [0x06 | 0x15, EB, ..] => Ok(self.pass(2, Self::Message)),
            [0x06 | 0x15] => Err(ParseStop::Short),
            _ => self.first_segment(bytes, 1 + blanks(&bytes[1..])),
        }
    }

    /// Decides about the message that begins at this position, if one does.
    fn first_segment<'a>(
        &mut self,
        bytes: &'a [u8],
        at: usize,
    ) -> Result<FilterStep<'a>, ParseStop> {
        let text = &bytes[at..];
        if !text.starts_with(b"MSH") {
            return Err(if b"MSH".starts_with(text) {
                ParseStop::Short
            } else {
                ParseStop::Malformed
            });
        }
        let end = memchr3(b'\r', b'\n', EB, text).ok_or(ParseStop::Short)?;
        let segment = &text[..end];
        // Another message could begin in it, for some.
        let kind = kind_of(segment).filter(|_| !segment.iter().any(|byte| ends_line(*byte)));
        let kind = kind.ok_or(ParseStop::Malformed)?;
        *self = Self::Message;
        Ok(FilterStep::Decide(
            ProtocolRequest::Message { kind },
            (at + end) as u64,
        ))
    }

    /// Reads how a line begins. Some receivers trim it, and find a message behind its blanks.
    fn line<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        *self = Self::Line;
        match blanks(bytes) {
            0 if bytes.starts_with(b"MSH") => self.first_segment(bytes, 0),
            0 if b"MSH".starts_with(bytes) => Err(ParseStop::Short),
            0 => Ok(self.text(bytes)),
            blanks => Ok(FilterStep::Pass(blanks as u64)),
        }
    }

    /// Passes the rest of a line.
    fn text<'a>(&mut self, bytes: &[u8]) -> FilterStep<'a> {
        match bytes.iter().position(|byte| ends_line(*byte)) {
            Some(at) if matches!(bytes[at], SB | EB) => self.pass(at, Self::Message),
            Some(at) => self.pass(at + 1, Self::Line),
            None => self.pass(bytes.len(), Self::Message),
        }
    }

    fn pass<'a>(&mut self, count: usize, then: Self) -> FilterStep<'a> {
        *self = then;
        FilterStep::Pass(count as u64)
    }
}

fn blanks(bytes: &[u8]) -> usize {
    bytes.iter().take_while(|byte| is_blank(**byte)).count()
}

/// Whether some receiver begins a line behind this byte: HL7 ends them with CR, many take LF, and
/// some whatever their language takes for a line's end, which SB and EB are too.
fn ends_line(byte: u8) -> bool {
    matches!(byte, b'\n'..=b'\r' | 0x1c..=0x1e)
}
