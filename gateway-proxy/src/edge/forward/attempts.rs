//! Offers a flow to one core after the other, and decides when it may be retried.

use common::ids::{DeviceId, GatewayId};
use protocols::protocol::Protocol;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use super::ForwardToCore;
use crate::admission::FlowGuard;
use crate::admission::refusal::RejectReason;
use crate::edge::core_health::HealthRank;
use crate::edge::core_selector::Candidate;
use crate::edge::dial::DialError;
use crate::edge::pool::{PooledTunnel, TunnelGeneration, TunnelPool};
use crate::edge::resume::ResumeClient;
use crate::edge::{DeviceConnection, plaintext, report};
use crate::flow::registry::FlowRecord;
use crate::flow::{self, FlowEnd, FlowParts, FlowResult, LocalSide, TunnelReuse};
use crate::limits::REFUSAL_LINES_MAX;
use crate::socket::LocalConnection;
use crate::telemetry;
use crate::tunnel::frame::{ControlFrame, FlowNumber, Open, ResumeKey};
use crate::tunnel::{Tunnel, TunnelError};

/// By device and core: one that connects again and again is logged now and then.
static NO_TUNNEL: Repeats<(DeviceId, GatewayId)> =
    Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);

impl ForwardToCore {
    /// Opens the flow at the first core that accepts it, and forwards it to its end.
    pub(super) async fn open(
        &self,
        connection: &mut DeviceConnection,
        record: &FlowRecord,
        open: &mut Open,
        guard: &FlowGuard,
    ) -> Result<FlowResult, RejectReason> {
        let mut refused = None;
        let mut reason = RejectReason::CoreUnreachable;
        // What a core is sent that does not take the flow could not go in plain text any more.
        let has_resort = self.route.plain.is_some() && guard.for_plaintext().is_ok();
        for mut core in self.cores.untried() {
            core.options.may_be_rejected |= has_resort;
            match self.open_at(core, connection, record, open, guard).await {
                AttemptOutcome::Ended(report) => return Ok(report),
                AttemptOutcome::Refused(report) => {
                    refused = Some(more_relevant(refused.take(), report))
                }
                AttemptOutcome::Unreached => {}
                AttemptOutcome::Congested => reason = RejectReason::Overloaded,
            }
            // The core may have received the OPEN all the same, and must not take one flow for the
            // other when it is asked to resume.
            open.key = ResumeKey::random();
        }
        // A core that was not tried, because the device makes too many tunnels, may well be
        // reachable, whatever the others answered.
        let counts = |report: &FlowResult| {
            reason == RejectReason::CoreUnreachable || !plaintext::was_never_sent(report)
        };
        refused.filter(counts).ok_or(reason)
    }

    /// Offers the flow to one core, and forwards it to its end if that accepts it.
    async fn open_at(
        &self,
        core: Candidate<'_>,
        connection: &mut DeviceConnection,
        record: &FlowRecord,
        open: &mut Open,
        guard: &FlowGuard,
    ) -> AttemptOutcome {
        // Boxed, and the result too: the flow's task would reserve memory for them to its end.
        let tunnel = core.pool.check_out(core.timeout);
        let mut dialled = Box::pin(wait_for_tunnel(&connection.local, guard, tunnel)).await;
        loop {
            let taken = match dialled {
                Ok(taken) => taken,
                Err(NoTunnel::Abandoned(ending)) => {
                    crate::flow::access_log::flow_ended(&ending);
                    return AttemptOutcome::Ended(FlowResult::not_opened(
                        FlowNumber::CONNECTION,
                        ending,
                    ));
                }
                Err(NoTunnel::Dial(error)) => {
                    let device = &record.info().device;
                    let id = &core.pool.core().id;
                    let why = common::error::with_causes(&error);
                    if let Some(Line { left_out }) = NO_TUNNEL.next((device.clone(), id.clone())) {
                        tracing::warn!(%device, core = %id, error = why, left_out, "no tunnel");
                    }
                    connection
                        .detail
                        .get_or_insert(format!("{id}: {why}").into());
                    // No request was sent to the core, and it is not known to be unreachable.
                    let is_crowd = matches!(error, DialError::Congested);
                    return if is_crowd && core.pool.connector().rank() < HealthRank::Away {
                        AttemptOutcome::Congested
                    } else {
                        AttemptOutcome::Unreached
                    };
                }
            };
            let (ended, again) = self
                .attempt(&core, connection, taken, record, open, guard)
                .await;
            // Nothing of the device's was sent, so the flow can start from the beginning.
            match again {
                // A tunnel that was idle may have lost its core unseen.
                RetryDecision::Fresh => {
                    open.key = ResumeKey::random();
                    let fresh = core.pool.connector().dial(core.timeout);
                    dialled = Box::pin(wait_for_tunnel(&connection.local, guard, fresh)).await;
                }
                RetryDecision::Elsewhere => return AttemptOutcome::Refused(ended),
                RetryDecision::No => return AttemptOutcome::Ended(ended),
            }
        }
    }

