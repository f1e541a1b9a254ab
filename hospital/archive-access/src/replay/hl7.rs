//! Sends HL7 messages in MLLP frames, one at a time: how long answers are awaited, and when a new
//! connection is opened (ADR 0069). `answers` decides which message each answer belongs to.

use std::time::Duration;

use common::text::counted;
use protocols::hl7::message::{Message, frame_length};
use tokio::time::timeout;

use super::answers::{Answers, Ending, Outstanding};
use super::connection::{Connection, Receiver};
use super::error::{ReplayError, SendError};
use super::options::Options;
use super::outcome::{Omission, Outcome};

pub(super) struct Hl7Sender<'a> {
    receiver: &'a Receiver,
    options: &'a Options,
    connection: Option<Connection>,
    /// Whether the receiver has left it open after an answer.
    is_persistent: bool,
    /// Whether everything was sent on it.
    is_shut_down: bool,
    /// Whether a receiver that is not expected to answer has reset it.
    is_reset: bool,
    /// Whether the receiver has answered before without naming the message.
    omits_control_ids: bool,
    pub(super) answers: Answers,
    /// How long second answers and errors are awaited: the whole timeout, until the replay has
    /// failed. That one message got none says nothing about the next.
    second_answer_wait: Duration,
    /// How long the receiver's close is awaited: the same, until it has once not come.
    close_wait: Duration,
    /// Messages that got a reset and no answer.
    resets: u64,
}

impl<'a> Hl7Sender<'a> {
    pub(super) fn new(receiver: &'a Receiver, options: &'a Options) -> Self {
        Self {
            receiver,
            options,
            connection: None,
            is_persistent: false,
            is_shut_down: false,
            is_reset: false,
            omits_control_ids: false,
            answers: Answers::default(),
            second_answer_wait: receiver.timeout,
            close_wait: receiver.timeout,
            resets: 0,
        }
    }

    /// Takes what has come since the last message, and ends the connection if the decrypted object
    /// `next` needs another one.
    pub(super) async fn prepare(&mut self, next: &[u8]) {
        if Message::in_frame(next).is_some_and(|it| self.answers.needs_new_connection(&it)) {
            return self.finish().await;
        }
        // Some receivers close after each answer; a message that crossed their close would be lost.
        let wait = if self.is_persistent {
            Duration::ZERO
        } else {
            FIRST_CLOSE_WAIT
        };
        drop(self.receive_while(wait, |_| true).await);
        self.is_persistent = true;
    }

