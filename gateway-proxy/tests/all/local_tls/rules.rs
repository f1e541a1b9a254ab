//! Devices in TLS on routes with rules: these hold for what is inside.

use std::io::{Read, Write};

use super::pki::{Hospital, VERSIONS};
use super::weak::OLD_HELLO;
use crate::enforce::{RESULTS, message, until_reset, with_rules};
use crate::hold::listen;
use crate::pair::{Setup, accept, nobody, outlast_refusal, pass, reset_when_dropped};
use crate::resume::is_reset;

#[test]
fn rules_hold_inside_a_device_s_tls() {
    let hospital = Hospital::new();
    let pair = Setup {
        segment: Some(hospital.segment(&["edge.hospital"])),
        ..with_rules("http", r#"http = ["GET /fhir/*"]"#)
    }
    .start();
    for version in VERSIONS {
        let mut device = hospital.device(pair.device(), "edge.hospital", &[version], None);
        device.write_all(b"GET /fhir/a HTTP/1.1\r\n\r\n").unwrap();
        let mut server = accept(&pair.server);
        let mut received = [0; 24];
        server.read_exact(&mut received).unwrap();
        let answer = b"HTTP/1.1 204 No Content\r\n\r\n";
        server.write_all(answer).unwrap();
        let mut answered = vec![0; answer.len()];
        device.read_exact(&mut answered).unwrap();
        device
            .write_all(b"DELETE /fhir/a HTTP/1.1\r\n\r\n")
            .unwrap();
        let mut refused = String::new();
        device.read_to_string(&mut refused).unwrap();
        assert!(refused.starts_with("HTTP/1.1 403 "), "{refused}");
        assert_eq!(until_reset(&mut server), b"");
    }
}

/// Its content cannot be checked.
// Mutation: it is forwarded as elsewhere.
#[test]
fn tls_that_is_too_old_to_end_is_refused_where_there_are_rules() {
    let hospital = Hospital::new();
    let setup = |allow| Setup {
        segment: Some(hospital.segment(&["edge.hospital"])),
        server_tls: Some(hospital.trust("pacs.hospital")),
        protocol: "hl7",
        allow,
        ..Setup::default()
    };
    let pair = setup(None).start();
    let mut device = pair.device();
    device.write_all(&OLD_HELLO).unwrap();
    pass(&mut accept(&pair.server), &mut device, b"a server's hello");
    let pair = setup(Some(RESULTS)).start();
    let mut device = pair.device();
    device.write_all(&OLD_HELLO).unwrap();
    is_reset(&mut device);
}

/// It is decrypted to count it, and the rules read nothing of it before a core has taken the flow.
// Mutation: only what the rules have allowed counts as unread.
#[test]
fn what_a_device_sent_before_its_reset_waits_for_its_server() {
    let hospital = Hospital::new();
    let upstream = nobody();
    let pair = Setup {
        upstream: Some(upstream),
        plain: true,
        segment: Some(hospital.segment(&["edge.hospital"])),
        ..with_rules("hl7", RESULTS)
    }
    .start();
    // In TLS 1.2 the edge has nothing more to say when the device has shaken hands.
    let mut device = hospital.device(pair.device(), "edge.hospital", &VERSIONS[..1], None);
    device.write_all(&message("ORU^R01")).unwrap();
    device.flush().unwrap();
    reset_when_dropped(&device.sock);
    drop(device);
    outlast_refusal();
    let server = listen(upstream);
    assert_eq!(until_reset(&mut accept(&server)), message("ORU^R01"));
}
