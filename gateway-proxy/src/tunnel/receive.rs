//! What a tunnel has received: the current flow's bytes and signals, and the next flow's when the
//! edge was quicker. Pure; the tunnel puts frames in, the flow and the session take them out.

#[cfg(test)]
mod tests;

use common::ids::{FlowId, ServiceName};
use sys::buffer::Buffer;

use crate::limits::{CONTROL_BODY_BYTES_MAX, DATA_BYTES_MAX, FRAME_HEADER_BYTES};
use crate::tunnel::frame::{
    ControlFrame, FLAG_ANSWER, FLAG_OVER, FLAG_SO_FAR, FlowNumber, FrameError, Open, Outcome,
    Resume, ResumeKey, kind, parse_body,
};

/// Which end of the tunnel this is: each may say different things.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TunnelSide {
    /// Connects; opens flows, or offers the connection.
    Edge,
    /// Accepts; answers, or opens flows on a connection that was offered.
    Core,
}

/// Everything received and not yet processed.
#[derive(Debug)]
pub struct ReceiveState {
    end: TunnelSide,
    /// Whether this end opens flows: the edge, until it offers the connection to the core.
    opens: bool,
    /// The highest number ever opened here.
    last: FlowNumber,
    current: Option<ReceivedFlow>,
    /// Who answers: a flow that was opened while the last one's end was still being worked on.
    /// Boxed: it is hardly ever there, and each tunnel would have room for it.
    next: Option<Box<ReceivedFlow>>,
    /// The peer accepts no further flow.
    pub going_away: bool,
    /// A token to be answered.
    pub ping: Option<[u8; 8]>,
    /// The peer's answer to our own.
    pub pong: Option<[u8; 8]>,
    /// Core: the edge offers the connection, for flows to this device's server.
    pub offered: Option<ServiceName>,
    /// The start of a core's run that has left no trace on a disk.
    pub untraced: Option<u64>,
    /// Edge: the core's answer to our own.
    pub untraced_answer: Option<u64>,
    /// The peer does not want the connection any more, and why.
    pub aborted: Option<String>,
    /// Frames dropped because their flow has ended.
    pub stale: u64,
}

#[derive(Debug)]
pub struct ReceivedFlow {
    pub number: FlowNumber,
    /// At the answering end: the request of the other end.
    pub request: Option<PeerRequest>,
    /// Who opens: what the other end answered.
    pub answer: Option<OpenResponse>,
    /// Who opens: what the other end has last said of the destination. Boxed: few flows have one.
    pub outcome: Option<Box<Outcome>>,
    pub data: Buffer,
    /// All bytes received so far.
    pub received: u64,
    /// The byte of the peer's stream that is urgent, by the number of bytes before it.
    pub urgent: Option<u64>,
    /// The peer's stream has ended cleanly.
    pub fin: bool,
    /// The peer has reported that it has delivered this many of our bytes so far.
    pub delivered: Option<u64>,
    /// The peer has delivered this many of our bytes, and our FIN.
    pub acknowledged: Option<u64>,
    /// The peer reset the flow, and why.
    pub aborted: Option<String>,
}

/// The reasons in the ABORT of a flow that is [given up](ReceivedFlow::is_given_up).
pub(crate) const NO_ANSWER: &str = "NO_ANSWER";
pub(crate) const TUNNEL_LOST: &str = "TUNNEL_LOST";

/// The request in a flow's first frame.
#[derive(Debug)]
pub enum PeerRequest {
    Open(Box<Open>),
    /// Core: to answer as for that OPEN.
    Probe(Box<Open>),
    /// Core: to resume a flow of another connection.
    Resume(Resume),
    /// Core: to end a flow of another connection.
    Over(FlowId, ResumeKey),
}

/// A core's answer to OPEN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpenResponse {
    Accepted,
    Rejected {
        reason: String,
        /// Whether it may succeed later.
        retryable: bool,
    },
}

