//! What a segment permits for the routes of its members: by TCP and UDP, and in both directions.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use collector_api::v1::FirewallOrder;
use common::networks::parse_network;
use inventory::Declared;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use kms_client::model::{ContainLevel, Route};
use routes::{FROM_ANY, INLINE};

use super::left_out::Devices;
use super::restrictions::{Listener, Restrictions};
use super::reverse::permit_reverse_routes;
use crate::entry::{Direction, Transport};
use crate::rules::{RouteEnd, Rules};
use crate::sources::{Sources, overlap};

pub(super) fn permit_routes(
    segments: &mut [Rules],
    declared: &Declared,
    sources: &Sources,
    restrictions: &Restrictions<'_>,
) {
    if segments.is_empty() {
        return;
    }

    let listeners = listeners(declared);
    let clients = Vec::from_iter(listeners.iter().map(|it| client_networks(it, sources)));

    for rules in &mut *segments {
        let is_own = |from: &IpNet| rules.networks.iter().any(|own| overlap(own, from));
        let own = listeners
            .iter()
            .zip(&clients)
            .filter(|(_, from)| from.iter().any(is_own));

        let (at_any_address, mut specific): (Vec<_>, Vec<_>) = own
            .map(|(listener, _)| listener)
            .partition(|listener| listener.route.listen.ip().is_unspecified());
        specific.retain(|listener| !rules.is_open_to(listener.route.listen.ip()));

        for Listener { route, .. } in &specific {
            rules
                .listeners
                .insert((Transport::of_protocol(&route.protocol), route.listen));
        }
        rules.route_permits = restrictions.permits(rules, &specific);

        if rules.gateways.is_empty() {
            for listener in at_any_address {
                note_unpermitted(rules, sources, listener.route);
            }
        }
    }

    permit_reverse_routes(segments, declared, &listeners, restrictions);
}

fn listeners(declared: &Declared) -> Vec<Listener<'_>> {
    let upstreams = declared
        .services
        .iter()
        .map(|(service, _)| &service.upstream);
    let servers: BTreeSet<SocketAddr> = upstreams.filter_map(|it| it.parse().ok()).collect();

    let routes = declared.routes.iter().map(|(route, _)| route);
    let inline = routes.filter(|route| route.profile.as_deref() == Some(INLINE));
    let boxes = BTreeSet::from_iter(inline.map(|route| &route.edge));

    let listeners = declared.routes.iter().map(|(route, status)| Listener {
        route,
        changed_ms: status.changed_ms,
        is_transparent: boxes.contains(&route.edge) || servers.contains(&route.listen),
    });
    listeners.collect()
}

/// The segments with an address in these networks permit the route.
fn client_networks(listener: &Listener<'_>, sources: &Sources) -> Vec<IpNet> {
    let route = listener.route;
    if route.from.iter().all(|from| from != FROM_ANY) {
        return route
            .from
            .iter()
            .filter_map(|from| parse_network(from).ok())
            .collect();
    }

    // It would open its server to each segment.
    if listener.is_transparent {
        return sources.all(&route.device).collect();
    }
    vec![Ipv4Net::default().into(), Ipv6Net::default().into()]
}

fn note_unpermitted(rules: &mut Rules, sources: &Sources, route: &Route) {
    for member in sources.addresses(&route.device) {
        if rules.contains(member) {
            rules.unpermitted_routes.push(RouteEnd {
                device: route.device.clone(),
                service: route.service.clone(),
                edge: route.edge.clone(),
                direction: Direction::Out,
                transport: Transport::of_protocol(&route.protocol),
                member,
                port: route.listen.port(),
            });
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
            rules.route_permits.push(route.permit(everybody));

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
