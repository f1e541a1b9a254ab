//! MSH-9 and MSA-1 (HL7 v2, chapter 2). Only the first segments of a frame are read, unless it is
//! an acknowledgement or a batch.

use std::borrow::Cow;

use memchr::{memchr, memchr2, memchr3};

use super::event::Purpose::Probe;
use super::event::{Awaited, Exchange, Grammar, Purpose};
use super::rejection::Rejection;
use crate::astm::{ACK, NAK};
use crate::charset::Scheme;
use crate::cursor::Step;
use crate::hl7::declaration::Declaration;
use crate::hl7::header::{code, event, short, split};
use crate::hl7::{CR, EB, SB, is_blank};

#[derive(Default)]
pub(super) struct Hl7 {
    position: Position,
    /// An MSA may come anywhere in this frame.
    reads_all_segments: bool,
    /// This frame must be answered once it has ended.
    requests_answer: bool,
    /// It is a query, or the response to one.
    is_query: bool,
    /// Its positive answers, which count once it has ended: the device reads none before.
    acceptances: usize,
    /// What precedes this frame may be the text of a message, and so may its header.
    may_be_text: bool,
}

#[derive(Clone, Copy, Default)]
enum Position {
    #[default]
    BetweenFrames,
    /// Between frames, behind a field separator.
    StrayField,
    FrameStart,
    SegmentStart,
    InSegment,
    RestOfFrame,
    BehindFrame,
}

impl Grammar for Hl7 {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        match (self.position, bytes[0]) {
            (Position::BetweenFrames | Position::StrayField, _) => self.between_frames(bytes),
            (Position::BehindFrame, next) => {
                self.may_be_text = !matches!(next, CR | b'\n' | 0);
                self.then(Position::BetweenFrames, 0)
            }
            (Position::FrameStart, EB) => self.then(Position::BetweenFrames, 1),
            (_, EB) => {
                let purpose = self.purpose(exchange);
                let frame = std::mem::take(self);
                (0..frame.acceptances).for_each(|_| exchange.accept(purpose));
                if frame.requests_answer && frame.is_query {
                    exchange.query();
                } else if frame.requests_answer {
                    exchange.request(Awaited::Answer);
                }
                self.then(Position::BehindFrame, 1)
            }
            (Position::FrameStart, ACK) => {
                self.acceptances += 1;
                self.then(Position::RestOfFrame, 1)
            }
            (Position::FrameStart, NAK) => {
                exchange.reject(exchange.purpose(), Rejection::Hl7("NAK"));
                self.then(Position::RestOfFrame, 1)
            }
            (Position::FrameStart | Position::SegmentStart, first) => {
                if is_blank(first) || first == SB {
                    return self.then(Position::SegmentStart, 1);
                }
                self.segment(bytes, exchange)
            }
            (Position::InSegment, _) => match segment_end(bytes) {
                Some(end) => self.then(Position::SegmentStart, end),
                None => Step::pass(bytes.len()),
            },
            (Position::RestOfFrame, _) => Step::pass(memchr(EB, bytes).unwrap_or(bytes.len())),
        }
    }
}

impl Hl7 {
    fn then(&mut self, next: Position, used: usize) -> Step {
        self.position = next;
        Step::pass(used)
    }

    /// Of the request that this frame answers.
    fn purpose(&self, exchange: &Exchange<'_>) -> Purpose {
        if self.is_query {
            Probe
        } else {
            exchange.purpose()
        }
    }

    fn between_frames(&mut self, bytes: &[u8]) -> Step {
        let found = if self.may_be_text {
            memchr2(SB, EB, bytes)
        } else if matches!(self.position, Position::StrayField) {
            memchr2(SB, CR, bytes)
        } else {
            memchr2(SB, b'|', bytes)
        };
        let Some(at) = found else {
            return Step::pass(bytes.len());
        };
        self.may_be_text |= bytes[at] == CR;
        let next = match bytes[at] {
            SB => Position::FrameStart,
            EB => Position::BehindFrame,
            _ => Position::StrayField,
        };
        self.then(next, at + 1)
    }

