//! TLS that devices and servers begin to speak while the gateways run.

use std::io::Write;
use std::net::TcpStream;
use std::path::Path;

use gateway_proxy::admin::Request;
use gateway_proxy::config::CertificateFiles;
use gateway_proxy::flow::FlowState;

use super::pass;
use super::pki::{Device, Hospital, VERSIONS};
use crate::pair::accept;
use crate::site::Site;

/// Has the edge end the device's TLS with this certificate.
pub(super) fn end_tls(site: &Site, own: &CertificateFiles) {
    let chain = own.chain.display();
    let key = own.key.display();
    let files = format!("{{ chain = \"{chain}\", key = \"{key}\" }}");
    let segment = format!("tls = \"imaging\"\n[tls.imaging]\ncertificates = [{files}]\n");
    let route = site.route_at(site.route, &segment);
    site.write("edge", "edge", site.edge_ops, &route);
}

/// Has the core begin TLS with a server that this authority knows.
pub(super) fn begin_tls(site: &Site, ca: &Path) {
    let ca = ca.display();
    let tls = format!("[service.tls]\nca = \"{ca}\"\nserver_name = \"pacs.hospital\"\n");
    site.serve_at(site.server.local_addr().unwrap(), &tls);
}

pub(super) fn connect(site: &Site, hospital: &Hospital) -> Device {
    let tcp = TcpStream::connect(site.route).unwrap();
    let mut device = hospital.device(tcp, "edge.hospital", &VERSIONS, None);
    device.flush().unwrap();
    device
}

/// The TLS of a gateway's own local connections.
fn shown(site: &Site, gateway: &str) -> Vec<Option<String>> {
    let flows: Vec<FlowState> = site.order(gateway, &Request::Flows);
    let mut shown: Vec<_> = flows.into_iter().map(|flow| flow.local_tls).collect();
    shown.sort();
    shown
}

/// Mutations: a TLS profile, or the verification of a server, that stays as before.
#[test]
#[ignore = "ci: real processes"]
fn new_connections_after_a_reload_use_tls_and_existing_ones_continue() {
    let site = Site::new();
    let hospital = Hospital::new();
    let _both = site.start_both();
    let (mut in_clear, mut its_server) = site.connect();
    pass(&mut in_clear, &mut its_server, b"before");
    end_tls(&site, &hospital.issue("edge.hospital"));
    let changes = site.reload("edge");
    let route = "~ route mon-1 → lab: tls not set → imaging";
    assert_eq!(changes, [route, "+ tls: not set → set"]);
    let mut device = connect(&site, &hospital);
    let mut server = accept(&site.server);
    pass(&mut device, &mut server, b"question");
    begin_tls(&site, &hospital.ca());
    let changes = site.reload("core");
    assert_eq!(changes, ["~ service lab: tls not set → set"]);
    let mut both = connect(&site, &hospital);
    let own = hospital.issue("pacs.hospital");
    let mut verified = hospital.server(accept(&site.server), &own, &VERSIONS, false);
    verified.flush().unwrap();
    pass(&mut both, &mut verified, b"question");
    pass(&mut server, &mut device, b"answer");
    pass(&mut its_server, &mut in_clear, b"as ever");
    let tls = || Some("1.3".to_owned());
    assert_eq!(shown(&site, "edge"), [None, tls(), tls()]);
    assert_eq!(shown(&site, "core"), [None, None, tls()]);
}

/// Mutation: a reload that reads the files of a segment which stays as it is.
#[test]
#[ignore = "ci: real processes"]
fn a_reload_does_not_touch_certificates_in_use() {
    let site = Site::new();
    let hospital = Hospital::new();
    let own = hospital.issue("edge.hospital");
    end_tls(&site, &own);
    let _both = site.start_both();
    connect(&site, &hospital);
    // Somebody is about to renew it.
    std::fs::write(&own.chain, "half of").unwrap();
    let from = "tls = \"imaging\"\nfrom = [\"127.0.0.1\"]";
    site.edit("edge", "tls = \"imaging\"", from);
    site.reload("edge");
    connect(&site, &hospital);
}

/// Mutation: files that are read when the first device comes.
#[test]
#[ignore = "ci: real processes"]
fn files_that_cannot_be_used_change_nothing() {
    let site = Site::new();
    let _both = site.start_both();
    let nowhere = Path::new("/nonexistent/tls.pem");
    end_tls(
        &site,
        &CertificateFiles {
            chain: nowhere.to_owned(),
            key: nowhere.to_owned(),
        },
    );
    begin_tls(&site, nowhere);
    for gateway in ["edge", "core"] {
        let (why, sentence) = site.refusal(gateway, &site.reloading(gateway));
        assert_eq!(why, "INVALID_ARGUMENT", "{sentence}");
        assert!(sentence.contains("/nonexistent/tls.pem"), "{sentence}");
        let (mut device, mut server) = site.connect();
        pass(&mut device, &mut server, b"as before");
    }
}
