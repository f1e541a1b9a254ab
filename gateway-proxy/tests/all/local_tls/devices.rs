//! Devices that speak TLS to the edge, to a server in clear.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use gateway_proxy::limits::TLS_FILES_CHECK_INTERVAL;
use net::tls::server_name;
use rustls::ClientConnection;

use super::pki::{Hospital, VERSIONS, now};
use super::{end_of, is_refused, pass, tls_device_pair};
use crate::pair::{Pair, Setup, TIMEOUT, accept, device_tls, nobody, until};

#[test]
fn every_tls_version_of_a_device_works_in_both_directions() {
    let (hospital, pair) = tls_device_pair();
    for version in VERSIONS {
        let mut device = hospital.device(pair.device(), "edge.hospital", &[version], None);
        device.flush().unwrap();
        let mut server = accept(&pair.server);
        let large: Vec<u8> = (0..3_000_000u32).map(|at| (at % 251) as u8).collect();
        pass(&mut device, &mut server, b"question");
        pass(&mut server, &mut device, b"answer");
        std::thread::scope(|scope| {
            scope.spawn(|| (&server).write_all(&large).unwrap());
            let mut received = vec![0; large.len()];
            device.read_exact(&mut received).unwrap();
            assert!(received == large);
        });
        std::thread::scope(|scope| {
            scope.spawn(|| device.write_all(&large).unwrap());
            let mut received = vec![0; large.len()];
            server.read_exact(&mut received).unwrap();
            assert!(received == large);
        });
        assert_eq!(device.conn.protocol_version(), Some(version.version));
    }
}

/// Mutation: a handshake that forgets the part of a record that has come.
#[test]
fn a_handshake_may_come_in_pieces() {
    let (hospital, pair) = tls_device_pair();
    for version in VERSIONS {
        let mut device = hospital.device(pair.device(), "edge.hospital", &[version], None);
        shake_in_pieces(&mut device.conn, &mut device.sock);
        pass(&mut device, &mut accept(&pair.server), b"question");
    }
}

#[test]
fn a_handshake_of_a_tunnel_may_come_in_pieces() {
    let setup = Setup::default();
    let device = device_tls(&setup.authority.identity("device", "mon-1"));
    let pair = setup.start();
    let mut edge = ClientConnection::new(device, server_name()).unwrap();
    shake_in_pieces(&mut edge, &mut TcpStream::connect(pair.core).unwrap());
}

/// Makes the handshake, each byte of ours in a packet of its own.
fn shake_in_pieces(client: &mut ClientConnection, tcp: &mut TcpStream) {
    tcp.set_nodelay(true).unwrap();
    tcp.set_read_timeout(Some(TIMEOUT)).unwrap();
    loop {
        let mut ours = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut ours).unwrap();
        }
        for byte in ours {
            tcp.write_all(&[byte]).unwrap();
        }
        if !client.is_handshaking() {
            return;
        }
        assert_ne!(client.read_tls(tcp).unwrap(), 0, "refused");
        client.process_new_packets().unwrap();
    }
}

/// Mutation: a resolver that shows everybody the first certificate.
#[test]
fn a_device_gets_the_certificate_that_it_requests() {
    let hospital = Hospital::new();
    let segment = Some(hospital.segment(&["ct.hospital", "mr.hospital"]));
    let setup = Setup {
        segment,
        ..Setup::default()
    };
    let pair = setup.start();
    for version in VERSIONS {
        for name in ["mr.hospital", "ct.hospital"] {
            let mut device = hospital.device(pair.device(), name, &[version], None);
            device.flush().unwrap();
            pass(&mut device, &mut accept(&pair.server), b"question");
        }
    }
    // A device that requests another name gets the first certificate, and decides.
    let mut device = hospital.device(pair.device(), "us.hospital", &VERSIONS, None);
    assert!(device.flush().is_err());
}

