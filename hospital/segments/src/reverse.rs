//! The reverse routes that enforcing a segment would cut off: an edge gateway connects to a member
//! for them, also if no sensor has seen that yet.

use std::net::{IpAddr, SocketAddr};

use kms_client::model::ReverseRoute;

use crate::entry::{Direction, Transport};
use crate::rules::{Connection, Rules};
use inventory::Snapshot;

/// A sentence for each of them.
pub(super) fn errors(rules: &Rules, snapshot: &Snapshot) -> Vec<String> {
    let rows = snapshot.rows.iter().filter(|row| row.is_in_service());
    let routes = rows.flat_map(|row| &row.reverse_routes).map(|it| &it.route);
    let blocked = routes.filter(|route| {
        let member = route.target.ip();
        let hosts = snapshot.groups.edges_named(&route.edge).len();
        rules.contains(member)
            && !rules.left_out.contains_key(&member)
            && !is_permitted(rules, snapshot, route, hosts)
    });
    let sentence = |route: &ReverseRoute| {
        format!(
            "{} connects to {} for the reverse {}, and would be cut off. Declare the address that \
             it connects from, in a group each host's own: `ward segment edit {} --gateway \
             ADDRESS`.",
            route.edge,
            route.target,
            route.name(),
            rules.name
        )
    };
    blocked.map(sentence).collect()
}

/// The cluster does not know which address an edge connects from. It is taken to be one at which
/// the edge listens for devices, or else a declared gateway. Several `hosts` listen at a floating
/// address, and each connects from its own in the same network.
fn is_permitted(rules: &Rules, snapshot: &Snapshot, route: &ReverseRoute, hosts: usize) -> bool {
    let member = route.target.ip();
    let has_family = |ip: &IpAddr| ip.is_ipv4() == member.is_ipv4();
    let forward = snapshot.rows.iter().flat_map(|row| &row.routes);
    // A transparent route has the address of its server.
    let forward = forward.filter(|it| it.edge == route.edge && it.listen != it.server);
    let listens = forward.filter_map(|it| it.listen.parse::<SocketAddr>().ok());
    let mut peers: Vec<_> = listens.map(|it| it.ip()).filter(has_family).collect();
    let mut needed = 1;
    if peers.is_empty() || (hosts > 1 && !peers.iter().any(|it| rules.contains(*it))) {
        let declared = rules.gateways.iter().copied().filter(has_family);
        let own: Vec<_> = declared.filter(|it| !peers.contains(it)).collect();
        (peers, needed) = (own, hosts.max(1));
    }
    let transport = if route.is_udp() {
        Transport::Udp
    } else {
        Transport::Tcp
    };
    let permitted = peers.into_iter().filter(|&peer| {
        let connection = Connection {
            direction: Direction::In,
            transport,
            member,
            peer,
            port: route.target.port(),
        };
        rules.permits(&connection, snapshot.now_ms)
    });
    permitted.count() >= needed
}

#[cfg(test)]
mod tests {
    use super::*;
    use inventory::{Row, RowReverseRoute, RowRoute};

    #[test]
    fn a_reverse_route_needs_its_edge_to_be_permitted() {
        let route = ReverseRoute {
            device: "ct-1".into(),
            service: "images".into(),
            protocol: "dicom".into(),
            edge: "edge-1".into(),
            target: ([10, 20, 0, 70], 104).into(),
            listeners: [("core-1".into(), ([10, 30, 0, 5], 11113).into())].into(),
            from: vec!["10.30.0.9".into()],
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        };
        let row = Row {
            state: inventory::State::Idle,
            routes: vec![RowRoute {
                edge: "edge-1".into(),
                listen: "10.21.0.4:104".into(),
                ..RowRoute::default()
            }],
            reverse_routes: vec![RowReverseRoute {
                route,
                pending: Vec::new(),
                errors: Vec::new(),
            }],
            ..Row::default()
        };
        let snapshot = Snapshot {
            rows: vec![row],
            ..Snapshot::default()
        };
        for (network, gateway, count) in [
            ("10.20.0.0/24", "10.21.0.9", 1),
            ("10.20.0.0/24", "10.21.0.4", 0),
            ("10.22.0.0/24", "10.21.0.9", 0),
        ] {
            let rules = Rules {
                networks: vec![network.parse().unwrap()],
                gateways: [gateway.parse().unwrap()].into(),
                ..Rules::default()
            };
            assert_eq!(errors(&rules, &snapshot).len(), count, "{gateway}");
        }
        let route = &snapshot.rows[0].reverse_routes[0].route;
        for (declared, expected) in [(1, false), (2, false), (3, true)] {
            let hosts = [4_u8, 11, 12].into_iter().take(declared);
            let gateways = hosts.map(|it| IpAddr::from([10, 21, 0, it]));
            let rules = Rules {
                networks: vec!["10.20.0.0/24".parse().unwrap()],
                gateways: gateways.collect(),
                ..Rules::default()
            };
            assert_eq!(is_permitted(&rules, &snapshot, route, 2), expected);
        }
    }
}
