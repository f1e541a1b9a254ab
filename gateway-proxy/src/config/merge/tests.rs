//! Which entries are in force beside a settings file, and what is said of the others.

mod reverse;

use super::*;
use crate::config::{Route, Service};

const EDGE: &str = r#"
role = "edge"
[bounds]
listen = ["10.20.0.4"]
ports = ["2575-2999"]
[[core]]
id = "core-1"
address = "10.20.0.5:7200"
[[core]]
id = "core-2"
address = "10.20.0.6:7200"
[route_profile.proxied]
accept_proxy = ["10.20.0.9"]
[[route]]
device = "old-1"
protocol = "hl7"
listen = "10.20.0.4:2600"
from = ["10.20.0.128/25"]
service = "lab"
[[route]]
device = "old-2"
protocol = "hl7"
listen = "0.0.0.0:2601"
any_address = true
service = "lab"
"#;

const CORE: &str = r#"
role = "core"
[bounds]
connect = ["10.30.0.0/24"]
ports = ["6661"]
[tunnel]
listen = "10.20.0.5:7200"
[service_profile.proxy]
send_proxy = "v2"
[[service]]
name = "old"
protocol = "hl7"
upstream = "127.0.0.1:6661"
devices = ["old-1"]
"#;

/// Port 2999 is in use, and two names are known.
struct TestHost;

impl Host for TestHost {
    fn listen(
        &mut self,
        address: SocketAddr,
        _: bool,
        _: protocols::protocol::Protocol,
    ) -> Result<(), Refusal> {
        match address.port() {
            2999 => Err(Refusal::new("in use")),
            _ => Ok(()),
        }
    }

    fn device_tls(&mut self, _: &Arc<TlsProfile>) -> Result<(), Refusal> {
        Ok(())
    }

    fn server_tls(&mut self, _: &ServerTls) -> Result<(), Refusal> {
        Ok(())
    }

    fn foreign_addresses(&mut self) -> Result<(), Refusal> {
        Ok(())
    }

    fn addresses(&self, name: &HostPort) -> Option<Result<Vec<SocketAddr>, Refusal>> {
        let found = |all: &[&str]| Ok(all.iter().map(|it| it.parse().unwrap()).collect());
        Some(match name.host() {
            "both.example" => found(&["10.31.0.1:6661", "10.30.0.1:6661"]),
            "outside.example" => found(&["10.31.0.1:6661"]),
            _ => Err(Refusal::new("not found")),
        })
    }
}

fn route(device: &str, port: u16, from: &str) -> RouteEntry {
    let lab = service("lab", "", None);
    let listen = ([10, 20, 0, 4], port).into();
    let route = routes::Route::new(device, &lab, "edge-1", listen, vec![from.into()]);
    RouteEntry {
        route,
        cores: Vec::new(),
        loops: false,
        server: None,
    }
}

fn with(mut entry: RouteEntry, change: impl FnOnce(&mut RouteEntry)) -> RouteEntry {
    change(&mut entry);
    entry
}

fn service(name: &str, upstream: &str, profile: Option<&str>) -> routes::Service {
    routes::Service {
        profile: profile.map(Into::into),
        ..routes::Service::new(name, "hl7", upstream)
    }
}

fn entries(routes: &[RouteEntry], services: &[routes::Service]) -> Entries {
    Entries {
        routes: routes.into(),
        services: services.into(),
        ..Entries::default()
    }
}

fn merged(settings: &str, requested: &Entries, before: &Entries) -> Merged {
    let text = format!(
        "id = 'g'\nidentity_dir = 'i'\nstate_dir = 's'\nops = {{ listen = '127.0.0.1:1' }}{settings}"
    );
    let file = Config::check(toml::from_str(&text).unwrap()).unwrap();
    let bounds = file.cluster.bounds.clone().map(Arc::new);
    merge(&file, bounds.as_ref(), [requested, before], &mut TestHost)
}

