//! Finds the lost peers of life support within a minute, whether their connections are idle, have
//! bytes under way, or wait for a reader. Flows in tunnels and in plain text use it.
//!
//! The kernel probes often, and a timer reads when the peer last answered. `TCP_USER_TIMEOUT` would
//! be simpler, but it also ends a live peer that does not read.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use sys::tcp::{Progress, RETRY_PAUSE_MAX, limit_retry_pause};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};

use super::{LocalOptions, keepalive};
use crate::limits::{
    KEEPALIVE_IDLE, LAST_ANSWER_TIMEOUT, LIFE_SUPPORT_TIMEOUT, LOCAL_USER_TIMEOUT,
    TUNNEL_IDLE_TIMEOUT, TUNNEL_USER_TIMEOUT,
};

/// Watches both connections of a flow while its device is life support.
pub(crate) struct PeerWatch {
    /// Those of the local connection.
    options: LocalOptions,
    onward: Onward,
    /// `None` for other devices, which so need no timer.
    running: Option<Box<Running>>,
}

/// The connection on which a flow continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Onward {
    TunnelToCore,
    TunnelToEdge,
    /// An edge's own connection to the server.
    PlainText,
}

/// Whose peer is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lost {
    Local,
    Onward,
}

struct Running {
    timer: Pin<Box<Sleep>>,
    local: Peer,
    onward: Peer,
}

struct Peer {
    timeout: Duration,
    /// Whether its connection may be closed while the flow has not finished, without being lost.
    may_close: bool,
    /// Since when it is overdue.
    overdue_since: Option<Instant>,
}

impl PeerWatch {
    pub(crate) fn new(options: LocalOptions, onward: Onward) -> Self {
        Self {
            options,
            onward,
            running: None,
        }
    }

    /// Ready when a peer is lost. It begins and ends to watch as `is_life_support` changes.
    #[inline]
    pub(crate) fn poll(
        &mut self,
        context: &mut Context<'_>,
        is_life_support: bool,
        local: &TcpStream,
        onward: &TcpStream,
    ) -> Poll<Lost> {
        if !is_life_support {
            self.stop(local, onward);
            return Poll::Pending;
        }
        if self.running.is_none() {
            self.start(local, onward);
        }

        let running = self.running.as_mut();
        running.map_or(Poll::Pending, |it| it.poll(context, local, onward))
    }

    /// The flow continues on this tunnel.
    pub(crate) fn replace_onward(&self, onward: &TcpStream) {
        if let Some(running) = &self.running {
            self.probe_onward(onward, running.onward.timeout);
        }
    }

    /// Gives both connections their usual options back: a tunnel may carry another flow.
    pub(crate) fn stop(&mut self, local: &TcpStream, onward: &TcpStream) {
        if self.running.take().is_none() {
            return;
        }

        let onward_timeout = match self.onward {
            Onward::TunnelToCore => TUNNEL_IDLE_TIMEOUT,
            Onward::TunnelToEdge => TUNNEL_USER_TIMEOUT,
            Onward::PlainText => LOCAL_USER_TIMEOUT,
        };
        probe_as_usual(local, self.options.usual_timeout());
        probe_as_usual(onward, onward_timeout);
    }

    #[cold]
    fn start(&mut self, local: &TcpStream, onward: &TcpStream) {
        let local_timeout = self.options.user_timeout.unwrap_or(LIFE_SUPPORT_TIMEOUT);
        // A short time for a device's own cable must not take away the time to resume.
        let onward_timeout = local_timeout.max(LIFE_SUPPORT_TIMEOUT);
        probe_often(local, local_timeout, None);
        self.probe_onward(onward, onward_timeout);

        // A peer that was probed seldom until now gets the time to answer several probes.
        let first_check = local_timeout.min(LIFE_SUPPORT_TIMEOUT) / 2;
        self.running = Some(Box::new(Running {
            timer: Box::pin(sleep(first_check)),
            local: Peer::new(local_timeout, true),
            onward: Peer::new(onward_timeout, self.onward == Onward::PlainText),
        }));
    }

    fn probe_onward(&self, onward: &TcpStream, timeout: Duration) {
        // An edge gives an idle tunnel up early enough to try another within the timeout.
        let probes = (self.onward == Onward::TunnelToCore).then_some(INTERVALS - 2);
        probe_often(onward, timeout, probes);
    }
}

