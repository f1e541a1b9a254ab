//! Sends the objects of a plan one after the other, notes each answer, and names the object at
//! which a replay that has stopped continues.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::pin::pin;
use std::time::Duration;

use archive::reader::ObjectInfo;
use common::status::Status;
use common::text::counted;
use serde::Serialize;
use sys::terminal::visible_value;
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

use super::ReplayArguments;
use super::answers::Ending;
use super::connection::Receiver;
use super::dicom::DicomSender;
use super::hl7::Hl7Sender;
use super::outcome::{Outcome, SendError};
use super::plan::Plan;
use crate::commands::archives::reading::Decryptor;
use crate::commands::archives::selection::{label, time_ms};
use crate::error::{Failure, Reason};
use crate::output::{Format, json, line_at_once, print_note};
use crate::time::local;

/// Sends everything, or up to the first error answer.
pub(super) async fn send_all(
    format: Format,
    arguments: &ReplayArguments,
    plan: &Plan,
    receiver: &Receiver,
    decryptor: Decryptor<'_>,
) -> Result<(), Failure> {
    let mut replay = Replay {
        arguments,
        plan,
        decryptor,
        hl7: Hl7Sender::new(receiver, arguments),
        dicom: DicomSender::new(receiver, arguments),
        log: AnswerLog {
            format,
            objects: &plan.objects,
            expects_answers: !arguments.no_answers,
            done: 0,
            sent: 0,
            unanswered: 0,
            failed: None,
            all_failed: BTreeSet::new(),
            fault: None,
        },
    };
    let stopped = Box::pin(replay.run()).await;
    Box::pin(replay.finish_hl7(&stopped)).await;
    replay.dicom.close(stopped.is_ok()).await;
    replay.log.conclude(stopped)
}

struct Replay<'a, 'b> {
    arguments: &'a ReplayArguments,
    plan: &'a Plan,
    decryptor: Decryptor<'b>,
    hl7: Hl7Sender<'a>,
    dicom: DicomSender<'a>,
    log: AnswerLog<'a>,
}

impl Replay<'_, '_> {
    /// Ends at the last object, at an error answer, or with the error of the next object.
    async fn run(&mut self) -> Result<(), SendError> {
        let mut interrupted = pin!(sys::shutdown::requested(false));
        let signal = || Failure::new(Reason::INTERRUPTED, "stopped by a signal");
        let mut due = sys::clock::monotonic();
        let mut progress_due = due + PROGRESS_INTERVAL;
        for (at, object) in self.plan.objects.iter().enumerate() {
            tokio::select! {
                biased;
                _ = &mut interrupted => return Err(SendError::NotSent(signal())),
                () = sleep(due.saturating_duration_since(sys::clock::monotonic())) => {}
            }
            let prepared = tokio::select! {
                biased;
                _ = &mut interrupted => Err(signal()),
                prepared = self.prepare(object) => prepared,
            };
            let bytes = prepared.map_err(SendError::NotSent)?;
            if self.log.failed.is_some() {
                return Ok(());
            }
            let now = sys::clock::monotonic();
            due = now + self.arguments.interval;
            if now >= progress_due && !std::io::stdout().is_terminal() {
                print_note(format_args!("{at} of {} done", self.plan.objects.len()));
                progress_due = now + PROGRESS_INTERVAL;
            }
            let (outcome, is_interrupted) = {
                let mut exchange = pin!(self.exchange(at, object, &bytes));
                tokio::select! {
                    outcome = &mut exchange => (Ok(outcome), false),
                    // With its answer it is certain where to continue.
                    _ = &mut interrupted => (timeout(SIGNAL_GRACE, exchange).await, true),
                }
            };
            self.note_late_answers();
            let outcome = outcome.map_err(|_| SendError::Unconfirmed(signal()))??;
            self.log.done += 1;
            self.log.sent += u64::from(!matches!(outcome, Outcome::LeftOut(_)));
            self.log.unanswered +=
                u64::from(matches!(outcome, Outcome::Unanswered | Outcome::Reset));
            self.log.note(at, outcome);
            if self.log.failed.is_some() || self.log.done == self.plan.objects.len() {
                break;
            }
            if is_interrupted {
                return Err(SendError::NotSent(signal()));
            }
        }
        Ok(())
    }

    /// The KMS has permitted and recorded the replay before a connection is opened.
    async fn prepare(&mut self, object: &ObjectInfo) -> Result<Zeroizing<Vec<u8>>, Failure> {
        let (bytes, opened) = self.decryptor.decrypt(object).await;
        opened?;
        if object.protocol == "hl7" {
            self.hl7.prepare(&bytes).await;
            self.note_late_answers();
        }
        self.log.fault.take().map_or(Ok(bytes), Err)
    }

    async fn exchange(
        &mut self,
        at: usize,
        object: &ObjectInfo,
        bytes: &[u8],
    ) -> Result<Outcome, SendError> {
        if object.protocol == "hl7" {
            return self.hl7.send(at, bytes).await;
        }
        let agreed = self.plan.associations.agreed(object, &mut self.decryptor);
        let agreed = agreed.await.map_err(SendError::NotSent)?;
        self.dicom.send(agreed, bytes).await
    }

    /// Notes the last answers, also after a failure: they may refuse earlier messages.
    async fn finish_hl7(&mut self, stopped: &Result<(), SendError>) {
        if stopped.is_err() || self.log.failed.is_some() {
            self.hl7.shorten_waits();
        }
        let waits = match stopped {
            Ok(()) => true,
            Err(SendError::NotSent(failure)) => *failure.reason() != Reason::INTERRUPTED,
            Err(SendError::Unconfirmed(_)) => false,
        };
        if waits {
            tokio::select! {
                () = self.hl7.finish() => {}
                _ = sys::shutdown::requested(false) => {
                    let sentence = "stopped by a signal before the last answers: check the receiver";
                    self.log.fault = Some(Failure::new(Reason::INTERRUPTED, sentence));
                }
            }
        }
        self.hl7.end(Ending::Lost);
        self.note_late_answers();
        for warning in self.hl7.warnings() {
            print_note(format_args!("warning: {warning}"));
        }
    }

    fn note_late_answers(&mut self) {
        for (at, outcome) in self.hl7.answers.late.drain(..) {
            self.log.note(at, outcome);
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

    fn conclude(self, stopped: Result<(), SendError>) -> Result<(), Failure> {
        let id = |at: usize| self.objects[at].object_id;
        let total = counted(self.objects.len() as u64, "message");
        let mut count = format!("{} of {total} sent", self.sent);
        if matches!(stopped, Err(SendError::Unconfirmed(_))) {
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
            (Err(SendError::NotSent(failure)), _) if self.done == 0 => {
                return Err(failure.of("nothing was sent"));
            }
            (Err(SendError::NotSent(failure)), _) => {
                let remedy = format!("repeat the command with --start-at {}", id(self.done));
                (refusal.into_iter().fold(failure, Failure::and), remedy)
            }
            (Err(SendError::Unconfirmed(failure)), _) => {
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
        let (total, time) = (self.total.to_string(), local(time_ms));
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
