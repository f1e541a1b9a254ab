//! A plan as one table of nftables, which `nft -f` replaces in one transaction.
//!
//! Every packet is decided by the addresses of its connection, and none passes for being
//! established. So a permitted connection outlasts a reload, and a forbidden one ends with it.
//! Nothing that people have typed is written, except names and addresses that were parsed.

use std::collections::BTreeSet;
use std::net::IpAddr;

use common::released_text::segment_script::FIRST_LINE;
use ipnet::IpNet;

use crate::entry::{Direction, Permit, Transport};
use crate::plan::Plan;
use crate::rules::Rules;
use crate::sources::network_name;

pub const TABLE: &str = "inet ward_segments";

/// The script for `nft -f`.
#[must_use]
pub fn script(plan: &Plan, now_ms: u64) -> String {
    let filtering = plan.segments.iter().filter(|it| !it.filtered().is_empty());
    let filtering: Vec<_> = filtering.collect();
    let mut lines: Vec<_> = sets()
        .chain(block("chain isolation", isolation_rules()))
        .collect();
    for rules in &filtering {
        for family in FAMILIES.iter().filter(|it| it.has_any(&rules.filtered())) {
            lines.extend(ROUTED.iter().flat_map(|it| family.listeners(rules, *it)));
            lines.extend(family.chain(rules, Direction::Out, now_ms));
            lines.extend(family.chain(rules, Direction::In, now_ms));
        }
    }
    lines.extend(forward(&filtering));
    let body: String = lines.iter().map(|line| format!("    {line}\n")).collect();
    format!(
        "{FIRST_LINE}#   nft delete table {TABLE}\n\
         table {TABLE}\ndelete table {TABLE}\ntable {TABLE} {{\n{body}}}\n{}",
        isolation(&plan.isolated)
    )
}

/// A script with other isolated addresses. In place of an empty one, it leaves the segments of the
/// loaded table as they are, and makes a table if there is none.
#[must_use]
pub fn with_isolation(former: &str, addresses: &BTreeSet<IpAddr>) -> String {
    if let Some((table, _)) = former.split_once("flush set ") {
        return table.to_owned() + &isolation(addresses);
    }
    let lines = sets().chain(block("chain isolation", isolation_rules()));
    let body: String = lines.map(|line| format!("    {line}\n")).collect();
    format!(
        "{FIRST_LINE}table {TABLE} {{\n    chain isolation {{ {HOOK} }}\n}}\n\
         flush chain {TABLE} isolation\ntable {TABLE} {{\n{body}}}\n{}",
        isolation(addresses)
    )
}

fn sets() -> impl Iterator<Item = String> {
    let set = |it: Family| format!("set isolated{0} {{ type ipv{0}_addr; }}", it.version);
    FAMILIES.into_iter().map(set)
}

/// By the packet's own addresses, whatever its connection.
fn isolation_rules() -> Vec<String> {
    let rules =
        FAMILIES.map(|it| ENDS.map(|end| format!("{} {end} @isolated{} drop", it.ip, it.version)));
    [HOOK.to_owned()]
        .into_iter()
        .chain(rules.concat())
        .collect()
}

fn isolation(addresses: &BTreeSet<IpAddr>) -> String {
    let mut script = String::new();
    for family in FAMILIES {
        let set = format!("{TABLE} isolated{}", family.version);
        script += &format!("flush set {set}\n");
        let own = family.select(addresses.iter().copied().map(IpNet::from));
        if !own.is_empty() {
            script += &format!("add element {set} {{ {} }}\n", own.join(", "));
        }
    }
    script
}

fn forward(filtering: &[&Rules]) -> Vec<String> {
    let mut rules = vec![HOOK.to_owned(), "ct state related accept".to_owned()];
    for family in FAMILIES {
        let ip = family.ip;
        let filtered = family.select(filtering.iter().flat_map(|it| it.filtered()));
        if filtered.is_empty() {
            continue;
        }
        let unfiltered = filtering.iter().flat_map(|it| it.unfiltered());
        let unfiltered = family.select(unfiltered);
        // Such a packet has no connection by which it could be decided.
        rules.extend(ENDS.map(|end| {
            let except = test(&format!("{ip} {end} !="), &unfiltered);
            let member = test(&format!("{ip} {end}"), &filtered);
            format!("ct state invalid,untracked {member}{except}drop")
        }));
        for direction in [Direction::Out, Direction::In] {
            let jumps = filtering.iter().flat_map(|rules| {
                let chain = family.chain_name(rules, direction);
                let members = family.select(rules.filtered());
                members
                    .into_iter()
                    .map(move |it| format!("{it} : jump {chain}"))
            });
            let (member, _) = family.ends(direction);
            let jumps = jumps.collect::<Vec<_>>().join(", ");
            rules.push(format!("{member} vmap {{ {jumps} }}"));
        }
    }
    block("chain forward", rules)
}

#[derive(Clone, Copy)]
struct Family {
    ip: &'static str,
    version: u8,
}

