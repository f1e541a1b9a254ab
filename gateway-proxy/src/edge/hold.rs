//! Holds what a device has sent while every core, or its server, is down and the device has already
//! left: it wrote, closed and reads no answer, so a reset would reach nobody. What it has sent is
//! still in the kernel, none of it was read, and the flow is opened again. A device that is still
//! connected is rejected at once.
//!
//! What was sent to a core already waits there.

use archive::tap::FlowInfo;
use common::backoff::Backoff;
use tokio::time::{Instant, sleep};

use super::core_selector::CoreSelector;
use super::hold_queue::Position;
use super::{DeviceConnection, plaintext};
use crate::admission::FlowGuard;
use crate::admission::refusal::RejectReason;
use crate::flow::{FlowEnd, FlowResult};
use crate::limits::{HOLD_CHECK_TIMEOUT, HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX, HOLD_TIME};
use crate::socket::{LocalConnection, fd_pressure};

/// A device's connection that no core has accepted yet.
pub(super) struct Hold<'a> {
    info: &'a FlowInfo,
    guard: &'a FlowGuard,
    /// Since when the data of a device that has closed is waiting, and how many bytes it has.
    undelivered: Option<(Instant, u64)>,
    /// Boxed: few flows have one.
    position: Option<Box<Position>>,
    /// A count, which is smaller than a `Backoff`: every flow has this.
    tries: u32,
}

impl<'a> Hold<'a> {
    pub(super) fn new(info: &'a FlowInfo, guard: &'a FlowGuard) -> Self {
        Self {
            info,
            guard,
            undelivered: None,
            position: None,
            tries: 0,
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.undelivered.is_some()
    }

    /// Returns whether a flow that was offered to the core gateways with the result `opened` is
    /// eligible to wait and be offered again.
    ///
    /// Waiting is meant for devices that send a message and close without reading an answer, and so
    /// would never notice a rejection. [`Self::wait_for_retry`] checks that the device has closed.
    pub(super) fn may_retry(&self, opened: &Result<FlowResult, RejectReason>) -> bool {
        // A DICOM or HTTP client, for example, always reads an answer and so sees the rejection.
        // UDP promises no delivery.
        let protocol = self.info.protocol;
        if protocol.awaits_answer() || protocol.is_udp() {
            return false;
        }

        let is_temporary_and_unsent = temporary(opened).is_some();

        // A waiting flow occupies a file descriptor. When those run short, devices that are still
        // connected come first.
        is_temporary_and_unsent && !fd_pressure::is_active()
    }

    /// Waits until a flow that failed for a temporary reason should be offered to the core gateways
    /// again. The device's data stays unread in its socket meanwhile.
    ///
    /// Returns `true` after the pause. Returns `false` if the flow is to be given up: the device is
    /// still connected and so can be sent the rejection, it sent nothing, its data has waited for
    /// [`HOLD_TIME`], it may no longer communicate, or file descriptors run short.
    pub(super) async fn wait_for_retry(
        &mut self,
        opened: &Result<FlowResult, RejectReason>,
        connection: &mut DeviceConnection,
        cores: &CoreSelector,
    ) -> bool {
        // The first call checks that the device has sent data and closed, and starts the clock.
        if self.undelivered.is_none() {
            let Some(bytes) = left(&mut connection.local).await else {
                return false;
            };
            let reason = temporary(opened);
            tracing::info!(flow = %self.info.flow, device = %self.info.device, reason, bytes,
                "flow refused and the device has closed the connection; holding what it sent");
            self.undelivered = Some((Instant::now(), bytes));
        }

        let held_for = self.undelivered.map(|(since, _)| since.elapsed());
        let Some(time_left) = held_for.and_then(|time| HOLD_TIME.checked_sub(time)) else {
            return false;
        };
        let join = || Box::new(cores.held().join(connection.began));
        let position = self.position.get_or_insert_with(join);

        self.tries += 1;
        let pause = Backoff::new(HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX).pause_after(self.tries);
        let waited = async {
            // If all cores were unreachable, the pause ends early as soon as one is back.
            let had_reachable_core = cores.is_any_there();
            let until = Instant::now() + pause;
            while Instant::now() < until && (had_reachable_core || !cores.is_any_there()) {
                sleep(HOLD_RETRY_INTERVAL).await;
            }
        };

        tokio::select! {
            biased;
            _ = self.guard.stopped() => false,
            // Devices that are still connected need this flow's file descriptor more.
            () = fd_pressure::begins() => false,
            () = position.wait(waited, || cores.tracker().is_failing()) => true,
            // Its last try does not wait for its turn.
            () = sleep(time_left) => true,
        }
    }

    /// Logs a warning if data is lost that a device sent before it closed its connection, since the
    /// device itself will never notice. `opened` is the result of the last attempt to forward the
    /// flow, and `local` is the device's connection.
    ///
    /// The warning is written when `self` is dropped at the end of this call, if `self.undelivered`
    /// is then set.
    pub(super) fn finish(
        mut self,
        opened: &Result<FlowResult, RejectReason>,
        local: &mut LocalConnection,
    ) {
        if !loses_held_data(opened) {
            self.undelivered = None;
        }

        // A flow cannot be retried once some of its bytes were sent. The core gateway normally
        // holds such data while the server is down, but rejects a message that is too long to
        // buffer. If the device has closed, the bytes sent and the bytes still unread are lost.
        if let Ok(report) = opened
            && matches!(report.ending, FlowEnd::Rejected { retryable, .. } if retryable)
            && report.sent > 0
            && !self.info.protocol.awaits_answer()
            && let Some(unread_bytes) = local.left()
        {
            self.undelivered = Some((Instant::now(), report.sent + unread_bytes));
        }
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        if let Some((_, bytes)) = self.undelivered {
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
