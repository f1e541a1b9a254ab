//! Limits the TCP segments between Ward's processes to a size that fits through VPNs.
//!
//! TCP learns of a narrow link only by ICMP, which firewalls drop. Full segments are then lost for
//! ever, and no TLS handshake ends. Linux can probe for the size only for a whole host, and only
//! after a stall of seconds. On Ethernet the limit costs 1 % in additional headers.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsFd;

use socket2::SockRef;

/// Call it before a socket connects to this address, or listens at it. The limit is announced to
/// the peer, so it holds in both directions.
///
/// # Errors
/// It is no TCP socket.
pub fn limit(socket: &impl AsFd, address: IpAddr) -> io::Result<()> {
    if address.to_canonical().is_loopback() {
        return Ok(());
    }
    SockRef::from(socket).set_tcp_mss(SEGMENT_BYTES_MAX)
}

/// With the headers of IPv6 and TCP that is 1 280 bytes, which every link of IPv6 must pass.
pub const SEGMENT_BYTES_MAX: u32 = 1_220;
