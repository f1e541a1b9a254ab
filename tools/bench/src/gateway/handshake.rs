//! Which key exchange the two halves of a pair agree on: pairs that are compared have the same.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use cluster_harness::network::capture::Capture;

use super::peers::Peer;

/// The group of a key exchange.
pub struct Group {
    pub name: &'static str,
    /// The start of the extension `key_share` in a ServerHello (RFC 8446, 4.2.8): its type and
    /// length, the group, and the key's length. In a ClientHello the length of a list comes first.
    chosen: [u8; 8],
}

pub const X25519: Group = Group {
    name: "X25519",
    chosen: [0x00, 0x33, 0x00, 0x24, 0x00, 0x1d, 0x00, 0x20],
};

pub const HYBRID: Group = Group {
    name: "X25519MLKEM768",
    chosen: [0x00, 0x33, 0x04, 0x64, 0x11, 0xec, 0x04, 0x60],
};

/// Returns the program that runs `ward` with the peer's group. For X25519 that is a script in
/// `dir`, which sets a variable that earlier releases ignore.
///
/// # Errors
/// When the script cannot be written.
pub fn program(peer: Peer, ward: &Path, dir: &Path) -> io::Result<PathBuf> {
    if !peer.is_ward() || peer == Peer::WardHybrid {
        return Ok(ward.to_owned());
    }
    let ward = std::path::absolute(ward)?;
    let quoted = ward.to_string_lossy().replace('\'', r"'\''");
    let script = format!("#!/bin/sh\nWARD_CLASSICAL_KEY_EXCHANGE=true exec '{quoted}' \"$@\"\n");
    let path = dir.join("ward");
    std::fs::write(&path, script)?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o700))?;
    Ok(path)
}

/// Captures the handshakes that `connect` causes, and expects one in which the server chose the
/// peer's group. Without CAP_NET_RAW it prints that this is not checked.
///
/// # Errors
/// When no server chose that group.
#[expect(clippy::print_stdout, reason = "the benchmark prints")]
pub fn expect_group<T>(peer: Peer, connect: impl FnOnce() -> T) -> io::Result<()> {
    let Group { name, chosen } = if peer == Peer::WardHybrid {
        HYBRID
    } else {
        X25519
    };
    let Ok(sniffer) = Capture::start(&chosen) else {
        println!("skipped: the group of the key exchange (needs CAP_NET_RAW)");
        return Ok(());
    };
    connect();
    let segments = sniffer.stop();
    if segments.iter().any(|segment| segment.contains_needle) {
        println!("  key exchange on the wire: {name}");
        return Ok(());
    }
    let captured = segments.len();
    Err(io::Error::other(format!(
        "no handshake with {name} among {captured} segments: set the peer's groups"
    )))
}
