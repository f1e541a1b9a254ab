//! Counts and logs the datagrams that are not forwarded.

use common::ids::{DeviceId, ServiceName};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::telemetry;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DropReason {
    /// It is older than `max_delay_ms`.
    Late,
    /// The flow of its session was refused, or has ended.
    NoFlow,
    /// No `from` has its source.
    SourceDenied,
    RateLimit,
    /// Its route has opened too many sessions in a short time.
    SessionLimit,
    QueueFull,
    /// By the kernel.
    ReceiveBuffer,
    /// ICMP has reported that it did not reach a server.
    Unreachable,
    SendFailed,
    /// IPv6 permits 20 bytes more than a record has.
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
