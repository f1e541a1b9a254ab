//! The access lists of switches: two for each segment's interface. They do not know connections.
//! Between two segments, a packet passes one list of each.

use ipnet::IpNet;
use serde_json::{Value, json};

use super::definitions::{ACCEPT, DENY, Definitions};
use super::term::{Term, exceptions, isolated, permitted};
use crate::entry::{Direction, Transport};
use crate::plan::Plan;
use crate::rules::Rules;

pub(super) fn filter(
    definitions: &mut Definitions,
    plan: &Plan,
    rules: &Rules,
    direction: Direction,
) -> Value {
    let mut write = |term: Term, action| {
        let name = format!("ward-{}-{}-{direction}", rules.name, term.name);
        definitions.term(&name, &term, action)
    };
    let mut terms = Vec::from_iter(isolated(plan, rules, direction).map(|it| write(it, DENY)));

    if let Some(filtered) = Term::of_members("restricted", direction, rules.filtered()) {
        let mut accepted = exceptions(rules, direction);
        accepted.extend(local(rules, direction));
        accepted.extend(permitted(rules, direction));
        terms.extend(accepted.into_iter().map(|it| write(it, ACCEPT)));

        for request in permitted(rules, opposite(direction)) {
            let transport = request.transport;
            terms.push(only_answers(write(request.reversed(), ACCEPT), transport));
        }
        if direction == Direction::In {
            terms.extend(errors(rules));
        }
        if !rules.is_enforced() {
            terms.push(write(filtered, DENY));
        }
    }

    // A list drops what it does not accept, and an interface without a list accepts everything.
    let action = if rules.is_enforced() { DENY } else { ACCEPT };
    let other = Term::between("other", direction, Vec::new(), Vec::new());
    terms.push(write(other, action));
    json!({"header": {"targets": targets(rules, direction)}, "terms": terms})
}

fn targets(rules: &Rules, direction: Direction) -> Value {
    let list = format!("ward-{}-{direction}", rules.name);
    let family = family(rules);
    let kind = if family == "inet" { "extended" } else { family };
    let of_cisco = format!("{list} {kind}");
    json!({"cisco": of_cisco, "arista": of_cisco, "juniper": format!("{list} {family}")})
}

fn family(rules: &Rules) -> &'static str {
    let has = |is_ipv4| (rules.networks.iter()).any(|it| it.addr().is_ipv4() == is_ipv4);
    match (has(true), has(false)) {
        (true, true) => "mixed",
        (false, true) => "inet6",
        (_, false) => "inet",
    }
}

/// A switch's list also filters what is for the switch itself, such as DHCP.
fn local(rules: &Rules, direction: Direction) -> Option<Term> {
    let link_local = LINK_LOCAL.iter().filter_map(|it| it.parse::<IpNet>().ok());
    Term::of_peers("local", direction, link_local.chain(rules.networks.clone()))
}

fn opposite(direction: Direction) -> Direction {
    match direction {
        Direction::Out => Direction::In,
        Direction::In => Direction::Out,
    }
}

/// Narrows a term from servers to their clients to what can be an answer.
fn only_answers(mut written: Value, transport: Option<Transport>) -> Value {
    let fields = written.as_object_mut();
    if let Some(ports) = fields.and_then(|it| it.remove("destination-port")) {
        written["source-port"] = ports;
    }

    match transport {
        Some(Transport::Tcp) => written["option"] = "tcp-established".into(),
        Some(Transport::Icmp) => written["icmp-type"] = "echo-reply".into(),
        Some(Transport::Udp) | None => {}
    }
    written
}

/// Without these, a path that takes only smaller packets stalls.
fn errors(rules: &Rules) -> Vec<Value> {
    let kinds = [
        ("inet6", "icmp", "unreachable"),
        ("inet", "icmpv6", "packet-too-big"),
    ];
    let own = kinds
        .into_iter()
        .filter(|(other, ..)| family(rules) != *other);
    let terms = own.map(|(_, protocol, kind)| {
        let name = format!("ward-{}-{kind}", rules.name);
        json!({"name": name, "protocol": protocol, "icmp-type": kind, "action": ACCEPT})
    });
    terms.collect()
}

const LINK_LOCAL: [&str; 4] = [
    "224.0.0.0/24",
    "255.255.255.255/32",
    "fe80::/10",
    "ff02::/16",
];
