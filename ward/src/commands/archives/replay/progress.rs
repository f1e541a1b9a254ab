//! Sends the objects of a plan one after the other, notes each answer, and names the object at
//! which a replay that has stopped continues.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::pin::pin;
use std::time::Duration;

use archive_access::replay::{Outcome, Planned, ReplayError, SendError, Sender};
use archive_access::selection::label;
use common::error::Error;
use common::status::Status;
use common::text::counted;
use envelope::id::ObjectId;
use serde::Serialize;
use sys::terminal::visible_value;
use tokio::time::{sleep, timeout};

use super::arguments::ReplayArguments;
use crate::error::{Failure, Reason};
use crate::output::{Format, json, line_at_once, print_note};
use crate::time::local;

/// Sends everything, or up to the first error answer.
pub(super) async fn send_all(
    format: Format,
    arguments: &ReplayArguments,
    total: usize,
    sender: Sender<'_>,
) -> Result<(), Failure> {
    let mut replay = Replay {
        interval: arguments.interval,
        sender,
        log: AnswerLog {
            format,
            total,
            current: None,
            last: None,
            expects_answers: !arguments.no_answers,
            done: 0,
            sent: 0,
            unanswered: 0,
            unsendable: 0,
            failed: None,
            all_failed: BTreeSet::new(),
            fault: None,
        },
    };
    let stopped = Box::pin(replay.run()).await;
    Box::pin(replay.finish(&stopped)).await;
    replay.sender.close(stopped.is_ok()).await;
    replay.log.conclude(stopped)
}

struct Replay<'a> {
    interval: Duration,
    sender: Sender<'a>,
    log: AnswerLog,
}

/// Why a replay has stopped at an object.
enum Stop {
    /// None of its bytes has left.
    NotSent(Failure),
    /// The receiver may have it.
    Unconfirmed(Failure),
}

impl Replay<'_> {
    /// Ends at the last object, at an error answer, or with the error of the next object.
    async fn run(&mut self) -> Result<(), Stop> {
        let mut interrupted = pin!(sys::shutdown::requested(false));
        let signal = || Failure::new(Reason::INTERRUPTED, "stopped by a signal");
        let mut due = sys::clock::monotonic();
        let mut progress_due = due + PROGRESS_INTERVAL;
        let mut was_interrupted = false;
        let unlisted = |error: Error| Stop::NotSent(error.into());

        while let Some(planned) = self.sender.next_object().map_err(unlisted)? {
            self.log.current = Some(planned.object().object_id);
            if was_interrupted {
                return Err(Stop::NotSent(signal()));
            }
            tokio::select! {
                biased;
                _ = &mut interrupted => return Err(Stop::NotSent(signal())),
                () = sleep(due.saturating_duration_since(sys::clock::monotonic())) => {}
            }
            let prepared = tokio::select! {
                biased;
                _ = &mut interrupted => Err(signal()),
                prepared = self.sender.prepare(&planned) => prepared.map_err(Failure::from),
            };
            let bytes = prepared.map_err(Stop::NotSent)?;
            self.note_late_answers();
            if let Some(fault) = self.log.fault.take() {
                return Err(Stop::NotSent(fault));
            }
            if self.log.failed.is_some() {
                return Ok(());
            }
            let now = sys::clock::monotonic();
            due = now + self.interval;
            if now >= progress_due && !std::io::stdout().is_terminal() {
                print_note(format_args!("{} of {} done", self.log.done, self.log.total));
                progress_due = now + PROGRESS_INTERVAL;
            }
            let (outcome, is_interrupted) = {
                let mut exchange = pin!(self.sender.send(&planned, &bytes));
                tokio::select! {
                    outcome = &mut exchange => (Ok(outcome), false),
                    // With its answer it is certain where to continue.
                    _ = &mut interrupted => (timeout(SIGNAL_GRACE, exchange).await, true),
                }
            };
            self.note_late_answers();
            let outcome = outcome.map_err(|_| Stop::Unconfirmed(signal()))??;
            self.log.count(&outcome);
            self.log.note(&planned, outcome);
            if self.log.failed.is_some() {
                break;
            }
            was_interrupted = is_interrupted;
        }
        Ok(())
    }

    /// Notes the last answers, also after a failure: they may refuse earlier messages.
    async fn finish(&mut self, stopped: &Result<(), Stop>) {
        let has_failed = stopped.is_err() || self.log.failed.is_some();
        let waits = match stopped {
            Ok(()) => true,
            Err(Stop::NotSent(failure)) => *failure.reason() != Reason::INTERRUPTED,
            Err(Stop::Unconfirmed(_)) => false,
        };
        if waits {
            tokio::select! {
                () = self.sender.await_last_answers(has_failed) => {}
                _ = sys::shutdown::requested(false) => {
                    let sentence = "stopped by a signal before the last answers: check the receiver";
                    self.log.fault = Some(Failure::new(Reason::INTERRUPTED, sentence));
                }
            }
        }
        let warnings = self.sender.end_answers();
        self.note_late_answers();
        for warning in warnings {
            print_note(format_args!("warning: {warning}"));
        }
    }

    fn note_late_answers(&mut self) {
        for (planned, outcome) in self.sender.late_answers() {
            self.log.note(&planned, outcome);
        }
    }
}