impl Running {
    fn poll(
        &mut self,
        context: &mut Context<'_>,
        local: &TcpStream,
        onward: &TcpStream,
    ) -> Poll<Lost> {
        loop {
            ready!(self.timer.as_mut().poll(context));

            let now = Instant::now();
            let Some(local_left) = self.local.check(local, now) else {
                return Poll::Ready(Lost::Local);
            };
            let Some(onward_left) = self.onward.check(onward, now) else {
                return Poll::Ready(Lost::Onward);
            };
            self.timer.as_mut().reset(now + local_left.min(onward_left));
        }
    }
}

impl Peer {
    fn new(timeout: Duration, may_close: bool) -> Self {
        Self {
            timeout,
            may_close,
            overdue_since: None,
        }
    }

    /// The time until it must be checked again; `None` if it is lost.
    fn check(&mut self, tcp: &TcpStream, now: Instant) -> Option<Duration> {
        self.judge(sys::tcp::progress(tcp).ok()?, now)
    }

    fn judge(&mut self, progress: Progress, now: Instant) -> Option<Duration> {
        let left = self.timeout.saturating_sub(progress.inactive_for);

        // Before Linux 6.15, the probes of a closed window may be two minutes apart.
        let is_unprobed = progress.is_stalled || (progress.is_closed && self.may_close);
        if !left.is_zero() || is_unprobed {
            self.overdue_since = None;
            return Some(if left.is_zero() {
                LAST_ANSWER_TIMEOUT
            } else {
                left
            });
        }

        let overdue_for = now - *self.overdue_since.get_or_insert(now);
        let left = LAST_ANSWER_TIMEOUT.saturating_sub(overdue_for);
        (!left.is_zero()).then_some(left)
    }
}

/// Lets the kernel probe and retransmit several times within `timeout`. It gives an idle connection
/// up after so many `probes`, or else only after the timeout.
///
/// Errors are ignored: the connection has failed by then, or the kernel is too old to limit pauses.
fn probe_often(tcp: &TcpStream, timeout: Duration, probes: Option<u32>) {
    let interval_s = (timeout / INTERVALS).as_secs().max(1);
    let interval = Duration::from_secs(interval_s);
    limit_retry_pause(tcp, interval).unwrap_or_default();

    // The usual probes suffice for a long timeout.
    if interval < KEEPALIVE_IDLE {
        let probes = probes.unwrap_or(timeout.as_secs().div_ceil(interval_s) as u32);
        let often = TcpKeepalive::new().with_time(interval);
        let often = often.with_interval(interval).with_retries(probes);
        let socket = SockRef::from(tcp);
        socket.set_tcp_keepalive(&often).unwrap_or_default();
    }
}

fn probe_as_usual(tcp: &TcpStream, timeout: Duration) {
    limit_retry_pause(tcp, RETRY_PAUSE_MAX).unwrap_or_default();

    let socket = SockRef::from(tcp);
    let usual = keepalive(timeout);
    socket.set_tcp_keepalive(&usual).unwrap_or_default();
}

/// Into how many intervals between probes a timeout is divided. A peer survives an interruption of
/// all but about two of them.
const INTERVALS: u32 = 6;

#[cfg(test)]
mod tests {
    use super::*;

    const SILENT: Progress = Progress {
        in_flight: false,
        waiting: false,
        silent_for: Duration::from_secs(100),
        acknowledged: 0,
        peer_ended: false,
        inactive_for: Duration::from_secs(100),
        is_stalled: false,
        is_closed: false,
    };

    /// Whether a peer is lost after these checks, which are two seconds apart.
    fn is_lost(may_close: bool, checks: &[Progress]) -> bool {
        let mut peer = Peer::new(LIFE_SUPPORT_TIMEOUT, may_close);
        let mut now = Instant::now();

        checks.iter().any(|progress| {
            now += LAST_ANSWER_TIMEOUT;
            peer.judge(*progress, now).is_none()
        })
    }

    #[test]
    fn an_overdue_peer_may_still_answer_the_last_probe() {
        let answered = Progress {
            inactive_for: Duration::ZERO,
            ..SILENT
        };

        assert!(is_lost(true, &[SILENT, SILENT]));
        assert!(!is_lost(true, &[SILENT, answered, SILENT]));
    }

    #[test]
    fn a_peer_that_is_not_probed_is_not_lost_unless_it_is_a_closed_tunnel() {
        let stalled = Progress {
            is_stalled: true,
            ..SILENT
        };
        let closed = Progress {
            is_closed: true,
            ..SILENT
        };

        assert!(!is_lost(false, &[stalled; 3]));
        assert!(!is_lost(true, &[closed; 3]));
        assert!(is_lost(false, &[closed; 3]));
    }
}
