//! Holds what a device has sent to a server that is down, where the device has already left: it
//! wrote, closed and reads no answer, so a reset would reach nobody. The server is tried again. A
//! device that is still connected is rejected at once, as it would be directly.

use std::convert::Infallible;

use archive::tap::{FlowInfo, TapFactory};
use common::backoff::Backoff;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::admission::FlowGuard;
use crate::admission::refusal::RejectReason;
use crate::flow::FlowEnd;
use crate::flow::serve::{ConnectError, ConnectTarget, connect};
use crate::limits::{
    HOLD_BYTES_MAX, HOLD_CHECK_TIMEOUT, HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX, HOLD_TIME,
    MEMORY_RETRY_INTERVAL, TUNNEL_READ_BYTES,
};
use crate::memory::MemoryReservation;
use crate::socket::{LocalConnection, fd_pressure};
use crate::tunnel::Tunnel;
use crate::tunnel::frame::{ControlFrame, FlowNumber};

/// A flow whose server was not reached.
pub(super) struct Held<'a> {
    pub(super) taps: &'a dyn TapFactory,
    pub(super) info: FlowInfo,
    pub(super) number: FlowNumber,
    /// Notified whenever the service is reached.
    pub(super) reached: &'a Notify,
}

impl Held<'_> {
    /// Tries again for as long as what the device has left may wait. Once it has begun to, the edge
    /// has its OPEN_OK.
    ///
    /// # Errors
    /// `refused`, where the device is still connected; otherwise why the flow has ended.
    pub(super) async fn connect<'w>(
        self,
        target: impl Fn() -> ConnectTarget<'w>,
        tunnel: &mut Tunnel,
        guard: &FlowGuard,
        refused: RejectReason,
    ) -> Result<LocalConnection, ConnectError> {
        let mut memory = MemoryReservation::of(guard.memory());
        let Some(bytes) = left(tunnel, &mut memory).await else {
            return Err(ConnectError::Rejected(refused));
        };
        tracing::info!(flow = %self.info.flow, device = %self.info.device,
            service = %self.info.service, reason = %refused, bytes,
            "server unreachable and the device has closed the connection; holding what it sent");
        // If the tunnel is lost by now, nothing changes.
        tunnel
            .queue(self.number, &ControlFrame::OpenOk)
            .unwrap_or_default();
        let reached = self.reached;
        let held_bytes = HeldBytes {
            held: self,
            bytes,
            is_delivered: false,
        };
        let again = async {
            let mut backoff = Backoff::new(HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX);
            let mut pause = backoff.next_pause();
            loop {
                tokio::select! {
                    () = sleep(pause) => pause = backoff.next_pause(),
                    // All held flows at once, before the next message of the device.
                    () = reached.notified() => {}
                }
                if let Ok(local) = connect(target()).await {
                    return local;
                }
            }
        };
        tokio::select! {
            biased;
            denied = guard.stopped() => Err(ConnectError::Abandoned(FlowEnd::Revoked(denied))),
            // Each holds a descriptor that a device needs which is there.
            () = fd_pressure::begins() => {
                let error = std::io::ErrorKind::ConnectionRefused.into();
                Err(ConnectError::Abandoned(FlowEnd::LocalLost(error)))
            }
            local = timeout(HOLD_TIME, again) => match local {
                Ok(local) => Ok(held_bytes.delivered(local)),
                Err(_) => {
                    let error = std::io::ErrorKind::ConnectionRefused.into();
                    Err(ConnectError::Abandoned(FlowEnd::LocalLost(error)))
                }
            },
            never = read_ahead(tunnel, memory) => match never {},
        }
    }
}

/// Whether the device has sent something and left, and how much. One that is about to has a moment:
/// the server's refusal may be quicker than its first bytes.
async fn left(tunnel: &mut Tunnel, memory: &mut MemoryReservation) -> Option<u64> {
    let received = async {
        loop {
            let flow = tunnel.inbox.flow()?;
            let received = Some(flow.received).filter(|received| *received > 0);
            if flow.fin || flow.aborted.is_some() {
                return received;
            }
            memory.resize(flow.data.len());
            if flow.data.len() > HOLD_BYTES_MAX {
                return None;
            }
            if tunnel.read_more().await.is_err() {
                return received;
            }
        }
    };
    timeout(HOLD_CHECK_TIMEOUT, received).await.ok()?
}

/// Answers the edge meanwhile. Never returns: what the device has left behind outlives the tunnel.
async fn read_ahead(tunnel: &mut Tunnel, mut memory: MemoryReservation) -> Infallible {
    loop {
        let waiting = tunnel.inbox.flow().map_or(0, |flow| flow.data.len());
        memory.resize(waiting);
        if waiting > HOLD_BYTES_MAX || memory.available() < TUNNEL_READ_BYTES {
            // Others may make room.
            sleep(MEMORY_RETRY_INTERVAL).await;
        } else if tunnel.read_more().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// What a device has left. Where it is never delivered, the archive has a gap, and the log says so.
struct HeldBytes<'a> {
    held: Held<'a>,
    bytes: u64,
    is_delivered: bool,
}

impl HeldBytes<'_> {
    fn delivered(mut self, local: LocalConnection) -> LocalConnection {
        self.is_delivered = true;
        local
    }
}

impl Drop for HeldBytes<'_> {
    fn drop(&mut self) {
        if self.is_delivered {
            return;
        }
        let Held { taps, info, .. } = &self.held;
        tracing::warn!(flow = %info.flow, device = %info.device, service = %info.service,
            bytes = self.bytes, "data of the device lost: its server was not reached in time, and \
                the device had closed the connection without waiting for an answer");
        taps.flow_opened(info).to_service.missed(self.bytes);
        taps.flow_closed(info.flow, false);
    }
}
