//! What enforcing a segment blocks of the observed traffic, and how far that can be known.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::v1::{Conversation, HostTraffic};
use common::text::{counted_ungrouped, first_of};
use common::time::DAY_MS;
use ipnet::IpNet;
use serde::Serialize;

use crate::care::{Loss, cut_off};
use crate::crossing::{Crossing, addresses_of};
use crate::entry::{Direction, Transport};
use crate::firewall::{firewalls_of, is_lacking};
use crate::limits::{SEGMENT_OBSERVED_DAYS_MIN, SENSOR_PAUSE_MAX_MS};
use crate::plan::Plan;
use crate::rules::{Connection, Rules};
use inventory::MOST_CRITICAL;
use inventory::Row;
use inventory::Snapshot;
use inventory::limits::PEER_CURRENT_MS;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Check {
    pub name: String,
    /// `audit` or `enforce`.
    pub mode: &'static str,
    /// The devices in service that have an address in it.
    pub devices: Vec<String>,
    /// Those of them that are life support.
    pub life_support: Vec<String>,
    /// Those that are not filtered while it is enforced.
    pub left_out: Vec<String>,
    /// Those that no sensor has seen.
    pub unseen: Vec<String>,
    /// For how long a sensor for both directions has seen all its networks; 0 if none does now.
    pub observed_days: u64,
    /// The most critical first, then those of the most devices.
    pub blocked: Vec<Blocked>,
    /// Why enforcing it would cut off a gateway; sentences for people.
    pub errors: Vec<String>,
    /// Why `blocked` may be incomplete, or has routes; sentences for people.
    pub warnings: Vec<String>,
    /// Those of them that speak against enforcing.
    #[serde(skip)]
    pub doubts: Vec<String>,
    /// `holds`, `open` or `unknown`, by the traffic since it is enforced; empty in audit mode.
    pub firewall: &'static str,
    /// The evidence for that, and which firewalls have loaded it; sentences for people.
    pub evidence: Vec<String>,
}

/// The connections with one peer and port that a segment does not permit.
#[derive(Clone, Debug, Serialize)]
pub struct Blocked {
    pub direction: Direction,
    pub transport: Transport,
    pub peer: IpAddr,
    pub port: u16,
    /// The members, and the peer if it is a device. An unknown host is its address.
    pub devices: BTreeSet<String>,
    pub life_support: BTreeSet<String>,
    pub last_seen_ms: u64,
    /// Whether one of the latest connections was answered; null if no sensor could see that.
    pub answered: Option<bool>,
    /// Whether that was while the segment was enforced.
    pub passed_firewall: bool,
    /// Whether these members are left out of an enforced segment, so that nothing blocks them.
    pub is_left_out: bool,
    /// Whether the peer is a gateway that forwards them.
    pub is_route: bool,
}

impl Check {
    /// `hosts` may be more than its own.
    #[must_use]
    pub fn of(plan: &Plan, rules: &Rules, snapshot: &Snapshot, hosts: &[HostTraffic]) -> Self {
        Self::new(&Site::new(&Index::new(plan, snapshot, hosts), rules))
    }

    /// In the order of the plan's segments.
    #[must_use]
    pub fn all(plan: &Plan, snapshot: &Snapshot, hosts: &[HostTraffic]) -> Vec<Self> {
        let index = Index::new(plan, snapshot, hosts);
        let sites = plan.segments.iter().map(|rules| Site::new(&index, rules));
        sites.map(|site| Self::new(&site)).collect()
    }

