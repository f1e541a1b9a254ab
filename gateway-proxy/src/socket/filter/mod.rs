//! Enforcing routes (ADR 0036): what a device says is held until its route's rules allow it. The
//! edge's [`LocalStream`](crate::socket::LocalStream) reads through it, so that the flow above
//! numbers, keeps and sends only what was decided.
//!
//! ```text
//!   device ──▶ held: … | decided, to be read | undecided unit … ]     64 KiB at most
//!                                            ▲
//!                      grammar: pass so many │ decide about this │ more has to come │ refuse
//! ```
//!
//! Only the beginning of a unit is held: once that is decided, the rest streams. A refusal is for
//! good. What came before it passes, and nothing behind it.

mod audit;
#[cfg(test)]
mod tests;

use std::io::{self, IoSliceMut};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Poll, ready};

use archive::tap::FlowInfo;
use collector_api::refusal::RefusalReason;
use protocols::filter::{
    FilterDecision, FilterStep, FilterViolation, ParseStop, ProtocolRequest, RequestParser,
    ViolationReason,
};
use protocols::filters::grammar;
use protocols::rules::Rules;
use sys::buffer::Buffer;

use self::audit::Audit;
use crate::limits::UNDECIDED_BYTES_MAX;
use crate::memory::MemoryReservation;
use crate::reporting::{self, Refusal};
use crate::telemetry;

/// Holds one device's stream to the rules of its route.
pub struct FilteredReader {
    flow: FlowInfo,
    rules: Arc<Rules>,
    grammar: Box<dyn RequestParser>,
    held: Buffer,
    /// What is held while nothing comes, in no more memory than it needs.
    waiting: Vec<u8>,
    /// So many of the held bytes may pass.
    decided: usize,
    /// So many behind them may, and have not come.
    awaited: u64,
    refused: Option<FilterViolation>,
    /// The parser can no longer interpret the server's responses.
    is_mute: bool,
    /// The memory of what is held: undecided, or not given yet.
    share: MemoryReservation,
    /// In audit mode, where `refused` only ends the parsing.
    audit: Option<Audit>,
}

impl FilteredReader {
    /// Of a flow that nothing was read of yet. `None` where the protocol has no rules.
    pub fn new(flow: FlowInfo, rules: Arc<Rules>, share: MemoryReservation) -> Option<Self> {
        let grammar = grammar(flow.protocol)?;
        Some(Self {
            flow,
            rules,
            grammar,
            held: Buffer::default(),
            waiting: Vec::new(),
            decided: 0,
            awaited: 0,
            refused: None,
            is_mute: false,
            share,
            audit: None,
        })
    }

    /// Reads until something may pass, and says how much; zero is the end of the stream.
    ///
    /// # Errors
    /// The connection failed, or what the device says is [refused](Self::refused).
    pub fn poll_decided(
        &mut self,
        mut read: impl FnMut(&mut [u8]) -> Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        while self.decided == 0 {
            if self.refused.is_some() {
                return Poll::Ready(Err(io::ErrorKind::PermissionDenied.into()));
            }
            self.held.push(&std::mem::take(&mut self.waiting));
            let available = UNDECIDED_BYTES_MAX - self.held.len();
            let read = read(&mut self.held.spare_capacity(available)[..available]);
            if !matches!(read, Poll::Ready(Ok(1..))) {
                self.release_buffer();
            }
            match ready!(read)? {
                0 if self.waiting.is_empty() => return Poll::Ready(Ok(0)),
                // It ends in the middle of a message that was not decided yet.
                0 => self.refuse(ViolationReason::Malformed.into()),
                count => {
                    self.held.advance(count);
                    self.parse_held();
                }
            }
        }
        Poll::Ready(Ok(self.decided))
    }

