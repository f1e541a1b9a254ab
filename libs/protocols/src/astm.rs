//! Cuts ASTM E1381 (LIS1-A) into sessions: from ENQ to EOT one object, and so are the answers of
//! the other direction, one for each frame.
//!
//! ```text
//!          ENQ              STX              ETB, ETX            two digits
//! Neutral ─────▶ Sending ─────────▶ Frame ────────────▶ Checksum ────────────▶ Sending
//!   │ ACK, NAK      │ EOT: the session ends, for both directions
//!   ▼               ▼
//! Answering      Neutral              anything else outside of a session is stray, up to an ENQ
//! ```
//!
//! Where both bid at once, one of them yields and answers: its part of that session begins with the
//! unsuccessful ENQ. An analyser that stops sending has ended its session, as its host sees it,
//! too. A frame outside of any session belongs to one whose ENQ Ward has lost. The two directions
//! share which session each has open.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use envelope::context::reserved;
use memchr::memchr;

use crate::framer::{Completeness, Framer, FramerState, FramerStep, IDLE_TIMEOUT};

pub(crate) const STX: u8 = 0x02;
pub(crate) const ETX: u8 = 0x03;
pub(crate) const EOT: u8 = 0x04;
pub(crate) const ENQ: u8 = 0x05;
pub(crate) const ACK: u8 = 0x06;
pub(crate) const NAK: u8 = 0x15;
pub(crate) const ETB: u8 = 0x17;

/// What some senders write behind a session, or between two: another EOT, to be sure, and line
/// ends.
const FILLER: &[u8] = &[EOT, b'\r', b'\n', 0];

/// A receiver ends a session after this time without bytes.
const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// How often each direction has begun and ended a session: odd while one is open.
type Sessions = Rc<[Cell<u32>; 2]>;

/// The link of one direction.
pub(super) struct Astm {
    state: State,
    /// The number of the session's last frame, modulo 8.
    number: Option<u8>,
    /// Whether the session's ENQ was seen.
    whole: bool,
    sessions: Sessions,
    side: usize,
}

#[derive(Clone, Copy)]
enum State {
    /// Nothing, or only filler.
    Neutral,
    /// Between the frames of a session.
    Sending,
    /// Inside a frame, behind its STX, and behind its number too. LIS1-A allows 64 000 bytes, and
    /// analysers send images that are longer.
    Frame { sum: u8, numbered: bool },
    /// Behind a frame's last character.
    Checksum { sum: u8, first: Option<u8> },
    /// In the other direction's session, or between two, by the count at the first answer.
    Answering(u32),
    /// Outside of any session.
    Stray,
}

pub(super) fn pair() -> [Astm; 2] {
    let sessions = Sessions::default();
    [0, 1].map(|side| Astm {
        state: State::Neutral,
        number: None,
        whole: false,
        sessions: Rc::clone(&sessions),
        side,
    })
}

impl Framer for Astm {
    fn begin(&self, notes: &mut FramerState) {
        if matches!(self.state, State::Stray) {
            notes.outside();
        }
    }

    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        match self.state {
            State::Neutral => self.neutral(bytes[0], notes),
            State::Sending => self.sending(bytes[0], notes),
            State::Frame { sum, numbered } => self.frame(bytes, sum, numbered, notes),
            State::Checksum { sum, first } => self.checksum(bytes[0], sum, first, notes),
            State::Answering(session) => self.answering(bytes[0], session),
            State::Stray => match memchr(ENQ, bytes) {
                None => FramerStep::On(bytes.len()),
                Some(at) => {
                    self.state = State::Neutral;
                    FramerStep::End(at, Completeness::Incomplete)
                }
            },
        }
    }

    fn filler(&self) -> &'static [u8] {
        FILLER
    }

    fn idle_timeout(&self) -> Option<Duration> {
        let session = match self.state {
            State::Neutral | State::Stray => false,
            State::Sending | State::Frame { .. } | State::Checksum { .. } => true,
            State::Answering(session) => session % 2 == 1,
        };
        Some(if session {
            SESSION_TIMEOUT
        } else {
            IDLE_TIMEOUT
        })
    }

    fn close(&mut self, notes: &mut FramerState) -> Completeness {
        let state = self.state;
        self.neutral_again();
        match state {
            State::Neutral | State::Answering(_) => Completeness::Complete,
            State::Stray => Completeness::Incomplete,
            State::Sending | State::Frame { .. } | State::Checksum { .. } => {
                notes.anomalies.framing += 1;
                Completeness::Incomplete
            }
        }
    }

    fn ended_by_other(&mut self) -> Option<Completeness> {
        let over = matches!(self.state, State::Answering(session) if session != self.answered());
        over.then(|| {
            self.state = State::Neutral;
            Completeness::Complete
        })
    }

    /// The next session begins with an ENQ.
    fn lose(&mut self) -> bool {
        self.neutral_again();
        self.state = State::Stray;
        true
    }
}

