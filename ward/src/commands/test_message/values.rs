//! The values that sender and receiver both need.

use common::error::Error;
use net::address::HostPort;

use crate::error::{Failure, Reason};
use crate::time::formatted;

/// Reads `HOST:PORT`, or a port of 127.0.0.1.
pub(super) fn address(text: &str) -> Result<HostPort, Error> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return net::typed_address::parse(&format!("127.0.0.1:{text}"));
    }
    net::typed_address::parse(text)
}

/// A new value for MSH-10, which has at most 20 characters.
pub(super) fn new_control_id() -> Result<String, Failure> {
    let random = ring::rand::generate::<[u8; 6]>(&ring::rand::SystemRandom::new());
    let random = random.map_err(|_| Failure::new(Reason::INTERNAL, NO_RANDOM))?;
    Ok(format!("TEST-{}", hex::encode_upper(random.expose())))
}

/// The present time, for MSH-7.
pub(super) fn now() -> String {
    formatted(sys::clock::wall_ms(), "%Y%m%d%H%M%S%z")
}

const NO_RANDOM: &str = "the system has no random numbers; try again";
