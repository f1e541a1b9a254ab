//! Cuts HTTP/1.1 (RFC 9112) into requests and responses, one object each: head, body and trailers.
//!
//! ```text
//!       empty line            length, chunks, or the end of the connection
//! Head ────────────▶ Body ─────────────────────────────────────────────────▶ Head
//! ```
//!
//! The end of a response depends on its request, so the two directions share the methods of the
//! requests that wait for a response. Behind a CONNECT or an upgrade there is another protocol:
//! opaque, and no anomaly. Messages of ambiguous length are used to smuggle requests past a proxy:
//! the direction becomes opaque, and is counted.

mod chunked;
pub(crate) mod filter;
pub(crate) mod head;
mod head_finder;
mod pending;

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

pub(crate) use chunked::Chunked;
use envelope::context::reserved;
use head::Head;
pub(crate) use head::{Body, FIELDS_MAX, body};
pub(crate) use head_finder::HeadFinder;
use memchr::memchr;
pub(crate) use pending::PendingResponses;

use crate::framer::{Completeness, Framer, FramerState, FramerStep, IDLE_TIMEOUT};
use crate::path::Method;

/// Longest head that is read; few servers take more.
pub(crate) const HEAD_BYTES_MAX: usize = 32 * 1024;

/// So many requests may wait for their responses. Clients that send the next one before the
/// response of the last are rare.
const WAITING_MAX: usize = 64;

/// The messages of one direction.
pub(super) struct Http {
    stream: Stream,
    exchange: Rc<RefCell<Exchange>>,
}

/// How far they have come.
struct Stream {
    state: State,
    /// Once its first head was read.
    role: Option<Role>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Client,
    Server,
}

/// What the two directions share.
#[derive(Default)]
struct Exchange {
    /// Requests without a final response, the oldest first.
    waiting: VecDeque<Method>,
    /// Requests may be missing, and so responses cannot be assigned.
    lost: bool,
    /// The peers have agreed on something else than HTTP.
    left: bool,
}

enum State {
    /// Before a message, or inside its head.
    Head(Vec<u8>),
    Length(u64),
    Chunked(Chunked),
    /// Inside a body that the connection's end ends.
    UntilEnd,
}

pub(super) fn pair() -> [Http; 2] {
    let exchange = Rc::<RefCell<Exchange>>::default();
    [(); 2].map(|()| Http {
        stream: Stream::default(),
        exchange: Rc::clone(&exchange),
    })
}

impl Framer for Http {
    fn step(&mut self, bytes: &[u8], notes: &mut FramerState) -> FramerStep {
        let mut exchange = self.exchange.borrow_mut();
        self.stream.step(bytes, &mut exchange, notes)
    }

    /// Some clients send an empty line behind a body.
    fn filler(&self) -> &'static [u8] {
        b"\r\n"
    }

    fn idle_timeout(&self) -> Option<Duration> {
        self.stream.is_between().then_some(IDLE_TIMEOUT)
    }

    fn close(&mut self, _notes: &mut FramerState) -> Completeness {
        match &self.stream.state {
            State::Head(head) if head.is_empty() => Completeness::Complete,
            State::UntilEnd => Completeness::Complete,
            State::Head(_) | State::Length(_) | State::Chunked(_) => Completeness::Incomplete,
        }
    }

    /// A message that follows could begin anywhere.
    fn lose(&mut self) -> bool {
        // Requests may pass unseen from here on, unless this is the direction of responses.
        if self.stream.role != Some(Role::Server) {
            self.exchange.borrow_mut().lost = true;
        }
        false
    }
}

impl Default for Stream {
    fn default() -> Self {
        Self {
            state: State::Head(Vec::new()),
            role: None,
        }
    }
}

impl Stream {
    /// Whether no message is open.
    fn is_between(&self) -> bool {
        matches!(&self.state, State::Head(head) if head.is_empty())
    }

    fn step(
        &mut self,
        bytes: &[u8],
        exchange: &mut Exchange,
        notes: &mut FramerState,
    ) -> FramerStep {
        match &mut self.state {
            State::Head(head) if head.is_empty() => self.first(bytes, exchange),
            State::Head(head) => {
                let head = std::mem::take(head);
                self.head(head, bytes, exchange, notes)
            }
            State::Length(left) => {
                let used = usize::try_from(*left).map_or(bytes.len(), |it| it.min(bytes.len()));
                *left -= used as u64;
                match *left {
                    0 => self.whole(used),
                    _ => FramerStep::On(used),
                }
            }
            State::Chunked(chunked) => match chunked.take(bytes) {
                Ok((used, true)) => self.whole(used),
                Ok((used, false)) => FramerStep::On(used),
                Err(used) => FramerStep::Degrade(used),
            },
            State::UntilEnd => FramerStep::On(bytes.len()),
        }
    }