fn routes_of(merged: &Merged) -> &[Route] {
    match &merged.config.role {
        RoleConfig::Edge(edge) => &edge.routes,
        RoleConfig::Core(_) => panic!("it is an edge"),
    }
}

fn lab_of(merged: &Merged) -> &Service {
    match &merged.config.role {
        RoleConfig::Core(core) => &core.services[1],
        RoleConfig::Edge(_) => panic!("it is a core"),
    }
}

#[track_caller]
fn refused(merged: &Merged, name: &EntryName, expected: &str) {
    let message = merged.refusals.get(name).map(|it| it.message.as_str());
    assert!(
        message.is_some_and(|it| it.contains(expected)),
        "{name}: {message:?}"
    );
}

#[test]
fn a_route_that_cannot_be_applied_says_why_and_stops_no_other() {
    let good = [
        route("a", 2575, "10.20.0.64/26"),
        route("b", 2600, "10.20.0.7"),
    ];
    let new = || route("z", 2576, "10.20.0.8");
    let listen = |at: &str| with(new(), |it| it.route.listen = at.parse().unwrap());
    let profile = |name: &str, entry| with(entry, |it| it.route.profile = Some(name.into()));
    let allow = |rule: &str| with(new(), |it| it.route.allow = [(rule.into(), vec![])].into());
    for (bad, expected) in [
        (listen("10.20.0.5:2576"), "`bounds.listen`"),
        (listen("10.20.0.4:22"), "`bounds.ports`"),
        (listen("[::ffff:10.20.0.4]:2576"), "write it as 10.20.0.4"),
        (listen("10.20.0.4:2999"), "in use"),
        (listen("10.20.0.4:2601"), "old-2 → lab in gateway.toml"),
        (
            route("old-1", 2576, "any"),
            "both the cluster and a route of gateway.toml",
        ),
        (route("z", 2600, "any"), "old-1 → lab in gateway.toml"),
        (
            route("z", 2600, "10.20.0.200"),
            "old-1 → lab in gateway.toml",
        ),
        (route("z", 2575, "10.20.0.0/24"), "a → lab in the cluster"),
        (route("z", 2575, "10.20.0.64/26"), "a → lab in the cluster"),
        (
            profile("proxied", route("z", 2575, "10.20.0.8")),
            "the same `accept_proxy`",
        ),
        (
            profile("proxied", route("z", 2576, "any")),
            "`accept_proxy` needs it",
        ),
        (profile("imaging", new()), "no `[route_profile.imaging]`"),
        (
            with(new(), |it| it.cores = vec!["core-3".into()]),
            "where core-3 is",
        ),
        (
            with(new(), |it| it.route.from.clear()),
            "from: give the device's",
        ),
        (with(new(), |it| it.loops = true), "would loop"),
        (
            route("z", 2576, "::ffff:10.20.0.8"),
            "write it as 10.20.0.8",
        ),
        (route("z", 2576, "2001:db8::8"), "never matches"),
        (allow("hl7"), "nothing could pass"),
        (allow("fhir"), "update this gateway"),
    ] {
        let requested = entries(&[&good[..], std::slice::from_ref(&bad)].concat(), &[]);
        let merged = merged(EDGE, &requested, &Entries::default());
        refused(&merged, &bad.name(), expected);
        assert_eq!(merged.in_force.routes, good, "{expected}");
        let devices = routes_of(&merged).iter().map(|it| it.device.as_str());
        assert!(devices.eq(["old-2", "a", "old-1", "b"]), "by listener");
    }
}