    /// Opens the flow on this tunnel and forwards it to its end.
    async fn attempt(
        &self,
        core: &Candidate<'_>,
        connection: &mut DeviceConnection,
        taken: Box<PooledTunnel>,
        record: &FlowRecord,
        open: &Open,
        guard: &FlowGuard,
    ) -> (FlowResult, RetryDecision) {
        let PooledTunnel {
            mut tunnel,
            made,
            reused,
        } = *taken;
        let pool = core.pool;
        let opened = sys::clock::monotonic();
        telemetry::tunnel_used(reused);
        let measured = crate::flow::access_log::OpenFlowGauge::new();
        let mut resume = ResumeClient::new(pool, open).with_alternatives(&self.cores);
        let taps = record.open(connection.first_bytes.taps(), Some(&pool.core().id));
        let active = pool.connector().health().count_flow();
        // A core that was revoked since the tunnel was made counts as lost.
        let begun = match tunnel.admit(guard) {
            Ok(()) => begin(&mut tunnel, open),
            Err(_) => Err(TunnelError::Ended),
        };
        let report = match begun {
            Ok(number) => {
                let parts = FlowParts {
                    local: &mut connection.local,
                    tunnel: &mut tunnel,
                    number,
                    guard,
                    replay_kib: open.replay_kib,
                    next_tunnel: &mut resume,
                };
                flow::run_opening(parts, taps, core.options).await
            }
            Err(error) => {
                FlowResult::not_opened(FlowNumber::CONNECTION, FlowEnd::TunnelLost(error))
            }
        };
        drop(active);
        measured.ended(&report);
        telemetry::stale_frames(std::mem::take(&mut tunnel.inbox.stale));
        let stale = reused && !report.answered && report.sent == 0;
        match report.leave(tunnel, LocalSide::Device) {
            // The core would reject every flow on it, and a new one may have another certificate.
            TunnelReuse::Usable(_) if report.ending.is_expiry() => {}
            TunnelReuse::Usable(tunnel) => pool.check_in(tunnel, made),
            // The core has not received the flow.
            TunnelReuse::Unreported if stale => {}
            // A core does not wait for a session to resume.
            TunnelReuse::Unreported if open.protocol.is_udp() => {}
            TunnelReuse::Unreported => resume.send_end(),
            TunnelReuse::Closed => {}
        }
        if let FlowEnd::NoAnswer = report.ending {
            pool.connector().health().suspect(opened);
        }
        if !may_lack_udp(open.protocol, &report) {
            update_health(pool, &report, made, reused);
        }
        connection.detail = report::core_answer(&pool.core().id, &report);
        let again = RetryDecision::after(&report, reused);
        (report, again)
    }
}

/// A core without UDP ends the tunnel at such an OPEN, and a sender tries every second. That must
/// not discard the idle tunnels of all devices, or move this device's TCP flows to another core.
fn may_lack_udp(protocol: Protocol, report: &FlowResult) -> bool {
    let is_lost = matches!(&report.ending, FlowEnd::TunnelLost(error) if !error.is_expiry());
    protocol.is_udp() && is_lost && !report.answered
}

/// Takes note of what the flow's end says of its core.
fn update_health(pool: &TunnelPool, report: &FlowResult, made: TunnelGeneration, reused: bool) {
    let is_expired = report.ending.is_expiry()
        || matches!(&report.ending, FlowEnd::TunnelLost(error) if error.is_expiry());
    if is_expired || report.answered {
        pool.connector().set_expired(made, is_expired);
    }
    match &report.ending {
        FlowEnd::TunnelLost(_) | FlowEnd::NoAnswer if !report.answered => {
            if reused {
                pool.lost()
            } else {
                // It may not take the device's certificate, while another core does.
                pool.connector().takes_flows(false)
            }
        }
        FlowEnd::Rejected { retryable, .. } => pool.connector().takes_flows(!retryable),
        FlowEnd::Finished
        | FlowEnd::LocalLost(_)
        | FlowEnd::Refused(_)
        | FlowEnd::Aborted(_)
        | FlowEnd::TunnelLost(_)
        | FlowEnd::NoAnswer
        | FlowEnd::Revoked(_) => {
            if report.answered {
                pool.connector().takes_flows(true);
            }
        }
    }
}