    fn new(site: &Site<'_>) -> Self {
        let rules = site.rules;
        let snapshot = site.snapshot;
        let crossings = site.crossings();
        let ids = |is_listed: &dyn Fn(&Row, &[IpAddr]) -> bool| {
            let listed = site.members.iter().filter(|(row, own)| is_listed(row, own));
            listed.map(|(row, _)| row.id.clone()).collect::<Vec<_>>()
        };
        let mut check = Self {
            name: rules.name.clone(),
            mode: rules.mode(),
            devices: ids(&|_, _| true),
            life_support: ids(&|row, _| row.criticality == MOST_CRITICAL),
            left_out: ids(&|_, own| {
                let is_filtered =
                    |it: &IpAddr| rules.filters(*it) || rules.isolated.contains_key(it);
                rules.is_enforced() && !own.iter().all(is_filtered)
            }),
            unseen: ids(&|_, own| !own.iter().any(|it| site.is_observed(*it))),
            observed_days: site.observed_days(),
            blocked: site.blocked(&crossings),
            errors: site.gateway_errors(),
            warnings: Vec::new(),
            doubts: Vec::new(),
            firewall: "",
            evidence: firewalls_of(rules, &snapshot.firewalls),
        };
        if !snapshot.is_observed && snapshot.firewalls.is_empty() {
            check.evidence =
                vec!["Without a collector, it is not known which firewalls follow it.".to_owned()];
        }
        check.doubts = site.warnings(&check);
        check.warnings = [site.losses(), check.doubts.clone()].concat();
        if rules.is_enforced() {
            let mut crossings = crossings;
            crossings.retain(|it| site.is_current(it.last_seen_ms));
            let mut gap = is_lacking(rules, &snapshot.firewalls)
                .then_some("a firewall lacks the segment, or does not report");
            if !site.unobserved().is_empty() {
                gap = Some("no sensor sees all of the segment now");
            }
            let (firewall, sentence) = evidence(rules, &crossings, gap);
            check.firewall = firewall;
            check.evidence.insert(0, sentence);
        }
        check
    }
}

/// Devices and hosts by their addresses.
struct Index<'a> {
    snapshot: &'a Snapshot,
    /// What critical devices lack now.
    losses: Vec<Loss>,
    devices: BTreeMap<IpAddr, Vec<&'a Row>>,
    hosts: BTreeMap<IpAddr, &'a HostTraffic>,
    /// Where gateways listen.
    gateways: BTreeSet<IpAddr>,
}

impl<'a> Index<'a> {
    fn new(plan: &'a Plan, snapshot: &'a Snapshot, hosts: &'a [HostTraffic]) -> Self {
        let hosts = hosts
            .iter()
            .filter_map(|it| Some((it.address.parse().ok()?, it)));
        let mut index = Self {
            snapshot,
            losses: cut_off(plan, snapshot),
            devices: BTreeMap::new(),
            hosts: hosts.collect(),
            gateways: BTreeSet::new(),
        };
        for row in snapshot.rows.iter().filter(|row| row.is_in_service()) {
            for address in addresses_of(plan, row) {
                index.devices.entry(address).or_default().push(row);
            }
            let routes = row.routes.iter().map(|it| (&it.listen, &it.server));
            let seen = conversations(snapshot, row).map(|it| (&it.listen, &it.server));
            // A transparent route has the address of its server.
            let listens = routes
                .chain(seen)
                .filter(|(listen, server)| listen != server);
            index
                .gateways
                .extend(listens.filter_map(|(it, _)| Some(specific(it)?.ip())));
        }
        index
    }
}

/// A segment with what was observed of it.
struct Site<'a> {
    rules: &'a Rules,
    snapshot: &'a Snapshot,
    index: &'a Index<'a>,
    /// By id, each with its addresses in the segment.
    members: Vec<(&'a Row, Vec<IpAddr>)>,
    hosts: BTreeMap<IpAddr, &'a HostTraffic>,
}

impl<'a> Site<'a> {
    fn new(index: &'a Index<'a>, rules: &'a Rules) -> Self {
        let ranges = || {
            rules
                .networks
                .iter()
                .map(|it| it.network()..=it.broadcast())
        };
        let mut members = BTreeMap::<_, (_, Vec<_>)>::new();
        for (address, rows) in ranges().flat_map(|range| index.devices.range(range)) {
            for row in rows {
                members
                    .entry(&row.id)
                    .or_insert((*row, Vec::new()))
                    .1
                    .push(*address);
            }
        }
        let hosts = ranges().flat_map(|range| index.hosts.range(range));
        Self {
            rules,
            snapshot: index.snapshot,
            index,
            members: members.into_values().collect(),
            hosts: hosts.map(|(address, host)| (*address, *host)).collect(),
        }
    }

    /// What sensors have seen, and what gateways have: the cluster lacks the routes of their files.
    fn crossings(&self) -> Vec<Crossing> {
        let seen = self.hosts.values();
        let mut crossings: Vec<_> = seen.flat_map(|it| Crossing::all(self.rules, it)).collect();
        for (row, own) in &self.members {
            for Conversation {
                id,
                listen,
                last_seen_ms,
                ..
            } in conversations(self.snapshot, row)
            {
                let protocol = id.as_ref().map_or("", |id| &id.protocol);
                let connection = specific(listen).map(|listen| Connection {
                    direction: Direction::Out,
                    transport: Transport::of_protocol(protocol),
                    member: own[0],
                    peer: listen.ip(),
                    port: listen.port(),
                });
                crossings.extend(connection.map(|it| Crossing::forwarded(it, *last_seen_ms)));
            }
        }
        crossings
    }