    /// Sends the decrypted object with index `at`, unless it must not be sent.
    pub(super) async fn send(&mut self, at: usize, bytes: &[u8]) -> Result<Outcome, SendError> {
        let Some(message) = Message::in_frame(bytes) else {
            return Ok(Outcome::LeftOut(Omission::Incomplete));
        };
        // The label names only the first MSH.
        if message.may_be_order() && !self.options.include_orders {
            return Ok(Outcome::LeftOut(Omission::Order));
        }
        let is_reused = self.connection.is_some();
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await.map_err(SendError::NotSent)?,
        };
        let unconfirmed = |error| {
            let advice = if message.is_batch() {
                BATCH_ADVICE
            } else if is_reused {
                CONNECTION_ADVICE
            } else {
                NO_ANSWERS_ADVICE
            };
            SendError::Unconfirmed {
                error,
                advice: Some(advice),
            }
        };
        self.answers.begin(at, &message, !self.options.no_answers);
        connection
            .send(&message.framed())
            .await
            .map_err(unconfirmed)?;
        self.connection = Some(connection);
        self.receive_first_answers().await.map_err(unconfirmed)?;
        if self.answers.has_unnamed && !self.omits_control_ids {
            // It may be left over from another connection, with the right one behind it.
            drop(self.receive_while(SHORT_WAIT, |_| true).await);
            self.omits_control_ids = true;
        }
        // Where no answer is due, only the receiver's close shows that it has read the message.
        let is_silent = self.answers.unanswered() == Some(Outstanding::Nothing);
        if is_silent || self.answers.has_unnamed || self.options.connection_per_message {
            self.finish().await;
        }
        let outcome = self.answers.take_outcome();
        if self.is_reset && outcome == Outcome::Unanswered {
            self.resets += 1;
            return Ok(Outcome::Reset);
        }
        Ok(outcome)
    }

    /// Waits for the outstanding answers, closes, and reads until the receiver closes too.
    pub(super) async fn finish(&mut self) {
        let wait = match self.answers.outstanding() {
            Outstanding::Required | Outstanding::OnError | Outstanding::Possible
                if self.answers.answers_twice =>
            {
                self.receiver.timeout
            }
            Outstanding::Required | Outstanding::OnError => self.second_answer_wait,
            Outstanding::Possible | Outstanding::Nothing => SHORT_WAIT,
        };
        let is_open = |answers: &Answers| answers.outstanding() > Outstanding::Nothing;
        drop(self.receive_while(wait, is_open).await);
        let Some(connection) = &mut self.connection else {
            return;
        };
        self.is_shut_down = connection.close().await;
        let is_unsure = self.answers.has_unnamed || self.answers.unanswered().is_some();
        let wait = if is_unsure {
            self.close_wait
        } else {
            SHORT_WAIT
        };
        drop(self.receive_while(wait, |_| true).await);
        if let Some(connection) = &self.connection {
            self.close_wait = SHORT_WAIT;
            let is_unreadable = connection.has_unread_text();
            self.end(if is_unreadable {
                Ending::Unreadable
            } else {
                Ending::Finished
            });
        }
    }

    /// The replay has failed already: only answers that are known to come are awaited for long.
    pub(super) fn shorten_waits(&mut self) {
        (self.second_answer_wait, self.close_wait) = (SHORT_WAIT, SHORT_WAIT);
    }

    /// Drops the connection, and notes which messages that leaves unconfirmed.
    pub(super) fn end(&mut self, ending: Ending) {
        self.connection = None;
        self.answers.end_connection(ending);
    }

    /// What is not known of messages that did not stop the replay.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.answers.only_committed > 0 {
            warnings.push(format!(
                "the receiver has stored {} without its application's answer: check there for \
                 errors",
                counted(self.answers.only_committed, "message")
            ));
        }
        if self.resets > 0 {
            warnings.push(format!(
                "the receiver may not have read {}, after which it reset the connection: check \
                 there what has arrived",
                counted(self.resets, "message")
            ));
        }
        warnings
    }

    async fn connect(&mut self) -> Result<Connection, ReplayError> {
        (self.is_persistent, self.is_shut_down, self.is_reset) = (false, false, false);
        self.answers.begin_connection();
        self.receiver.connect().await
    }

    /// Waits until each message of the object that was just sent has an answer.
    async fn receive_first_answers(&mut self) -> Result<(), ReplayError> {
        let is_due = |answers: &Answers| answers.unanswered() == Some(Outstanding::Required);
        let received = self.receive_while(self.receiver.timeout, is_due).await;
        received.map_err(|error| self.answers.with_accepted(error))?;
        let is_unanswered = |answers: &Answers| answers.unanswered().is_some();
        drop(
            self.receive_while(UNREQUESTED_ANSWER_WAIT, is_unanswered)
                .await,
        );
        Ok(())
    }

    /// Takes answers while `is_waiting`; fails when no new one comes within `wait`, or when the
    /// connection ends. What either means for each message is in `answers`.
    async fn receive_while(
        &mut self,
        wait: Duration,
        is_waiting: impl Fn(&Answers) -> bool,
    ) -> Result<(), ReplayError> {
        let wait = wait.min(self.receiver.timeout);
        while self.connection.is_some() && is_waiting(&self.answers) {
            timeout(wait, self.receive_new())
                .await
                .map_err(|_| ReplayError::TimedOut(wait))??;
        }
        Ok(())
    }

    async fn receive_new(&mut self) -> Result<(), ReplayError> {
        while let Some(connection) = &mut self.connection {
            let received = connection.receive(frame_length).await;
            let (ending, error) = match received.map(|frame| self.answers.record(&frame)) {
                Ok(Some(true)) => break,
                Ok(Some(false)) => continue,
                Ok(None) => (
                    Ending::Unreadable,
                    ReplayError::Unexpected("no HL7 acknowledgement"),
                ),
                Err(error) if connection.has_unread_text() => (Ending::Unreadable, error),
                // Some receivers end each connection so, after they have read the message.
                Err(error) if connection.is_reset && self.options.no_answers => {
                    self.is_reset = true;
                    (Ending::ClosedByReceiver, error)
                }
                Err(error) if !connection.is_closed => (Ending::Lost, error),
                Err(error) if self.is_shut_down => (Ending::Finished, error),
                Err(error) => (Ending::ClosedByReceiver, error),
            };
            self.end(ending);
            return Err(error);
        }
        Ok(())
    }
}

/// What to do when a message on a used connection gets no answer.
const CONNECTION_ADVICE: &str = "a receiver that closes after each message, or names \
    one control id in all answers, needs --connection-per-message";

const BATCH_ADVICE: &str = "each message of a batch needs an answer, except with --no-answers";

const NO_ANSWERS_ADVICE: &str = "a receiver that never answers needs --no-answers";

/// How long a receiver gets to answer a message that requests no answer.
const UNREQUESTED_ANSWER_WAIT: Duration = Duration::from_millis(200);

/// How long a receiver gets to close its connection after the first answer.
const FIRST_CLOSE_WAIT: Duration = Duration::from_millis(250);

/// How long something is awaited that probably does not come.
const SHORT_WAIT: Duration = Duration::from_secs(2);