impl From<SendError> for Stop {
    fn from(error: SendError) -> Self {
        match error {
            SendError::NotSent(error) => Self::NotSent(error.into()),
            SendError::Unconfirmed { error, advice } => {
                Self::Unconfirmed(advice.into_iter().fold(error.into(), Failure::and))
            }
        }
    }
}

impl From<ReplayError> for Failure {
    fn from(error: ReplayError) -> Self {
        match error.reason() {
            Some(reason) => Self::with_reason(reason.as_str(), &error),
            None => Self::new(Reason::CHECK_FAILED, error.to_string()),
        }
    }
}

/// Writes a line for each answer, and counts.
struct AnswerLog {
    format: Format,
    expects_answers: bool,
    /// The objects of the plan.
    total: usize,
    /// The object whose turn it is, once it is listed, and the one before it.
    current: Option<ObjectId>,
    last: Option<ObjectId>,
    /// Objects that were answered or left out.
    done: usize,
    sent: u64,
    /// Those of them to which no answer was due, and none came.
    unanswered: u64,
    /// Objects that the plan has promised, and that could not be sent.
    unsendable: u64,
    /// The first object that was refused or is unconfirmed, and a sentence about it.
    failed: Option<(ObjectId, String)>,
    /// The indexes of all such objects: late answers can refuse several.
    all_failed: BTreeSet<usize>,
    /// Why an answer could not be noted; nothing more is sent then.
    fault: Option<Failure>,
}

impl AnswerLog {
    /// Ends the turn of the current object.
    fn count(&mut self, outcome: &Outcome) {
        self.last = self.current.take();
        self.done += 1;
        self.sent += u64::from(!matches!(outcome, Outcome::LeftOut(_)));
        self.unanswered += u64::from(matches!(outcome, Outcome::Unanswered | Outcome::Reset));
        self.unsendable += u64::from(outcome.is_unsendable());
    }

    fn note(&mut self, planned: &Planned, outcome: Outcome) {
        let at = planned.index;
        let object = planned.object();
        let id = object.object_id;
        let (outcome, answer) = match outcome {
            Outcome::Accepted(answer) => ("accepted", answer),
            Outcome::Refused(answer) => {
                let sentence = format!("the receiver answered {answer} to object {id}");
                self.failed.get_or_insert((id, sentence));
                self.all_failed.insert(at);
                ("refused", answer)
            }
            Outcome::Unconfirmed(why) => {
                let sentence = format!("check whether the receiver has object {id}: {why}");
                self.failed.get_or_insert((id, sentence));
                self.all_failed.insert(at);
                ("unconfirmed", why)
            }
            Outcome::Unanswered if self.expects_answers => ("sent", "it requests no answer".into()),
            Outcome::Unanswered => ("sent", "no answer is expected".to_owned()),
            Outcome::Reset => {
                let answer = "the receiver reset the connection, and may not have read it";
                ("sent", answer.to_owned())
            }
            Outcome::LeftOut(omission) => ("left out", omission.why().to_owned()),
        };
        let view = AnswerView {
            number: at + 1,
            total: self.total,
            object_id: object.object_id.to_string(),
            time: &object.time,
            message: label(object, "message"),
            outcome,
            answer,
        };
        let line = match self.format {
            Format::Json => json(&view),
            Format::Text => Ok(view.line(object.time_ms())),
        };
        match line.and_then(|line| line_at_once(&line)) {
            Ok(true) => {}
            Ok(false) => {
                let sentence = "standard output was closed, so answers cannot be noted";
                self.fault = Some(Failure::new(Reason::STORAGE, sentence));
            }
            Err(failure) => self.fault = Some(failure),
        }
    }

