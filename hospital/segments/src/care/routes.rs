//! The routes that devices of life support or unknown criticality lose at a firewall because a
//! route or a service changes, their own or another's. No I/O and no clock.

use std::collections::HashMap;
use std::net::IpAddr;

use inventory::Declared;
use kms_client::model::Route;

use super::loss::{Cause, Loss};
use super::losses::{Comparison, Protected};
use super::peers::servers;
use crate::entry::{Direction, Transport};
use crate::plan::Plan;
use crate::rules::{Connection, EdgeAddress, ReverseEnd, Rules};
use crate::sources::accepts;

type ById<'a> = HashMap<&'a str, &'a Protected<'a>>;

impl Comparison<'_> {
    pub(super) fn of_routes(
        &self,
        devices: &[Protected<'_>],
        before: &Declared,
        after: &Declared,
    ) -> Vec<Loss> {
        let devices: ById<'_> = devices.iter().map(|device| (device.id, device)).collect();

        let mut losses = self.at_listeners(&devices, before, after);
        losses.extend(self.at_new_servers(&devices, before, after));
        losses.extend(self.at_targets(&devices));
        losses
    }

    fn at_listeners(&self, devices: &ById<'_>, before: &Declared, after: &Declared) -> Vec<Loss> {
        let former_routes: HashMap<_, _> = usable_routes(devices, before)
            .map(|(route, _)| ((&route.device, &route.service), route))
            .collect();
        let mut losses = Vec::new();

        for (route, device) in usable_routes(devices, after) {
            let Some(former) = former_routes.get(&(&route.device, &route.service)) else {
                continue;
            };

            for &address in &device.addresses {
                let has_passed = self.passes_filter(self.before, former, address) == Some(true);
                if has_passed && self.passes_filter(self.after, route, address) == Some(false) {
                    losses.extend(self.closed(device, address, &route.service, &route.edge));
                }
            }
        }
        losses
    }

    /// `None` if the address cannot use this route anyway, or the listener is not known.
    fn passes_filter(&self, plan: &Plan, route: &Route, member: IpAddr) -> Option<bool> {
        let connection = Connection {
            direction: Direction::Out,
            transport: Transport::of_protocol(&route.protocol),
            member,
            peer: route.listen.ip(),
            port: route.listen.port(),
        };

        let decides = accepts(route, member)
            && !connection.peer.is_unspecified()
            && !plan.isolated.contains(&member);
        decides.then(|| plan.passes(&connection, self.sightings.now_ms))
    }

    fn at_targets(&self, devices: &ById<'_>) -> Vec<Loss> {
        let mut losses = Vec::new();

        for (rules, former, present) in filtered_reverse_routes(self.before, self.after) {
            let route = &present.route;
            let device = devices.get(route.device.as_str());
            let Some(device) = device.filter(|device| device.may_use(&route.service)) else {
                continue;
            };

            let needs_permit = present.sources.iter().any(|it| !rules.is_open_to(*it));
            let is_closed = present.is_closed && !former.is_closed && needs_permit;

            // A port that is open to all is narrowed only to an address that is sure to be right.
            let former_rules = self.before.segment(&rules.name);
            let is_narrowed_by_guess = former.edge_address == EdgeAddress::Unknown
                && present.edge_address == EdgeAddress::Assumed
                && former.route.edge == route.edge
                && !rules.is_enforced_for(route.member)
                && former_rules.is_some_and(|it| it.gateways == rules.gateways);

            if is_closed || is_narrowed_by_guess {
                losses.extend(self.closed(device, route.member, &route.service, &route.edge));
            }
        }
        losses
    }

    /// `None` if a person has named the device with the order that closes its route.
    fn closed(
        &self,
        device: &Protected<'_>,
        address: IpAddr,
        service: &str,
        edge: &str,
    ) -> Option<Loss> {
        let contained = self
            .after
            .ordered_for(address)
            .filter(|id| *id != device.id);

        let cause = match contained {
            Some(_) if self.after.is_included_at(address, device.id) => return None,
            Some(id) if self.before.ordered_for(address).is_none() => Cause::Order {
                address,
                device: id.to_owned(),
            },
            Some(id) => Cause::RestrictedRoute {
                service: service.to_owned(),
                device: id.to_owned(),
            },
            None => Cause::Route {
                service: service.to_owned(),
                edge: edge.to_owned(),
            },
        };
        Some(device.loses(self.after.segment_of(address), cause))
    }

    /// The services that get another server, which firewalls filter.
    fn at_new_servers(&self, devices: &ById<'_>, before: &Declared, after: &Declared) -> Vec<Loss> {
        let former_servers = servers(before);
        let mut lost = servers(after);
        lost.retain(|name, server| {
            let former = former_servers.get(name);

            former != Some(server)
                && before
                    .services
                    .iter()
                    .any(|(service, _)| service.name == *name)
                && former.is_none_or(|former| self.is_reachable(self.before, *former))
                && !self.is_reachable(self.after, *server)
        });

        let losses = usable_routes(devices, after).filter_map(|(route, device)| {
            let (_, server) = *lost.get(route.service.as_str())?;
            let address = server.ip();

            let cause = if self.after.isolated.contains(&address) {
                self.peer_cause(address, server.port())
            } else {
                Cause::NewServer {
                    server,
                    service: route.service.clone(),
                }
            };
            Some(device.loses(self.after.segment_of(address), cause))
        });
        losses.collect()
    }
}

/// The forward routes of these devices that no order of their own closes.
fn usable_routes<'a>(
    devices: &'a ById<'a>,
    declared: &'a Declared,
) -> impl Iterator<Item = (&'a Route, &'a Protected<'a>)> {
    declared.routes.iter().filter_map(|(route, _)| {
        let device = *devices.get(route.device.as_str())?;
        device.may_use(&route.service).then_some((route, device))
    })
}

/// The reverse routes that a segment filters in both plans: its new rules, and the route in each.
pub(super) fn filtered_reverse_routes<'a>(
    before: &'a Plan,
    after: &'a Plan,
) -> Vec<(&'a Rules, &'a ReverseEnd, &'a ReverseEnd)> {
    let filtered = |plan: &'a Plan| {
        let all = plan.segments.iter().flat_map(|rules| &rules.reverse_routes);
        all.filter_map(move |end| Some((plan.filtering(end.route.member)?, end)))
    };
    let name = |end: &'a ReverseEnd| (&end.route.device, &end.route.service);

    let former: HashMap<_, _> = filtered(before).map(|(_, end)| (name(end), end)).collect();
    filtered(after)
        .filter_map(|(rules, end)| Some((rules, *former.get(&name(end))?, end)))
        .collect()
}
