//! What can be found, and what the grammar of each protocol implements.

use super::rejection::Rejection;
use crate::cursor::Step;

/// Something that has passed. Nothing in it is free text of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExchangeEvent<'a> {
    /// A kind of message that is no acknowledgement, such as `ORU^R01`, `C-STORE` or `POST`.
    Kind(&'a str),
    Accepted(Purpose),
    Rejected(Purpose, Rejection),
    /// An answer that is neither, such as a redirection.
    Answered(Purpose),
}

/// What a request is for. A server that accepts probes may still refuse every delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A login, a handshake, a connection test, or a request that only reads.
    Probe,
    /// Any other message.
    Delivery,
}

/// What counts of the sender of one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Client,
    Server,
    /// Both: where a server connects to a device, either may send the messages.
    Either,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Awaited {
    #[default]
    Nothing,
    Answer,
    Probe,
    /// The answer to HTTP's HEAD, which has no body.
    Head,
    /// None yet: the data set of a DICOM request is still being sent.
    RestOfRequest,
    /// The answer to an ASTM frame.
    Frame,
    /// None: the last ASTM frame was accepted.
    NextFrame,
    /// None: the last ASTM frame was refused.
    Repetition,
}

impl Awaited {
    /// Each value at the index of its discriminant.
    pub const ALL: [Self; 8] = [
        Self::Nothing,
        Self::Answer,
        Self::Probe,
        Self::Head,
        Self::RestOfRequest,
        Self::Frame,
        Self::NextFrame,
        Self::Repetition,
    ];

    /// The purpose of the request, if it is the receiver's turn.
    #[must_use]
    pub fn due(self) -> Option<Purpose> {
        match self {
            Self::Answer => Some(Purpose::Delivery),
            Self::Probe | Self::Head | Self::Frame => Some(Purpose::Probe),
            Self::Nothing | Self::RestOfRequest | Self::NextFrame | Self::Repetition => None,
        }
    }
}

/// The headers of one protocol.
pub(super) trait Grammar: Send {
    /// Reads the next bytes. A step that passes no byte changes the grammar's state.
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step;
}

/// Takes what a grammar finds, as far as it counts in the sender's role.
pub(super) struct Exchange<'a> {
    pub(super) role: Role,
    pub(super) awaited: &'a mut Awaited,
    pub(super) found: &'a mut dyn FnMut(ExchangeEvent<'_>),
}

impl Exchange<'_> {
    pub(super) fn kind(&mut self, kind: &str) {
        (self.found)(ExchangeEvent::Kind(kind));
    }

    pub(super) fn request(&mut self, awaited: Awaited) {
        if self.role != Role::Server {
            *self.awaited = awaited;
        }
    }

    /// A request that reads. It ends no wait for the answer to a delivery.
    pub(super) fn query(&mut self) {
        if *self.awaited != Awaited::Answer {
            self.request(Awaited::Probe);
        }
    }

    /// The purpose of the request that the next answer belongs to.
    pub(super) fn purpose(&self) -> Purpose {
        self.awaited.due().unwrap_or(Purpose::Delivery)
    }

    pub(super) fn accept(&mut self, purpose: Purpose) {
        self.answer(purpose, ExchangeEvent::Accepted(purpose));
    }

    pub(super) fn reject(&mut self, purpose: Purpose, rejection: Rejection) {
        self.answer(purpose, ExchangeEvent::Rejected(purpose, rejection));
    }

    pub(super) fn answer_without_result(&mut self, purpose: Purpose) {
        self.answer(purpose, ExchangeEvent::Answered(purpose));
    }

    fn answer(&mut self, purpose: Purpose, answer: ExchangeEvent<'_>) {
        if self.role == Role::Client {
            return;
        }
        if purpose == Purpose::Delivery || *self.awaited != Awaited::Answer {
            *self.awaited = Awaited::Nothing;
        }
        (self.found)(answer);
    }
}
