//! Which reverse routes are in force at an edge and a core.

use super::*;
use crate::config::SavedRoutes;

const EDGE_BOUNDS: &str = "[reverse_bounds]\nconnect = ['10.20.0.0/24']\nports = ['104', '2600']\n";
const CORE_BOUNDS: &str = "[reverse_bounds]\nlisten = ['10.20.0.5']\nports = ['2000-9000']\n";

fn reverse(device: &str, core: &str, listen_port: u16, target: &str) -> routes::ReverseRoute {
    routes::ReverseRoute {
        device: device.into(),
        service: "images".into(),
        protocol: "dicom".into(),
        edge: "edge-1".into(),
        target: target.parse().unwrap(),
        listeners: [(core.into(), ([10, 20, 0, 5], listen_port).into())].into(),
        from: vec!["10.30.0.9".into()],
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    }
}

fn only(routes: &[routes::ReverseRoute]) -> Entries {
    Entries {
        reverse_routes: routes.into(),
        ..Entries::default()
    }
}

/// Why the last of the routes is refused.
fn refusal(settings: &str, routes: &[routes::ReverseRoute]) -> String {
    let merged = merged(settings, &only(routes), &Entries::default());
    assert_eq!(merged.in_force.reverse_routes.len(), routes.len() - 1);
    let name = routes.last().unwrap().name();
    merged.refusals[&name].message.clone()
}

#[test]
fn an_edge_connects_only_within_its_reverse_bounds() {
    let settings = format!("{EDGE}{EDGE_BOUNDS}");
    let target = "10.20.0.70:104";
    let good = reverse("ct-1", "core-2", 3000, target);
    let text = refusal(EDGE, std::slice::from_ref(&good));
    assert!(text.contains("`connect = ['10.20.0.70']` and `ports = ['104']`"));
    for (core, target, expected) in [
        ("core-1", "10.21.0.70:104", "`reverse_bounds.connect`"),
        ("core-1", "10.20.0.70:22", "`reverse_bounds.ports`"),
        ("core-1", "127.0.0.1:104", "loopback"),
        ("core-1", "10.20.0.4:2600", "this edge's listener"),
        ("core-3", target, "where core-3 is"),
    ] {
        let text = refusal(&settings, &[reverse("ct-1", core, 3000, target)]);
        assert!(text.contains(expected), "{text}");
    }
    let mut datagrams = reverse("ct-1", "core-1", 3000, "10.20.0.4:2600");
    datagrams.protocol = "udp".into();
    let with_tcp = merged(&settings, &only(&[datagrams]), &Entries::default());
    assert_eq!(with_tcp.in_force.reverse_routes.len(), 1);
    let before = only(&[good]);
    let mistake = only(&[reverse("ct-1", "core-2", 3000, "10.21.0.70:104")]);
    let merged = merged(&settings, &mistake, &before);
    assert_eq!(merged.in_force, before);
    let RoleConfig::Edge(edge) = &merged.config.role else {
        panic!("it is an edge");
    };
    let routes = edge.reverse.iter();
    let routes = routes.map(|it| format!("{} {}", it.core.id, it.target));
    assert_eq!(routes.collect::<Vec<_>>(), ["core-2 10.20.0.70:104"]);
}

#[test]
fn a_core_listens_only_within_its_reverse_bounds() {
    let settings = format!("{CORE}{CORE_BOUNDS}");
    let at = |device, port| reverse(device, "g", port, "10.20.0.70:104");
    let text = refusal(CORE, &[at("ct-1", 3000)]);
    assert!(text.contains("`listen = ['10.20.0.5']`"), "{text}");
    for (port, expected) in [
        (3000, "reverse route ct-1 → images too"),
        (9001, "`reverse_bounds.ports`"),
        (2999, "in use"),
    ] {
        let text = refusal(&settings, &[at("ct-1", 3000), at("ct-2", port)]);
        assert!(text.contains(expected), "{text}");
    }
    let mut datagrams = at("ct-2", 3000);
    datagrams.protocol = "udp".into();
    let both = only(&[at("ct-1", 3000), datagrams]);
    let merged = merged(&settings, &both, &Entries::default());
    assert_eq!(merged.in_force, both);
    let RoleConfig::Core(core) = &merged.config.role else {
        panic!("it is a core");
    };
    let admits = |ip: [u8; 4]| core.reverse[0].from.contains(ip.into());
    assert!(admits([10, 30, 0, 9]) && !admits([10, 30, 0, 8]));
}

#[test]
fn saved_reverse_routes_are_no_routes_for_a_version_without_them() {
    #[derive(Deserialize)]
    struct ReleasedEntries {
        routes: Vec<RouteEntry>,
    }
    let saved = SavedRoutes {
        in_force: Entries {
            routes: vec![route("mon-1", 2575, "any")],
            ..only(&[reverse("ct-1", "core-1", 3000, "10.20.0.70:104")])
        },
        ..SavedRoutes::default()
    };
    let json = serde_json::to_value(&saved).unwrap();
    let released: ReleasedEntries = serde_json::from_value(json["in_force"].clone()).unwrap();
    assert_eq!(released.routes, saved.in_force.routes);
    assert_eq!(serde_json::from_value::<SavedRoutes>(json).unwrap(), saved);
}