    /// Gives what may pass, as much as there is room for.
    pub fn read(&mut self, buffers: &mut [IoSliceMut<'_>]) -> usize {
        let mut given = 0;
        for buffer in buffers {
            let count = buffer.len().min(self.decided);
            buffer[..count].copy_from_slice(&self.held.filled()[..count]);
            self.held.consume(count);
            (given, self.decided) = (given + count, self.decided - count);
        }
        self.tidy();
        given
    }

    /// How many bytes may pass and were not given yet.
    pub fn decided(&self) -> usize {
        self.decided
    }

    pub fn refused(&self) -> Option<&FilterViolation> {
        self.refused.as_ref().filter(|_| self.is_enforcing())
    }

    pub fn observe_response(&mut self, bytes: &[u8]) {
        // The parser only uses it for the message of a rejection: a bug there ends no flow.
        if self.is_enforcing() && !self.is_mute {
            self.is_mute = guarded(|| self.grammar.record_response(bytes)).is_err();
        }
    }

    pub fn rejection_message(&self) -> Option<Vec<u8>> {
        let reason = self.refused()?.reason;
        let is_sure = !self.is_mute && reason != ViolationReason::Bug;
        is_sure.then(|| self.grammar.refusal(reason)).flatten()
    }

    /// Decides as much of what is held as can be decided.
    fn parse_held(&mut self) {
        loop {
            let here = self.held.len() - self.decided;
            let passing = self.awaited.min(here as u64);
            (self.decided, self.awaited) =
                (self.decided + passing as usize, self.awaited - passing);
            if passing == here as u64 {
                return self.share.resize(self.held.len());
            }
            match guarded(|| self.step()).flatten() {
                Ok(Some(count)) => self.awaited = count,
                Ok(None) => return self.wait(),
                Err(refused) => return self.refuse(refused),
            }
        }
    }

    /// How many more bytes may pass; `None` when more have to come before that can be decided.
    fn step(&mut self) -> Result<Option<u64>, FilterViolation> {
        match self.grammar.next(&self.held.filled()[self.decided..]) {
            Ok(FilterStep::Pass(count)) => Ok(Some(count)),
            Ok(FilterStep::Decide(unit, count)) => match self.decide(&unit) {
                FilterDecision::Allowed => {
                    // The parser then awaits a response, and in audit mode it is shown none.
                    if self.is_enforcing() {
                        self.grammar.allowed();
                    }
                    Ok(Some(count))
                }
                FilterDecision::Refused(rule) => {
                    let violation = FilterViolation {
                        reason: ViolationReason::Rule(rule),
                        class: Some(unit.class()),
                    };
                    let Some(audit) = &mut self.audit else {
                        return Err(violation);
                    };
                    audit.add(violation);
                    Ok(Some(count))
                }
            },
            Err(ParseStop::Short) => Ok(None),
            Err(ParseStop::Malformed) => Err(ViolationReason::Malformed.into()),
        }
    }

    /// The one place where it is decided whether something may pass. Other checks belong here, with
    /// the flow's device and service and the unit's class.
    fn decide(&self, unit: &ProtocolRequest<'_>) -> FilterDecision {
        self.rules.decide(unit)
    }

    /// Keeps what is undecided until more has come, if that can help and there is room.
    fn wait(&mut self) {
        if self.decided > 0 {
            // That passes, whether there is room or not.
            self.share.resize(self.decided);
        }
        if self.held.len() - self.decided == UNDECIDED_BYTES_MAX {
            self.refuse(ViolationReason::TooLarge.into());
        } else if !self.share.take(self.held.len()) {
            self.refuse(ViolationReason::BufferFull.into());
        }
    }

    fn refuse(&mut self, refused: FilterViolation) {
        match &mut self.audit {
            Some(audit) => audit.add(refused.clone()),
            None => self.report_refusal(&refused),
        }
        self.refused = Some(refused);
        self.tidy();
    }

    fn report_refusal(&self, refused: &FilterViolation) {
        telemetry::unit_refused(&self.flow, refused);
        reporting::refused(|| Refusal {
            detail: refused.to_string(),
            ..Refusal::of(
                &self.flow.device,
                &self.flow.service,
                RefusalReason::MessageRefused,
            )
        });
    }

    /// Moves what is undecided to `waiting`, and returns the buffer to the thread.
    fn release_buffer(&mut self) {
        self.waiting = self.held.filled().to_vec();
        self.held.consume(self.held.len());
        self.held.release_if_empty();
    }

    /// Releases memory that is not needed any more. What is refused is forwarded to nobody.
    fn tidy(&mut self) {
        if self.refused.is_some() && self.decided == 0 {
            self.held.consume(self.held.len());
        }
        self.share.resize(self.held.len());
        self.held.release_if_empty();
    }
}

/// A grammar that panics has not understood what it read: that does not pass.
fn guarded<T>(check: impl FnOnce() -> T) -> Result<T, FilterViolation> {
    // An unfinished state is never used again.
    catch_unwind(AssertUnwindSafe(check)).map_err(|_| ViolationReason::Bug.into())
}

impl std::fmt::Debug for FilteredReader {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Enforcer")
            .field("flow", &self.flow)
            .field("refused", &self.refused)
            .finish_non_exhaustive()
    }
}
