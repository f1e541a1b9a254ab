//! Cuts HL7 v2 in MLLP frames into messages: `SB message EB CR`, one object each.
//!
//! ```text
//!            SB                EB                 CR: the message ends
//! Between ────────▶ Message ────────▶ BlockEnd ─────────────────────────▶ Between
//!    │ other           │ SB MSH           │ SB MSH, silence: ends without CR
//!    ▼                 ▼                  │ other: it was content
//!  Stray ─────────▶ Between               └▶ Message
//!         SB MSH
//! ```
//!
//! Texts may have SB and EB too: Word writes SB for a soft line end. So inside of a message, and
//! behind other bytes, SB only begins a message where a message's first segment follows
//! (`is_start`).
//!
//! NUL, FF, line ends, blanks and a byte order mark between frames are tolerated, and belong to the
//! message before. Other bytes outside a frame are stray: opaque, up to the next message. The two
//! directions share which messages are pending (`pending`). Frames in UTF-16 end by the rules of
//! `utf16`.

pub mod acknowledgement;
pub(crate) mod declaration;
pub(crate) mod filter;
pub(crate) mod header;
pub mod message;
mod pending;
pub mod received;
mod utf16;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use header::{AckMode, Fields, Header};
use memchr::{memchr, memchr2};
#[cfg(test)]
pub(super) use pending::OUTSTANDING_MAX;

use self::pending::PendingMessages;
use self::utf16::{Marks, Scanner};
use crate::framer::{Completeness, Framer, FramerState, FramerStep, IDLE_TIMEOUT};

/// Starts a block.
pub(crate) const SB: u8 = 0x0b;
/// Ends a block.
pub(crate) const EB: u8 = 0x1c;
/// Follows EB.
pub(crate) const CR: u8 = 0x0d;

/// What may be between frames; the last three are a byte order mark.
const FILLER: &[u8] = b"\0\t\n\x0c\r \xef\xbb\xbf";

/// So many blanks at most between an SB inside of a text and the message that it begins.
const START_BLANKS_MAX: usize = 32;

/// The framing of one direction.
pub(super) struct Hl7 {
    state: State,
    /// From SB to EB.
    header: Option<Header>,
    /// Whether an odd number of bytes has come since the last frame, pause or loss.
    is_odd: bool,
    /// Whether the last frame had marks of two bytes: a NUL behind it is half of the next SB.
    has_wide_marks: bool,
    /// This direction's messages, and those of the other one, which are answered here.
    pending: Rc<RefCell<PendingMessages>>,
    peer_pending: Rc<RefCell<PendingMessages>>,
}

enum State {
    /// Nothing, or only filler.
    Between,
    /// After SB and these bytes, with which a message in UTF-16 may begin.
    Start(Vec<u8>),
    /// In a frame in UTF-16.
    Utf16(Scanner),
    /// After SB.
    Message,
    /// After EB.
    BlockEnd,
    /// Outside of any frame.
    Stray,
}

/// What kind of message begins with this segment, such as `ORU^R01`.
pub(crate) fn kind_of(segment: &[u8]) -> Option<String> {
    Fields::read(segment).kind()
}

/// Whether the SB in front of these bytes begins a message, or a file or a batch of messages;
/// `None` until more has come. Otherwise it is text. Receivers skip what is blank in front of a
/// message.
pub(crate) fn is_start(behind: &[u8]) -> Option<bool> {
    let blanks = behind.iter().take_while(|byte| is_blank(**byte)).count();
    if blanks > START_BLANKS_MAX {
        return Some(false);
    }
    let text = &behind[blanks..];
    let segments = [b"MSH", b"FHS", b"BHS"];
    if segments.iter().any(|name| text.starts_with(*name)) {
        return Some(true);
    }
    let is_short = segments.iter().any(|name| name.starts_with(text));
    (!is_short).then_some(false)
}

/// Whether receivers that trim a line take this off: control characters, a byte order mark, and
/// what is blank in Unicode.
pub(crate) fn is_blank(byte: u8) -> bool {
    !byte.is_ascii_graphic() && !matches!(byte, SB | EB)
}

pub(super) fn pair() -> [Hl7; 2] {
    let [one, other] = [(); 2].map(|()| Rc::<RefCell<PendingMessages>>::default());
    [
        Hl7::new(Rc::clone(&one), Rc::clone(&other)),
        Hl7::new(other, one),
    ]
}

