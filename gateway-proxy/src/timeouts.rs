//! The timeouts that are handed to a gateway's data threads. A process uses the defaults. A test of
//! a timeout shortens it, and a test that something does not wait for one makes it very long.

use std::time::Duration;

use crate::limits;

/// Each field is explained at its default in [`limits`].
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// [`limits::HANDSHAKE_TIMEOUT`], for tunnels.
    pub handshake: Duration,
    pub open: Duration,
    /// [`limits::UPSTREAM_CONNECT_TIMEOUT`], at a core.
    pub upstream_connect: Duration,
    pub device_connect: Duration,
    pub proxy_header: Duration,
    pub refusal: Duration,
    pub offer: Duration,
    pub offer_answer: Duration,
    pub resume_hold: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            handshake: limits::HANDSHAKE_TIMEOUT,
            open: limits::OPEN_TIMEOUT,
            upstream_connect: limits::UPSTREAM_CONNECT_TIMEOUT,
            device_connect: limits::DEVICE_CONNECT_TIMEOUT,
            proxy_header: limits::PROXY_HEADER_TIMEOUT,
            refusal: limits::REFUSAL_TIMEOUT,
            offer: limits::OFFER_TIMEOUT,
            offer_answer: limits::OFFER_ANSWER_TIMEOUT,
            resume_hold: limits::RESUME_HOLD,
        }
    }
}
