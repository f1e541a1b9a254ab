//! Follows a device's DICOM association, and decides about the titles in its A-ASSOCIATE-RQ and the
//! SOP class in each command set.
//!
//! ```text
//!  A-ASSOCIATE-RQ: decide         command set: decide            data set: passes
//! ───────────────────────▶ Idle ───────────────────────▶ Data ───────────────────▶ Idle
//! ```
//!
//! A command set is buffered with all headers between its fragments. No message may begin inside of
//! another one: framers follow that, and servers need not.
//!
//! A refused association is rejected permanently. A refused request ends it with A-ABORT: an answer
//! to the request, also one with a status of failure, would be the server's.

use super::headers::{
    A_ABORT, A_ASSOCIATE_RQ, A_RELEASE_RP, A_RELEASE_RQ, FragmentHeader, HEADER_BYTES, P_DATA,
    PduHeader,
};
use super::{Associate, Command};
use crate::filter::{FilterStep, ParseStop, ProtocolRequest, RequestParser, Rule, ViolationReason};
use crate::responses::ResponseTracker;
use crate::text::readable;

/// The association of a device.
pub(crate) struct Dicom {
    state: State,
    /// The PDU that begins before the next bytes has so many more.
    pdu_left: usize,
    responses: ResponseTracker,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Nothing has come.
    Begin,
    Idle,
    /// Behind a command set in this presentation context.
    Data(u8),
}

impl Default for Dicom {
    fn default() -> Self {
        Self {
            state: State::Begin,
            pdu_left: 0,
            responses: ResponseTracker::new(response_length),
        }
    }
}

impl RequestParser for Dicom {
    fn next<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        match (self.state, self.pdu_left, bytes[0]) {
            (State::Begin, _, A_ASSOCIATE_RQ) => self.associate(bytes),
            (State::Idle, 0, A_RELEASE_RQ | A_RELEASE_RP)
            | (State::Idle | State::Data(_), 0, A_ABORT) => {
                Ok(FilterStep::Pass((HEADER_BYTES + length_of(bytes)?) as u64))
            }
            (State::Idle, 0, P_DATA) | (State::Idle, 1.., _) => self.command(bytes),
            (State::Data(context), 0, P_DATA) | (State::Data(context), 1.., _) => {
                self.data(bytes, context)
            }
            (State::Begin | State::Idle | State::Data(_), _, _) => Err(ParseStop::Malformed),
        }
    }

    fn record_response(&mut self, bytes: &[u8]) {
        self.responses.take(bytes);
    }

    fn refusal(&self, reason: ViolationReason) -> Option<Vec<u8>> {
        /// Rejected permanently, by the service user (PS3.8, table 9-21).
        const REJECTED: [u8; 9] = [3, 0, 0, 0, 0, 4, 0, 1, 1];
        /// By the service provider, which gives no reason (PS3.8, table 9-26).
        const ABORTED: [u8; 10] = [A_ABORT, 0, 0, 0, 0, 4, 0, 0, 2, 0];
        if self.state == State::Begin || !self.responses.are_whole() {
            return None;
        }
        Some(match reason {
            ViolationReason::Rule(Rule::CallingAe) => [&REJECTED[..], &[3]].concat(),
            ViolationReason::Rule(Rule::CalledAe) => [&REJECTED[..], &[7]].concat(),
            ViolationReason::Rule(_)
            | ViolationReason::Malformed
            | ViolationReason::TooLarge
            | ViolationReason::BufferFull
            | ViolationReason::Bug => ABORTED.to_vec(),
        })
    }
}

