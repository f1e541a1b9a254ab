//! What devices of life support or unknown criticality lose at the other end of a connection.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::SocketAddr;

use inventory::Declared;
use inventory::limits::PEER_CURRENT_MS;

use super::change::Declarations;
use super::loss::{Cause, Loss};
use super::losses::{Comparison, Protected, is_replaced};
use crate::crossing::Crossing;
use crate::entry::{Direction, Permit, Transport};
use crate::plan::Plan;

impl Comparison<'_> {
    pub(super) fn at_peers(
        &self,
        devices: &[Protected<'_>],
        site: &Declarations<'_>,
    ) -> BTreeSet<Loss> {
        let mut losses = BTreeSet::from_iter(self.at_observed_peers(devices));

        losses.extend(self.at_destinations(devices, PEER_CURRENT_MS));
        losses.extend(self.at_servers(devices, &site.declared));
        losses.extend(self.by_entries_of_peers(devices, site));
        losses
    }

    /// The cluster does not know a core's address, so any entry for the server's port counts.
    pub(super) fn is_reachable(
        &self,
        plan: &Plan,
        (transport, server): (Transport, SocketAddr),
    ) -> bool {
        let permits = |permit: &Permit| {
            (permit.direction, permit.transport) == (Direction::In, transport)
                && permit.has_port(server.port())
                && permit.is_for(server.ip())
                && permit.is_in_force(self.sightings.now_ms)
        };

        !plan.isolated.contains(&server.ip())
            && plan
                .filtering(server.ip())
                .is_none_or(|rules| rules.permits.iter().any(permits))
    }

    fn at_servers(&self, devices: &[Protected<'_>], declared: &Declared) -> Vec<Loss> {
        let mut lost = servers(declared);
        lost.retain(|_, server| {
            self.is_reachable(self.before, *server) && !self.is_reachable(self.after, *server)
        });
        if lost.is_empty() {
            return Vec::new();
        }

        let by_id: HashMap<_, _> = devices.iter().map(|device| (device.id, device)).collect();
        let losses = declared.routes.iter().filter_map(|(route, _)| {
            let address = lost.get(route.service.as_str())?.1.ip();
            let device = by_id.get(route.device.as_str())?;
            let cause = Cause::Server {
                address,
                service: route.service.clone(),
            };

            device
                .may_use(&route.service)
                .then(|| device.loses(self.after.segment_of(address), cause))
        });
        losses.collect()
    }

    /// The ended entries whose peer is such a device, where no sensor shows whether they are used.
    fn by_entries_of_peers(&self, devices: &[Protected<'_>], site: &Declarations<'_>) -> Vec<Loss> {
        let is_in_force = |permit: &&Permit| permit.is_in_force(self.sightings.now_ms);
        let mut losses = Vec::new();

        for rules in &self.after.segments {
            let has_boxes = site
                .documents
                .ports
                .values()
                .any(|port| port.value.segment == rules.name);
            let is_unobserved = self.sightings.traffic.is_empty() && !rules.filtered().is_empty();
            let former = self
                .before
                .segment(&rules.name)
                .filter(|_| has_boxes || is_unobserved);

            let remaining = Vec::from_iter(rules.permits.iter().filter(is_in_force));
            let permits = former
                .iter()
                .flat_map(|former| &former.permits)
                .filter(is_in_force);
            for permit in permits.filter(|permit| !is_replaced(permit, &remaining, rules)) {
                let is_peer = |device: &&Protected<'_>| {
                    let mut addresses = device.addresses.iter();
                    addresses
                        .any(|it| permit.peer.contains(it) && (has_boxes || !rules.contains(*it)))
                };

                let cause = Cause::Entry {
                    number: permit.number,
                };
                let peers = devices.iter().filter(is_peer);
                losses.extend(peers.map(|device| device.loses(Some(rules), cause.clone())));
            }
        }
        losses
    }

    /// The connections that sensors have seen at their other end.
    fn at_observed_peers(&self, devices: &[Protected<'_>]) -> Vec<Loss> {
        let mut by_address = HashMap::<_, Vec<_>>::new();
        for device in devices {
            for address in &device.addresses {
                by_address.entry(*address).or_default().push(device);
            }
        }

        let mut losses = Vec::new();
        for crossing in self.sightings.traffic.values().flat_map(Crossing::of_host) {
            let connection = crossing.connection;
            let Some(peers) = by_address.get(&connection.peer) else {
                continue;
            };

            let is_in_use = self.sightings.is_current(crossing.last_seen_ms)
                && crossing.is_answered() != Some(false)
                && !crossing.is_forwarded;

            if is_in_use && self.cuts(&connection) {
                let rules = self.after.segment_of(connection.member);
                let cause = self.peer_cause(connection.member, connection.port);
                losses.extend(
                    peers
                        .iter()
                        .map(|device| device.loses(rules, cause.clone())),
                );
            }
        }
        losses
    }
}

/// By service: the servers that are named by an address, and can be behind a router.
pub(super) fn servers(declared: &Declared) -> BTreeMap<&str, (Transport, SocketAddr)> {
    let servers = declared.services.iter().filter_map(|(service, _)| {
        let server: SocketAddr = service.upstream.parse().ok()?;
        let transport = Transport::of_protocol(&service.protocol);

        (!server.ip().is_loopback()).then_some((service.name.as_str(), (transport, server)))
    });
    servers.collect()
}