/// A peer that speaks the framing and breaks the rules of a flow.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolViolation {
    /// One end opens, the other answers; only the edge offers, once and before anything else.
    #[error("a frame that this side does not send")]
    WrongSide,
    /// Numbers rise, and one flow ends before the next is opened.
    #[error("a flow was opened out of order")]
    OutOfTurn,
    /// Bytes after FIN, or a FIN that does not match the bytes before it.
    #[error("the offsets of a stream do not match")]
    BadStream,
    /// A value that may be sent once was sent twice.
    #[error("a frame was repeated")]
    Repeated,
}

impl ReceiveState {
    pub fn new(end: TunnelSide) -> Self {
        Self {
            end,
            opens: end == TunnelSide::Edge,
            last: FlowNumber::CONNECTION,
            current: None,
            next: None,
            going_away: false,
            ping: None,
            pong: None,
            offered: None,
            untraced: None,
            untraced_answer: None,
            aborted: None,
            stale: 0,
        }
    }

    /// Edge: the connection was offered. From now on the core opens its flows.
    pub fn offer(&mut self) {
        debug_assert!(self.end == TunnelSide::Edge && self.last == FlowNumber::CONNECTION);
        self.opens = false;
    }

    /// Who opens: begins the next flow. `None` when the numbers are used up.
    pub fn begin(&mut self) -> Option<FlowNumber> {
        debug_assert!(self.opens);
        let number = FlowNumber(self.last.0.checked_add(1)?);
        self.last = number;
        self.current = Some(ReceivedFlow::new(number));
        Some(number)
    }

    /// At the answering end: takes the flow that the other end opened and makes it the current one.
    pub fn accept(&mut self) -> Option<(FlowNumber, PeerRequest)> {
        if self.current.is_none() {
            self.current = self.next.take().map(|next| *next);
        }
        let flow = self.current.as_mut()?;
        Some((flow.number, flow.request.take()?))
    }

    /// Ends the current flow: later frames of it are stale.
    pub fn end(&mut self) {
        self.current = None;
    }

    pub fn flow(&mut self) -> Option<&mut ReceivedFlow> {
        self.current.as_mut()
    }

    /// Processes a frame of the peer.
    ///
    /// # Errors
    /// The peer broke the rules; the connection cannot be used any more.
    pub fn put(&mut self, item: Frame<'_>) -> Result<(), ProtocolViolation> {
        let opens = self.opens;
        match item {
            Frame::Data { flow, bytes } => match self.find(flow) {
                Some(flow) if opens && flow.answer.is_none() => Err(ProtocolViolation::OutOfTurn),
                Some(flow) => flow.put_data(bytes),
                None => self.drop_stale(),
            },
            Frame::Control { flow, control } => self.put_control(flow, control),
        }
    }