impl Dicom {
    fn associate<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        let length = length_of(bytes)?;
        let request = part(bytes, HEADER_BYTES, length)?;
        let mut items = Associate::default();
        items.take(request);
        if !items.is_well_formed() {
            return Err(ParseStop::Malformed);
        }
        self.state = State::Idle;
        let request = ProtocolRequest::Association {
            called: readable(&request[4..20]).unwrap_or_default(),
            calling: readable(&request[20..36]).unwrap_or_default(),
        };
        Ok(FilterStep::Decide(request, (HEADER_BYTES + length) as u64))
    }

    /// Reads a command set from its first fragment to its last.
    fn command<'a>(&mut self, bytes: &[u8]) -> Result<FilterStep<'a>, ParseStop> {
        let mut at = 0;
        let mut pdu_left = self.pdu_left;
        let mut command = Command::default();
        let mut context = None;
        let context = loop {
            let fragment = Fragment::read(&bytes[at..], pdu_left)?;
            let known = *context.get_or_insert(fragment.header.context);
            if !fragment.header.is_command || fragment.header.context != known {
                return Err(ParseStop::Malformed);
            }
            command.take(part(bytes, at + fragment.head, fragment.length)?);
            at += fragment.head + fragment.length;
            pdu_left = fragment.pdu_left;
            if fragment.header.is_last {
                break known;
            }
        };
        let (info, data_follows) = command.end().ok_or(ParseStop::Malformed)?;
        let name = info.name().filter(|_| !info.is_ambiguous);
        let name = name.ok_or(ParseStop::Malformed)?;
        self.pdu_left = pdu_left;
        self.state = if data_follows {
            State::Data(context)
        } else {
            State::Idle
        };
        // Answers, and C-CANCEL-RQ, are about a request that was decided, or is the server's.
        if !name.ends_with("-RQ") || name == "C-CANCEL-RQ" {
            return Ok(FilterStep::Pass(at as u64));
        }
        let sop_class = info.class.ok_or(ParseStop::Malformed)?;
        Ok(FilterStep::Decide(
            ProtocolRequest::Command { name, sop_class },
            at as u64,
        ))
    }

    fn data<'a>(&mut self, bytes: &[u8], context: u8) -> Result<FilterStep<'a>, ParseStop> {
        let fragment = Fragment::read(bytes, self.pdu_left)?;
        if fragment.header.is_command || fragment.header.context != context {
            return Err(ParseStop::Malformed);
        }
        self.pdu_left = fragment.pdu_left;
        if fragment.header.is_last {
            self.state = State::Idle;
        }
        Ok(FilterStep::Pass((fragment.head + fragment.length) as u64))
    }
}

/// One presentation data value (PS3.8, 9.3.5.1).
struct Fragment {
    header: FragmentHeader,
    /// Its header, behind its PDU's where it is the first there.
    head: usize,
    length: usize,
    /// What the PDU has behind it.
    pdu_left: usize,
}

impl Fragment {
    /// Reads the headers in front.
    fn read(bytes: &[u8], pdu_left: usize) -> Result<Self, ParseStop> {
        let (before, pdu_left) = match (pdu_left, bytes.first()) {
            (0, Some(&P_DATA)) => (HEADER_BYTES, length_of(bytes)?),
            (0, Some(_)) => return Err(ParseStop::Malformed),
            (0, None) => return Err(ParseStop::Short),
            (left, _) => (0, left),
        };
        let header = part(bytes, before, HEADER_BYTES)?.first_chunk();
        let header = header.and_then(|header| FragmentHeader::parse(*header));
        let header = header.ok_or(ParseStop::Malformed)?;
        let length = header.length as usize;
        let pdu_left = pdu_left.checked_sub(HEADER_BYTES + length);
        let pdu_left = pdu_left.ok_or(ParseStop::Malformed)?;
        // Contexts have odd numbers, and the rest of the PDU is empty or has another fragment.
        if header.context.is_multiple_of(2) || (1..HEADER_BYTES).contains(&pdu_left) {
            return Err(ParseStop::Malformed);
        }
        Ok(Self {
            header,
            head: before + HEADER_BYTES,
            length,
            pdu_left,
        })
    }
}

/// How long a PDU is, once its header is whole.
fn response_length(header: &[u8]) -> Option<u32> {
    let [_, _, length @ ..] = *header.first_chunk::<HEADER_BYTES>()?;
    Some(u32::from_be_bytes(length))
}

/// The length of the PDU that begins here.
fn length_of(bytes: &[u8]) -> Result<usize, ParseStop> {
    let header = bytes.first_chunk().ok_or(ParseStop::Short)?;
    let header = PduHeader::parse(*header).ok_or(ParseStop::Malformed)?;
    Ok(header.length as usize)
}

fn part(bytes: &[u8], at: usize, length: usize) -> Result<&[u8], ParseStop> {
    let rest = bytes.get(at..).ok_or(ParseStop::Short)?;
    rest.get(..length).ok_or(ParseStop::Short)
}
