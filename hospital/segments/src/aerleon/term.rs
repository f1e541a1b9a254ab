//! Sets of connections, and those that a segment permits.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::entry::{Direction, Permit, Transport};
use crate::plan::Plan;
use crate::rules::Rules;

/// Connections that one rule can match. An empty list stands for all.
#[derive(Clone, Default)]
pub(super) struct Term {
    pub(super) name: String,
    pub(super) sources: Vec<IpNet>,
    pub(super) destinations: Vec<IpNet>,
    pub(super) transport: Option<Transport>,
    pub(super) ports: Vec<RangeInclusive<u16>>,
}

impl Term {
    /// All connections of these members in one direction. `None` without members.
    pub(super) fn of_members(
        name: &str,
        direction: Direction,
        members: impl IntoIterator<Item = impl Into<IpNet>>,
    ) -> Option<Self> {
        let members: Vec<_> = members.into_iter().map(Into::into).collect();
        (!members.is_empty()).then(|| Self::between(name, direction, members, Vec::new()))
    }

    /// All connections with these peers in one direction. `None` without peers.
    pub(super) fn of_peers(
        name: &str,
        direction: Direction,
        peers: impl IntoIterator<Item = impl Into<IpNet>>,
    ) -> Option<Self> {
        Self::of_members(name, direction, peers).map(Self::reversed)
    }

    pub(super) fn between(
        name: &str,
        direction: Direction,
        members: Vec<IpNet>,
        peers: Vec<IpNet>,
    ) -> Self {
        let outgoing = Self {
            name: name.to_owned(),
            sources: members,
            destinations: peers,
            ..Self::default()
        };
        match direction {
            Direction::Out => outgoing,
            Direction::In => outgoing.reversed(),
        }
    }

    pub(super) fn reversed(self) -> Self {
        Self {
            sources: self.destinations,
            destinations: self.sources,
            ..self
        }
    }

    /// The connections that both have, under the name of this one. `None` if there are none.
    pub(super) fn intersection(&self, other: &Self) -> Option<Self> {
        let transports = self.transport.zip(other.transport);
        if transports.is_some_and(|(own, others)| own != others) {
            return None;
        }

        let ports = intersect(&self.ports, &other.ports, common_ports)?;
        let sources = intersect(&self.sources, &other.sources, common_network)?;
        let destinations = intersect(&self.destinations, &other.destinations, common_network)?;
        Some(Self {
            name: self.name.clone(),
            sources: in_families_of(&sources, &destinations)?,
            destinations: in_families_of(&destinations, &sources)?,
            transport: self.transport.or(other.transport),
            ports,
        })
    }
}

pub(super) fn isolated(plan: &Plan, rules: &Rules, direction: Direction) -> Option<Term> {
    let members = plan.isolated.iter().filter(|it| rules.contains(**it));
    Term::of_members("isolated", direction, members.copied())
}

/// What passes with any transport, whoever connects.
pub(super) fn exceptions(rules: &Rules, direction: Direction) -> Vec<Term> {
    let unfiltered = Term::of_members("unfiltered", direction, rules.unfiltered());
    let gateways = Term::of_peers("gateways", direction, rules.gateways.iter().copied());
    unfiltered.into_iter().chain(gateways).collect()
}

/// What its routes and lasting entries permit.
pub(super) fn permitted(rules: &Rules, direction: Direction) -> Vec<Term> {
    let mut terms = match direction {
        Direction::Out => routes(rules),
        Direction::In => Vec::new(),
    };

    let is_lasting = |permit: &&Permit| permit.until_ms == 0 && permit.is_exported(0);
    let all = rules.route_permits.iter().chain(&rules.permits);
    let own = all.filter(|it| it.direction == direction);
    for (permit, position) in own.filter(is_lasting).zip(1..) {
        let name = match permit.number {
            0 => format!("route-{position}"),
            number => format!("entry-{number}"),
        };
        let members = match &permit.members {
            Some(members) => members.iter().copied().map(IpNet::from).collect(),
            None => rules.networks.clone(),
        };
        terms.push(Term {
            transport: Some(permit.transport),
            ports: permit.ports.clone(),
            ..Term::between(&name, direction, members, vec![permit.peer])
        });
    }
    terms
}

fn routes(rules: &Rules) -> Vec<Term> {
    // A term without sources would match all.
    let sources = rules.unrestricted();
    if sources.is_empty() {
        return Vec::new();
    }

    let mut hosts = BTreeMap::<(Transport, IpAddr), Vec<_>>::new();
    for (transport, listener) in &rules.listeners {
        let ports = hosts.entry((*transport, listener.ip())).or_default();
        ports.push(listener.port()..=listener.port());
    }

    let numbered = hosts.into_iter().zip(1..);
    let terms = numbered.map(|(((transport, host), ports), number)| Term {
        name: format!("routes-{number}"),
        sources: sources.clone(),
        destinations: vec![host.into()],
        transport: Some(transport),
        ports,
    });
    terms.collect()
}

/// Of two lists that stand for all if they are empty. `None` if they have nothing in common.
fn intersect<T: Clone>(one: &[T], other: &[T], common: fn(&T, &T) -> Option<T>) -> Option<Vec<T>> {
    if one.is_empty() || other.is_empty() {
        return Some([one, other].concat());
    }

    let mut both = Vec::new();
    for first in one {
        both.extend(other.iter().filter_map(|second| common(first, second)));
    }
    (!both.is_empty()).then_some(both)
}

fn common_ports(
    one: &RangeInclusive<u16>,
    other: &RangeInclusive<u16>,
) -> Option<RangeInclusive<u16>> {
    let both = *one.start().max(other.start())..=*one.end().min(other.end());
    (!both.is_empty()).then_some(both)
}

fn common_network(one: &IpNet, other: &IpNet) -> Option<IpNet> {
    if one.contains(other) {
        return Some(*other);
    }
    other.contains(one).then_some(*one)
}

/// Those of `networks` that can have a connection with one of `others`. `None` if none can.
fn in_families_of(networks: &[IpNet], others: &[IpNet]) -> Option<Vec<IpNet>> {
    if networks.is_empty() || others.is_empty() {
        return Some(networks.to_vec());
    }

    let has_family = |is_ipv4| others.iter().any(|it| it.addr().is_ipv4() == is_ipv4);
    let mut usable = networks.to_vec();
    usable.retain(|it| has_family(it.addr().is_ipv4()));
    (!usable.is_empty()).then_some(usable)
}