    fn put_control(
        &mut self,
        number: FlowNumber,
        control: ControlFrame,
    ) -> Result<(), ProtocolViolation> {
        let opens = self.opens;
        match control {
            ControlFrame::Ping { token } => self.ping = Some(token),
            ControlFrame::Pong { token } => self.pong = Some(token),
            ControlFrame::GoAway { deadline_ms: _ } => self.going_away = true,
            ControlFrame::Untraced { since_ms } => self.untraced = Some(since_ms),
            ControlFrame::UntracedAnswer { since_ms } => self.untraced_answer = Some(since_ms),
            ControlFrame::Open(open) if !opens => {
                return self.put_request(number, PeerRequest::Open(Box::new(open)));
            }
            ControlFrame::Resume(resume) if self.end == TunnelSide::Core && !opens => {
                return self.put_request(number, PeerRequest::Resume(resume));
            }
            ControlFrame::Over { flow, key } if self.end == TunnelSide::Core && !opens => {
                return self.put_request(number, PeerRequest::Over(flow, key));
            }
            ControlFrame::Probe(open) if self.end == TunnelSide::Core && !opens => {
                return self.put_request(number, PeerRequest::Probe(Box::new(open)));
            }
            ControlFrame::Outcome(outcome) if opens => return self.put_outcome(number, outcome),
            ControlFrame::OpenOk if opens => {
                return self.answer(number, OpenResponse::Accepted);
            }
            ControlFrame::OpenRejected { reason, retryable } if opens => {
                return self.answer(number, OpenResponse::Rejected { reason, retryable });
            }
            ControlFrame::Offer { service } if self.may_be_offered() => {
                self.opens = true;
                self.offered = Some(service);
            }
            ControlFrame::Offer { .. }
            | ControlFrame::Open(_)
            | ControlFrame::Probe(_)
            | ControlFrame::Outcome(_)
            | ControlFrame::Resume(_)
            | ControlFrame::Over { .. }
            | ControlFrame::OpenOk
            | ControlFrame::OpenRejected { .. } => return Err(ProtocolViolation::WrongSide),
            ControlFrame::Fin { offset } => match self.find(number) {
                Some(flow) => return flow.put_fin(offset),
                None => return self.drop_stale(),
            },
            ControlFrame::Urgent { offset } => match self.find(number) {
                Some(flow) if flow.received != offset => return Err(ProtocolViolation::BadStream),
                // As in TCP, there is one at a time: an earlier one is a byte like any other.
                Some(flow) => flow.urgent = Some(offset),
                None => return self.drop_stale(),
            },
            ControlFrame::Ack { offset } => match self.find(number) {
                Some(flow) => once(&mut flow.acknowledged, offset)?,
                None => return self.drop_stale(),
            },
            ControlFrame::Delivered { offset } => match self.find(number) {
                Some(flow) => flow.delivered = Some(offset),
                None => return self.drop_stale(),
            },
            ControlFrame::Abort { reason } if number == FlowNumber::CONNECTION => {
                self.aborted = Some(reason);
            }
            ControlFrame::Abort { reason } => match self.find(number) {
                Some(flow) => flow.aborted = Some(reason),
                None => return self.drop_stale(),
            },
        }
        Ok(())
    }

    fn put_outcome(
        &mut self,
        number: FlowNumber,
        outcome: Outcome,
    ) -> Result<(), ProtocolViolation> {
        let Some(flow) = self.find(number) else {
            return self.drop_stale();
        };
        flow.outcome = Some(Box::new(outcome));
        Ok(())
    }

    fn may_be_offered(&self) -> bool {
        self.end == TunnelSide::Core && !self.opens && self.last == FlowNumber::CONNECTION
    }

    fn put_request(
        &mut self,
        number: FlowNumber,
        request: PeerRequest,
    ) -> Result<(), ProtocolViolation> {
        self.raise(number)?;
        if self.next.is_some() {
            return Err(ProtocolViolation::OutOfTurn);
        }
        // The edge opens a flow only when the one before has ended for it; then all of that one's
        // bytes were delivered here.
        let over = |flow: &ReceivedFlow| flow.data.is_empty() && flow.acknowledged.is_some();
        if !self.current.as_ref().is_none_or(over) {
            return Err(ProtocolViolation::OutOfTurn);
        }
        let mut flow = ReceivedFlow::new(number);
        flow.request = Some(request);
        self.next = Some(Box::new(flow));
        Ok(())
    }

    fn raise(&mut self, number: FlowNumber) -> Result<(), ProtocolViolation> {
        if number <= self.last {
            return Err(ProtocolViolation::OutOfTurn);
        }
        self.last = number;
        Ok(())
    }

    fn answer(
        &mut self,
        number: FlowNumber,
        answer: OpenResponse,
    ) -> Result<(), ProtocolViolation> {
        match self.find(number) {
            Some(flow) => once(&mut flow.answer, answer),
            None => self.drop_stale(),
        }
    }