impl Framer for Hl7 {
    fn begin(&self, notes: &mut FramerState) {
        if matches!(self.state, State::Stray) {
            notes.outside();
        }
    }

    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        let step = match &mut self.state {
            State::Between => self.between(bytes, notes),
            State::Start(held) => {
                let held = std::mem::take(held);
                self.start(held, bytes[0], notes)
            }
            State::Utf16(_) if begins_any(bytes) => FramerStep::End(0, self.end_open(notes)),
            State::Utf16(scanner) => {
                let length = memchr(SB, &bytes[1..]).map_or(bytes.len(), |at| at + 1);
                let mut numbered = bytes[..length].iter().zip(1..);
                let end = numbered.find_map(|(byte, used)| Some((scanner.push(*byte)?, used)));
                self.utf16_scanned(length, end, notes)
            }
            State::Message => self.message(bytes, notes),
            State::BlockEnd => self.block_end(bytes, notes),
            State::Stray => self.stray(bytes),
        };
        match step {
            FramerStep::On(used) => self.is_odd ^= used % 2 == 1,
            FramerStep::End(1.., _) => self.is_odd = false,
            FramerStep::End(..) | FramerStep::Degrade(_) | FramerStep::Leave => {}
        }
        step
    }

    fn is_unclear(&self, bytes: &[u8]) -> bool {
        match (&self.state, bytes) {
            // Half of a byte order mark.
            (State::Between, _) => matches!(bytes, [0xfe | 0xff]),
            (State::Stray | State::Utf16(_), [SB, behind @ ..]) => {
                is_start(behind).is_none() || utf16::is_start(behind).is_none()
            }
            (_, [SB, behind @ ..]) => is_start(behind).is_none(),
            _ => false,
        }
    }

    fn filler(&self) -> &'static [u8] {
        FILLER
    }

    fn trailing_filler(&self) -> &'static [u8] {
        if self.has_wide_marks { &[] } else { FILLER }
    }

    fn idle_timeout(&self) -> Option<Duration> {
        // A message that stalls is waited for.
        match &self.state {
            State::Start(_) | State::Message => None,
            State::Utf16(scanner) => scanner.may_have_ended().then_some(IDLE_TIMEOUT),
            State::Between | State::BlockEnd | State::Stray => Some(IDLE_TIMEOUT),
        }
    }

    fn close(&mut self, notes: &mut FramerState) -> Completeness {
        self.is_odd = false;
        self.end_open(notes)
    }

    fn lose(&mut self) -> bool {
        (self.state, self.is_odd) = (State::Stray, false);
        self.pending.borrow_mut().lose();
        true
    }
}

impl Hl7 {
    fn new(
        pending: Rc<RefCell<PendingMessages>>,
        peer_pending: Rc<RefCell<PendingMessages>>,
    ) -> Self {
        Self {
            state: State::Between,
            header: None,
            is_odd: false,
            has_wide_marks: false,
            pending,
            peer_pending,
        }
    }

    fn between(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        let filler = bytes.iter().take_while(|byte| is_filler(**byte)).count();
        match bytes {
            _ if filler > 0 => FramerStep::On(filler),
            [0xfe, 0xff, ..] | [0xff, 0xfe, ..] => FramerStep::On(2),
            [SB, behind @ ..] => {
                self.state = match utf16::is_start(behind) {
                    Some(false) => State::Message,
                    Some(true) | None => State::Start(Vec::new()),
                };
                (self.header, self.has_wide_marks) = (Some(Header::default()), false);
                FramerStep::On(1)
            }
            _ => {
                self.state = State::Stray;
                notes.outside();
                notes.record_violation();
                FramerStep::On(0)
            }
        }
    }

    /// Takes a byte while it is not known whether the message is in UTF-16.
    fn start(&mut self, mut held: Vec<u8>, byte: u8, notes: &mut FramerState) -> FramerStep {
        held.push(byte);
        match utf16::is_start(&held) {
            None => self.state = State::Start(held),
            Some(true) => {
                let mut scanner = Scanner::new(self.is_odd ^ (held.len() % 2 == 1));
                for byte in held {
                    scanner.push(byte);
                }
                self.state = State::Utf16(scanner);
            }
            Some(false) => {
                self.state = State::Message;
                self.read_header(&held[..held.len() - 1], notes);
                return FramerStep::On(0);
            }
        }
        FramerStep::On(1)
    }

    /// The scanner has taken `length` bytes, or fewer up to the `end` of the frame.
    fn utf16_scanned(
        &mut self,
        length: usize,
        end: Option<(Marks, usize)>,
        notes: &mut FramerState,
    ) -> FramerStep {
        if let State::Utf16(scanner) = &self.state
            && !notes.label_known
            && (end.is_some() || scanner.has_header())
        {
            // Labels must not depend on whether the end came in the same piece.
            let marks = end
                .map(|(marks, _)| marks)
                .filter(|_| !scanner.has_header());
            let header = scanner.header(marks);
            self.read_header(header.as_bytes(), notes);
            self.message_ended(notes);
        }
        let Some((marks, used)) = end else {
            return FramerStep::On(length);
        };
        (self.state, self.has_wide_marks) = (State::Between, marks != Marks::OneByte);
        notes.strikes = 0;
        FramerStep::End(used, Completeness::Complete)
    }

