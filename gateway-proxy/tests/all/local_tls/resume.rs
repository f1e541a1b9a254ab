//! Flows with TLS on both local connections whose tunnel is lost: neither the device nor the server
//! notices, and what a session has sealed once is not sealed again.

use std::io::{Read, Write};
use std::time::Duration;

use super::pki::{Device, Hospital, Server, VERSIONS};
use super::{end_of, pass, send_close_notify};
use crate::pair::{Pair, Setup, TIMEOUT, accept};
use crate::relay::Relay;
use crate::resume::resumable;

/// A device and a server, both in TLS, with a path that can be cut.
fn in_tls(hospital: &Hospital) -> (Relay, Pair) {
    let setup = Setup {
        segment: Some(hospital.segment(&["edge.hospital"])),
        server_tls: Some(hospital.trust("pacs.hospital")),
        ..resumable()
    };
    setup.relayed()
}

fn connect(hospital: &Hospital, pair: &Pair, version: usize) -> (Device, Server) {
    let version = &VERSIONS[version..=version];
    let mut device = hospital.device(pair.device(), "edge.hospital", version, None);
    device.flush().unwrap();
    let own = hospital.issue("pacs.hospital");
    let mut server = hospital.server(accept(&pair.server), &own, version, false);
    server.flush().unwrap();
    (device, server)
}

#[test]
fn a_flow_in_tls_outlives_its_tunnels() {
    let hospital = Hospital::new();
    let (relay, pair) = in_tls(&hospital);
    for version in 0..2 {
        let (mut device, mut server) = connect(&hospital, &pair, version);
        for number in 0..10 {
            pass(&mut device, &mut server, &[number; 2000]);
            pass(&mut server, &mut device, &[number, 1]);
            relay.reset();
        }
        device.write_all(b"last words").unwrap();
        send_close_notify(&mut device);
        assert_eq!(end_of(&mut server), (b"last words".to_vec(), None));
        server.write_all(b"answer").unwrap();
        server.conn.send_close_notify();
        server.flush().unwrap();
        assert_eq!(end_of(&mut device), (b"answer".to_vec(), None));
    }
}

/// The path is lost while the device reads nothing, so that a part of a record is in its kernel and
/// the rest waits at the edge.
///
/// Mutation: a session that seals what comes again over the next tunnel.
#[test]
fn a_late_reader_gets_each_byte_once() {
    let hospital = Hospital::new();
    let (relay, pair) = in_tls(&hospital);
    for version in 0..2 {
        let (mut device, mut server) = connect(&hospital, &pair, version);
        let tcp = server.sock.try_clone().unwrap();
        // An end that cannot write also checks whether there is something to read.
        let wait = |most| {
            tcp.set_write_timeout(Some(most)).unwrap();
            tcp.set_read_timeout(Some(most)).unwrap();
        };
        wait(Duration::from_millis(300));
        let mut number = 0;
        // Until every buffer on the way is full. What the session has sealed by then is sent below.
        while server.write_all(&block(number)).is_ok() {
            number += 1;
        }
        relay.reset();
        wait(TIMEOUT);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                server.conn.send_close_notify();
                server.flush().unwrap();
            });
            let mut received = Vec::new();
            device.read_to_end(&mut received).unwrap();
            for (number, bytes) in received.chunks(BLOCK).enumerate() {
                assert!(block(number)[..bytes.len()] == *bytes, "block {number}");
            }
            assert!(received.len() >= number * BLOCK, "all but the last");
        });
    }
}

fn block(number: usize) -> Vec<u8> {
    let bytes = (0..BLOCK).map(|at| (at % 251) as u8 ^ number as u8);
    bytes.collect()
}

const BLOCK: usize = 100_000;
