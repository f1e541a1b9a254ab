//! Routes and services of the cluster, as gateways find them saved: they are served without a KMS,
//! within the bounds, and through reloads and upgrades.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};

use gateway_proxy::admin::{Request, RoutesState, Status};
use gateway_proxy::config::{Entries, RouteEntry, SavedRoutes};
use routes::{Route, Service};

use crate::pair::{is_closed, pass, until};
use crate::site::{Gateway, Site, get, start};
use crate::upgrade::Successor;

const ONE_MACHINE: &[&str] = &["--one-machine"];

/// A site whose route and service are the cluster's. The core believes that mon-1 has the address
/// `from`, and reaches its server by `host`.
fn site(from: &str, host: &str) -> Site {
    let site = Site::new();
    let port = site.server.local_addr().unwrap().port();
    let edge = format!(
        "[bounds]\nlisten = ['127.0.0.1']\nports = ['{}']\n[[core]]\nid = 'core'\naddress = '{}'\n",
        site.route.port(),
        site.tunnel
    );
    site.write("edge", "edge", site.edge_ops, &edge);
    let core = format!(
        "[bounds]\nconnect = ['127.0.0.0/8']\nports = ['{port}']\n[tunnel]\nlisten = '{}'\n",
        site.tunnel
    );
    site.write("core", "core", site.core_ops, &core);
    let service = Service {
        name: "lab".into(),
        protocol: "tcp".into(),
        upstream: format!("{host}:{port}"),
        cores: Vec::new(),
        profile: None,
        tcp_user_timeout_seconds: None,
    };
    save(&site, "edge", "any", Vec::new());
    save(&site, "core", from, vec![service]);
    site
}

fn save(site: &Site, id: &str, from: &str, services: Vec<Service>) {
    let route = Route {
        device: "mon-1".into(),
        service: "lab".into(),
        protocol: "tcp".into(),
        edge: "edge".into(),
        listen: site.route,
        from: vec![from.into()],
        profile: None,
        allow: BTreeMap::new(),
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    };
    let routes = vec![RouteEntry {
        route,
        cores: Vec::new(),
        loops: false,
        server: None,
    }];
    let requested = Entries {
        routes,
        services,
        ..Entries::default()
    };
    let saved = SavedRoutes {
        in_force: requested.clone(),
        requested,
        generation: None,
    };
    saved.save(&site.dir.path().join(id)).unwrap();
}

fn started(site: &Site, id: &str, flags: &[&str]) -> Gateway {
    let gateway = start(&site.config(id), flags);
    until("it takes orders", || site.socket(id).exists().then_some(()));
    gateway
}

fn state(site: &Site, id: &str) -> RoutesState {
    site.order::<Status>(id, &Request::Status).cluster_routes
}

#[track_caller]
fn has_error(site: &Site, id: &str, expected: &str) {
    let state = state(site, id);
    assert_eq!(state.routes, 0);
    assert!(state.errors[0].message.contains(expected), "{state:?}");
}

fn wait_for_metric(ops: SocketAddr, line: &str) {
    until(line, || {
        get(ops, "/metrics").filter(|page| page.contains(line))
    });
}

#[test]
#[ignore = "ci: real processes"]
fn saved_routes_are_served_through_upgrades_and_reloads_until_the_bounds_exclude_them() {
    let site = site("127.0.0.1", "localhost");
    let _both = ["core", "edge"].map(|id| started(&site, id, ONE_MACHINE));
    let (mut device, mut server) = site.connect();
    let _successor = Successor::of(&site, "edge");
    let (mut new_device, mut new_server) = site.connect();
    pass(&mut new_device, &mut new_server, b"by the successor");

    let settings = std::fs::read_to_string(site.config("edge")).unwrap();
    let taken = site.route_at(site.route, "").replace("mon-1", "mon-2");
    std::fs::write(site.config("edge"), format!("{settings}{taken}")).unwrap();
    let (_, sentence) = site.refusal("edge", &site.reloading("edge"));
    for place in [
        "the cluster's route mon-1 → lab",
        "route mon-2 → lab in `ward up --route`",
    ] {
        assert!(sentence.contains(place), "{sentence}");
    }
    assert_eq!(state(&site, "edge").routes, 1);

    let narrower = settings.replace("['127.0.0.1']", "['127.0.0.2']");
    std::fs::write(site.config("edge"), narrower).unwrap();
    site.reload("edge");
    has_error(&site, "edge", "outside this gateway's bounds (127.0.0.2)");
    until("its port is closed", || is_closed(site.route).then_some(()));
    pass(&mut device, &mut server, b"flows continue");
    pass(&mut new_device, &mut new_server, b"flows continue");

    std::fs::write(site.config("edge"), settings).unwrap();
    site.reload("edge");
    site.connect();
}

#[test]
#[ignore = "ci: real processes"]
fn a_port_in_use_stops_no_start_and_is_tried_again() {
    let site = site("any", "127.0.0.1");
    let other = TcpListener::bind(site.route).unwrap();
    let _both = ["core", "edge"].map(|id| started(&site, id, ONE_MACHINE));
    has_error(&site, "edge", "stop what listens there");
    wait_for_metric(site.edge_ops, "ward_route_errors 1");
    drop(other);
    wait_for_metric(site.edge_ops, "ward_route_errors 0");
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"at last");
}

#[test]
#[ignore = "ci: real processes"]
fn bounds_allow_neither_loopback_nor_the_ports_of_ward() {
    let site = site("any", "127.0.0.1");
    let _core = started(&site, "core", &[]);
    has_error(&site, "core", "loopback");
    let reserved = format!("--reserved-ports={}", site.route.port());
    let _edge = started(&site, "edge", &["--one-machine", &reserved]);
    has_error(&site, "edge", "a port of Ward itself");
    assert!(is_closed(site.route));
}

/// Mutation: a core that checks a name only when its service is applied.
#[test]
#[ignore = "ci: real processes"]
fn a_name_that_leads_outside_the_bounds_is_not_connected_to() {
    // It was in force, so the start does not look it up.
    let site = site("any", "localhost");
    let _both = [("core", &[][..]), ("edge", ONE_MACHINE)].map(|(id, it)| started(&site, id, it));
    assert_eq!(state(&site, "core").services, 1);
    site.refused();
    wait_for_metric(site.core_ops, "ward_connects_out_of_bounds_total 1");
}

#[test]
#[ignore = "ci: real processes"]
fn a_core_holds_each_device_to_the_addresses_of_its_route() {
    let site = site("127.0.0.2", "127.0.0.1");
    let _both = ["core", "edge"].map(|id| started(&site, id, ONE_MACHINE));
    site.refused();
    wait_for_metric(site.core_ops, "reason=\"SOURCE_DENIED\"");
}

#[test]
#[ignore = "ci: real processes"]
fn a_damaged_file_of_routes_stops_no_start() {
    let site = Site::new();
    std::fs::write(
        SavedRoutes::path(&site.dir.path().join("edge")),
        "{\"requested\": [",
    )
    .unwrap();
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"by the settings file");
}