    /// Ends what is open, since nothing more of it comes.
    fn end_open(&mut self, notes: &mut FramerState) -> Completeness {
        let end = match std::mem::replace(&mut self.state, State::Between) {
            State::Between => return Completeness::Complete,
            State::Start(_) | State::Message | State::Stray => return Completeness::Incomplete,
            // Some senders leave the CR out; the message is whole.
            State::BlockEnd => Completeness::Complete,
            State::Utf16(scanner) => {
                self.read_header(scanner.header(None).as_bytes(), notes);
                if scanner.may_have_ended() {
                    self.message_ended(notes);
                    Completeness::Complete
                } else {
                    Completeness::Incomplete
                }
            }
        };
        notes.anomalies.framing += 1;
        notes.strikes = 0;
        end
    }

    fn read_header(&mut self, bytes: &[u8], notes: &mut FramerState) {
        if let Some(header) = &mut self.header {
            header.take(bytes);
            header.describe(notes);
        }
    }

    fn message(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        let text = if begins(bytes) {
            // The next message begins before this one has ended: this one is incomplete.
            return self.end_unterminated(Completeness::Incomplete, notes);
        } else {
            usize::from(bytes[0] == SB)
        };
        notes.anomalies.framing += text as u32;
        let mark = memchr2(SB, EB, &bytes[text..]).map(|at| text + at);
        let content = &bytes[..mark.unwrap_or(bytes.len())];
        if bytes.get(content.len()) != Some(&EB) {
            self.read_header(content, notes);
            return FramerStep::On(content.len());
        }

        // Most messages come in one piece, and their header is then parsed only at their end.
        if let Some(header) = &mut self.header {
            header.take(content);
        }
        self.state = State::BlockEnd;
        self.message_ended(notes);
        FramerStep::On(content.len() + 1)
    }

    fn block_end(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        match bytes[0] {
            CR => {
                self.state = State::Between;
                notes.strikes = 0;
                FramerStep::End(1, Completeness::Complete)
            }
            _ if begins(bytes) => self.end_unterminated(Completeness::Complete, notes),
            byte => {
                self.state = State::Message;
                notes.anomalies.framing += u32::from(!matches!(byte, SB | EB));
                FramerStep::On(0)
            }
        }
    }

    /// Ends what is open without its end, in front of another message.
    fn end_unterminated(&mut self, end: Completeness, notes: &mut FramerState) -> FramerStep {
        self.state = State::Between;
        notes.anomalies.framing += 1;
        notes.strikes = 0;
        FramerStep::End(0, end)
    }

    fn stray(&mut self, bytes: &[u8]) -> FramerStep {
        if begins_any(bytes) {
            self.state = State::Between;
            return FramerStep::End(0, Completeness::Incomplete);
        }
        let text = usize::from(bytes[0] == SB);
        match memchr(SB, &bytes[text..]) {
            None => FramerStep::On(bytes.len()),
            Some(at) => FramerStep::On(text + at),
        }
    }

    /// A message has come to its EB: its receiver may answer from then on.
    fn message_ended(&mut self, notes: &mut FramerState) {
        let Some(mut header) = self.header.take() else {
            return;
        };
        let fields = header.end(notes);
        if let Some(answer) = fields.answers()
            && !self.peer_pending.borrow_mut().answer(answer)
        {
            notes.anomalies.answers_out_of_turn += 1;
        }
        match fields.ack_mode() {
            AckMode::Nothing => {}
            AckMode::Answer(control_id, answers) => {
                self.pending.borrow_mut().expect_answer(control_id, answers);
            }
            AckMode::Perhaps => self.pending.borrow_mut().lose(),
        }
    }
}

/// Whether a message begins here, with its SB.
fn begins(bytes: &[u8]) -> bool {
    bytes[0] == SB && is_start(&bytes[1..]) == Some(true)
}

/// The same, also for a message in UTF-16.
fn begins_any(bytes: &[u8]) -> bool {
    begins(bytes) || bytes[0] == SB && utf16::is_start(&bytes[1..]) == Some(true)
}

/// Whether it may be between frames.
pub(crate) fn is_filler(byte: u8) -> bool {
    FILLER.contains(&byte)
}
