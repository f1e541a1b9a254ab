//! Routes with rules: what is not allowed never reaches the server, and the device gets the error
//! message of its protocol. In TLS: `local_tls/rules.rs`.

mod peers;

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};

use crate::pair::{Setup, pass};
use crate::resume::{is_reset, resumable};
use crate::site::Site;

/// A pair whose device keeps to these rules.
pub(crate) fn with_rules(protocol: &'static str, allow: &'static str) -> Setup {
    Setup {
        protocol,
        allow: Some(allow),
        ..resumable()
    }
}

/// An HL7 message of this kind.
pub(crate) fn message(kind: &str) -> Vec<u8> {
    format!("\x0bMSH|^~\\&|MON|ICU|LAB|HOSP|||{kind}|1|P|2.5\rPID|||4711\r\x1c\r").into()
}

/// What the server gets until its connection is reset.
pub(crate) fn until_reset(server: &mut TcpStream) -> Vec<u8> {
    let mut received = Vec::new();
    let error = server.read_to_end(&mut received).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    received
}

pub(crate) const RESULTS: &str = r#"hl7 = ["ORU^R01"]"#;

// Mutation: what is refused goes into the tunnel, and the flow ends behind it.
#[test]
fn a_forbidden_message_never_reaches_the_server() {
    let pair = with_rules("hl7", RESULTS).start();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, &message("ORU^R01"));
    pass(&mut server, &mut device, &message("ACK"));
    device.write_all(&message("ADT^A08")).unwrap();
    // HL7 has no such message, and an answer would be the application's.
    is_reset(&mut device);
    assert_eq!(until_reset(&mut server), b"");
}

#[test]
fn no_byte_of_an_undecided_message_reaches_the_server() {
    let pair = with_rules("hl7", RESULTS).start();
    let (mut device, mut server) = pair.connect();
    let refused = message("ADT^A08");
    let (head, rest) = refused.split_at(40);
    pass(&mut device, &mut server, &message("ORU^R01"));
    device.write_all(head).unwrap();
    // An answer passes meanwhile.
    pass(&mut server, &mut device, &message("ACK"));
    device.write_all(rest).unwrap();
    assert_eq!(until_reset(&mut server), b"");
}

/// Offsets count what has passed, and what is held waits at the edge.
// Mutation: what was held when the tunnel was lost is lost with it.
#[test]
#[ignore = "ci: slow"]
fn a_flow_with_rules_outlives_its_tunnels() {
    let (relay, pair) = with_rules("hl7", RESULTS).relayed();
    let (mut device, mut server) = pair.connect();
    let allowed = message("ORU^R01");
    pass(&mut device, &mut server, &allowed);
    for _ in 0..10 {
        device.write_all(&allowed[..20]).unwrap();
        relay.reset();
        device.write_all(&allowed[20..]).unwrap();
        let mut received = vec![0; allowed.len()];
        server.read_exact(&mut received).unwrap();
        assert_eq!(received, allowed);
        pass(&mut server, &mut device, b"\x0b\x06\x1c\r");
    }
    relay.reset();
    device.write_all(&message("ADT^A08")).unwrap();
    is_reset(&mut device);
    assert_eq!(until_reset(&mut server), b"");
}

/// A large message passes while it comes, at no more than the limit in memory.
#[test]
fn a_large_message_streams() {
    let pair = with_rules("hl7", RESULTS).start();
    let (mut device, mut server) = pair.connect();
    let report = [&message("ORU^R01")[..50], &vec![b'x'; 8 << 20], b"\r\x1c\r"].concat();
    std::thread::scope(|scope| {
        scope.spawn(|| device.write_all(&report).unwrap());
        let mut received = vec![0; report.len()];
        server.read_exact(&mut received).unwrap();
        assert!(received == report);
    });
}

#[test]
fn in_audit_mode_bytes_and_endings_are_those_of_a_route_without_rules() {
    let audited = Setup {
        audit: Some(routes::RulesDigest::of(&Default::default())),
        ..with_rules("hl7", RESULTS)
    };
    let pair = audited.start();
    let forbidden = message("ADT^A08");
    let malformed = [&b"text"[..], &forbidden[..]].concat();
    for bytes in [&forbidden[..], &forbidden[..20], &malformed[..]] {
        let (mut device, mut server) = pair.connect();
        for piece in bytes.chunks(7) {
            pass(&mut device, &mut server, piece);
        }
        device.shutdown(Shutdown::Write).unwrap();
        assert_eq!(server.read(&mut [0]).unwrap(), 0);
        pass(&mut server, &mut device, &message("ACK"));
        drop(server);
        assert_eq!(device.read(&mut [0]).unwrap(), 0);

        let (mut device, mut server) = pair.connect();
        pass(&mut device, &mut server, bytes);
        let socket = socket2::SockRef::from(&device);
        socket.set_linger(Some(std::time::Duration::ZERO)).unwrap();
        drop(device);
        assert_eq!(until_reset(&mut server), b"");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_reload_changes_the_mode_of_new_connections_only() {
    let site = Site::new();
    let rules = format!("allow_mode = 'audit'\nallow = {{ {RESULTS} }}\n");
    site.write(
        "edge",
        "edge",
        site.edge_ops,
        &site.route_at(site.route, &rules),
    );
    for gateway in ["edge", "core"] {
        site.edit(gateway, "\"tcp\"", "\"hl7\"");
    }
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, &message("ADT^A08"));
    site.edit("edge", "'audit'", "'enforce'");
    let change = "~ route mon-1 → lab: allow_mode audit → enforce";
    assert_eq!(site.reload("edge"), [change]);
    let (mut new_device, mut new_server) = site.connect();
    new_device.write_all(&message("ADT^A08")).unwrap();
    assert_eq!(until_reset(&mut new_server), b"");
    pass(&mut device, &mut server, &message("ADT^A08"));
}
