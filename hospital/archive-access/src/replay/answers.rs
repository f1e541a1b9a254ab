//! Which HL7 message an answer belongs to, and which answers are outstanding. No I/O.
//!
//! No two objects on one connection share a control id, so an answer that names one is certain. Of
//! an answer only its code is passed on: its text may name a patient.

#[cfg(test)]
mod tests;

use protocols::hl7::acknowledgement::{Answer, AnswerRequest, Condition};
use protocols::hl7::message::Message;

use super::error::ReplayError;
use super::outcome::Outcome;

#[derive(Default)]
pub(super) struct Answers {
    /// Oldest first; of former connections only those that may still be answered.
    sent: Vec<SentMessage>,
    /// Where those of the open connection begin, and those of the last object.
    connection_start: usize,
    object_start: usize,
    batch_ids: Vec<Vec<u8>>,
    /// The index of the object whose outcome was not taken yet.
    current: Option<usize>,
    /// What became of earlier objects since, with their indexes.
    pub(super) late: Vec<(usize, Outcome)>,
    /// Whether an answer on this connection named none of the messages.
    pub(super) has_unnamed: bool,
    /// Whether the receiver has ever sent an application's answer behind a commit.
    pub(super) answers_twice: bool,
    /// Stored messages whose application's answer was requested and did not come.
    pub(super) only_committed: u64,
}

/// Which answer may still come, from the least to the most certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outstanding {
    Nothing,
    /// Some receivers commit with `AA`, and answer again.
    Possible,
    OnError,
    Required,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// The replay closed it, and no error followed.
    Finished,
    /// The receiver closed it, maybe before it had read everything.
    ClosedByReceiver,
    Lost,
    /// The last thing that came was no acknowledgement, and may be a refusal.
    Unreadable,
}

struct SentMessage {
    /// The index of its object in the plan.
    at: usize,
    /// Its number in the object, and how many the object has.
    position: (usize, usize),
    request: AnswerRequest,
    outstanding: Outstanding,
    outcome: Outcome,
}

impl Answers {
    /// Whether answers to this frame could be confused with others on the open connection.
    pub(super) fn needs_new_connection(&self, frame: &Message<'_>) -> bool {
        let open = self.of_connection();
        let is_used = |id: &[u8]| open.iter().any(|it| it.request.control_id == id);
        let requests = AnswerRequest::all_in(frame);
        open.len() >= MESSAGES_MAX
            || self.has_unnamed
            || frame.is_batch() && !self.batch_ids.is_empty()
            || requests.iter().any(|it| is_used(&it.control_id))
    }

    /// The object with index `at` is sent.
    pub(super) fn begin(&mut self, at: usize, frame: &Message<'_>, expects_answers: bool) {
        (self.current, self.object_start) = (Some(at), self.sent.len());
        self.batch_ids = frame.batch_control_ids().map(<[u8]>::to_vec).collect();
        let requests = AnswerRequest::all_in(frame);
        let count = requests.len();
        for (request, number) in requests.into_iter().zip(1..) {
            let outstanding = match [request.commit, request.application] {
                _ if !expects_answers => Outstanding::Nothing,
                _ if request.requests_answer() => Outstanding::Required,
                modes if modes.contains(&Condition::OnlyOnError) => Outstanding::OnError,
                _ => Outstanding::Nothing,
            };
            self.sent.push(SentMessage {
                at,
                position: (number, count),
                request,
                outstanding,
                outcome: Outcome::Unanswered,
            });
        }
    }

    /// Takes a frame of the receiver. Returns whether it changed anything; `None` if it is no
    /// acknowledgement.
    pub(super) fn record(&mut self, bytes: &[u8]) -> Option<bool> {
        let frame = Message::in_frame(bytes)?;
        let answers = Answer::all_in(&frame)?;
        let mut is_new = false;
        for answer in &answers {
            is_new |= self.record_one(answer);
        }
        // HL7 lets the answer to a batch list only its errors.
        let is_own = |id: &[u8]| self.batch_ids.iter().any(|own| own == id);
        let answers_own_batch = frame.is_batch()
            && !self.batch_ids.is_empty()
            && frame.answered_batch_ids().all(is_own);
        if answers_own_batch && answers.is_empty() {
            let answer = Answer {
                code: "AA",
                control_id: Vec::new(),
            };
            is_new |= self.answer_object(&answer, "a batch without errors");
        }
        Some(is_new)
    }