    fn conclude(self, stopped: Result<(), Stop>) -> Result<(), Failure> {
        let total = counted(self.total as u64, "message");
        let mut count = format!("{} of {total} sent", self.sent);
        if matches!(stopped, Err(Stop::Unconfirmed(_))) {
            count += ", and one more unconfirmed";
        }
        if self.all_failed.len() > 1 {
            count += &format!(
                ", {} refused or unconfirmed (see their lines)",
                self.all_failed.len()
            );
        }
        let refusal = self
            .failed
            .as_ref()
            .map(|(id, sentence)| format!("{sentence}; --only {id} sends that whole object again"));

        let remedy = self.remedy(&stopped);
        let failure = match (stopped, refusal) {
            (Ok(()), None) => return self.conclude_finished(count),
            (Ok(()), Some(refusal)) => Failure::new(Reason::CHECK_FAILED, refusal),
            (Err(Stop::NotSent(failure) | Stop::Unconfirmed(failure)), refusal) => {
                refusal.into_iter().fold(failure, Failure::and)
            }
        };
        let Some(remedy) = remedy else {
            return Err(failure.of("nothing was sent"));
        };
        let remedy = format!("to continue without sending anything twice, {remedy}");
        Err(failure.of(count).and(remedy))
    }

    /// Each object had its turn, and none was refused.
    fn conclude_finished(self, mut count: String) -> Result<(), Failure> {
        let nothing = format!("{count}: each was left out, and its line has the cause");
        let status = Status::checked(self.sent, None, nothing);
        Failure::unless_good(Reason::CHECK_FAILED, &status)?;
        if self.unanswered > 0 {
            count += &format!(", {} not acknowledged", self.unanswered);
        }
        if self.unsendable > 0 {
            count += &format!(", {} could not be sent (see their lines)", self.unsendable);
            let failure = Failure::new(Reason::CHECK_FAILED, &count);
            return Err(self.fault.map_or(failure, |fault| fault.of(count)));
        }
        match self.done as u64 - self.sent {
            0 => print_note(count),
            omitted => print_note(format_args!("{count}, {omitted} left out")),
        }
        self.fault.map_or(Ok(()), Err)
    }

    /// How a replay that has stopped is continued; `None` if nothing was sent.
    fn remedy(&self, stopped: &Result<(), Stop>) -> Option<String> {
        if let (Err(Stop::Unconfirmed(_)), Some(next)) = (stopped, self.current) {
            return Some(format!(
                "check whether the receiver has object {next}, and repeat the command with \
                 --after {next} if so, else with --start-at {next}"
            ));
        }
        let last = self.last?;
        if let (Err(_), Some(next)) = (stopped, self.current) {
            return Some(format!("repeat the command with --start-at {next}"));
        }

        let mut remedy = format!("repeat the command with --after {last}");
        if self.failed.as_ref().is_some_and(|(id, _)| *id == last) {
            remedy += &format!(", or with --start-at {last} to begin with that one");
        }
        Some(remedy)
    }
}

#[derive(Serialize)]
struct AnswerView<'a> {
    number: usize,
    total: usize,
    object_id: String,
    /// When the device sent it.
    time: &'a str,
    message: &'a str,
    outcome: &'static str,
    answer: String,
}

impl AnswerView<'_> {
    fn line(&self, time_ms: u64) -> String {
        let total = self.total.to_string();
        let time = local(time_ms);
        let line = format!(
            "{:>width$}/{total}  {}  {time}  {}  {}: {}",
            self.number,
            self.object_id,
            self.message,
            self.outcome,
            self.answer,
            width = total.len(),
        );
        visible_value(&line).into_owned()
    }
}

/// How often progress is printed where the answers do not go to a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// How long the answer to a message is still awaited after a signal.
const SIGNAL_GRACE: Duration = Duration::from_secs(3);
