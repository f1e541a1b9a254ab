//! What a connection still has to send when it is about to be reset. The reset drops it (SO_LINGER
//! with 0 seconds, socket(7)), so the caller waits here first. Used by flows whose other side was
//! lost.

use std::time::Duration;

use common::backoff::Backoff;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::{DeliveryState, sent};
use crate::limits::{CORE_STALL_MAX, LINGER_STALL_MAX, PEER_TIMEOUT_MIN};

/// How long a peer may take nothing before it is reset with bytes still on their way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StallLimit {
    /// [`LINGER_STALL_MAX`]: the other side was reset, and directly that would overtake them.
    Short,
    /// [`CORE_STALL_MAX`]: the same of a core, whose archive may slow the flow.
    Core,
    /// As long as it is alive: the other side sent its end behind the last byte.
    WhileAlive,
}

/// Returns when the peer has acknowledged everything that was sent, or the connection failed. The
/// error stays in the socket: without it, the next read finds a clean end behind the last byte.
pub async fn acknowledged(tcp: &TcpStream) {
    let taken = async {
        // A count, which is smaller than a `Backoff`: this is part of every flow's future.
        let mut checks = 0;
        while sys::tcp::progress(tcp).is_ok_and(|it| it.in_flight || it.waiting) {
            checks += 1;
            let pause =
                Backoff::new(Duration::from_millis(1), CHECK_INTERVAL / 4).pause_after(checks);
            sleep(pause).await;
        }
    };
    tokio::select! {
        () = taken => {}
        _ = tcp.ready(Interest::ERROR) => {}
    }
}

/// Returns when the peer has taken nothing for longer than `stall_limit`.
pub async fn stalled(tcp: &TcpStream, stall_limit: StallLimit) {
    let acknowledged = || sys::tcp::progress(tcp).map(|it| it.acknowledged).ok();
    let mut before = acknowledged();
    let mut stalled = Duration::ZERO;
    loop {
        sleep(CHECK_INTERVAL).await;
        let now = acknowledged();
        stalled = if now == before {
            stalled + CHECK_INTERVAL
        } else {
            Duration::ZERO
        };
        before = now;
        let is_over = match stall_limit {
            StallLimit::Short => stalled >= LINGER_STALL_MAX,
            StallLimit::Core => stalled >= CORE_STALL_MAX,
            StallLimit::WhileAlive => !matches!(
                sent(tcp, PEER_TIMEOUT_MIN),
                Ok(DeliveryState::Taken | DeliveryState::InFlight)
            ),
        };
        if is_over {
            return;
        }
    }
}

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
