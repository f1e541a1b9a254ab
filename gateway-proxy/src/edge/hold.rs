//! Holds what a device has sent while every core, or its server, is down and the device has already
//! left: it wrote, closed and reads no answer, so a reset would reach nobody. What it has sent is
//! still in the kernel, none of it was read, and the flow is opened again. A device that is still
//! connected is rejected at once.
//!
//! What a core has accepted already waits there.

use archive::tap::FlowInfo;
use common::backoff::Backoff;
use tokio::time::{Instant, sleep};

use super::core_selector::CoreSelector;
use super::plaintext;
use crate::admission::FlowGuard;
use crate::admission::refusal::RejectReason;
use crate::flow::{FlowEnd, FlowResult};
use crate::limits::{HOLD_CHECK_TIMEOUT, HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX, HOLD_TIME};
use crate::socket::{LocalConnection, fd_pressure};

/// A device's connection that no core has accepted yet.
pub(super) struct Hold<'a> {
    info: &'a FlowInfo,
    guard: &'a FlowGuard,
    /// Since when, and how many bytes.
    left: Option<(Instant, u64)>,
    /// A count, which is smaller than a `Backoff`: every flow has this.
    tries: u32,
}

impl<'a> Hold<'a> {
    pub(super) fn new(info: &'a FlowInfo, guard: &'a FlowGuard) -> Self {
        Self {
            info,
            guard,
            left: None,
            tries: 0,
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.left.is_some()
    }

    /// Whether the flow was refused for now, by the time that its device may have left.
    pub(super) fn concerns(&self, opened: &Result<FlowResult, RejectReason>) -> bool {
        !self.info.protocol.awaits_answer()
            && !self.info.protocol.is_udp()
            && temporary(opened).is_some()
            && !fd_pressure::is_active()
    }

    /// Whether the flow is to be opened again, once it is time for that.
    pub(super) async fn again(
        &mut self,
        opened: &Result<FlowResult, RejectReason>,
        local: &mut LocalConnection,
        cores: &CoreSelector,
    ) -> bool {
        if self.left.is_none() {
            let Some(bytes) = left(local).await else {
                return false;
            };
            let reason = temporary(opened);
            tracing::info!(flow = %self.info.flow, device = %self.info.device, reason, bytes,
                "flow refused and the device has closed the connection; holding what it sent");
            self.left = Some((Instant::now(), bytes));
        }
        let is_late = self
            .left
            .is_none_or(|(since, _)| since.elapsed() >= HOLD_TIME);
        if is_late {
            return false;
        }
        self.tries += 1;
        let pause = Backoff::new(HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX).pause_after(self.tries);
        let waited = async {
            let was_there = cores.is_any_there();
            let until = Instant::now() + pause;
            while Instant::now() < until && (was_there || !cores.is_any_there()) {
                sleep(HOLD_RETRY_INTERVAL).await;
            }
        };
        let is_needed = tokio::select! {
            biased;
            _ = self.guard.stopped() => false,
            // Each holds a descriptor that a device needs which is there.
            () = fd_pressure::begins() => false,
            () = waited => true,
        };
        is_needed
    }

    /// The flow was opened after all, or is not offered again.
    pub(super) fn over(
        mut self,
        opened: &Result<FlowResult, RejectReason>,
        local: &mut LocalConnection,
    ) {
        if !loses_held_data(opened) {
            self.left = None;
        }
        // The core had some of it, and neither side could buffer all: it is too long.
        if let Ok(report) = opened
            && matches!(report.ending, FlowEnd::Rejected { retryable, .. } if retryable)
            && report.sent > 0
            && !self.info.protocol.awaits_answer()
            && let Some(rest) = local.left()
        {
            self.left = Some((Instant::now(), report.sent + rest));
        }
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        if let Some((_, bytes)) = self.left {
            let FlowInfo {
                flow,
                device,
                service,
                ..
            } = self.info;
            tracing::warn!(%flow, %device, %service, bytes, "data of the device lost: no core \
                gateway accepted it in time, and the device had closed the connection without \
                waiting for an answer");
        }
    }
}

/// Whether held data is certainly lost when this is the result of the flow's last attempt.
fn loses_held_data(last_attempt: &Result<FlowResult, RejectReason>) -> bool {
    let Ok(result) = last_attempt else {
        return true;
    };

    match result.ending {
        // A core that rejects a flow discards the bytes that followed the OPEN.
        FlowEnd::Rejected { .. } => true,
        FlowEnd::LocalLost(_)
        | FlowEnd::Aborted(_)
        | FlowEnd::TunnelLost(_)
        | FlowEnd::NoAnswer
        | FlowEnd::Revoked(_) => result.sent == 0,
        // A message that the route's rules refuse is reported as such.
        FlowEnd::Finished | FlowEnd::Refused(_) => false,
    }
}

/// The reason why a flow was not opened, if it may be opened later and nothing of it was sent.
fn temporary(opened: &Result<FlowResult, RejectReason>) -> Option<&str> {
    match opened {
        Err(reason) => reason.is_retryable().then(|| reason.as_str()),
        Ok(report) if report.sent > 0 => None,
        Ok(report) => match &report.ending {
            FlowEnd::Rejected { reason, retryable } => retryable.then_some(reason.as_str()),
            FlowEnd::TunnelLost(_) | FlowEnd::NoAnswer => {
                let is_unsent = plaintext::was_never_sent(report);
                is_unsent.then(|| RejectReason::CoreUnreachable.as_str())
            }
            FlowEnd::Finished
            | FlowEnd::LocalLost(_)
            | FlowEnd::Refused(_)
            | FlowEnd::Aborted(_)
            | FlowEnd::Revoked(_) => None,
        },
    }
}

/// Whether the device has sent something and left, and how much. One that is about to has a moment:
/// the refusal may be quicker than its first bytes.
async fn left(local: &mut LocalConnection) -> Option<u64> {
    let until = Instant::now() + HOLD_CHECK_TIMEOUT;
    loop {
        if let Some(bytes) = local.left() {
            return Some(bytes).filter(|bytes| *bytes > 0);
        }
        if Instant::now() >= until {
            return None;
        }
        sleep(HOLD_CHECK_TIMEOUT / 10).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::DenyReason;
    use crate::tunnel::frame::FlowNumber;

    fn is_lost(ending: FlowEnd, sent: u64) -> bool {
        loses_held_data(&Ok(FlowResult {
            sent,
            ..FlowResult::not_opened(FlowNumber::CONNECTION, ending)
        }))
    }

    // Mutation: every result but a temporary refusal counts as a delivery.
    #[test]
    fn held_data_is_lost_after_a_permanent_refusal_too() {
        for reason in RejectReason::ALL {
            let rejected = || FlowEnd::Rejected {
                reason: reason.as_str().to_owned(),
                retryable: reason.is_retryable(),
            };
            assert!(loses_held_data(&Err(reason)), "{reason}");
            assert!(is_lost(rejected(), 0), "{reason}");
            assert!(is_lost(rejected(), 2_000), "{reason}");
        }

        assert!(is_lost(FlowEnd::Revoked(DenyReason::Contained), 0));
        assert!(is_lost(FlowEnd::NoAnswer, 0));
    }

    #[test]
    fn held_data_that_was_forwarded_is_not_lost() {
        assert!(!is_lost(FlowEnd::Finished, 2_000));

        // The device ended with a reset, which is forwarded after its data.
        let reset = std::io::ErrorKind::ConnectionReset.into();
        assert!(!is_lost(FlowEnd::LocalLost(reset), 2_000));
    }
}