    fn find(&mut self, number: FlowNumber) -> Option<&mut ReceivedFlow> {
        let of_number = |flow: &&mut ReceivedFlow| flow.number == number;
        let current = self.current.as_mut().filter(of_number);
        current.or_else(|| self.next.as_deref_mut().filter(of_number))
    }

    fn drop_stale(&mut self) -> Result<(), ProtocolViolation> {
        self.stale += 1;
        Ok(())
    }
}

impl ReceivedFlow {
    fn new(number: FlowNumber) -> Self {
        Self {
            number,
            request: None,
            answer: None,
            outcome: None,
            data: Buffer::default(),
            received: 0,
            urgent: None,
            fin: false,
            delivered: None,
            acknowledged: None,
            aborted: None,
        }
    }

    /// Whether the peer has ended the flow because this gateway did not answer. Its device may have
    /// sent the same again through another gateway, so what is not delivered yet must not be.
    pub fn is_given_up(&self) -> bool {
        matches!(self.aborted.as_deref(), Some(NO_ANSWER | TUNNEL_LOST))
    }

    /// The reason of the peer's ABORT. Discards the bytes that the peer has given up.
    pub fn take_abort(&mut self) -> Option<String> {
        if self.is_given_up() {
            self.data.consume(self.data.len());
        }
        self.aborted.take()
    }

    /// The flow is resumed here: so many bytes of the peer's stream came over other connections.
    ///
    /// # Errors
    /// The peer has sent bytes already, before it could know where to resume.
    pub fn resume_at(&mut self, delivered: u64) -> Result<(), ProtocolViolation> {
        if self.received > 0 || self.fin {
            return Err(ProtocolViolation::OutOfTurn);
        }
        self.received = delivered;
        Ok(())
    }

    /// How much of our stream the peer has delivered, if it has reported that since the last call.
    /// Its final report stays, and takes precedence.
    pub fn take_delivered(&mut self) -> Option<u64> {
        self.acknowledged.or(self.delivered.take())
    }

    fn put_data(&mut self, bytes: &[u8]) -> Result<(), ProtocolViolation> {
        if self.fin {
            return Err(ProtocolViolation::BadStream);
        }
        self.data.push(bytes);
        self.received += bytes.len() as u64;
        Ok(())
    }

    fn put_fin(&mut self, offset: u64) -> Result<(), ProtocolViolation> {
        if self.fin || offset != self.received {
            return Err(ProtocolViolation::BadStream);
        }
        self.fin = true;
        Ok(())
    }
}

fn once<T>(slot: &mut Option<T>, value: T) -> Result<(), ProtocolViolation> {
    match slot.replace(value) {
        None => Ok(()),
        Some(_) => Err(ProtocolViolation::Repeated),
    }
}

/// A frame that was received, or a part of one.
#[derive(Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Some bytes of a flow, perhaps not the whole of a DATA frame.
    Data { flow: FlowNumber, bytes: &'a [u8] },
    Control {
        /// The flow, or [`FlowNumber::CONNECTION`].
        flow: FlowNumber,
        control: ControlFrame,
    },
}

/// Cuts the peer's stream into frames: takes plaintext in any pieces, returns DATA as slices of its
/// input and every other frame whole. Bounded by one small body, never allocates for DATA.
#[derive(Debug, Default)]
pub struct Parser {
    /// Bytes of a header or of a small body that came in several inputs.
    held: Vec<u8>,
    state: ParserState,
}

#[derive(Clone, Copy, Debug, Default)]
enum ParserState {
    #[default]
    Header,
    Data {
        flow: FlowNumber,
        left: usize,
    },
    Body {
        header: Header,
    },
}

#[derive(Clone, Copy, Debug)]
struct Header {
    kind: u8,
    flags: u8,
    length: usize,
    flow: FlowNumber,
}