    fn first(&mut self, bytes: &[u8], exchange: &Exchange) -> FramerStep {
        if exchange.has_left(self.role) {
            return FramerStep::Leave;
        }
        let blank = |byte: &&u8| matches!(**byte, b'\r' | b'\n');
        let blanks = bytes.iter().take_while(blank).count();
        match bytes.get(blanks) {
            None => FramerStep::On(blanks),
            // Methods and `HTTP` begin with a letter.
            Some(first) if !first.is_ascii_alphabetic() => FramerStep::Degrade(blanks),
            Some(first) => {
                self.state = State::Head(vec![*first]);
                FramerStep::On(blanks + 1)
            }
        }
    }

    /// Inside a head, of which this came before.
    fn head(
        &mut self,
        mut head: Vec<u8>,
        bytes: &[u8],
        exchange: &mut Exchange,
        notes: &mut FramerState,
    ) -> FramerStep {
        let used = memchr(b'\n', bytes).map_or(bytes.len(), |at| at + 1);
        let capacity = HEAD_BYTES_MAX - head.len();
        if used > capacity {
            return FramerStep::Degrade(capacity);
        }
        head.extend_from_slice(&bytes[..used]);
        if !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
            self.state = State::Head(head);
            return FramerStep::On(used);
        }
        let Some(head) = Head::parse(&head) else {
            return FramerStep::Degrade(used);
        };
        self.role = Some(match head {
            Head::Request { .. } => Role::Client,
            Head::Response { .. } => Role::Server,
        });
        let body = exchange.follow(&head, notes);
        match body {
            None => FramerStep::Degrade(used),
            Some(Body::Length(0)) => self.whole(used),
            Some(body) => {
                self.state = match body {
                    Body::Length(length) => State::Length(length),
                    Body::Chunked => State::Chunked(Chunked::default()),
                    Body::UntilEnd => State::UntilEnd,
                };
                FramerStep::On(used)
            }
        }
    }

    fn whole(&mut self, used: usize) -> FramerStep {
        self.state = State::Head(Vec::new());
        FramerStep::End(used, Completeness::Complete)
    }
}

impl Exchange {
    /// Whether what comes next cannot be followed, though nothing is wrong with it.
    fn has_left(&self, role: Option<Role>) -> bool {
        self.left
            || match role {
                // A client may use a tunnel before the response to its CONNECT.
                Some(Role::Client) => self.waiting.back() == Some(&Method::CONNECT),
                Some(Role::Server) | None => self.lost && self.waiting.is_empty(),
            }
    }

    /// Records what the other direction needs of a head; returns the message's body, if that is
    /// certain.
    fn follow(&mut self, head: &Head, notes: &mut FramerState) -> Option<Body> {
        notes.label_known = true;
        let (method, status, body) = match *head {
            Head::Request { method, body } => {
                self.lost |= self.waiting.len() == WAITING_MAX;
                if !self.lost {
                    self.waiting.push_back(method);
                }
                (method, None, body)
            }
            Head::Response { status, body } => {
                let method = self.answered(status, notes);
                self.left |= status == 101 || (method == Method::CONNECT && is_success(status));
                let bodiless = matches!(status, 100..=199 | 204 | 304) || method == Method::HEAD;
                let body = if bodiless || self.left {
                    Some(Body::Length(0))
                } else {
                    body
                };
                (method, Some(status), body)
            }
        };
        if let Some(name) = method.name() {
            notes.label.set(reserved::MESSAGE, name);
        }
        if let Some(status) = status {
            notes.label.set(reserved::STATUS, status.to_string());
        }
        body
    }

    /// The method of the request that a response answers.
    fn answered(&mut self, status: u16, notes: &mut FramerState) -> Method {
        let Some(method) = self.waiting.front().copied() else {
            // Such as 408, to a client without a request.
            notes.anomalies.framing += 1;
            return Method::OTHER;
        };
        // An interim response is followed by another one.
        if !(100..=199).contains(&status) {
            self.waiting.pop_front();
        }
        method
    }
}

fn is_success(status: u16) -> bool {
    (200..=299).contains(&status)
}