    fn blocked(&self, crossings: &[Crossing]) -> Vec<Blocked> {
        let mut groups = BTreeMap::new();
        for crossing in crossings {
            let Connection {
                direction,
                transport,
                member,
                peer,
                port,
            } = crossing.connection;
            let breaks_isolation = self.rules.isolated.contains_key(&member)
                && crossing.has_passed_firewall(self.rules);
            if self
                .rules
                .permits(&crossing.connection, self.snapshot.now_ms)
                && !breaks_isolation
            {
                continue;
            }
            let is_left_out = self.rules.is_enforced() && !self.rules.filters(member);
            let group = groups.entry((direction, peer, port, transport, is_left_out));
            let group = group.or_insert_with(|| Blocked {
                direction,
                transport,
                peer,
                port,
                devices: BTreeSet::new(),
                life_support: BTreeSet::new(),
                last_seen_ms: 0,
                answered: None,
                passed_firewall: false,
                is_left_out,
                is_route: false,
            });
            for row in [member, peer]
                .iter()
                .filter_map(|it| self.index.devices.get(it))
                .flatten()
            {
                group.devices.insert(row.id.clone());
                if row.criticality == MOST_CRITICAL {
                    group.life_support.insert(row.id.clone());
                }
            }
            if !self.index.devices.contains_key(&member) {
                group.devices.insert(member.to_string());
            }
            group.last_seen_ms = group.last_seen_ms.max(crossing.last_seen_ms);
            group.answered = group.answered.max(crossing.is_answered_under(self.rules));
            // The entry that has permitted an older one may be forgotten.
            let is_current = self.is_current(crossing.last_seen_ms);
            group.passed_firewall |= is_current && crossing.has_passed_firewall(self.rules);
            // A route that an order has closed lacks no gateway.
            group.is_route |=
                is_current && crossing.is_forwarded && !self.rules.is_routed(&crossing.connection);
        }
        let mut blocked: Vec<_> = groups.into_values().collect();
        blocked.sort_by_key(|group| {
            let matters = (
                group.passed_firewall,
                group.is_route,
                group.answered != Some(false),
            );
            Reverse((matters, group.life_support.len(), group.devices.len()))
        });
        blocked
    }

    fn gateway_errors(&self) -> Vec<String> {
        let rules = self.rules;
        let name = &self.rules.name;
        let inside = self.index.gateways.iter();
        let inside = inside.filter(|it| rules.contains(**it) && !rules.gateways.contains(it));
        let advice = format!("Declare it: `ward segment edit {name} --gateway");
        let errors = inside.map(|address| {
            format!("A gateway listens at {address}, and would be cut off. {advice} {address}`.")
        });
        let unknown = self.members.iter().filter(|(row, _)| {
            row.routes
                .iter()
                .any(|route| specific(&route.listen).is_none())
                || conversations(self.snapshot, row).any(|it| specific(&it.listen).is_none())
        });
        let unknown: Vec<_> = unknown.map(|(row, _)| &row.id).collect();
        let unknown = (!unknown.is_empty() && rules.gateways.is_empty()).then(|| {
            let devices = first_of(&unknown, NAMES_SHOWN);
            format!("The address of the gateway of {devices} is not known. {advice} ADDRESS`.")
        });
        let boxes = self
            .undeclared_boxes()
            .filter(|_| !may_permit_tunnels(rules));
        let errors = errors.chain(unknown).chain(boxes);
        errors.chain(reverse_errors(rules)).collect()
    }

    /// A box is a host beside its device. The cluster lacks their addresses, so they are counted.
    fn undeclared_boxes(&self) -> Option<String> {
        let rules = self.rules;
        let members = BTreeSet::from_iter(self.members.iter().map(|(row, _)| &row.id));
        let reporters = self
            .snapshot
            .gateways
            .iter()
            .filter_map(|it| it.reporter.as_ref());
        let boxes = reporters.filter(|reporter| {
            let mut devices = reporter.port.iter().flat_map(|port| &port.devices);
            devices.any(|id| members.contains(id))
        });
        let boxes = Vec::from_iter(boxes.map(|reporter| &reporter.gateway));

        let declared = rules.gateways.difference(&self.index.gateways);
        let declared_count = declared.filter(|address| rules.contains(**address)).count();

        (declared_count < boxes.len()).then(|| {
            format!(
                "A router filters boxes too ({}), and their devices then lose all routes. Declare \
                 each with `ward segment edit {} --gateway ADDRESS`, or permit the nodes, cores \
                 and collector to all members.",
                first_of(&boxes, NAMES_SHOWN),
                rules.name
            )
        })
    }

