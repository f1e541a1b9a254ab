//! TLS of local connections: devices that speak it to the edge, servers that want it of the core,
//! and what becomes of an ending, a wrong certificate, and TLS that is too old.

mod devices;
mod endings;
pub(crate) mod peers;
mod pki;
mod reload;
mod reports;
mod resume;
mod rules;
mod servers;
mod weak;

use std::io::{ErrorKind, Read, Write};

use pki::{Device, Hospital};

use crate::pair::{Pair, Setup};

/// A pair whose device speaks TLS to a server in clear, and that device's authority.
fn tls_device_pair() -> (Hospital, Pair) {
    let hospital = Hospital::new();
    let segment = Some(hospital.segment(&["edge.hospital"]));
    let setup = Setup {
        segment,
        ..Setup::default()
    };
    (hospital, setup.start())
}

/// Sends bytes one way and reads them at the other end, whatever is around them.
fn pass(from: &mut impl Write, to: &mut impl Read, bytes: &[u8]) {
    from.write_all(bytes).unwrap();
    from.flush().unwrap();
    let mut received = vec![0; bytes.len()];
    to.read_exact(&mut received).unwrap();
    assert!(received == bytes, "{} bytes changed", bytes.len());
}

/// Sends close_notify, and continues to read.
fn send_close_notify(device: &mut Device) {
    device.conn.send_close_notify();
    device.flush().unwrap();
}

/// What a reader finds at the end of a connection: `None` for a clean one.
fn end_of(reader: &mut impl Read) -> (Vec<u8>, Option<ErrorKind>) {
    let mut bytes = Vec::new();
    let ending = reader.read_to_end(&mut bytes);
    (bytes, ending.err().map(|error| error.kind()))
}

/// Whether a handshake is refused: by the peer, or by a reset.
fn is_refused(device: &mut Device) -> bool {
    let written = device.write_all(b"question").and_then(|()| device.flush());
    written.is_err() || end_of(device).1.is_some()
}