/// The result of offering a flow to a core.
enum AttemptOutcome {
    Ended(FlowResult),
    /// Another core may take it.
    Refused(FlowResult),
    /// There is no tunnel to the core.
    Unreached,
    /// The device makes so many tunnels that this one was not tried.
    Congested,
}

/// Chooses between two cores' results: a refusal by a reachable core takes precedence over a core
/// that is unreachable.
fn more_relevant(former: Option<FlowResult>, report: FlowResult) -> FlowResult {
    match former {
        Some(former) if !plaintext::was_never_sent(&former) => former,
        Some(_) | None => report,
    }
}

/// Queues the OPEN of the tunnel's next flow.
fn begin(tunnel: &mut Tunnel, open: &Open) -> Result<FlowNumber, TunnelError> {
    let number = tunnel.inbox.begin().ok_or(TunnelError::Ended)?;
    tunnel.queue(number, &ControlFrame::Open(open.clone()))?;
    Ok(number)
}

/// Whether a flow that has ended is opened once more.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RetryDecision {
    /// At the same core, on a new tunnel.
    Fresh,
    Elsewhere,
    No,
}

impl RetryDecision {
    /// Only while nothing of the device's was sent: it would be lost or duplicated otherwise.
    fn after(report: &FlowResult, reused: bool) -> Self {
        if report.sent > 0 {
            return Self::No;
        }
        match &report.ending {
            FlowEnd::TunnelLost(_) if report.answered => Self::No,
            FlowEnd::TunnelLost(_) if reused => Self::Fresh,
            FlowEnd::TunnelLost(_)
            | FlowEnd::NoAnswer
            | FlowEnd::Rejected {
                retryable: true, ..
            } => Self::Elsewhere,
            FlowEnd::Finished
            | FlowEnd::Rejected { .. }
            | FlowEnd::LocalLost(_)
            | FlowEnd::Refused(_)
            | FlowEnd::Aborted(_)
            | FlowEnd::Revoked(_) => Self::No,
        }
    }
}

/// Why there is no tunnel for a flow.
enum NoTunnel {
    Dial(DialError),
    /// The flow has ended before there was one.
    Abandoned(FlowEnd),
}

/// Waits for a tunnel as long as the device is connected, and may be served. A device that sent
/// something and reset does not wait, but what it sent is still forwarded, as it would be directly.
async fn wait_for_tunnel(
    local: &LocalConnection,
    guard: &FlowGuard,
    tunnel: impl Future<Output = Result<PooledTunnel, DialError>>,
) -> Result<Box<PooledTunnel>, NoTunnel> {
    tokio::select! {
        biased;
        denied = guard.stopped() => Err(NoTunnel::Abandoned(FlowEnd::Revoked(denied))),
        taken = tunnel => taken.map(Box::new).map_err(NoTunnel::Dial),
        error = local.reset_by_peer() => Err(NoTunnel::Abandoned(FlowEnd::LocalLost(error))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_tunnel_that_ends_at_the_open_of_a_session_does_not_count_against_its_core() {
        let unanswered = |ending| FlowResult::not_opened(FlowNumber::CONNECTION, ending);
        let mut lost = unanswered(FlowEnd::TunnelLost(TunnelError::Ended));
        assert!(may_lack_udp(Protocol::Udp, &lost));
        assert!(!may_lack_udp(Protocol::Tcp, &lost));
        assert!(!may_lack_udp(Protocol::Udp, &unanswered(FlowEnd::NoAnswer)));
        lost.answered = true;
        assert!(!may_lack_udp(Protocol::Udp, &lost));
    }

    // Mutation: the last answer counts, and the flow goes in plain text although a core is there.
    #[test]
    fn a_rejection_by_one_core_outweighs_the_silence_of_another() {
        let rejected = |reason: RejectReason| FlowEnd::Rejected {
            reason: reason.as_str().to_owned(),
            retryable: true,
        };
        let check = |endings: [FlowEnd; 2], is_stranded| {
            let [first, next] =
                endings.map(|it| FlowResult::not_opened(FlowNumber::CONNECTION, it));
            let counts = more_relevant(Some(first), next);
            assert_eq!(plaintext::has_no_core(&Ok(counts)), is_stranded);
        };
        let [busy, expired] = [RejectReason::Overloaded, RejectReason::CertificateExpired];
        check([rejected(busy), FlowEnd::NoAnswer], false);
        check([FlowEnd::NoAnswer, rejected(busy)], false);
        check([rejected(busy), rejected(expired)], false);
        check([rejected(expired), FlowEnd::NoAnswer], true);
    }
}
