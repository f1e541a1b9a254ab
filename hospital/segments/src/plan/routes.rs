//! What a segment permits for the routes of its members: by TCP and UDP, and in both directions.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::v1::FirewallOrder;
use common::networks::parse_network;
use inventory::Declared;
use ipnet::IpNet;
use kms_client::model::{ContainLevel, ReverseRoute, Route};
use routes::{FROM_ANY, INLINE};

use super::left_out::Devices;
use crate::entry::{Direction, Permit, Transport};
use crate::rules::{RouteEnd, Rules};
use crate::sources::{Sources, overlap};

pub(super) fn permit_routes(segments: &mut [Rules], declared: &Declared, sources: &Sources) {
    if segments.is_empty() {
        return;
    }

    let mut edges = BTreeMap::<&str, Edge>::new();
    let upstreams = declared
        .services
        .iter()
        .map(|(service, _)| &service.upstream);
    let servers: BTreeSet<SocketAddr> = upstreams.filter_map(|it| it.parse().ok()).collect();

    for (route, _) in &declared.routes {
        let edge = edges.entry(&route.edge).or_default();
        edge.is_box |= route.profile.as_deref() == Some(INLINE);

        // A transparent route has the address of its server.
        let is_transparent = edge.is_box || servers.contains(&route.listen);
        if !is_transparent && !route.listen.ip().is_unspecified() {
            edge.addresses.insert(route.listen.ip());
        }
        permit_forward(segments, sources, route, is_transparent);
    }

    let listeners = edges
        .values()
        .flat_map(|edge| &edge.addresses)
        .copied()
        .collect();
    for route in declared.reverse_routes.iter().map(|stored| &stored.route) {
        let hosts = declared.groups.edges_named(&route.edge).len();
        let target = route.target.ip();
        if let Some(rules) = segments.iter_mut().find(|rules| rules.contains(target)) {
            let edge = edges.entry(&route.edge).or_default();
            permit_reverse(rules, route, edge, hosts, &listeners);
        }
    }
}

fn permit_forward(segments: &mut [Rules], sources: &Sources, route: &Route, is_transparent: bool) {
    let transport = Transport::of_protocol(&route.protocol);
    let listen = route.listen.ip();

    let is_from_any = route.from.iter().any(|from| from == FROM_ANY);
    let networks: Vec<IpNet> = if is_from_any {
        sources.all(&route.device).collect()
    } else {
        route
            .from
            .iter()
            .filter_map(|from| parse_network(from).ok())
            .collect()
    };
    // A transparent route would open its server to each segment.
    let is_for_all = is_from_any && !is_transparent;

    for rules in segments {
        let is_own = |from: &IpNet| rules.networks.iter().any(|own| overlap(own, from));
        if !is_for_all && !networks.iter().any(is_own) {
            continue;
        }

        if !listen.is_unspecified() {
            if !rules.is_open_to(listen) {
                rules.listeners.insert((transport, route.listen));
            }
        } else if rules.gateways.is_empty() {
            let members = sources.addresses(&route.device);
            for member in Vec::from_iter(members.filter(|it| rules.contains(*it))) {
                rules.unpermitted_routes.push(RouteEnd {
                    device: route.device.clone(),
                    service: route.service.clone(),
                    edge: route.edge.clone(),
                    direction: Direction::Out,
                    transport,
                    member,
                    port: route.listen.port(),
                });
            }
        }
    }
}

/// A restriction never closes a service that it leaves open. Where the edge's address is not
/// known, that service's port stays open to all.
pub(super) fn permit_open_services(
    segments: &mut [Rules],
    devices: &Devices<'_>,
    orders: &mut [FirewallOrder],
) {
    for rules in segments {
        for route in std::mem::take(&mut rules.unpermitted_routes) {
            let is_left_open = devices.get(route.device.as_str()).is_some_and(|device| {
                let order = &device.containment;
                order.level == ContainLevel::Restrict && order.services.contains(&route.service)
            });
            let is_filtered_only_by_order =
                rules.filters(route.member) && !rules.is_enforced_for(route.member);

            if !is_left_open || !is_filtered_only_by_order {
                rules.unpermitted_routes.push(route);
                continue;
            }

            let everybody = IpNet::new_assert(route.member, 0).trunc();
            rules.route_permits.push(permit(&route, everybody));

            let mut orders = orders.iter_mut();
            if let Some(order) = orders.find(|order| order.device_id == route.device) {
                order.problem = format!(
                    "port {} stays open to all for {}, until `ward segment edit {} --gateway` \
                         has the address of each host of {}",
                    route.port, route.service, rules.name, route.edge
                );
            }
        }
    }
}

/// What its routes show of an edge gateway or a group.
#[derive(Default)]
struct Edge {
    /// Where it listens for devices.
    addresses: BTreeSet<IpAddr>,
    is_box: bool,
}

/// The cluster does not know which address an edge connects from. It is taken to be one at which
/// the edge listens for devices, or else a declared gateway. Several `hosts` listen at a floating
/// address, and each connects from its own in the same network. None of the `listeners`
/// of all edges is such an address.
fn permit_reverse(
    rules: &mut Rules,
    route: &ReverseRoute,
    edge: &Edge,
    hosts: usize,
    listeners: &BTreeSet<IpAddr>,
) {
    let end = RouteEnd {
        device: route.device.clone(),
        service: route.service.clone(),
        edge: route.edge.clone(),
        direction: Direction::In,
        transport: Transport::of_protocol(&route.protocol),
        member: route.target.ip(),
        port: route.target.port(),
    };

    let has_family = |address: &IpAddr| address.is_ipv4() == end.member.is_ipv4();
    let listening = Vec::from_iter(edge.addresses.iter().copied().filter(has_family));
    if edge.is_box || listening.iter().any(|address| rules.contains(*address)) {
        return;
    }

    if hosts <= 1 && !listening.is_empty() {
        for address in listening {
            if !rules.is_open_to(address) {
                rules.route_permits.push(permit(&end, address.into()));
            }
        }
        return;
    }

    let declared = rules.gateways.iter().copied().filter(has_family);
    let declared_hosts = declared
        .filter(|address| !listeners.contains(address))
        .count();
    if declared_hosts < hosts.max(1) {
        rules.unpermitted_routes.push(end);
    }
}

fn permit(route: &RouteEnd, peer: IpNet) -> Permit {
    Permit {
        number: 0,
        direction: route.direction,
        transport: route.transport,
        peer,
        ports: vec![route.port..=route.port],
        members: Some(vec![route.member]),
        until_ms: 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reverse_route_of_a_pair_needs_both_hosts_besides_the_floating_address() {
        let route = ReverseRoute {
            device: "ct-1".into(),
            service: "images".into(),
            protocol: "dicom".into(),
            edge: "pair".into(),
            target: ([10, 20, 0, 70], 104).into(),
            listeners: BTreeMap::new(),
            from: Vec::new(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        };
        let addresses = [4_u8, 11, 12].map(|host| IpAddr::from([10, 21, 0, host]));
        let edge = Edge {
            addresses: [addresses[0]].into(),
            is_box: false,
        };

        for (declared, is_permitted) in [(1, false), (2, false), (3, true)] {
            let mut rules = Rules {
                networks: vec!["10.20.0.0/24".parse().unwrap()],
                gateways: addresses.into_iter().take(declared).collect(),
                ..Rules::default()
            };

            permit_reverse(&mut rules, &route, &edge, 2, &edge.addresses);
            assert_eq!(
                rules.unpermitted_routes.is_empty(),
                is_permitted,
                "{declared}"
            );
        }
    }
}
