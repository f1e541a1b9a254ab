//! Finds peers that have died silently: those that do not acknowledge bytes, and, at the edge, a
//! core that does not answer, so that the flow can move to another tunnel. Part of [`super::Flow`].

use std::io;
use std::task::{Context, Poll, ready};

use sys::tcp::Progress;

use super::rare_events::Timer;
use super::{Flow, FlowEnd};
use crate::limits::{FLOW_PING_INTERVAL, LIVENESS_CHECK_INTERVAL};
use crate::socket::peer_watch::Lost;
use crate::socket::{self, DeliveryState};
use crate::telemetry;
use crate::tunnel::frame::{ControlFrame, FlowNumber};
use crate::tunnel::{ResumeError, TunnelError};

/// Checks whether a core that has sent nothing for a while is still reachable. Only where both
/// sides buffer what they send: such a core always reads, and answers, and nothing is lost with a
/// tunnel. Any other flow would be reset by an interruption that TCP survives.
pub(super) struct Heartbeat {
    timer: Timer,
    sent_ping: Option<SentPing>,
}

/// The last PING to an idle core.
#[derive(Clone, Copy)]
struct SentPing {
    /// Whether a PING was sent, with nothing queued before it.
    is_ping: bool,
    /// Its answer was missing at one check already.
    is_late: bool,
    /// How many bytes it had acknowledged by then.
    acknowledged: u64,
}

impl SentPing {
    /// Whether a core that has sent nothing since seems to be unreachable.
    fn is_unreached(self, progress: Progress) -> bool {
        // The time of its last packet does not show it: where only one direction is lost, the core
        // repeats what it sent, and with that its last acknowledgement.
        let is_silent = progress.in_flight && progress.acknowledged == self.acknowledged;
        // Something in between may acknowledge what it does not pass on.
        is_silent || (self.is_ping && self.is_late && !progress.in_flight)
    }
}

impl Heartbeat {
    pub(super) fn new() -> Self {
        Self {
            timer: Timer::after(FLOW_PING_INTERVAL),
            sent_ping: None,
        }
    }
}

impl Flow<'_> {
    pub(super) fn poll_heartbeat(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        while let Some(heartbeat) = &mut self.heartbeat {
            if heartbeat.timer.poll(&mut self.events, context).is_pending() {
                break;
            }
            heartbeat.timer.restart(FLOW_PING_INTERVAL);
            // A core that is still connecting to its service answers nothing else, the answer of
            // one that is not read is not seen, and no other tunnel is better where bytes would be
            // lost with this one.
            let is_responsive = self.unanswered.is_none() && !self.inbound.is_paused();
            let must_stay = !is_responsive || !self.outbound.replay.is_whole();
            if self.tunnel.take_received() || must_stay {
                heartbeat.sent_ping = None;
                continue;
            }
            let progress = sys::tcp::progress(self.tunnel.tcp());
            let progress = progress.map_err(|error| FlowEnd::TunnelLost(error.into()))?;
            if let Some(sent_ping) = heartbeat.sent_ping {
                if sent_ping.is_unreached(progress) {
                    telemetry::ping("no_answer");
                    return Err(FlowEnd::TunnelLost(TunnelError::Silent));
                }
                // A PING that the core has no time for is not followed by others.
                let late = SentPing {
                    is_late: true,
                    ..sent_ping
                };
                heartbeat.sent_ping = sent_ping.is_ping.then_some(late);
                continue;
            }
            let is_ping = self.tunnel.is_flushed() && !progress.in_flight;
            heartbeat.sent_ping = Some(SentPing {
                is_ping,
                is_late: false,
                acknowledged: progress.acknowledged,
            });
            if is_ping {
                let ping = ControlFrame::Ping { token: TOKEN };
                let queued = self.tunnel.queue(FlowNumber::CONNECTION, &ping);
                queued.map_err(FlowEnd::TunnelLost)?;
            }
        }
        Ok(())
    }

    /// The core has not answered, and there is no other tunnel: TCP decides whether this one is
    /// alive, as for a flow without PINGs. Keepalive does not check one with a PING on its way.
    pub(super) fn rely_on_keepalive(&mut self) {
        let timer = || Timer::after(LIVENESS_CHECK_INTERVAL);
        self.liveness_timer.get_or_insert_with(timer);
    }

    /// Finds a peer that died with bytes on their way to it. An idle flow has no timer, unless it
    /// is one of life support: there keepalive does the same.
    pub(super) fn poll_liveness(&mut self, context: &mut Context<'_>) -> Poll<FlowEnd> {
        let is_life_support = self.guard.is_life_support();
        let local = self.local.tcp();
        let polled = self
            .peers
            .poll(context, is_life_support, local, self.tunnel.tcp());
        if let Poll::Ready(lost) = polled {
            return Poll::Ready(ending_of(lost));
        }

        let moved = self.outbound.sent() + self.inbound.delivered();
        if self.liveness_timer.is_none() && moved != self.watched {
            self.liveness_timer = Some(Timer::after(LIVENESS_CHECK_INTERVAL));
        }
        while let Some(timer) = &mut self.liveness_timer {
            ready!(timer.poll(&mut self.events, context));
            let local = self.local.sent();
            let tunnel = socket::sent(self.tunnel.tcp(), self.tunnel_user_timeout);
            match (local, tunnel) {
                (Ok(DeliveryState::Unanswered), _) => {
                    return Poll::Ready(FlowEnd::LocalLost(io::ErrorKind::TimedOut.into()));
                }
                (Err(error), _) => return Poll::Ready(FlowEnd::LocalLost(error)),
                (_, Ok(DeliveryState::Unanswered)) => {
                    let error = io::Error::from(io::ErrorKind::TimedOut);
                    return Poll::Ready(FlowEnd::TunnelLost(error.into()));
                }
                (_, Err(error)) => return Poll::Ready(FlowEnd::TunnelLost(error.into())),
                (Ok(DeliveryState::Taken), Ok(DeliveryState::Taken)) => {
                    self.watched = moved;
                    self.liveness_timer = None;
                }
                (Ok(_), Ok(_)) => timer.restart(LIVENESS_CHECK_INTERVAL),
            }
        }
        Poll::Pending
    }
}

/// How a flow of life support ends when a peer is lost. The time to resume it is over, too.
pub(super) fn ending_of(lost: Lost) -> FlowEnd {
    match lost {
        Lost::Local => FlowEnd::LocalLost(io::ErrorKind::TimedOut.into()),
        Lost::Onward => {
            let why = ResumeError::TooLate;
            let source = Box::new(TunnelError::Silent);
            FlowEnd::TunnelLost(TunnelError::NotResumed { why, source })
        }
    }
}

/// Its answer is not evaluated; tokens of idle tunnels count up from 0.
const TOKEN: [u8; 8] = [0xff; 8];
