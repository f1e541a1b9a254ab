//! Sends the objects of a plan one after the other, notes each answer, and names the object at
//! which a replay that has stopped continues.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::pin::pin;
use std::time::Duration;

use archive::reader::ObjectInfo;
use archive_access::replay::{Outcome, ReplayError, SendError, Sender};
use archive_access::selection::{label, time_ms};
use common::status::Status;
use common::text::counted;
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
    objects: &[ObjectInfo],
    sender: Sender<'_, '_>,
) -> Result<(), Failure> {
    let mut replay = Replay {
        interval: arguments.interval,
        sender,
        log: AnswerLog {
            format,
            objects,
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

struct Replay<'a, 'b, 'c> {
    interval: Duration,
    sender: Sender<'a, 'b>,
    log: AnswerLog<'c>,
}

/// Why a replay has stopped at an object.
enum Stop {
    /// None of its bytes has left.
    NotSent(Failure),
    /// The receiver may have it.
    Unconfirmed(Failure),
}

impl Replay<'_, '_, '_> {
    /// Ends at the last object, at an error answer, or with the error of the next object.
    async fn run(&mut self) -> Result<(), Stop> {
        let mut interrupted = pin!(sys::shutdown::requested(false));
        let signal = || Failure::new(Reason::INTERRUPTED, "stopped by a signal");
        let mut due = sys::clock::monotonic();
        let mut progress_due = due + PROGRESS_INTERVAL;
        for at in 0..self.log.objects.len() {
            tokio::select! {
                biased;
                _ = &mut interrupted => return Err(Stop::NotSent(signal())),
                () = sleep(due.saturating_duration_since(sys::clock::monotonic())) => {}
            }
            let prepared = tokio::select! {
                biased;
                _ = &mut interrupted => Err(signal()),
                prepared = self.sender.prepare(at) => prepared.map_err(Failure::from),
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
                print_note(format_args!("{at} of {} done", self.log.objects.len()));
                progress_due = now + PROGRESS_INTERVAL;
            }
            let (outcome, is_interrupted) = {
                let mut exchange = pin!(self.sender.send(at, &bytes));
                tokio::select! {
                    outcome = &mut exchange => (Ok(outcome), false),
                    // With its answer it is certain where to continue.
                    _ = &mut interrupted => (timeout(SIGNAL_GRACE, exchange).await, true),
                }
            };
            self.note_late_answers();
            let outcome = outcome.map_err(|_| Stop::Unconfirmed(signal()))??;
            self.log.done += 1;
            self.log.sent += u64::from(!matches!(outcome, Outcome::LeftOut(_)));
            self.log.unanswered +=
                u64::from(matches!(outcome, Outcome::Unanswered | Outcome::Reset));
            self.log.unsendable += u64::from(outcome.is_unsendable());
            self.log.note(at, outcome);
            if self.log.failed.is_some() || self.log.done == self.log.objects.len() {
                break;
            }
            if is_interrupted {
                return Err(Stop::NotSent(signal()));
            }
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
        for (at, outcome) in self.sender.late_answers() {
            self.log.note(at, outcome);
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
struct AnswerLog<'a> {
    format: Format,
    expects_answers: bool,
    objects: &'a [ObjectInfo],
    /// Objects that were answered or left out.
    done: usize,
    sent: u64,
    /// Those of them to which no answer was due, and none came.
    unanswered: u64,
    /// Objects that the plan has promised, and that could not be sent.
    unsendable: u64,
    /// The index of the first object that was refused or is unconfirmed, and a sentence about it.
    failed: Option<(usize, String)>,
    /// The indexes of all such objects: late answers can refuse several.
    all_failed: BTreeSet<usize>,
    /// Why an answer could not be noted; nothing more is sent then.
    fault: Option<Failure>,
}

impl AnswerLog<'_> {
    fn note(&mut self, at: usize, outcome: Outcome) {
        let id = self.objects[at].object_id;
        let (outcome, answer) = match outcome {
            Outcome::Accepted(answer) => ("accepted", answer),
            Outcome::Refused(answer) => {
                let sentence = format!("the receiver answered {answer} to object {id}");
                self.failed.get_or_insert((at, sentence));
                self.all_failed.insert(at);
                ("refused", answer)
            }
            Outcome::Unconfirmed(why) => {
                let sentence = format!("check whether the receiver has object {id}: {why}");
                self.failed.get_or_insert((at, sentence));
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
        let object = &self.objects[at];
        let view = AnswerView {
            number: at + 1,
            total: self.objects.len(),
            object_id: object.object_id.to_string(),
            time: &object.time,
            message: label(object, "message"),
            outcome,
            answer,
        };
        let line = match self.format {
            Format::Json => json(&view),
            Format::Text => Ok(view.line(time_ms(object))),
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
        let id = |at: usize| self.objects[at].object_id;
        let total = counted(self.objects.len() as u64, "message");
        let mut count = format!("{} of {total} sent", self.sent);
        if matches!(stopped, Err(Stop::Unconfirmed(_))) {
            count += ", and one more without an answer";
        }
        if self.all_failed.len() > 1 {
            count += &format!(
                ", {} refused or unconfirmed (see their lines)",
                self.all_failed.len()
            );
        }
        let refusal = self.failed.as_ref().map(|(at, sentence)| {
            format!(
                "{sentence}; --only {} sends that whole object again",
                id(*at)
            )
        });
        let (failure, remedy) = match (stopped, &refusal) {
            (Ok(()), None) => {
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
                return self.fault.map_or(Ok(()), Err);
            }
            (Ok(()), Some(refusal)) => {
                let last = id(self.done - 1);
                let mut remedy = format!("repeat the command with --after {last}");
                if self.failed.is_some_and(|(at, _)| at + 1 == self.done) {
                    remedy += &format!(", or with --start-at {last} to begin with that one");
                }
                (Failure::new(Reason::CHECK_FAILED, refusal), remedy)
            }
            (Err(Stop::NotSent(failure)), _) if self.done == 0 => {
                return Err(failure.of("nothing was sent"));
            }
            (Err(Stop::NotSent(failure)), _) => {
                let remedy = format!("repeat the command with --start-at {}", id(self.done));
                (refusal.into_iter().fold(failure, Failure::and), remedy)
            }
            (Err(Stop::Unconfirmed(failure)), _) => {
                let next = id(self.done);
                let remedy = format!(
                    "check whether the receiver has object {next}, and repeat the command with \
                     --after {next} if so, else with --start-at {next}"
                );
                (refusal.into_iter().fold(failure, Failure::and), remedy)
            }
        };
        let remedy = format!("to continue without sending anything twice, {remedy}");
        Err(failure.of(count).and(remedy))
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
