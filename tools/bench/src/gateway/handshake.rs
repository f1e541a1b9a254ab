//! Which key exchange the two halves of a pair agree on: all pairs shall pay for the same one.

use std::io;

use cluster_tests::network::capture::Capture;

/// The extension `key_share` in a ServerHello (RFC 8446, 4.2.8): 36 bytes, the group X25519, and a
/// key of 32 bytes. In a ClientHello the length of a list comes first.
const CHOSEN_X25519: [u8; 8] = [0x00, 0x33, 0x00, 0x24, 0x00, 0x1d, 0x00, 0x20];

/// Captures the handshakes that `connect` causes, and expects one in which the server chose X25519.
/// Without CAP_NET_RAW it prints that this is not checked.
///
/// # Errors
/// When no server chose X25519.
#[expect(clippy::print_stdout, reason = "the benchmark prints")]
pub fn expect_x25519<T>(connect: impl FnOnce() -> T) -> io::Result<()> {
    let Ok(sniffer) = Capture::start(&CHOSEN_X25519) else {
        println!("skipped: the group of the key exchange (needs CAP_NET_RAW)");
        return Ok(());
    };
    connect();
    let segments = sniffer.stop();
    if segments.iter().any(|segment| segment.contains_needle) {
        return Ok(());
    }
    let captured = segments.len();
    Err(io::Error::other(format!(
        "no handshake with X25519 among {captured} segments: set the peer's groups"
    )))
}
