//! Counts and logs the datagrams that are not forwarded.

use common::ids::{DeviceId, ServiceName};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::telemetry;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DropReason {
    /// It is older than `max_delay_ms`.
    Late,
    /// The session was refused or cut, or no tunnel could be made: see `ward device diagnose`. It
    /// is tried again after a second.
    NoFlow,
    /// The sender's address is in no route's `from`.
    SourceDenied,
    /// The route has more than 2 000 datagrams a second in one direction.
    RateLimit,
    /// The route opens more than 10 sessions a second, after a burst of 128.
    SessionLimit,
    /// 256 KiB of the session wait for the tunnel, or the gateway is short of memory.
    QueueFull,
    /// The kernel dropped it. Set `net.core.rmem_max` to 4194304 or more, and restart the gateway.
    ReceiveBuffer,
    /// ICMP reports that the server does not listen. The session continues.
    Unreachable,
    /// The kernel did not send it: it has no route, or a full buffer (`net.core.wmem_max`).
    SendFailed,
    /// It has more than 65 507 bytes, which only IPv6 permits.
    TooLarge,
}

impl DropReason {
    /// Counts so many drops. The log has a line a minute for each reason and route.
    pub(super) fn count(self, route: Option<(&DeviceId, &ServiceName)>, datagrams: u32) {
        static LINES: Repeats<(DropReason, Option<DeviceId>, Option<ServiceName>)> =
            Repeats::new(1, REPEATED_LINE_PERIOD);
        if datagrams == 0 {
            return;
        }
        let reason = self.as_str();
        telemetry::datagrams_dropped(reason, datagrams.into());

        let (device, service) = route.unzip();
        if let Some(Line { left_out }) = LINES.next((self, device.cloned(), service.cloned())) {
            let device = device.map(tracing::field::display);
            let service = service.map(tracing::field::display);
            tracing::warn!(
                device,
                service,
                reason,
                datagrams,
                left_out,
                "datagrams dropped"
            );
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Late => "late",
            Self::NoFlow => "no_flow",
            Self::SourceDenied => "source_denied",
            Self::RateLimit => "rate_limit",
            Self::SessionLimit => "session_limit",
            Self::QueueFull => "queue_full",
            Self::ReceiveBuffer => "receive_buffer",
            Self::Unreachable => "unreachable",
            Self::SendFailed => "send_failed",
            Self::TooLarge => "too_large",
        }
    }
}