    fn warnings(&self, check: &Check) -> Vec<String> {
        let boxes = self
            .undeclared_boxes()
            .filter(|_| may_permit_tunnels(self.rules));
        let mut warnings = Vec::from_iter(boxes);
        let unobserved = self.unobserved();
        if !unobserved.is_empty() {
            warnings.push(format!(
                "No sensor has seen the connections of {} in both directions in the last two \
                 days. Run the script of `ward discovery rules` on its router, or import Zeek's \
                 conn.log.",
                first_of(&unobserved, NAMES_SHOWN)
            ));
        } else if check.observed_days < SEGMENT_OBSERVED_DAYS_MIN {
            let days = counted_ungrouped(check.observed_days as usize, "day");
            warnings.push(format!(
                "It was observed for {days} of {SEGMENT_OBSERVED_DAYS_MIN}."
            ));
        }
        let dropped = self.hosts.iter().filter(|(address, host)| {
            self.is_current(host.dropped_ms) && !self.rules.gateways.contains(address)
        });
        let dropped: Vec<_> = dropped.map(|(address, _)| address.to_string()).collect();
        if !dropped.is_empty() {
            let hosts = first_of(&dropped, NAMES_SHOWN);
            warnings.push(format!(
                "Some peers of {hosts} were not stored, since there are too many."
            ));
        }
        let routes = check.blocked.iter().filter(|it| it.is_route);
        let routes: Vec<_> = routes
            .map(|it| SocketAddr::new(it.peer, it.port).to_string())
            .collect();
        if !routes.is_empty() {
            warnings.push(format!(
                "Its devices use a gateway at {} that it does not permit. Declare the gateway's \
                 address with --gateway.",
                first_of(&routes, NAMES_SHOWN)
            ));
        }
        warnings
    }

    /// What critical devices lack although nobody has chosen that.
    fn losses(&self) -> Vec<String> {
        let losses = self.index.losses.iter();
        let own = Vec::from_iter(losses.filter(|loss| loss.segment == self.rules.name));

        let shown = own.iter().take(NAMES_SHOWN);
        let mut sentences = Vec::from_iter(shown.map(|loss| format!("{loss}. {}", loss.remedy())));
        if own.len() > NAMES_SHOWN {
            sentences.push("`ward finding list --rule cut-off` has more such devices.".to_owned());
        }
        sentences
    }

    fn observed_days(&self) -> u64 {
        let periods = self.rules.networks.iter().map(|it| self.observed_ms(it));
        periods.min().flatten().unwrap_or(0) / DAY_MS
    }

    /// The networks that no sensor sees now.
    fn unobserved(&self) -> Vec<String> {
        let networks = self.rules.networks.iter();
        let networks = networks.filter(|it| self.observed_ms(it).is_none());
        networks.map(ToString::to_string).collect()
    }

    fn observed_ms(&self, network: &IpNet) -> Option<u64> {
        let hosts = self.hosts.range(network.network()..=network.broadcast());
        let hosts = hosts.filter(|(_, it)| self.is_still_observed(it));
        let periods =
            hosts.map(|(_, it)| it.observed_until_ms.saturating_sub(it.observed_since_ms));
        periods.max()
    }

    fn is_still_observed(&self, host: &HostTraffic) -> bool {
        let age_ms = self.snapshot.now_ms.saturating_sub(host.observed_until_ms);
        host.observed_until_ms != 0 && age_ms <= SENSOR_PAUSE_MAX_MS
    }

    fn is_observed(&self, address: IpAddr) -> bool {
        let host = self.hosts.get(&address);
        host.is_some_and(|host| self.is_current(host.observed_until_ms))
    }

    fn is_current(&self, time_ms: u64) -> bool {
        time_ms != 0 && self.snapshot.now_ms.saturating_sub(time_ms) < PEER_CURRENT_MS
    }
}