    fn segment(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        let shown = &bytes[..bytes.len().min(SEGMENT_BYTES_MAX)];
        let used = match segment_end(shown) {
            Some(end) => end,
            None if shown.len() == SEGMENT_BYTES_MAX => shown.len(),
            // Of other segments only the name is needed, and the rest is not held.
            None if single_bytes(shown)
                .first_chunk()
                .is_some_and(|name| ![b"MSH", b"MSA"].contains(&name)) =>
            {
                shown.len()
            }
            None => return Step::Short,
        };
        let segment = single_bytes(&shown[..used]);
        match segment.first_chunk() {
            Some(b"MSH") => self.header(&segment, exchange),
            Some(b"MSA") => self.acknowledgement(&segment, exchange),
            Some(b"FHS" | b"BHS") => self.reads_all_segments = true,
            Some(b"SFT" | b"UAC" | b"ARV" | b"ERR") => {}
            _ if self.reads_all_segments => {}
            _ => return self.then(Position::RestOfFrame, used),
        }
        self.then(Position::InSegment, used)
    }

    fn header(&mut self, msh: &[u8], exchange: &mut Exchange<'_>) {
        let is_plain = msh.is_ascii() && memchr(ESCAPE, msh).is_none();
        let scheme = if is_plain {
            Scheme::Bytes
        } else {
            Declaration::of(msh).scheme
        };
        let separator = msh.get(3).copied().filter(u8::is_ascii_punctuation);
        let fields: [_; 17] = split(msh, scheme, separator, 1);
        let [code, trigger] = split(fields[9], scheme, fields[2].first().copied(), 0);
        // Fields that are not where they belong could be anything.
        let has_encoding =
            (1..=5).contains(&fields[2].len()) && fields[2].iter().all(u8::is_ascii_punctuation);
        let Some(code) = short(code).filter(|code| has_encoding && *code != "ACK") else {
            self.reads_all_segments = true;
            return;
        };
        let is_waived = matches!(
            (fields[15], fields[16]),
            (b"NE" | b"ER", b"" | b"NE" | b"ER") | (b"", b"NE" | b"ER")
        );
        // A batch with one message that is no query is a delivery.
        self.is_query = QUERIES.contains(&code) && (self.is_query || !self.requests_answer);
        self.requests_answer |= !is_waived;
        if self.may_be_text {
            return;
        }
        let Some(trigger) = event(trigger) else {
            return exchange.kind(code);
        };
        let mut kind = [b'^'; 7];
        kind[..3].copy_from_slice(code.as_bytes());
        kind[4..].copy_from_slice(trigger.as_bytes());
        exchange.kind(std::str::from_utf8(&kind).unwrap_or(code));
    }

    fn acknowledgement(&mut self, msa: &[u8], exchange: &mut Exchange<'_>) {
        self.requests_answer = false;
        let [_, field] = split(msa, Scheme::Bytes, msa.get(3).copied(), 0);
        match code(field) {
            Some("AA" | "CA") => self.acceptances += 1,
            Some(code) => exchange.reject(self.purpose(exchange), Rejection::Hl7(code)),
            None => exchange.answer_without_result(self.purpose(exchange)),
        }
    }
}

fn segment_end(bytes: &[u8]) -> Option<usize> {
    memchr3(b'\r', b'\n', EB, bytes)
}

/// A segment in UTF-16 without its zero bytes. All that is read of it is ASCII.
fn single_bytes(segment: &[u8]) -> Cow<'_, [u8]> {
    if segment.get(1) != Some(&0) {
        return Cow::Borrowed(segment);
    }
    segment.iter().copied().filter(|byte| *byte != 0).collect()
}

/// Queries and their responses (chapter 5). `DSR` and `ORF` are left out: they carry results.
const QUERIES: [&str; 8] = ["QBP", "QRY", "QCK", "RSP", "RTB", "RDY", "ADR", "OSQ"];
/// So much of a segment is read.
const SEGMENT_BYTES_MAX: usize = 16 * 1024;
/// Changes the character set in ISO 2022.
const ESCAPE: u8 = 0x1b;
