//! What a segment permits for the reverse routes to its members.
//!
//! The cluster does not know which address an edge connects from. It is taken to be one at which
//! the edge listens for devices, or else a declared gateway. The hosts of a group listen at a
//! floating address, and each connects from its own in the same network.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use inventory::Declared;
use kms_client::model::ReverseRoute;
use routes::INLINE;

use super::restrictions::{Listener, Restrictions};
use crate::entry::{Direction, Transport};
use crate::rules::{EdgeAddress, ReverseEnd, RouteEnd, Rules};

pub(super) fn permit_reverse_routes(
    segments: &mut [Rules],
    declared: &Declared,
    listeners: &[Listener<'_>],
    restrictions: &Restrictions<'_>,
) {
    let mut edges = BTreeMap::<&str, Edge<'_>>::new();
    for listener in listeners {
        edges.entry(&listener.route.edge).or_default().add(listener);
    }
    let listening = edges.values().flat_map(|edge| &edge.addresses);
    let listening = listening.copied().collect();

    for stored in &declared.reverse_routes {
        let route = route_end(&stored.route);
        let Some(rules) = segments.iter_mut().find(|it| it.contains(route.member)) else {
            continue;
        };

        let edge = edges.entry(&stored.route.edge).or_default();
        edge.hosts = declared.groups.edges_named(&route.edge).len();
        let (sources, edge_address) = edge.sources(rules, &route, &listening);

        let is_open = rules
            .restricted
            .get(&route.member)
            .is_none_or(|ordered_ms| {
                restrictions
                    .leaves_open(route.member, &route.device, &route.service)
                    .unwrap_or(stored.status.changed_ms <= *ordered_ms)
            });
        let end = ReverseEnd {
            route,
            sources,
            edge_address,
            is_closed: !is_open,
        };
        permit(rules, end);
    }
}

fn permit(rules: &mut Rules, end: ReverseEnd) {
    for &address in &end.sources {
        if !end.is_closed && !rules.is_open_to(address) {
            rules.route_permits.push(end.route.permit(address.into()));
        }
    }

    if end.edge_address == EdgeAddress::Unknown {
        rules.unpermitted_routes.push(end.route.clone());
    }
    rules.reverse_routes.push(end);
}

/// What its routes show of an edge gateway or a group.
#[derive(Default)]
struct Edge<'a> {
    /// Where it seems to listen for devices.
    addresses: BTreeSet<IpAddr>,
    /// Those of them that it binds.
    bound: BTreeSet<IpAddr>,
    /// The routes that may be transparent, and then show a server's address.
    unbound: Vec<&'a Listener<'a>>,
    is_box: bool,
    hosts: usize,
}

impl<'a> Edge<'a> {
    fn add(&mut self, listener: &'a Listener<'a>) {
        self.is_box |= listener.route.profile.as_deref() == Some(INLINE);

        let address = listener.route.listen.ip();
        if listener.is_transparent || address.is_unspecified() {
            return;
        }

        self.addresses.insert(address);
        if listener.is_bound() {
            self.bound.insert(address);
        } else {
            self.unbound.push(listener);
        }
    }

    /// Where it connects from for a route. `listening` are the addresses of all edges: such a
    /// gateway is neither a host of a group nor another edge.
    fn sources(
        &self,
        rules: &Rules,
        route: &RouteEnd,
        listening: &BTreeSet<IpAddr>,
    ) -> (BTreeSet<IpAddr>, EdgeAddress) {
        let has_family = |address: &IpAddr| address.is_ipv4() == route.member.is_ipv4();

        let retained = rules.document.value.edge_addresses.iter();
        let retained = retained.filter(|(_, edge)| **edge == route.edge);
        let retained =
            BTreeSet::from_iter(retained.filter_map(|(text, _)| text.parse::<IpAddr>().ok()));

        let mut sources = self.addresses_for(rules, route);
        sources.extend(&retained);
        sources.retain(|it| has_family(it) && (self.hosts <= 1 || rules.contains(*it)));

        let declared = rules.gateways.difference(listening);
        let has_declared_hosts = declared.filter(|it| has_family(it)).count() >= self.hosts.max(1);

        // A route that may be transparent gets its permit, but does not show that this suffices.
        let is_declared = |it: &IpAddr| rules.is_open_to(*it) || retained.contains(it);

        let address = if self.is_box || !sources.is_disjoint(&self.bound) {
            EdgeAddress::Known
        } else if has_declared_hosts || sources.iter().any(is_declared) {
            EdgeAddress::Assumed
        } else {
            EdgeAddress::Unknown
        };
        (sources, address)
    }

    /// For a restricted member, a later route of another device that may be transparent counts
    /// only if nothing else shows the edge.
    fn addresses_for(&self, rules: &Rules, route: &RouteEnd) -> BTreeSet<IpAddr> {
        let Some(ordered_ms) = rules.restricted.get(&route.member) else {
            return self.addresses.clone();
        };

        let mut addresses = self.bound.clone();
        for listener in &self.unbound {
            if listener.changed_ms <= *ordered_ms || listener.route.device == route.device {
                addresses.insert(listener.route.listen.ip());
            }
        }
        addresses.retain(|address| address.is_ipv4() == route.member.is_ipv4());

        if addresses.is_empty() {
            return self.addresses.clone();
        }
        addresses
    }
}

fn route_end(route: &ReverseRoute) -> RouteEnd {
    RouteEnd {
        device: route.device.clone(),
        service: route.service.clone(),
        edge: route.edge.clone(),
        direction: Direction::In,
        transport: Transport::of_protocol(&route.protocol),
        member: route.target.ip(),
        port: route.target.port(),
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
            hosts: 2,
            ..Edge::default()
        };

        let end = route_end(&route);

        for (declared, is_permitted) in [(1, false), (2, false), (3, true)] {
            let rules = Rules {
                networks: vec!["10.20.0.0/24".parse().unwrap()],
                gateways: addresses.into_iter().take(declared).collect(),
                ..Rules::default()
            };

            let (_, address) = edge.sources(&rules, &end, &edge.addresses);
            assert_eq!(address != EdgeAddress::Unknown, is_permitted, "{declared}");
        }
    }
}
