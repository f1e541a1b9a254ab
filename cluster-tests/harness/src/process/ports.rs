//! Addresses for listeners that tests start.

use std::net::SocketAddr;

use sys::port::ReservedPort;

/// An address of loopback on a port that is reserved while this process lives.
///
/// # Panics
/// When loopback has no port left.
pub fn free_address() -> SocketAddr {
    ReservedPort::take_for_good().expect("a free port")
}

/// The same, for several listeners.
pub fn free_addresses<const N: usize>() -> [SocketAddr; N] {
    std::array::from_fn(|_| free_address())
}