#[test]
fn gateways_and_the_cluster_agree_on_each_field() {
    let changes: [fn(&mut routes::Route); 10] = [
        |it| it.replay_kib = Some(63),
        |it| it.replay_kib = Some(64),
        |it| it.tcp_user_timeout_seconds = Some(9),
        |it| it.tcp_user_timeout_seconds = Some(10),
        |it| it.allow = [("hl7".into(), vec!["ORU R01".into()])].into(),
        |it| it.allow = [("hl7".into(), vec!["ORU^R01".into()])].into(),
        |it| it.allow = [("http".into(), vec!["GET /".into()])].into(),
        |it| it.device = "..".into(),
        |it| it.service = ".".into(),
        |it| it.listen = "[::ffff:10.20.0.4]:2575".parse().unwrap(),
    ];
    let is_applied = |settings, requested| {
        let merged = merged(settings, &requested, &Entries::default());
        merged.refusals.is_empty()
    };
    for change in changes {
        let entry = with(route("a", 2575, "any"), |it| change(&mut it.route));
        let is_stored = routes::check::route(&entry.route).is_ok();
        let requested = entries(std::slice::from_ref(&entry), &[]);
        assert_eq!(is_applied(EDGE, requested), is_stored, "{entry:?}");
    }
    for (name, seconds) in [("lab", 9), ("lab", 10), ("..", 10)] {
        let mut lab = service(name, "10.30.0.1:6661", None);
        lab.tcp_user_timeout_seconds = Some(seconds);
        let is_stored = routes::check::service(&lab).is_ok();
        assert_eq!(is_applied(CORE, entries(&[], &[lab])), is_stored);
    }
}

#[test]
fn a_route_uses_those_cores_of_its_service_that_the_edge_knows() {
    for (named, expected) in [(vec![], 2), (vec!["core-2".into(), "core-3".into()], 1)] {
        let requested = entries(&[with(route("a", 2575, "any"), |it| it.cores = named)], &[]);
        let merged = merged(EDGE, &requested, &Entries::default());
        assert_eq!(routes_of(&merged)[1].cores.len(), expected);
    }
}

#[test]
fn without_bounds_nothing_is_taken() {
    let (_, rest) = EDGE.split_once("[[core]]").unwrap();
    let requested = entries(&[route("a", 2575, "any")], &[]);
    let merged = merged(
        &format!("\nrole = 'edge'\n[[core]]{rest}"),
        &requested,
        &requested,
    );
    refused(
        &merged,
        &requested.routes[0].name(),
        "write `[bounds]` with `listen`",
    );
    assert_eq!(routes_of(&merged).len(), 2);
}

#[test]
fn the_former_version_stays_unless_another_route_needs_its_place() {
    let before = entries(&[route("a", 2575, "any")], &[]);
    let changed = route("a", 2999, "any");
    let retained = merged(EDGE, &entries(std::slice::from_ref(&changed), &[]), &before);
    refused(
        &retained,
        &changed.name(),
        "former version stays (listen 10.20.0.4:2575",
    );
    assert_eq!(retained.in_force, before);
    // Otherwise the connections of `b` would pass as those of `a`.
    let successor = route("b", 2575, "any");
    let ended = merged(
        EDGE,
        &entries(&[changed.clone(), successor.clone()], &[]),
        &before,
    );
    assert_eq!(ended.refusals[&changed.name()].message, "in use");
    assert_eq!(ended.in_force.routes, [successor]);
    assert_eq!(
        merged(EDGE, &Entries::default(), &before).in_force,
        Entries::default()
    );
}

#[test]
fn a_new_route_does_not_displace_one_in_force() {
    let before = entries(&[route("z", 2575, "any")], &[]);
    let requested = entries(&[route("a", 2575, "any"), route("z", 2575, "any")], &[]);
    assert_eq!(merged(EDGE, &requested, &before).in_force, before);
}