/// Mutation: a segment whose `client_ca` is forgotten.
#[test]
fn where_certificates_are_required_no_device_connects_without_one() {
    let hospital = Hospital::new();
    let untrusted = Hospital::new();
    let mut segment = hospital.segment(&["edge.hospital"]);
    segment.client_ca = Some(hospital.ca());
    let setup = Setup {
        segment: Some(segment),
        ..Setup::default()
    };
    let pair = setup.start();
    let [own, foreign] = [&hospital, &untrusted].map(|by| by.issue("ct-1.hospital"));
    let yesterday = now() - Duration::from_secs(24 * 3600);
    let expired = hospital.issue_until("old.hospital", yesterday);
    for version in VERSIONS {
        let device = |own| hospital.device(pair.device(), "edge.hospital", &[version], own);
        for refused in [None, Some(&foreign), Some(&expired)] {
            assert!(is_refused(&mut device(refused)), "{refused:?}");
        }
        let mut device = device(Some(&own));
        device.flush().unwrap();
        pass(&mut device, &mut accept(&pair.server), b"question");
    }
    is_reset(&pair, &super::weak::OLD_HELLO);
}

#[test]
fn clear_text_passes_only_if_configured() {
    let (hospital, pair) = tls_device_pair();
    is_reset(&pair, b"\x0bMSH|^~\\&|");
    let mut segment = hospital.segment(&["edge.hospital"]);
    segment.also_plain = true;
    let setup = Setup {
        segment: Some(segment),
        ..Setup::default()
    };
    let pair = setup.start();
    let mut plain = pair.device();
    plain.write_all(b"\x0bMSH").unwrap();
    let mut server = accept(&pair.server);
    let mut received = [0; 4];
    server.read_exact(&mut received).unwrap();
    assert_eq!(&received, b"\x0bMSH", "not a byte is lost by looking");
    pass(&mut server, &mut plain, b"answer");
    // Mutation: the runtime does not report again what it has reported already.
    let mut unclear = pair.device();
    unclear.write_all(b"\x16").unwrap();
    let mut received = [0];
    accept(&pair.server).read_exact(&mut received).unwrap();
    assert_eq!(&received, b"\x16");
    // Mutation: a device that sends nothing is mistaken for a slow TLS client, and reset.
    let mut silent = pair.device();
    pass(
        &mut accept(&pair.server),
        &mut silent,
        b"the server speaks first",
    );
    let mut device = hospital.device(pair.device(), "edge.hospital", &VERSIONS, None);
    device.flush().unwrap();
    pass(&mut device, &mut accept(&pair.server), b"question");
}

/// Mutation: files that are read once.
#[test]
fn renewed_files_are_applied_and_broken_ones_are_not() {
    let hospital = Hospital::new();
    let setup = Setup {
        segment: Some(hospital.segment(&["edge.hospital"])),
        // Nobody wants to be forwarded.
        upstream: Some(nobody()),
        ..Setup::default()
    };
    let pair = setup.start();
    let shown = || {
        let mut device = hospital.device(pair.device(), "edge.hospital", &VERSIONS, None);
        device.flush().unwrap();
        device.conn.peer_certificates().unwrap()[0].clone()
    };
    let first = shown();
    std::fs::write(hospital.path().join("edge.hospital.pem"), "half of").unwrap();
    until_files_are_due();
    assert_eq!(shown(), first);
    hospital.issue("edge.hospital");
    until_files_are_due();
    assert_ne!(shown(), first);
}

/// Returns when the next connection checks its profile's files.
fn until_files_are_due() {
    let since = sys::clock::monotonic();
    until("files are due", || {
        (since.elapsed() > TLS_FILES_CHECK_INTERVAL).then_some(())
    });
}

/// Nothing of it reaches the server.
pub(super) fn is_reset(pair: &Pair, bytes: &[u8]) {
    let mut device: TcpStream = pair.device();
    device.write_all(bytes).unwrap();
    let (answer, ending) = end_of(&mut device);
    assert_eq!(ending, Some(std::io::ErrorKind::ConnectionReset));
    assert_eq!(answer, b"");
}
