//! Sends HL7 messages in MLLP frames, one at a time, and finds the answer to each.
//!
//! In the enhanced mode a message is answered twice, the second time maybe behind later messages.
//! Of an answer only its code is passed on: its text may name a patient.

use std::collections::VecDeque;
use std::time::Duration;

use futures::FutureExt;
use protocols::hl7::message::{Answer, Message};
use tokio::time::timeout;

use super::connection::{Connection, Receiver, timed_out, unexpected};
use super::outcome::{Omission, Outcome, SendError};
use crate::error::Failure;

/// The sender of one replay.
pub(super) struct Hl7Sender<'a> {
    receiver: &'a Receiver,
    include_orders: bool,
    connection: Option<Connection>,
    /// The newest messages that were sent, oldest first.
    recent: VecDeque<SentMessage>,
    /// Answers to earlier messages, with their indexes.
    late: Vec<(usize, Outcome)>,
    /// Whether the receiver has left its connection open after an answer.
    is_persistent: bool,
}

struct SentMessage {
    /// Its index in the plan.
    at: usize,
    control_id: Vec<u8>,
    may_be_answered_again: bool,
}

impl<'a> Hl7Sender<'a> {
    pub(super) fn new(receiver: &'a Receiver, include_orders: bool) -> Self {
        Self {
            receiver,
            include_orders,
            connection: None,
            recent: VecDeque::new(),
            late: Vec::new(),
            is_persistent: false,
        }
    }

    /// Sends the decrypted object with index `at`, unless it must not be sent.
    pub(super) async fn send(&mut self, at: usize, bytes: &[u8]) -> Result<Outcome, SendError> {
        let Some(message) = Message::in_frame(bytes) else {
            return Ok(Outcome::LeftOut(Omission::Incomplete));
        };
        // The label names only the first MSH.
        if message.may_be_order() && !self.include_orders {
            return Ok(Outcome::LeftOut(Omission::Order));
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.receiver.connect().await.map_err(SendError::NotSent)?,
        };
        let sent = connection.send(&message.framed()).await;
        sent.map_err(SendError::Unconfirmed)?;
        let control_id = message.header_field(10);
        let wait = match message.requests_answer() {
            true => self.receiver.timeout,
            false => UNREQUESTED_ANSWER_WAIT,
        };
        let answer = match timeout(wait, self.answer(&mut connection, control_id)).await {
            Ok(answer) => Some(answer.map_err(SendError::Unconfirmed)?),
            Err(_) if message.requests_answer() => {
                return Err(SendError::Unconfirmed(timed_out(wait)));
            }
            Err(_) => None,
        };
        self.connection = Some(connection);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        let is_commit = answer.as_ref().is_some_and(|it| it.code.starts_with('C'));
        self.recent.push_back(SentMessage {
            at,
            control_id: control_id.to_vec(),
            may_be_answered_again: message.is_enhanced() || is_commit,
        });
        Ok(answer.map_or(Outcome::Unanswered, |it| outcome(&it, control_id)))
    }

    /// Waits for the answer to the message that was just sent.
    async fn answer(
        &mut self,
        connection: &mut Connection,
        control_id: &[u8],
    ) -> Result<Answer, Failure> {
        loop {
            let answer = receive(connection).await?;
            // Some receivers write the same id, or none, into every answer.
            let is_answered = |sent: &&SentMessage| {
                sent.control_id == answer.control_id
                    && (sent.may_be_answered_again || !answer.is_positive())
            };
            match self.recent.iter().rfind(is_answered) {
                Some(sent) if answer.control_id != control_id => {
                    self.late
                        .push((sent.at, outcome(&answer, &sent.control_id)));
                }
                Some(_) | None => return Ok(answer),
            }
        }
    }

    /// Takes what has come between two messages: late answers, or the end of the connection.
    pub(super) async fn poll(&mut self) {
        // Some receivers close after each answer; a message that crossed their close would be lost.
        let wait = (!self.is_persistent).then_some(CLOSE_WAIT);
        self.receive_late(wait).await;
        self.is_persistent |= self.connection.is_some();
    }

    /// Waits a moment for the last late answers, and closes.
    pub(super) async fn finish(&mut self) {
        let is_open = self.recent.iter().any(|it| it.may_be_answered_again);
        self.receive_late(is_open.then_some(LAST_ANSWER_WAIT)).await;
        if let Some(connection) = self.connection.take() {
            connection.close().await;
        }
    }

    pub(super) fn take_late_answers(&mut self) -> Vec<(usize, Outcome)> {
        std::mem::take(&mut self.late)
    }

    async fn receive_late(&mut self, wait: Option<Duration>) {
        // Lets the runtime see what has arrived.
        tokio::task::yield_now().await;
        while self.late.len() < RECENT_MAX
            && let Some(connection) = &mut self.connection
        {
            let received = match wait {
                Some(wait) => timeout(wait, receive(connection)).await.ok(),
                None => receive(connection).now_or_never(),
            };
            let answer = match received {
                None => return,
                Some(Ok(answer)) => answer,
                // No message is under way: the next one gets a new connection.
                Some(Err(_)) => return self.connection = None,
            };
            let named = self
                .recent
                .iter()
                .rfind(|it| it.control_id == answer.control_id);
            if let Some(sent) = named.or(self.recent.back()) {
                self.late
                    .push((sent.at, outcome(&answer, &sent.control_id)));
            }
        }
    }
}

async fn receive(connection: &mut Connection) -> Result<Answer, Failure> {
    // Up to the end of the block: some receivers leave out the CR behind it.
    let length = |bytes: &[u8]| memchr::memchr(0x1c, bytes).map(|at| at + 1);
    let frame = connection.receive(length).await?;
    let answer = Message::in_frame(&frame).and_then(Message::answer);
    answer.ok_or_else(|| unexpected("no HL7 acknowledgement"))
}

fn outcome(answer: &Answer, control_id: &[u8]) -> Outcome {
    let text = match answer.control_id.is_empty() || answer.control_id == control_id {
        true => answer.code.to_owned(),
        false => format!("{} (with another control id)", answer.code),
    };
    match answer.is_positive() {
        true => Outcome::Accepted(text),
        false => Outcome::Refused(text),
    }
}

/// Messages to which a late answer is attributed.
const RECENT_MAX: usize = 10_000;

/// How long a receiver gets to answer a message that requests no answer.
const UNREQUESTED_ANSWER_WAIT: Duration = Duration::from_millis(200);

/// How long a receiver gets to close its connection after the first answer.
const CLOSE_WAIT: Duration = Duration::from_millis(250);

/// How long a second answer is awaited after the last message.
const LAST_ANSWER_WAIT: Duration = Duration::from_secs(2);
