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
use crate::reporting;
use crate::socket::{LocalConnection, fd_pressure};
use crate::tunnel::Tunnel;
use crate::tunnel::frame::{ControlFrame, FlowNumber, Outcome, Reach};

/// A flow whose server was not reached.
pub(super) struct Held<'a> {
    pub(super) taps: &'a dyn TapFactory,
    pub(super) info: FlowInfo,
    pub(super) number: FlowNumber,
    /// Notified whenever the service is reached.
    pub(super) reached: &'a Notify,
}

impl Held<'_> {
    /// Retries a server that is down, on behalf of a device that has already sent data and closed
    /// its connection, and so would never notice a rejection. Returns the server's connection.
    ///
    /// The flow is accepted towards the edge gateway (OPEN_OK) before the first retry. If the
    /// server is not reached after that, the loss is logged and recorded as a gap in the archive.
    ///
    /// # Errors
    /// `Rejected(refused)`, without a retry, if the device is still connected, sent nothing, or
    /// sent too much to buffer. `Abandoned` if [`HOLD_TIME`] passes, the device may no longer
    /// communicate, or file descriptors run short.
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

        let holding = Reach::Failed(refused.as_str().to_owned());
        tunnel.queue_outcome(self.number, Outcome::of(holding));

        // An error is ignored: the data is here, and can be delivered without the tunnel.
        tunnel
            .queue(self.number, &ControlFrame::OpenOk)
            .unwrap_or_default();

        let reached = self.reached;
        // Dropping this reports the loss, unless `delivered` was called.
        let held_bytes = HeldBytes {
            held: self,
            bytes,
            is_delivered: false,
        };

        let retry_until_connected = async {
            let mut backoff = Backoff::new(HOLD_RETRY_INTERVAL, HOLD_RETRY_MAX);
            let mut pause = backoff.next_pause();
            loop {
                tokio::select! {
                    () = sleep(pause) => pause = backoff.next_pause(),
                    // Another flow has reached the server. Retrying at once gives this message a
                    // chance to arrive before the device's next one.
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
            // Devices that are still connected need this flow's file descriptor more.
            () = fd_pressure::begins() => {
                let error = std::io::ErrorKind::ConnectionRefused.into();
                Err(ConnectError::Abandoned(FlowEnd::LocalLost(error)))
            }
            local = timeout(HOLD_TIME, retry_until_connected) => match local {
                Ok(local) => Ok(held_bytes.delivered(local)),
                Err(_) => {
                    let error = std::io::ErrorKind::ConnectionRefused.into();
                    Err(ConnectError::Abandoned(FlowEnd::LocalLost(error)))
                }
            },
            // This reads the tunnel meanwhile, so that the edge still gets its answers.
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
            if flow.is_given_up() {
                return None;
            }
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
            std::future::pending::<()>().await;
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
        reporting::message_lost(info, "its server was not reached in time");
        taps.flow_opened(info).to_service.missed(self.bytes);
        taps.flow_closed(info.flow, false);
    }
}