impl Astm {
    fn neutral(&mut self, byte: u8, notes: &mut FramerState) -> FramerStep {
        match byte {
            ENQ => {
                self.open(State::Sending, true);
                notes.label.set(reserved::MESSAGE, "ENQ");
            }
            STX => self.open(FRAME, false),
            ACK | NAK => {
                self.state = State::Answering(self.answered());
                let name = if byte == ACK { "ACK" } else { "NAK" };
                notes.label.set(reserved::MESSAGE, name);
            }
            _ if FILLER.contains(&byte) => return FramerStep::On(1),
            _ => {
                self.state = State::Stray;
                notes.outside();
                notes.record_violation();
                return FramerStep::On(0);
            }
        }
        notes.label_known = true;
        FramerStep::On(1)
    }

    fn sending(&mut self, byte: u8, notes: &mut FramerState) -> FramerStep {
        match byte {
            STX => {
                self.state = FRAME;
            }
            EOT => {
                self.neutral_again();
                notes.strikes = 0;
                return FramerStep::End(
                    1,
                    if self.whole {
                        Completeness::Complete
                    } else {
                        Completeness::Incomplete
                    },
                );
            }
            // Both have bid, and this one yields.
            ACK | NAK if self.number.is_none() => {
                self.neutral_again();
                self.state = State::Answering(self.answered());
            }
            // What came before it had no ENQ: here a session is found.
            ENQ if !self.whole => {
                self.neutral_again();
                return FramerStep::End(0, Completeness::Incomplete);
            }
            // A bid is repeated after a NAK, and the frames begin again.
            ENQ => self.number = None,
            // A frame ends in CR LF, which some senders leave out.
            b'\r' | b'\n' => {}
            _ => notes.anomalies.framing += 1,
        }
        FramerStep::On(1)
    }

    /// Takes a frame up to its last character, which the checksum includes.
    fn frame(
        &mut self,
        bytes: &[u8],
        sum: u8,
        numbered: bool,
        notes: &mut FramerState,
    ) -> FramerStep {
        let mark = bytes.iter().position(|byte| is_mark(*byte));
        let text = mark.unwrap_or(bytes.len());
        if !numbered && text > 0 {
            notes.anomalies.framing += u32::from(!self.follows(bytes[0]));
        }
        let add = |sum: u8, byte: &u8| sum.wrapping_add(*byte);
        let sum = bytes[..text].iter().fold(sum, add);
        let Some(mark) = mark.map(|at| bytes[at]) else {
            let numbered = true;
            self.state = State::Frame { sum, numbered };
            return FramerStep::On(text);
        };
        if !matches!(mark, ETB | ETX) {
            // The sender has broken the frame off.
            self.state = State::Sending;
            notes.anomalies.framing += 1;
            return FramerStep::On(text);
        }
        let sum = add(sum, &mark);
        self.state = State::Checksum { sum, first: None };
        FramerStep::On(text + 1)
    }

    /// Whether a frame may have this number: the next one, or that of a frame that comes again. Any
    /// where those before were not seen.
    fn follows(&mut self, number: u8) -> bool {
        let next = self.number.map_or(1, |last| (last + 1) % 8);
        let known = number.checked_sub(b'0').filter(|number| *number < 8);
        let any = self.number.is_none() && !self.whole;
        let follows = known.is_some_and(|it| any || it == next || Some(it) == self.number);
        self.number = known.or(Some(next));
        follows
    }

    fn checksum(
        &mut self,
        byte: u8,
        sum: u8,
        first: Option<u8>,
        notes: &mut FramerState,
    ) -> FramerStep {
        if is_mark(byte) {
            // Some analysers send no checksum.
            self.state = State::Sending;
            notes.anomalies.framing += 1;
            return FramerStep::On(0);
        }
        let Some(first) = first else {
            let first = Some(byte);
            self.state = State::Checksum { sum, first };
            return FramerStep::On(1);
        };
        self.state = State::Sending;
        let received = std::str::from_utf8(&[first, byte])
            .ok()
            .and_then(|digits| u8::from_str_radix(digits, 16).ok());
        // The receiver answers NAK, and the frame is repeated.
        notes.anomalies.framing += u32::from(received != Some(sum));
        FramerStep::On(1)
    }

    fn answering(&mut self, byte: u8, session: u32) -> FramerStep {
        match byte {
            // An EOT instead of an ACK requests the sender to come to an end.
            ACK | NAK | EOT | b'\r' | b'\n' if session == self.answered() => FramerStep::On(1),
            _ => {
                self.state = State::Neutral;
                FramerStep::End(0, Completeness::Complete)
            }
        }
    }

    /// A session begins; whether with its ENQ.
    fn open(&mut self, state: State, whole: bool) {
        (self.state, self.number, self.whole) = (state, None, whole);
        self.count(1);
    }

    /// The count of the other direction, which is answered here.
    fn answered(&self) -> u32 {
        self.sessions[1 - self.side].get()
    }

    fn count(&self, more: u32) {
        let count = &self.sessions[self.side];
        count.set(count.get().wrapping_add(more));
    }

    fn neutral_again(&mut self) {
        self.state = State::Neutral;
        // Where a session is open, it ends.
        self.count(self.sessions[self.side].get() % 2);
    }
}

const FRAME: State = State::Frame {
    sum: 0,
    numbered: false,
};

/// Characters that no text has: they end it, or belong to the link.
fn is_mark(byte: u8) -> bool {
    matches!(byte, STX | ETX | EOT | ENQ | ETB)
}
