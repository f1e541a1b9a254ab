//! Several devices at one address of the edge, each known by its own.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpListener;

use gateway_proxy::admission::{ContainmentState, SavedState, SavedStateFile};
use gateway_proxy::config::file::ProxyVersion;

use crate::origin::{connect_from, header, is_reset, receives_nothing};
use crate::pair::{accept, pass, until};
use crate::site::{HOUR, Site, get};

pub(crate) const DEVICES: [(&str, &str); 2] = [("mon-1", "127.0.0.1"), ("mon-2", "127.0.0.2")];

/// A site where mon-1 and mon-2 connect to the same address, and each has a server of its own.
/// `more` is in both routes; `allowed_sources` are the addresses that the core accepts for devices.
pub(crate) fn shared(servers: &[TcpListener; 2], more: &str, allowed_sources: &str) -> Site {
    let site = Site::new();
    site.enrol("mon-2");
    let route = site.route;
    let tunnel = site.tunnel;
    let mut routes = String::new();
    let mut services = format!("[tunnel]\nlisten = \"{tunnel}\"\n");
    for ((device, address), server) in DEVICES.iter().zip(servers) {
        routes += &format!(
            "[[route]]\ndevice = \"{device}\"\nprotocol = \"tcp\"\nlisten = \"{route}\"\n\
             from = [\"{address}\"]\ncore = \"{tunnel}\"\ncore_id = \"core\"\n\
             service = \"of-{device}\"\n{more}"
        );
        services += &format!(
            "[[service]]\nname = \"of-{device}\"\nprotocol = \"tcp\"\nupstream = \"{}\"\n\
             devices = [\"{device}\"]\nfrom = [\"{allowed_sources}\"]\n",
            server.local_addr().unwrap()
        );
    }
    site.write("edge", "edge", site.edge_ops, &routes);
    site.write("core", "core", site.core_ops, &services);
    for gateway in ["edge", "core"] {
        let containment = ContainmentState {
            allowance: HOUR,
            ..ContainmentState::default()
        };
        let containments =
            DEVICES.map(|(device, _)| (device.parse().unwrap(), containment.clone()));
        let saved = SavedState {
            until: Some(sys::clock::boottime()),
            containments: containments.into(),
            ..SavedState::default()
        };
        SavedStateFile::new(&site.dir.path().join(gateway))
            .save(&saved)
            .unwrap();
    }
    site
}

pub(crate) fn servers() -> [TcpListener; 2] {
    [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
}

/// Mutation: only single addresses are looked up.
#[test]
#[ignore = "ci: real processes"]
fn a_device_is_found_by_its_network_beside_one_with_a_single_address() {
    let servers = servers();
    let site = shared(&servers, "", "127.0.0.0/8");
    site.edit(
        "edge",
        "from = [\"127.0.0.2\"]",
        "from = [\"127.0.1.0/24\"]",
    );
    let _both = site.start_both();
    for (address, server) in ["127.0.0.1", "127.0.1.7"].into_iter().zip(&servers) {
        let mut connection = connect_from(address, site.route);
        pass(&mut connection, &mut accept(server), address.as_bytes());
    }
}

/// Mutation: the first route for everybody.
#[test]
#[ignore = "ci: real processes"]
fn each_device_reaches_its_own_server_and_an_unknown_one_none() {
    let servers = servers();
    let site = shared(&servers, "", "127.0.0.0/8");
    let _both = site.start_both();
    for ((device, address), server) in DEVICES.iter().zip(&servers) {
        let mut connection = connect_from(address, site.route);
        pass(&mut connection, &mut accept(server), device.as_bytes());
    }
    let mut third = connect_from("127.0.0.3", site.route);
    let refused = third.read(&mut [0]).unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::ConnectionReset);
    until("it is counted", || {
        let page = get(site.edge_ops, "/metrics")?;
        let counted = "ward_flows_refused_total{reason=\"SOURCE_DENIED\"} 1";
        page.contains(counted).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn devices_behind_one_proxy_are_distinguished_by_their_addresses() {
    let servers = servers();
    let site = shared(&servers, "accept_proxy = [\"127.0.0.9\"]\n", "127.0.0.0/8");
    let _both = site.start_both();
    for ((device, address), server) in DEVICES.iter().zip(&servers) {
        let mut proxy = connect_from("127.0.0.9", site.route);
        let source = format!("{address}:50000").parse().unwrap();
        let proxy_header = header(ProxyVersion::V2, source, site.route);
        proxy.write_all(&proxy_header).unwrap();
        pass(&mut proxy, &mut accept(server), device.as_bytes());
    }
}

/// Mutation: `Services::find` that does not check the source.
#[test]
#[ignore = "ci: real processes"]
fn a_core_refuses_an_address_that_its_service_does_not_name() {
    let servers = servers();
    let site = shared(&servers, "", "127.0.0.2");
    let _both = site.start_both();
    // The edge lets both through; the core accepts the address for mon-2 only.
    is_reset(&mut connect_from("127.0.0.1", site.route));
    receives_nothing(&servers[0]);
    let mut device = connect_from("127.0.0.2", site.route);
    pass(&mut device, &mut accept(&servers[1]), b"question");
    let page = get(site.core_ops, "/metrics").unwrap();
    let counted = "ward_flows_refused_total{reason=\"SOURCE_DENIED\"} 1";
    assert!(page.contains(counted), "{page}");
}
