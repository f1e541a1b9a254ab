//! What only the gateway that has opened a flow does: it waits for the other's answer, and records
//! what the flow shows of its route. Part of [`super::Flow`].

use std::task::{Context, Poll};
use std::time::Duration;

use sys::tcp::Progress;

use super::{Flow, FlowEnd};
use crate::delivery::Cause;
use crate::limits::CORE_TIMEOUT;
use crate::tunnel::receive::OpenResponse;

/// How an edge opens a flow at a core.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OpenOptions {
    /// Nothing is read from the device before the core has accepted the flow, so the flow can still
    /// go elsewhere.
    pub(crate) holds_back: bool,
    pub(crate) early_end: EarlyEnd,
    pub(crate) timeout: Duration,
}

/// Whether a flow that holds its bytes back gives up a core after [`CORE_TIMEOUT`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum EarlyEnd {
    #[default]
    Never,
    /// If the OPEN has not even reached the core's host.
    IfUnreached,
    /// Another core is there to be tried.
    Always,
}

/// Is told once that the core has connected a flow to its server.
pub(crate) trait ConnectObserver: Sync {
    fn connected(&self);
}

impl OpenOptions {
    /// When the answer is first checked for.
    pub(super) fn first_timeout(&self) -> Duration {
        match self.early_end {
            EarlyEnd::Never => self.timeout,
            EarlyEnd::IfUnreached | EarlyEnd::Always => CORE_TIMEOUT.min(self.timeout),
        }
    }
}

impl Flow<'_> {
    pub(super) fn poll_answer_timeout(&mut self, context: &mut Context<'_>) -> Poll<FlowEnd> {
        let Some(deadline) = &mut self.unanswered else {
            return Poll::Pending;
        };
        while deadline.poll(&mut self.events, context).is_ready() {
            let is_unreached = |it: Progress| it.in_flight && it.silent_for >= CORE_TIMEOUT;
            let may_wait = std::mem::take(&mut self.options.early_end) == EarlyEnd::IfUnreached
                && !sys::tcp::progress(self.tunnel.tcp()).is_ok_and(is_unreached);
            if !may_wait {
                return Poll::Ready(FlowEnd::NoAnswer);
            }
            // It has received the OPEN, and may still be connecting to its service.
            deadline.restart(self.options.timeout.saturating_sub(CORE_TIMEOUT));
        }
        Poll::Pending
    }

    /// Edge: the core's answer to OPEN, once it is there.
    pub(super) fn check_answer(&mut self) -> Result<(), FlowEnd> {
        if let (Some(outcome), Some(path)) = (self.tunnel.take_outcome(), &mut self.path) {
            path.set_reach(outcome.reach);
        }

        let Some(flow) = self.tunnel.inbox.flow() else {
            return Ok(());
        };
        match &flow.answer {
            Some(OpenResponse::Accepted) if self.unanswered.is_some() => {
                self.unanswered = None;
                self.outbound.accepted();
                if let Some(path) = &mut self.path {
                    // A core before 0.5.0 answers the same while it holds the flow.
                    path.accepted(self.tunnel.knows_outcome());
                }
            }
            Some(OpenResponse::Rejected { reason, retryable }) => {
                return Err(FlowEnd::Rejected {
                    reason: reason.clone(),
                    retryable: *retryable,
                });
            }
            Some(OpenResponse::Accepted) | None => {}
        }

        // A core that holds the flow has accepted it, too.
        let is_connected = |_: &mut _| {
            self.unanswered.is_none() && !self.path.as_ref().is_some_and(|it| it.is_peer_failing())
        };
        if let Some(observer) = self.observer.take_if(is_connected) {
            observer.connected();
        }
        Ok(())
    }

    pub(super) fn note_bytes(&mut self) {
        if let Some(path) = &mut self.path {
            path.note_bytes(self.outbound.sent(), self.inbound.delivered());
        }
    }

    /// Takes a short read of the local connection. An empty one is its end.
    pub(super) fn note_short_read(&mut self, bytes: &[u8]) {
        match (&mut self.path, bytes) {
            (Some(path), []) => path.closed_by_source(sys::clock::monotonic()),
            (Some(path), _) => path.note_short_read(bytes),
            (None, _) => {}
        }
    }

    /// What the end of an accepted flow says about its route.
    pub(super) fn note_end(&mut self, ending: &FlowEnd) {
        self.note_bytes();
        let Some(path) = &self.path else {
            return;
        };

        match ending {
            FlowEnd::Finished => path.finished(),
            FlowEnd::Refused(_) => path.dropped(Cause::REFUSED_BY_RULES),
            FlowEnd::TunnelLost(_) => path.broken(),
            FlowEnd::LocalLost(_) => path.reset_by_source(),
            FlowEnd::Aborted(_) if ending.is_reset_of_far_end() => {
                path.reset_by_destination(self.outbound.ended());
            }
            FlowEnd::Aborted(_)
            | FlowEnd::Rejected { .. }
            | FlowEnd::NoAnswer
            | FlowEnd::Revoked(_) => {}
        }
    }
}