#[test]
fn a_service_that_cannot_be_applied_keeps_its_server_and_gets_new_devices() {
    let before = entries(&[], &[service("lab", "both.example:6661", None)]);
    let routes = [route("a", 2575, "10.20.0.64")];
    for (upstream, profile, expected) in [
        ("10.31.0.1:6661", None, "`bounds.connect`"),
        ("10.30.0.1:22", None, "`bounds.ports`"),
        ("both.example:22", None, "`bounds.ports`"),
        ("127.0.0.1:6661", None, "loopback"),
        (
            "outside.example:6661",
            None,
            "outside.example: 10.31.0.1 is outside",
        ),
        ("mistyped.example:6661", None, "not found"),
        ("10.30.0.1:6661", Some("tls"), "no `[service_profile.tls]`"),
    ] {
        let requested = entries(&routes, &[service("lab", upstream, profile)]);
        let retained = merged(CORE, &requested, &before);
        refused(&retained, &requested.services[0].name(), expected);
        assert_eq!(retained.in_force, entries(&routes, &before.services));
        assert!(lab_of(&retained).bounds.is_some());
        // Without a former version its routes say why, too.
        let first = merged(CORE, &requested, &Entries::default());
        refused(&first, &routes[0].name(), expected);
        assert_eq!(first.in_force, Entries::default());
    }
}

#[test]
fn the_file_wins_a_name_and_a_server_that_trusts_addresses_needs_them() {
    let services = [
        service("lab", "10.30.0.1:6661", Some("proxy")),
        service("old", "10.30.0.1:6661", None),
    ];
    let routes = [route("a", 2575, "10.20.0.64"), route("b", 2576, "any")];
    let merged = merged(CORE, &entries(&routes, &services), &Entries::default());
    refused(
        &merged,
        &services[1].name(),
        "both the cluster and a `[[service]]` of gateway.toml",
    );
    refused(&merged, &routes[1].name(), "`send_proxy`");
    let lab = lab_of(&merged);
    let a = "a".parse().unwrap();
    assert!(lab.devices.iter().eq([&a]));
    assert!(!lab.sources_of(&a).contains([10, 20, 0, 65].into()));
}

#[test]
fn a_route_to_another_service_leaves_the_former_one_until_it_can_be_applied() {
    let before = entries(&[route("a", 2575, "any")], &[]);
    for (port, cores, expected) in [
        (2575, CoresState::Pending, "lab"),
        (2575, CoresState::Failed, "lab"),
        (2999, CoresState::InForce, "lab"),
        (2575, CoresState::InForce, "adt"),
    ] {
        let new = with(route("a", port, "any"), |entry| {
            entry.route.service = "adt".into()
        });
        let route = new.name();
        let former = before.routes[0].name();
        let requested = Entries {
            handovers: vec![Handover {
                route,
                former,
                cores,
            }],
            ..entries(&[new], &[])
        };
        let in_force = merged(EDGE, &requested, &before).in_force.routes;
        assert!(
            in_force.iter().map(|it| &it.route.service).eq([expected]),
            "{port} {cores:?}"
        );
    }
}

#[test]
fn a_core_refuses_the_change_that_makes_a_host_name_lead_to_its_own_route() {
    let listen = "10.30.0.1:6661".parse().unwrap();
    let routes = [with(route("a", 0, "any"), |it| it.route.listen = listen)];
    let looping = entries(&routes, &[service("lab", "both.example:6661", None)]);
    let other_server = entries(&routes, &[service("lab", "10.30.0.2:6661", None)]);
    for (before, changed) in [
        (other_server, looping.services[0].name()),
        (entries(&[], &looping.services), routes[0].name()),
    ] {
        let merged = merged(CORE, &looping, &before);
        refused(&merged, &changed, "would loop");
        assert_eq!(merged.in_force, before);
    }
}

#[test]
fn sources_of_the_settings_file_that_never_match_are_named() {
    let none = Entries::default();
    let found = |settings: &str| merged(settings, &none, &none).config.unmatchable_sources();
    assert_eq!(found(EDGE), []);
    assert_eq!(
        found(&EDGE.replace("10.20.0.128/25", "::1"))[0].0,
        "`from` of route old-1 → lab"
    );
    assert_eq!(
        found(&format!("{CORE}from = ['::ffff:10.0.0.1']"))[0].0,
        "`from` of service old"
    );
}