    fn record_one(&mut self, answer: &Answer) -> bool {
        let id = &answer.control_id;
        let code = answer.code;
        if answer.is_of_transport() {
            return self.answer_object(answer, code);
        }
        let is_named = |index: &usize| self.sent[*index].request.control_id == *id;
        let named = (self.connection_start..self.sent.len()).filter(is_named);
        let former = || {
            (0..self.connection_start)
                .rfind(is_named)
                .filter(|_| !answer.is_commit())
        };
        if let Some(index) = self.next_of(named, answer).or_else(former) {
            return self.answer(index, answer, code);
        }
        if !id.is_empty() && self.batch_ids.contains(id) {
            return self.answer_object(answer, code);
        }
        self.has_unnamed = true;
        let text = if id.is_empty() {
            code.to_owned()
        } else {
            format!("{code} (with another control id)")
        };
        let index = self.next_of(self.object_start..self.sent.len(), answer);
        index.is_some_and(|index| self.answer(index, answer, &text))
    }

    /// The messages of a batch are answered in their order.
    fn next_of(&self, indexes: impl Iterator<Item = usize>, answer: &Answer) -> Option<usize> {
        indexes.min_by_key(|index| {
            let message = &self.sent[*index];
            let awaits_application = message.outstanding >= Outstanding::OnError;
            !(message.outcome == Outcome::Unanswered || awaits_application && !answer.is_commit())
        })
    }

    fn answer_object(&mut self, answer: &Answer, text: &str) -> bool {
        let mut is_new = false;
        for index in self.object_start..self.sent.len() {
            is_new |= self.answer(index, answer, text);
        }
        is_new
    }

    fn answer(&mut self, index: usize, answer: &Answer, text: &str) -> bool {
        let message = &mut self.sent[index];
        let is_first = message.outcome == Outcome::Unanswered;
        let is_second =
            !is_first && !answer.is_commit() && message.outstanding > Outstanding::Nothing;
        let is_repeated = answer.is_positive() && !is_first && !is_second;
        if is_repeated || matches!(message.outcome, Outcome::Refused(_)) {
            return false;
        }
        self.answers_twice |= is_second;
        message.outstanding = if is_first && answer.is_positive() {
            outstanding_after(answer, &message.request)
        } else {
            Outstanding::Nothing
        };
        if answer.is_positive() {
            self.set(index, Outcome::Accepted, text)
        } else {
            self.set(index, Outcome::Refused, text)
        }
        true
    }

    fn set(&mut self, index: usize, outcome: fn(String) -> Outcome, text: &str) {
        let message = &mut self.sent[index];
        message.outcome = outcome(match message.position {
            (_, 1) => text.to_owned(),
            (number, count) => format!("{text} (message {number} of {count} in a batch)"),
        });
        if self.current != Some(message.at) {
            self.late.push((message.at, message.outcome.clone()));
        }
    }

    /// What is outstanding of the last object's messages without any answer, if there are such and
    /// none is refused.
    pub(super) fn unanswered(&self) -> Option<Outstanding> {
        let messages = &self.sent[self.object_start..];
        let is_refused = messages
            .iter()
            .any(|it| matches!(it.outcome, Outcome::Refused(_)));
        let unanswered = messages
            .iter()
            .filter(|it| it.outcome == Outcome::Unanswered);
        unanswered
            .map(|it| it.outstanding)
            .max()
            .filter(|_| !is_refused)
    }

    /// Adds to an error how many of the last object's messages were accepted before it.
    pub(super) fn with_accepted(&self, error: ReplayError) -> ReplayError {
        let messages = &self.sent[self.object_start..];
        let is_accepted = |it: &&SentMessage| matches!(it.outcome, Outcome::Accepted(_));
        match messages.iter().filter(is_accepted).count() {
            0 => error,
            accepted => ReplayError::PartlyAnswered {
                accepted,
                total: messages.len(),
                cause: Box::new(error),
            },
        }
    }

