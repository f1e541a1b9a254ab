//! Servers that speak TLS behind the core, to a device in clear.

use std::io::{ErrorKind, Write};
use std::net::Shutdown;
use std::time::Duration;

use gateway_proxy::config::{CertificateFiles, ServerTls, TrustAnchor};

use super::pki::{Hospital, VERSIONS, now};
use super::{end_of, pass};
use crate::pair::{Pair, Setup, accept};

fn before_server(server_tls: ServerTls) -> Pair {
    let setup = Setup {
        server_tls: Some(server_tls),
        ..Setup::default()
    };
    setup.start()
}

#[test]
fn every_tls_version_of_a_server_works_and_its_ending_is_passed_on() {
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    let pair = before_server(hospital.trust("pacs.hospital"));
    for version in VERSIONS {
        let serve = || hospital.server(accept(&pair.server), &own, &[version], false);
        let mut device = pair.device();
        device.write_all(b"question").unwrap();
        let mut server = serve();
        pass(&mut server, &mut device, b"answer");
        device.shutdown(Shutdown::Write).unwrap();
        assert_eq!(end_of(&mut server), (b"question".to_vec(), None));
        server.write_all(b"more").unwrap();
        server.conn.send_close_notify();
        server.flush().unwrap();
        assert_eq!(end_of(&mut device), (b"more".to_vec(), None));
        // A server that is cut is never one that has finished.
        let mut device = pair.device();
        device.write_all(b"question").unwrap();
        let mut server = serve();
        pass(&mut server, &mut device, b"half an answ");
        server.sock.shutdown(Shutdown::Both).unwrap();
        assert_eq!(end_of(&mut device).1, Some(ErrorKind::ConnectionReset));
    }
}

/// Whether a device is served by a server with this certificate.
fn is_served(pair: &Pair, hospital: &Hospital, own: &CertificateFiles) -> bool {
    let mut device = pair.device();
    let mut server = hospital.server(accept(&pair.server), own, &VERSIONS, false);
    if server.flush().is_err() {
        assert_eq!(end_of(&mut device).1, Some(ErrorKind::ConnectionReset));
        return false;
    }
    pass(&mut device, &mut server, b"question");
    true
}

/// Mutation: a name, a date or an authority that is not checked.
#[test]
fn only_the_right_server_is_accepted() {
    let hospital = Hospital::new();
    let untrusted = Hospital::new();
    let pair = before_server(hospital.trust("pacs.hospital"));
    let expired = now() - Duration::from_secs(60);
    for wrong in [
        untrusted.issue("pacs.hospital"),
        hospital.issue("other.hospital"),
        hospital.issue_until("pacs.hospital", expired),
    ] {
        assert!(!is_served(&pair, &hospital, &wrong), "{wrong:?}");
    }
    assert!(is_served(
        &pair,
        &hospital,
        &hospital.issue("pacs.hospital")
    ));
}

#[test]
fn a_pinned_certificate_is_the_only_one() {
    let hospital = Hospital::new();
    let untrusted = Hospital::new();
    let own = untrusted.issue_until("whatever", now() - Duration::from_secs(60));
    let tls = ServerTls {
        trust: TrustAnchor::Certificate(own.chain.clone()),
        ..hospital.trust("pacs.hospital")
    };
    let pair = before_server(tls);
    assert!(is_served(&pair, &hospital, &own));
    for wrong in [hospital.issue("pacs.hospital"), untrusted.issue("another")] {
        assert!(!is_served(&pair, &hospital, &wrong), "{wrong:?}");
    }
}

#[test]
fn a_server_that_requests_a_certificate_gets_the_gateway_s() {
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    for certificate in [None, Some(hospital.issue("ward.hospital"))] {
        let is_known = certificate.is_some();
        let pair = before_server(ServerTls {
            certificate,
            ..hospital.trust("pacs.hospital")
        });
        let mut device = pair.device();
        device.write_all(b"question").unwrap();
        let mut server = hospital.server(accept(&pair.server), &own, &VERSIONS, true);
        assert_eq!(server.flush().is_ok(), is_known);
        if is_known {
            pass(&mut server, &mut device, b"answer");
        }
    }
}

#[test]
fn a_server_must_use_tls_1_3_if_configured() {
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    let pair = before_server(ServerTls {
        only_tls13: true,
        ..hospital.trust("pacs.hospital")
    });
    let _device = pair.device();
    let mut server = hospital.server(accept(&pair.server), &own, &VERSIONS[..1], false);
    assert!(server.flush().is_err());
}
