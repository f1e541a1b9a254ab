//! TLS that is too old to end at the edge: it reaches a server that ends it, byte for byte, and is
//! treated as opaque on the way.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex};

use archive::tap::{FlowInfo, FlowTaps, NullTap, TapFactory};
use common::ids::FlowId;
use gateway_proxy::config::file::LegacyTls;
use protocols::protocol::Protocol;

use super::devices::is_reset;
use super::pass;
use super::pki::{Hospital, VERSIONS};
use crate::pair::{Setup, accept, until};

/// TLS 1.0 with two suites, as short as a hello can be.
pub(super) const OLD_HELLO: [u8; 52] = {
    let mut hello = [7; 52];
    let head = [22, 3, 1, 0, 47, 1, 0, 0, 43, 3, 1];
    let tail = [0, 0, 4, 0, 0x2f, 0, 0x0a, 1, 0];
    let mut at = 0;
    while at < head.len() {
        hello[at] = head[at];
        at += 1;
    }
    let mut at = 0;
    while at < tail.len() {
        hello[43 + at] = tail[at];
        at += 1;
    }
    hello
};

/// The protocols that the core's archive receives.
#[derive(Default)]
struct SeenProtocols(Mutex<Vec<Protocol>>);

impl TapFactory for SeenProtocols {
    fn flow_opened(&self, flow: &FlowInfo) -> FlowTaps {
        self.0.lock().unwrap().push(flow.protocol);
        NullTap.flow_opened(flow)
    }

    fn flow_closed(&self, _flow: FlowId, _complete: bool) {}
}

/// Mutation: a core that puts its own TLS around the device's.
#[test]
fn old_tls_reaches_the_server_unchanged_and_is_archived_as_opaque() {
    let hospital = Hospital::new();
    let protocols = Arc::new(SeenProtocols::default());
    let setup = Setup {
        protocol: "dicom",
        segment: Some(hospital.segment(&["edge.hospital"])),
        server_tls: Some(hospital.trust("pacs.hospital")),
        capture: Arc::clone(&protocols) as Arc<dyn TapFactory>,
        ..Setup::default()
    };
    let pair = setup.start();
    let mut device = pair.device();
    device.write_all(&OLD_HELLO).unwrap();
    let mut server = accept(&pair.server);
    let mut received = [0; 52];
    server.read_exact(&mut received).unwrap();
    assert_eq!(received, OLD_HELLO);
    pass(&mut server, &mut device, b"a server's hello");
    until("the archive was told", || {
        let protocols = protocols.0.lock().unwrap();
        (*protocols == [Protocol::Tls]).then_some(())
    });
    // A newer device of the same kind ends here, and its server's TLS is the core's.
    let mut device = hospital.device(pair.device(), "edge.hospital", &VERSIONS, None);
    device.flush().unwrap();
    let own = hospital.issue("pacs.hospital");
    let mut server = hospital.server(accept(&pair.server), &own, &VERSIONS, false);
    server.flush().unwrap();
    pass(&mut device, &mut server, b"question");
    assert_eq!(
        *protocols.0.lock().unwrap(),
        [Protocol::Tls, Protocol::Dicom]
    );
}

/// TLS 1.2 with recommended suites for certificates of RSA alone, and an old suite next to them:
/// the profile's are of ECDSA. Windows 7 and 8.1 offer the same the other way round.
fn hello_for_others() -> Vec<u8> {
    let extensions: [&[u8]; 2] = [
        // Curves: P-256. Signatures: RSA and ECDSA, each with SHA-256.
        &[0, 10, 0, 4, 0, 2, 0, 23],
        &[0, 13, 0, 6, 0, 4, 4, 1, 4, 3],
    ];
    let extensions = extensions.concat();
    let mut body = vec![3, 3];
    body.extend([7; 32]);
    body.extend([
        0,
        0,
        4,
        0xc0,
        0x2f,
        0,
        0x2f,
        1,
        0,
        0,
        extensions.len() as u8,
    ]);
    body.extend(extensions);
    let message = [&[1, 0, 0, body.len() as u8][..], &body].concat();
    [&[22, 3, 1, 0, message.len() as u8][..], &message].concat()
}

/// Mutation: a hello that is classified as modern by its suites, whatever certificate they are for.
#[test]
fn a_device_that_wants_another_kind_of_certificate_reaches_its_server() {
    let hospital = Hospital::new();
    let setup = Setup {
        segment: Some(hospital.segment(&["edge.hospital"])),
        server_tls: Some(hospital.trust("pacs.hospital")),
        ..Setup::default()
    };
    let pair = setup.start();
    let mut device = pair.device();
    let hello = hello_for_others();
    device.write_all(&hello).unwrap();
    let mut server = accept(&pair.server);
    let mut received = vec![0; hello.len()];
    server.read_exact(&mut received).unwrap();
    assert_eq!(received, hello);
    pass(&mut server, &mut device, b"a server's hello");
}

/// Mutation: a core that gives a hello to a server in clear.
#[test]
fn a_server_without_tls_gets_no_old_tls() {
    let (_hospital, pair) = super::tls_device_pair();
    is_reset(&pair, &OLD_HELLO);
}

/// Mutation: a device that goes around the question for its certificate by speaking older TLS.
#[test]
fn a_profile_may_refuse_old_tls_and_one_that_requires_certificates_does() {
    let hospital = Hospital::new();
    let mut refusing = hospital.segment(&["edge.hospital"]);
    refusing.weak = LegacyTls::Refuse;
    let mut mutual_tls = hospital.segment(&["edge.hospital"]);
    mutual_tls.client_ca = Some(hospital.ca());
    for segment in [refusing, mutual_tls] {
        let setup = Setup {
            segment: Some(segment),
            server_tls: Some(hospital.trust("pacs.hospital")),
            ..Setup::default()
        };
        is_reset(&setup.start(), &OLD_HELLO);
    }
}
