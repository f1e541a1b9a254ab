//! The frames that may have a route's plain text, at each interface of a box.

use std::collections::BTreeSet;

use gateway_proxy::firewall::{RuleSet, Transport};
use gateway_proxy::marks;
use ipnet::IpNet;

use super::packets::{End, Packets, TCP, UDP, VERSIONS, bridged, own};
use super::program::Comparison::{AtMost, Is, IsNot};
use super::program::{Field, Pattern};

/// The mark of a table that has these rules. It grows with their number: a newer table is loaded
/// before its filters and must pass the former ones, but a saved copy of an older table must not.
pub(crate) fn unrouted_mark(rules: &RuleSet) -> u32 {
    let servers = rules.iter().map(|rule| (rule.transport, rule.server));
    let version = BTreeSet::from_iter(servers).len() as u32;
    (version.min(u32::MAX / VERSION_UNIT) * VERSION_UNIT) | marks::UNROUTED
}

/// What no port may send. The device's port counts too, since the cables may be swapped.
pub(super) fn at_each_port(rules: &RuleSet) -> Vec<Pattern> {
    let mut dropped = vec![Pattern::default().and(Field::Mark, Is(marks::DECRYPTED))];

    for rule in rules.iter() {
        let Some(server) = rule.server else {
            continue;
        };
        let protocol = match rule.transport {
            Transport::Tcp => TCP,
            Transport::Udp => UDP,
        };

        // The box's own connections to the server pass: an order may permit plain text.
        let sent = Packets::with_address(&bridged(), End::Destination, server.ip().into());
        let port = server.port()..=server.port();
        let requests = sent.protocol(protocol).ports(End::Destination, &port);

        // Only nftables can find out whose these are.
        let unclear = sent.without_ports(protocol);
        let unchecked = unclear.and_bits(Field::Mark, VERSION_UNIT - 1, IsNot(marks::UNROUTED));
        let outdated = unclear.and(Field::Mark, AtMost(unrouted_mark(rules) - 1));
        dropped.extend([requests.pattern, unchecked, outdated]);
    }

    // The device's errors quote the gateway's answers.
    for server in servers(rules) {
        dropped.extend(Packets::with_address(&bridged(), End::Destination, server).errors());
    }
    dropped
}

/// Also the gateway's answers, the box's errors, and requests that the box would route.
pub(super) fn at_uplink(rules: &RuleSet) -> Vec<Pattern> {
    let mut dropped = at_each_port(rules);
    dropped.push(Pattern::default().and(Field::Mark, Is(marks::TAKEN)));

    for server in servers(rules) {
        dropped.push(Packets::with_address(&own(), End::Source, server).pattern);
    }
    for version in VERSIONS {
        dropped.extend(Packets::among(&own(), version).errors());
    }
    dropped
}

/// What the box must not receive: with IP forwarding on, it would send that on as its own. Some
/// devices send to the MAC address from which the last answer came.
pub(super) fn at_bridge(rules: &RuleSet) -> Vec<Pattern> {
    let not_taken = Pattern::default().and(Field::Mark, IsNot(marks::TAKEN));
    let to_server = |server| Packets::with_address(&not_taken, End::Destination, server).pattern;
    servers(rules).into_iter().map(to_server).collect()
}

fn servers(rules: &RuleSet) -> BTreeSet<IpNet> {
    let servers = rules.iter().filter_map(|rule| rule.server);
    servers.map(|server| server.ip().into()).collect()
}

const VERSION_UNIT: u32 = 1 << 20;