    pub(super) fn outstanding(&self) -> Outstanding {
        let all = self.of_connection().iter().map(|it| it.outstanding);
        all.max().unwrap_or(Outstanding::Nothing)
    }

    /// The outcome of the object that was begun last: the worst of its messages. Further refusals
    /// in a batch are added to `late`.
    pub(super) fn take_outcome(&mut self) -> Outcome {
        self.current = None;
        let messages = &self.sent[self.object_start..];
        let mut failed = messages.iter().filter(|it| it.outcome.is_failure());
        if let Some(last) = failed.next_back() {
            self.late
                .extend(failed.map(|it| (it.at, it.outcome.clone())));
            return last.outcome.clone();
        }
        match messages {
            [only] => only.outcome.clone(),
            _ if self.unanswered().is_some() => Outcome::Unanswered,
            _ => Outcome::Accepted(format!("all {} messages of a batch", messages.len())),
        }
    }

    /// No more answers come on the open connection.
    pub(super) fn end_connection(&mut self, ending: Ending) {
        let first = self.of_connection().first().map(|it| it.at);
        // The receiver has read what it answered, and everything before.
        let last_read = self
            .sent
            .iter()
            .rposition(|it| it.outcome != Outcome::Unanswered);
        for index in self.connection_start..self.sent.len() {
            let message = &self.sent[index];
            let is_required = message.outstanding == Outstanding::Required;
            let was_read = Some(index) <= last_read
                || ending == Ending::Finished
                || ending == Ending::ClosedByReceiver && Some(message.at) == first;
            let why = match &message.outcome {
                outcome if outcome.is_failure() => continue,
                _ if ending == Ending::Unreadable && index >= self.object_start => {
                    "something followed that is no acknowledgement"
                }
                Outcome::Unanswered if is_required || !was_read => {
                    "the connection ended without an answer"
                }
                _ if is_required && self.answers_twice => "the application's answer did not come",
                Outcome::Accepted(_)
                | Outcome::Refused(_)
                | Outcome::Unconfirmed(_)
                | Outcome::Unanswered
                | Outcome::Reset
                | Outcome::LeftOut(_) => {
                    self.only_committed += u64::from(is_required);
                    continue;
                }
            };
            self.set(index, Outcome::Unconfirmed, why);
        }
        (self.connection_start, self.has_unnamed) = (self.sent.len(), false);
    }

    /// Forgets the messages that no answer on a new connection can be for.
    pub(super) fn begin_connection(&mut self) {
        self.sent
            .retain(|it| it.outstanding >= Outstanding::OnError);
        self.sent
            .drain(..self.sent.len().saturating_sub(MESSAGES_MAX));
        (self.connection_start, self.object_start) = (self.sent.len(), self.sent.len());
    }

    /// The indexes of the objects that `late` has, or may still get.
    pub(super) fn answerable(&self) -> impl Iterator<Item = usize> {
        let late = self.late.iter().map(|(at, _)| *at);
        self.sent.iter().map(|message| message.at).chain(late)
    }

    fn of_connection(&self) -> &[SentMessage] {
        &self.sent[self.connection_start..]
    }
}

/// What may follow the first answer to a message, which was positive.
fn outstanding_after(answer: &Answer, request: &AnswerRequest) -> Outstanding {
    match (request.commit, request.application) {
        (Condition::Unstated, Condition::Unstated) | (_, Condition::OnSuccess)
            if answer.is_commit() =>
        {
            Outstanding::Required
        }
        (_, Condition::OnlyOnError) if answer.is_commit() => Outstanding::OnError,
        (Condition::Unstated, Condition::Unstated)
        | (Condition::Never, _)
        | (_, Condition::Never) => Outstanding::Nothing,
        _ => Outstanding::Possible,
    }
}

/// Messages on one connection, and messages of former ones that are remembered.
const MESSAGES_MAX: usize = 10_000;