impl Family {
    fn chain(self, rules: &Rules, direction: Direction, now_ms: u64) -> Vec<String> {
        let (member, peer) = self.ends(direction);
        let inside = IpNet::aggregate(&rules.open_networks().collect());
        let unfiltered = self.select(rules.unfiltered());
        let mut lines = vec![format!("{}return", test(&peer, &self.select(inside)))];
        if !unfiltered.is_empty() {
            lines.push(format!("{}return", test(&member, &unfiltered)));
        }
        let permits = rules.permits.iter().chain(&rules.route_permits);
        let permits = permits.filter(|it| it.is_exported(now_ms) && self.has_any(&[it.peer]));
        let routes = |port| self.routes(rules, (&member, &peer), port).into_iter();
        let rule = |permit, port| self.permit(permit, (&member, &peer), port);
        let own = permits.clone().filter(|it| it.direction == direction);
        lines.extend(routes(SERVER_PORT).filter(|_| direction == Direction::Out));
        lines.extend(own.flat_map(|permit| rule(permit, SERVER_PORT)));
        // If a connection is older than the kernel's tracking, its server may count as its client.
        lines.push("tcp flags & (syn | ack) == syn drop".to_owned());
        lines.extend(routes(CLIENT_PORT).filter(|_| direction == Direction::In));
        let opposite = permits.filter(|it| it.direction != direction && !it.ports.is_empty());
        let opposite = opposite.filter(|it| it.transport == Transport::Tcp);
        lines.extend(opposite.flat_map(|permit| rule(permit, CLIENT_PORT)));
        lines.push("drop".to_owned());
        block(
            &format!("chain {}", self.chain_name(rules, direction)),
            lines,
        )
    }

    /// A rule for each range of ports: nft 1.0 cannot list a set of them in a form that it reads.
    fn permit(self, permit: &Permit, (member, peer): (&str, &str), port: &str) -> Vec<String> {
        let transport = match (permit.transport, self.version) {
            (Transport::Icmp, 6) => "ipv6-icmp".to_owned(),
            (transport, _) => transport.to_string(),
        };
        let members = permit.members.iter().flatten().copied().map(IpNet::from);
        let mut tests = format!("meta l4proto {transport} ");
        tests += &test(peer, &self.select([permit.peer]));
        tests += &test(member, &self.select(members));
        if permit.until_ms != 0 {
            tests += &format!("meta time < {} ", permit.until_ms / 1000);
        }
        let verdict = match permit.number {
            0 => "return comment \"route\"".to_owned(),
            number => format!("return comment \"entry {number}\""),
        };
        if permit.ports.is_empty() {
            return vec![tests + &verdict];
        }
        let ranges = permit.port_names().into_iter();
        ranges
            .map(|it| format!("{tests}{port} {it} {verdict}"))
            .collect()
    }

    /// A rule for the routes of each transport.
    fn routes(self, rules: &Rules, (member, peer): (&str, &str), port: &str) -> Vec<String> {
        let restricted = self.select(rules.restricted.keys().copied().map(IpNet::from));
        let unrestricted = test(&format!("{member} !="), &restricted);

        let used = ROUTED
            .into_iter()
            .filter(|it| !self.listeners(rules, *it).is_empty());
        let rule = |transport| {
            let set = self.listeners_name(rules, transport);
            format!("meta l4proto {transport} {unrestricted}{peer} . {port} @{set} return")
        };
        used.map(rule).collect()
    }

    /// Empty if there are none.
    fn listeners(self, rules: &Rules, transport: Transport) -> Vec<String> {
        let own = rules.listeners.iter();
        let own = own.filter_map(|(known, address)| (*known == transport).then_some(address));
        let own = own.filter(|it| self.has_any(&[it.ip().into()]));
        let own: Vec<_> = own
            .map(|it| format!("{} . {}", it.ip(), it.port()))
            .collect();
        if own.is_empty() {
            return own;
        }
        let lines = vec![
            format!("type ipv{}_addr . inet_service", self.version),
            format!("elements = {{ {} }}", own.join(", ")),
        ];
        block(
            &format!("set {}", self.listeners_name(rules, transport)),
            lines,
        )
    }

    /// The member's address and the peer's. The source of replies is the server's own address, also
    /// where the router translates it.
    fn ends(self, direction: Direction) -> (String, String) {
        let [client, server] = ["original", "reply"].map(|it| format!("ct {it} {} saddr", self.ip));
        match direction {
            Direction::Out => (client, server),
            Direction::In => (server, client),
        }
    }

    fn chain_name(self, rules: &Rules, direction: Direction) -> String {
        format!("{direction}{}_{}", self.version, rules.name)
    }

    fn listeners_name(self, rules: &Rules, transport: Transport) -> String {
        let prefix = if transport == Transport::Udp {
            "udp_"
        } else {
            ""
        };
        format!("{prefix}routes{}_{}", self.version, rules.name)
    }

    fn has_any(self, networks: &[IpNet]) -> bool {
        let is_own = |network: &IpNet| network.addr().is_ipv4() == (self.version == 4);
        networks.iter().any(is_own)
    }

    /// Those of this family, each once.
    fn select(self, networks: impl IntoIterator<Item = IpNet>) -> Vec<String> {
        let own = networks.into_iter().filter(|it| self.has_any(&[*it]));
        own.collect::<BTreeSet<_>>()
            .into_iter()
            .map(network_name)
            .collect()
    }
}

/// A comparison with a blank behind it; nothing without values. Sets are slow to load.
fn test(field: &str, values: &[String]) -> String {
    match values {
        [] => String::new(),
        [value] => format!("{field} {value} "),
        _ => format!("{field} {{ {} }} ", values.join(", ")),
    }
}

fn block(head: &str, lines: Vec<String>) -> Vec<String> {
    let body = lines.into_iter().map(|line| format!("    {line}"));
    let head = [format!("{head} {{")].into_iter();
    head.chain(body).chain(["}".to_owned()]).collect()
}

const FAMILIES: [Family; 2] = [
    Family {
        ip: "ip",
        version: 4,
    },
    Family {
        ip: "ip6",
        version: 6,
    },
];
const ROUTED: [Transport; 2] = [Transport::Tcp, Transport::Udp];
const HOOK: &str = "type filter hook forward priority filter; policy accept;";
const ENDS: [&str; 2] = ["saddr", "daddr"];
const SERVER_PORT: &str = "ct reply proto-src";
const CLIENT_PORT: &str = "ct original proto-src";
