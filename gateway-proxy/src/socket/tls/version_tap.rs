//! Detects which TLS version a device uses with its server, where it passes through the gateway
//! undecrypted. It reads copies of the first bytes, after they were forwarded.

use archive::tap::Tap;
use common::ids::DeviceId;

use crate::limits::HELLO_BYTES_MAX;
use crate::socket::tls::client_hello::{FirstRecord, parse};
use crate::telemetry;

pub(crate) struct TlsVersionTap {
    device: DeviceId,
    /// Nothing more once it has reported.
    held: Option<Vec<u8>>,
}

impl TlsVersionTap {
    pub(crate) fn new(device: DeviceId) -> Self {
        Self {
            device,
            held: Some(Vec::new()),
        }
    }
}

impl Tap for TlsVersionTap {
    fn record(&mut self, bytes: &[u8]) {
        let Some(held) = &mut self.held else {
            return;
        };
        let capacity = HELLO_BYTES_MAX - held.len();
        held.extend_from_slice(&bytes[..bytes.len().min(capacity)]);
        match parse(held) {
            FirstRecord::Unfinished => return,
            FirstRecord::Hello(offer) => {
                telemetry::device_tls(offer.as_str(), "carried");
                if offer.is_weak() {
                    tracing::info!(device = %self.device, tls = offer.as_str(),
                        "device uses weak TLS with its server, inside the tunnel");
                }
            }
            FirstRecord::Other => telemetry::device_tls("none", "carried"),
        }
        self.held = None;
    }

    fn finished(&mut self) {}
    fn aborted(&mut self) {}
}