fn may_permit_tunnels(rules: &Rules) -> bool {
    rules.permits.iter().any(|permit| {
        (permit.direction, permit.transport) == (Direction::Out, Transport::Tcp)
            && permit.members.is_none()
            && permit.until_ms == 0
    })
}

/// The reverse routes that enforcing would cut off, also if no sensor has seen them yet.
fn reverse_errors(rules: &Rules) -> Vec<String> {
    let routes = rules.unpermitted_routes.iter().filter(|route| {
        route.direction == Direction::In && rules.left_out_for(route.member).is_none()
    });

    let sentences = routes.map(|route| {
        format!(
            "{} connects to {} for the reverse route {} → {}, and would be cut off. Declare the \
             address that it connects from, in a group each host's own: `ward segment edit {} \
             --gateway ADDRESS`.",
            route.edge,
            SocketAddr::new(route.member, route.port),
            route.device,
            route.service,
            rules.name
        )
    });
    sentences.collect()
}

/// An attempt without an answer shows a firewall only if nothing else explains it: the same
/// connection must have been answered before.
fn evidence(rules: &Rules, crossings: &[Crossing], gap: Option<&str>) -> (&'static str, String) {
    let count = |test: &dyn Fn(&Crossing) -> bool| crossings.iter().filter(|it| test(it)).count();
    let passed = count(&|it| it.has_passed_firewall(rules));
    let stopped = count(&|it| it.was_stopped(rules));
    let stopped_now = count(&|it| it.was_stopped(rules) && it.was_ever_answered());
    let connections = |count| counted_ungrouped(count, "forbidden connection");
    if passed > 0 {
        let passed = connections(passed);
        return (
            "open",
            format!("The firewall does not hold: {passed} got an answer."),
        );
    }
    let unanswered = format!("{} got no answer", connections(stopped));
    if stopped_now > 0 && gap.is_none() {
        let before = format!("{stopped_now} of them did before");
        return (
            "holds",
            format!("The firewall holds: {unanswered}, and {before}."),
        );
    }
    let why = match (gap, stopped) {
        (Some(gap), _) => gap.to_owned(),
        (None, 0) => {
            "no forbidden connection of TCP was seen lately, later than 10 s after it was \
                      enforced"
                .to_owned()
        }
        (None, _) => format!("{unanswered}, but none did before either"),
    };
    (
        "unknown",
        format!("Whether the firewall blocks is not known: {why}."),
    )
}

/// The current conversations of a device.
fn conversations<'a>(snapshot: &Snapshot, row: &'a Row) -> impl Iterator<Item = &'a Conversation> {
    let all = row.peers.iter().filter_map(|it| it.conversation.as_ref());
    all.filter(|it| snapshot.now_ms.saturating_sub(it.last_seen_ms) < PEER_CURRENT_MS)
}

/// An address, unless it stands for all of a host.
fn specific(address: &str) -> Option<SocketAddr> {
    let address = address.parse::<SocketAddr>().ok()?;
    let ip = address.ip().to_canonical();
    (!ip.is_unspecified()).then(|| SocketAddr::new(ip, address.port()))
}

/// A /24 or /64 with devices that are in no segment.
#[derive(Clone, Debug, Serialize)]
pub struct Subnet {
    pub network: String,
    pub devices: usize,
    /// How many of them each model has.
    pub models: BTreeMap<String, usize>,
}

#[must_use]
pub fn subnets_without_segment(plan: &Plan, snapshot: &Snapshot) -> Vec<Subnet> {
    let mut subnets = BTreeMap::<IpNet, BTreeMap<String, usize>>::new();
    for row in snapshot.rows.iter().filter(|row| row.is_in_service()) {
        let outside = addresses_of(plan, row).into_iter();
        let outside = outside.filter(|address| plan.segment_of(*address).is_none());
        let networks =
            outside.filter_map(|it| IpNet::new(it, if it.is_ipv4() { 24 } else { 64 }).ok());
        for network in networks.map(|it| it.trunc()).collect::<BTreeSet<_>>() {
            *subnets
                .entry(network)
                .or_default()
                .entry(row.what.clone())
                .or_default() += 1;
        }
    }
    let subnets = subnets.into_iter().map(|(network, models)| Subnet {
        network: network.to_string(),
        devices: models.values().sum(),
        models,
    });
    subnets.collect()
}

/// What no check can show.
pub const NOT_SEEN: &str =
    "Not seen: rarer traffic, such as a yearly service, and protocols other than TCP and UDP.";

const NAMES_SHOWN: usize = 5;
