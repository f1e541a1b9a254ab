//! What is reported of the TLS of devices and servers.

use std::io::Write;
use std::net::TcpStream;

use collector_api::refusal::RefusalReason;
use gateway_proxy::socket::tls::files::certificates;
use ring::digest::{SHA256, digest};

use super::pki::{Hospital, VERSIONS};
use super::reload::{begin_tls, end_tls};
use super::{is_refused, pass};
use crate::pair::accept;
use crate::site::Site;

#[test]
#[ignore = "ci: real processes"]
fn versions_certificates_and_failed_handshakes_are_reported() {
    let site = Site::new();
    let hospital = Hospital::new();
    let [edge_files, device_files, server_files] =
        ["edge.hospital", "ct.hospital", "pacs.hospital"].map(|name| hospital.issue(name));
    end_tls(&site, &edge_files);
    let client_ca = format!(
        "client_ca = \"{}\"\ncertificates =",
        hospital.ca().display()
    );
    site.edit("edge", "certificates =", &client_ca);
    begin_tls(&site, &hospital.ca());
    let edge = site.report("edge");
    let core = site.report("core");
    let _both = site.start_both();
    let connect = |own| {
        let tcp = TcpStream::connect(site.route).unwrap();
        hospital.device(tcp, "edge.hospital", &VERSIONS[..1], own)
    };
    let mut device = connect(Some(&device_files));
    device.flush().unwrap();
    let mut server = hospital.server(accept(&site.server), &server_files, &VERSIONS, false);
    server.flush().unwrap();
    pass(&mut device, &mut server, b"question");
    assert_eq!(edge.conversation(|_| true).tls, "TLS 1.2");
    assert_eq!(core.conversation(|_| true).tls, "TLS 1.3");
    for (collector, usage, files, subject) in [
        (&edge, "listener", &edge_files, "CN=edge.hospital"),
        (&edge, "device", &device_files, "CN=ct.hospital"),
        (&core, "server", &server_files, "CN=pacs.hospital"),
    ] {
        let seen = collector.until(usage, |reported| {
            reported
                .certificates()
                .find(|it| it.usage == usage)
                .cloned()
        });
        let sha256 = hex::encode(digest(&SHA256, &certificates(&files.chain).unwrap()[0]));
        assert_eq!([&*seen.subject, &seen.sha256], [subject, &sha256]);
        assert!(seen.not_after_ms > sys::clock::wall_ms());
    }
    assert!(is_refused(&mut connect(None)));
    let (device, refused) = edge.refusal(|it| it.is(RefusalReason::DeviceTls));
    assert!(
        device == "mon-1" && refused.detail.contains("certificate"),
        "{refused:?}"
    );
    let mut device = connect(Some(&device_files));
    device.flush().unwrap();
    let mut wrong = hospital.server(accept(&site.server), &edge_files, &VERSIONS, false);
    drop(wrong.flush());
    let (_, refused) = core.refusal(|it| it.is(RefusalReason::UpstreamTls));
    assert!(refused.detail.contains("pacs.hospital"), "{refused:?}");
}
