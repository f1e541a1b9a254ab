//! Which routes a restricted address has at firewalls.
//!
//! It has those of its own device that the order leaves open. Another device may get the address
//! from DHCP, so it also has what a gateway accepted from there when the order was given. A later
//! route adds nothing to that: only its author knows whether it listens at a gateway or a server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;

use kms_client::model::{ContainLevel, Device, Route};

use super::left_out::Devices;
use super::orders::Ordered;
use crate::entry::{Direction, Permit, Transport};
use crate::rules::Rules;
use crate::sources::accepts;

/// The restricted devices at each address.
#[derive(Default)]
pub(super) struct Restrictions<'a>(BTreeMap<IpAddr, Vec<&'a Device>>);

/// A forward route, and what is known of the address at which it listens.
pub(super) struct Listener<'a> {
    pub(super) route: &'a Route,
    pub(super) changed_ms: u64,
    /// Whether that is known to be a server's.
    pub(super) is_transparent: bool,
}

impl Listener<'_> {
    /// Whether its edge binds the address. Only the edge knows whether a profile is transparent.
    pub(super) fn is_bound(&self) -> bool {
        !self.is_transparent && self.route.profile.is_none()
    }
}

impl<'a> Restrictions<'a> {
    pub(super) fn of(ordered: &Ordered, devices: &Devices<'a>) -> Self {
        let mut restricted = BTreeMap::<_, Vec<_>>::new();

        for (address, levels) in ordered {
            for (id, _) in levels
                .iter()
                .filter(|(_, level)| **level == ContainLevel::Restrict)
            {
                let device = devices.get(id.as_str()).copied();
                restricted.entry(*address).or_default().extend(device);
            }
        }
        Self(restricted)
    }

    /// Whether a device's order leaves a service open; `None` unless it restricts this address.
    pub(super) fn leaves_open(&self, member: IpAddr, id: &str, service: &String) -> Option<bool> {
        let device = self.0.get(&member)?.iter().find(|device| device.id == id)?;
        Some(device.containment.services.contains(service))
    }

    /// What the restricted members of a segment have of the `listeners` that it permits.
    pub(super) fn permits(&self, rules: &Rules, listeners: &[&Listener<'_>]) -> Vec<Permit> {
        let mut members = BTreeMap::<_, BTreeSet<_>>::new();

        for listener in listeners {
            let route = listener.route;
            for (&member, &ordered_ms) in &rules.restricted {
                let is_open = self
                    .leaves_open(member, &route.device, &route.service)
                    .unwrap_or_else(|| listener.is_bound() && listener.changed_ms <= ordered_ms);

                if is_open && accepts(route, member) {
                    let transport = Transport::of_protocol(&route.protocol);
                    members
                        .entry((transport, route.listen))
                        .or_default()
                        .insert(member);
                }
            }
        }

        // The devices of a pool have a port each, and every range of ports is a firewall's rule.
        let mut hosts = BTreeMap::<_, Vec<_>>::new();
        for ((transport, listen), members) in members {
            let ports = hosts.entry((transport, listen.ip(), members)).or_default();
            append_port(ports, listen.port());
        }

        let permits = hosts
            .into_iter()
            .map(|((transport, host, members), ports)| Permit {
                number: 0,
                direction: Direction::Out,
                transport,
                peer: host.into(),
                ports,
                members: Some(Vec::from_iter(members)),
                until_ms: 0,
            });
        permits.collect()
    }
}

/// `port` is higher than all of `ranges`.
fn append_port(ranges: &mut Vec<RangeInclusive<u16>>, port: u16) {
    let adjacent = ranges.pop_if(|last| last.end().checked_add(1) == Some(port));
    ranges.push(adjacent.map_or(port, |range| *range.start())..=port);
}
