//! Every ending of a device in TLS, as its server sees it, and the other way round (promise P4).

use std::io::{ErrorKind, Read, Write};
use std::net::Shutdown;

use super::pki::{Device, VERSIONS};
use super::reload::{connect, end_tls};
use super::{Hospital, end_of, pass, send_close_notify, tls_device_pair};
use crate::pair::{Pair, Setup, accept, nobody, outlast_refusal, reset, reset_when_dropped, until};
use crate::site::{Site, get};

fn device(hospital: &Hospital, pair: &Pair, version: usize) -> Device {
    let version = &VERSIONS[version..=version];
    let mut device = hospital.device(pair.device(), "edge.hospital", version, None);
    device.flush().unwrap();
    device
}

#[test]
fn close_notify_is_an_end_and_leaves_the_other_direction_open() {
    let (hospital, pair) = tls_device_pair();
    for version in 0..2 {
        let mut device = device(&hospital, &pair, version);
        let mut server = accept(&pair.server);
        device.write_all(b"last words").unwrap();
        send_close_notify(&mut device);
        assert_eq!(end_of(&mut server), (b"last words".to_vec(), None));
        server.write_all(b"answer").unwrap();
        drop(server);
        assert_eq!(end_of(&mut device), (b"answer".to_vec(), None));
        // And the server first.
        let mut device = self::device(&hospital, &pair, version);
        let mut server = accept(&pair.server);
        server.write_all(b"banner").unwrap();
        server.shutdown(Shutdown::Write).unwrap();
        assert_eq!(end_of(&mut device), (b"banner".to_vec(), None));
        device.write_all(b"afterwards").unwrap();
        send_close_notify(&mut device);
        assert_eq!(end_of(&mut server), (b"afterwards".to_vec(), None));
    }
}

/// Mutation: a FIN that is mistaken for the end, as in clear.
#[test]
fn a_truncated_stream_is_never_a_clean_end() {
    let (hospital, pair) = tls_device_pair();
    for version in 0..2 {
        let mut device = device(&hospital, &pair, version);
        let mut server = accept(&pair.server);
        pass(&mut device, &mut server, b"half a message");
        device.sock.shutdown(Shutdown::Write).unwrap();
        assert_eq!(end_of(&mut server).1, Some(ErrorKind::ConnectionReset));
        assert_eq!(end_of(&mut device).1, Some(ErrorKind::ConnectionReset));
    }
}

#[test]
fn a_reset_is_a_reset_on_either_side() {
    let (hospital, pair) = tls_device_pair();
    for version in 0..2 {
        let mut device = device(&hospital, &pair, version);
        let mut server = accept(&pair.server);
        pass(&mut device, &mut server, b"question");
        reset_when_dropped(&device.sock);
        drop(device);
        assert_eq!(end_of(&mut server).1, Some(ErrorKind::ConnectionReset));
        let mut device = self::device(&hospital, &pair, version);
        let mut server = accept(&pair.server);
        pass(&mut server, &mut device, b"answer");
        reset(server);
        assert_eq!(end_of(&mut device).1, Some(ErrorKind::ConnectionReset));
    }
}

/// A device that has sent close_notify may have left before ours arrives: its kernel then answers
/// with a reset, which loses nothing.
///
/// Mutation: a local connection's error that counts although both ends are done.
#[test]
fn an_end_that_has_finished_may_close_without_waiting() {
    let hospital = Hospital::new();
    let segment = Some(hospital.segment(&["edge.hospital"]));
    let setup = Setup {
        segment,
        ..Setup::default()
    };
    let (relay, pair) = setup.relayed();
    for round in 0..20 {
        let mut device = device(&hospital, &pair, round % 2);
        let mut server = accept(&pair.server);
        pass(&mut device, &mut server, b"question");
        send_close_notify(&mut device);
        drop(device);
        assert_eq!(server.read(&mut [0]).unwrap(), 0);
        server.shutdown(Shutdown::Write).unwrap();
        // Nothing but the end comes; a reset would be seen here.
        assert_eq!(server.take_error().unwrap().map(|error| error.kind()), None);
    }
    assert!(
        relay.connections() < 10,
        "tunnels were lost: {}",
        relay.connections()
    );
}

/// Python and .NET end their TLS so. What they sent before is complete, and the end is not clean; a
/// slow reader loses nothing either.
///
/// Mutation: a reset that does not wait for what is still queued.
#[test]
fn every_byte_before_an_end_without_close_notify_arrives() {
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    let sent: Vec<u8> = (0..400_000_u32).map(|at| at as u8).collect();
    for replay_kib in [0, 1024] {
        let pair = Setup {
            replay_kib,
            segment: Some(hospital.segment(&["edge.hospital"])),
            server_tls: Some(hospital.trust("pacs.hospital")),
            ..Setup::default()
        }
        .start();
        for from_device in [true, false] {
            let mut device = device(&hospital, &pair, 1);
            let mut server = hospital.server(accept(&pair.server), &own, &VERSIONS, false);
            pass(&mut device, &mut server, b"question");
            pass(&mut server, &mut device, b"answer");
            let (arrived, end) = if from_device {
                send_and_cut(device, server, &sent)
            } else {
                send_and_cut(server, device, &sent)
            };
            assert!(
                arrived == sent,
                "{} of {} bytes, replay_kib = {replay_kib}, from_device = {from_device}",
                arrived.len(),
                sent.len()
            );
            assert_eq!(end, Some(ErrorKind::ConnectionReset));
        }
    }
}

/// One end sends and closes its connection without close_notify; the other reads only then.
fn send_and_cut(
    mut from: impl Write + Send,
    mut to: impl Read,
    sent: &[u8],
) -> (Vec<u8>, Option<ErrorKind>) {
    from.write_all(sent).unwrap();
    from.flush().unwrap();
    drop(from);
    end_of(&mut to)
}

/// While there is no core, a message waits at the edge and the end of a handshake does not.
///
/// Mutation: what belongs to TLS alone counts as left behind.
#[test]
fn an_empty_tls_session_leaves_nothing_to_deliver() {
    let hospital = Hospital::new();
    let pair = Setup {
        protocol: "hl7",
        segment: Some(hospital.segment(&["edge.hospital"])),
        dialled: Some(nobody()),
        ..Setup::default()
    }
    .start();
    for version in 0..2 {
        let mut silent = device(&hospital, &pair, version);
        send_close_notify(&mut silent);
        drop(silent);
        until("the flow is over", || {
            (pair.edge_devices.live_flows() == 0).then_some(())
        });
    }
    let mut device = device(&hospital, &pair, 1);
    device.write_all(b"a message").unwrap();
    send_close_notify(&mut device);
    drop(device);
    outlast_refusal();
    assert_eq!(pair.edge_devices.live_flows(), 1, "it waits");
}

/// Mutation: the edge reports an end to the core that the core has reported to it.
#[test]
#[ignore = "ci: real processes"]
fn an_end_without_close_notify_is_reported_once() {
    let site = Site::new();
    let hospital = Hospital::new();
    end_tls(&site, &hospital.issue("edge.hospital"));
    let _both = site.start_both();
    for _ in 0..5 {
        let mut device = connect(&site, &hospital);
        let mut server = accept(&site.server);
        pass(&mut device, &mut server, b"question");
        drop(device);
        assert_eq!(end_of(&mut server).1, Some(ErrorKind::ConnectionReset));
    }
    let page = get(site.core_ops, "/metrics").unwrap();
    assert!(!page.contains("FLOW_UNKNOWN"), "{page}");
}
