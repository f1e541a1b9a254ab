//! What an edge and a core request while the other one is behind.

use routes::Service;
use serde_json::{from_value, json};

use super::*;

/// A gateway with one device, whose route to `a` is in force at revision 1.
struct Gateway {
    file: Config,
    handovers: Handovers,
    current: SavedRoutes,
}

impl Gateway {
    fn new(role: &str) -> Self {
        let text = format!("id = 'g'\nidentity_dir = 'i'\nstate_dir = 's'\n{OPS}\n{role}");
        let mut gateway = Self {
            file: Config::check(toml::from_str(&text).unwrap()).unwrap(),
            handovers: Handovers::default(),
            current: SavedRoutes::default(),
        };
        gateway.current.in_force = gateway.receive(table(1, &["a"]), None, 0);
        gateway
    }

    fn receive(
        &mut self,
        table: Option<RouteTable>,
        changing: Option<ChangingRoute>,
        now_s: u64,
    ) -> Entries {
        let Self {
            file,
            handovers,
            current,
        } = self;
        handovers.receive(table, Vec::from_iter(changing), file, &current.in_force);
        current.requested = handovers.requested(file, current, Duration::from_secs(now_s));
        current.requested.clone()
    }
}

const OPS: &str = "ops = { listen = '127.0.0.1:1' }";
const EDGE: &str = "role = 'edge'\n[[core]]\nid = 'core-1'\naddress = '127.0.0.1:2'";
const CORE: &str = "role = 'core'\n[tunnel]\nlisten = '127.0.0.1:2'";

fn route(service: &str) -> Route {
    let route = json!({"device": "mon-1", "service": service, "protocol": "hl7", "edge": "g",
        "listen": "127.0.0.1:3", "from": ["any"]});
    from_value(route).unwrap()
}

fn service(name: &str) -> Service {
    from_value(json!({"name": name, "protocol": "hl7", "upstream": "127.0.0.1:4"})).unwrap()
}

fn table(revision: u64, services: &[&str]) -> Option<RouteTable> {
    Some(RouteTable {
        revision,
        routes: services.iter().copied().map(route).collect(),
        services: services.iter().copied().map(service).collect(),
    })
}

/// The route to this service has changed at revision 2.
fn changing(service: &str, in_force_at: &[&str]) -> Option<ChangingRoute> {
    Some(ChangingRoute {
        entry: route(service).name(),
        revision: 2,
        in_force_at: in_force_at.iter().map(ToString::to_string).collect(),
        is_pending: true,
    })
}

#[test]
fn an_edge_changes_over_once_a_core_that_it_knows_has_the_route() {
    for name in ["a", "b"] {
        let mut edge = Gateway::new(EDGE);
        let mut next = table(2, &[name]).unwrap();
        next.services[0].cores = vec!["core-1".into(), "core-2".into()];
        let handover = |cores| {
            [Handover {
                route: route(name).name(),
                former: route("a").name(),
                cores,
            }]
        };
        let unknown = edge.receive(Some(next), changing(name, &["core-2"]), 0);
        assert_eq!(unknown.handovers, handover(CoresState::Pending));
        let known = edge.receive(None, changing(name, &["core-1"]), 0);
        assert_eq!(known.handovers, handover(CoresState::InForce));
        assert_eq!(known.routes[0].cores, ["core-1"]);
        assert_eq!(edge.receive(None, None, 0).routes[0].cores.len(), 2);
    }
}

#[test]
fn a_core_serves_a_replaced_route_until_its_edge_has_left_it() {
    for successor in ["a", "b"] {
        let mut core = Gateway::new(CORE);
        let before = core.current.in_force.clone();
        let behind = changing(successor, &[]);
        assert_eq!(core.receive(table(2, &[]), behind.clone(), 0), before);
        assert_eq!(core.receive(table(3, &[]), behind, 1_000), before);
        assert_eq!(core.receive(None, None, 2_000), before);
        let later_s = 2_000 + ROUTE_HANDOVER_GRACE.as_secs();
        assert_eq!(core.receive(None, None, later_s), Entries::default());
    }
}

#[test]
fn a_removed_route_ends_at_once_also_beside_one_that_has_failed() {
    for mut gateway in [EDGE, CORE].map(Gateway::new) {
        gateway.receive(table(2, &["a", "b"]), changing("b", &[]), 0);
        let requested = gateway.receive(table(3, &["b"]), changing("b", &[]), 0);
        assert_eq!((requested.routes.len(), requested.handovers.len()), (1, 0));
    }
}

#[test]
fn a_core_admits_the_former_addresses_until_the_edge_has_the_new_ones() {
    for (former, both) in [
        ("10.0.0.1", "10.0.0.1/32 10.0.0.2/32"),
        ("10.0.0.0/8", "10.0.0.0/8"),
        ("10.0.0.2/32", "10.0.0.2/32"),
        ("any", "any"),
    ] {
        let mut core = Gateway::new(CORE);
        let mut next = table(2, &["a"]).unwrap();
        core.current.in_force.routes[0].route.from = vec![former.into()];
        next.routes[0].from = vec!["10.0.0.2".into()];
        core.current.in_force = core.receive(Some(next), changing("a", &[]), 0);
        assert_eq!(core.current.in_force.routes[0].route.from.join(" "), both);
        let applied = core.receive(None, changing("a", &["g"]), 0);
        assert_eq!(applied.routes[0].route.from, ["10.0.0.2"]);
    }
}
