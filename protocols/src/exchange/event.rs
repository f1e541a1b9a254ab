//! What can be found, and what the grammar of each protocol implements.

use super::rejection::Rejection;
use crate::cursor::Step;

/// Something that has passed. Nothing in it is free text of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExchangeEvent<'a> {
    /// A kind of message that is no acknowledgement, such as `ORU^R01`, `C-STORE` or `POST`.
    Kind(&'a str),
    /// A positive answer.
    Accepted,
    /// A negative answer.
    Rejected(Rejection),
    /// An answer that is neither, such as a redirection.
    Answered,
}

/// What counts of the sender of one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Its requests.
    Client,
    /// Its answers.
    Server,
    /// Both: where a server connects to a device, either may send the messages.
    Either,
}

/// Which answer a flow waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Awaited {
    /// None.
    #[default]
    Nothing,
    /// The answer to a message.
    Answer,
    /// The answer to ASTM's ENQ, which accepts no message yet.
    Handshake,
    /// The answer to HTTP's HEAD, which has no body.
    Head,
    /// None yet: the data set of a DICOM request is still being sent.
    RestOfRequest,
}

impl Awaited {
    /// Each value at the index of its discriminant.
    pub const ALL: [Self; 5] = [
        Self::Nothing,
        Self::Answer,
        Self::Handshake,
        Self::Head,
        Self::RestOfRequest,
    ];

    /// Whether it is the receiver's turn.
    #[must_use]
    pub fn is_due(self) -> bool {
        !matches!(self, Self::Nothing | Self::RestOfRequest)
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

    pub(super) fn accept(&mut self) {
        self.answer(ExchangeEvent::Accepted);
    }

    pub(super) fn reject(&mut self, rejection: Rejection) {
        self.answer(ExchangeEvent::Rejected(rejection));
    }

    pub(super) fn answer_without_result(&mut self) {
        self.answer(ExchangeEvent::Answered);
    }

    fn answer(&mut self, answer: ExchangeEvent<'_>) {
        if self.role != Role::Client {
            *self.awaited = Awaited::Nothing;
            (self.found)(answer);
        }
    }
}