impl Parser {
    /// Takes the next item out of `input`, which is moved past what was used. `None` means that
    /// the input is used up.
    ///
    /// # Errors
    /// The bytes are not this protocol; the parser must not be used again.
    pub fn next<'a>(&mut self, input: &mut &'a [u8]) -> Result<Option<Frame<'a>>, FrameError> {
        loop {
            match self.state {
                ParserState::Header => {
                    let Some(header) = self.gather(input, FRAME_HEADER_BYTES, Header::parse) else {
                        return Ok(None);
                    };
                    let header = header?;
                    self.state = match header.kind {
                        kind::DATA => ParserState::Data {
                            flow: header.flow,
                            left: header.length,
                        },
                        _ => ParserState::Body { header },
                    };
                }
                ParserState::Data { left: 0, .. } => self.state = ParserState::Header,
                ParserState::Data { .. } if input.is_empty() => return Ok(None),
                ParserState::Data { flow, left } => {
                    let (bytes, rest) = input.split_at(left.min(input.len()));
                    *input = rest;
                    self.state = ParserState::Data {
                        flow,
                        left: left - bytes.len(),
                    };
                    return Ok(Some(Frame::Data { flow, bytes }));
                }
                ParserState::Body { header } => {
                    let parse = |bytes: &[u8]| parse_body(header.kind, header.flags, bytes);
                    let Some(control) = self.gather(input, header.length, parse) else {
                        return Ok(None);
                    };
                    self.state = ParserState::Header;
                    return Ok(Some(Frame::Control {
                        flow: header.flow,
                        control: control?,
                    }));
                }
            }
        }
    }

    /// Whether the peer's stream is between two frames.
    pub fn at_boundary(&self) -> bool {
        let between = matches!(
            self.state,
            ParserState::Header | ParserState::Data { left: 0, .. }
        );
        between && self.held.is_empty()
    }

    /// Reads `count` bytes as one thing: straight from the input where they are whole, otherwise
    /// collected over several inputs.
    fn gather<T>(
        &mut self,
        input: &mut &[u8],
        count: usize,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Option<T> {
        let missing = count - self.held.len();
        let (bytes, rest) = input.split_at(missing.min(input.len()));
        *input = rest;
        if bytes.len() == count {
            return Some(read(bytes));
        }
        self.held.extend_from_slice(bytes);
        if self.held.len() < count {
            return None;
        }
        let thing = read(&self.held);
        self.held = Vec::new();
        Some(thing)
    }
}

impl Header {
    fn parse(bytes: &[u8]) -> Result<Self, FrameError> {
        let &[kind, flags, l0, l1, f0, f1, f2, f3] = bytes else {
            unreachable!("gather gave FRAME_HEADER_BYTES")
        };
        let length = usize::from(u16::from_be_bytes([l0, l1]));
        let flow = u32::from_be_bytes([f0, f1, f2, f3]);
        if !(kind::OPEN..=kind::UNTRACED).contains(&kind) {
            return Err(FrameError::UnknownType(kind));
        }
        let known = match kind {
            kind::OPEN => super::frame::FLAG_OTHER_CORES,
            kind::PING | kind::UNTRACED => FLAG_ANSWER,
            kind::ACK => FLAG_SO_FAR,
            kind::RESUME => FLAG_OVER,
            _ => 0,
        };
        if flags & !known != 0 {
            return Err(FrameError::UnknownFlags { kind, flags });
        }
        let fits = match kind {
            kind::DATA => (1..=DATA_BYTES_MAX).contains(&length),
            _ => length <= CONTROL_BODY_BYTES_MAX,
        };
        if !fits {
            return Err(FrameError::BadLength { kind, length });
        }
        let names_rightly = match kind {
            kind::PING | kind::GOAWAY | kind::OFFER | kind::UNTRACED => flow == 0,
            kind::ABORT => true,
            _ => flow != 0,
        };
        if !names_rightly {
            return Err(FrameError::BadFlow { kind, flow });
        }
        Ok(Self {
            kind,
            flags,
            length,
            flow: FlowNumber(flow),
        })
    }
}
