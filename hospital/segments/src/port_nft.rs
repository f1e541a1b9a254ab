//! The filter and the audit of a box's port as one table of nftables.
//!
//! Each packet is decided by itself: many kernels track no connections on a bridge. So a permitted
//! connection outlasts a reload and a boot, and a forbidden one stops at once. What routes take is
//! delivered to the box, and does not reach the forward hook.

use crate::entry::{Direction, Permit, Transport};
use crate::port::PortFilter;
use inventory::PortMode;

/// No table that is named after a gateway has a hyphen.
pub const TABLE: &str = "bridge ward-port";

/// An element of a set lasts so long after its last packet.
pub const TIMEOUT_MS: u64 = common::time::DAY_MS;

/// A packet has a payload if it matches one of these. nft cannot subtract the length of
/// TCP's header, but the end of a write has the flag PSH, and no headers are longer than this.
pub const HAS_PAYLOAD: [&str; 4] = [
    "tcp flags & (syn | rst | psh | ack) == psh | ack",
    "meta protocol ip meta l4proto tcp ip length > 80",
    "meta protocol ip6 meta l4proto tcp ip6 length > 60",
    "udp length > 8",
];

/// The script for `nft -f`. It replaces the rules, and leaves what the sets have counted.
/// `interface` must be checked by the caller.
#[must_use]
pub fn script(filter: &PortFilter, interface: &str) -> String {
    let mut body = "counter sent {}\n".to_owned() + &set("macs", "ether_addr");
    for side in SIDES {
        for (name, key) in SETS {
            body += &set(&format!("{}_{name}", side.own), key);
        }
    }
    for side in SIDES {
        body += &chain(&format!("observe_{}", side.own), &side.observe());
        body += &chain(&format!("filter_{}", side.own), &side.filter(filter));
    }
    body += &transfer_chains(interface);

    // Before other programs' filters, whose drops a box counts. A loaded chain cannot change its
    // priority, and releases have one named `forward`.
    let forward = [
        hook("forward priority filter - 2"),
        format!("iifname \"{interface}\" jump filter_out"),
        format!("oifname \"{interface}\" jump filter_in"),
    ];
    let mut input = vec![
        hook("input priority filter"),
        format!("iifname \"{interface}\" meta pkttype host {COUNT_SENT}"),
    ];
    if filter.mode == PortMode::Isolate {
        // The box has addresses of its own, and may route. What its routes take has a mark, and
        // goes on to the gateway, which refuses and reports it.
        let passed = [ARP_AND_EAPOL].into_iter().chain(SIDES[0].always);
        input.extend(passed.map(|it| format!("{it} accept")));
        input.push(format!("iifname \"{interface}\" meta mark 0 drop"));
    }
    body += &(chain("bridged", &forward) + &chain("input", &input));
    format!("table {TABLE}\nflush table {TABLE}\ntable {TABLE} {{\n{body}}}\n")
}

/// The chains that count the data which has passed, for the device's protection.
fn transfer_chains(interface: &str) -> String {
    let mut chains = String::new();
    for side in SIDES {
        chains += &chain(&format!("data_{}", side.own), &side.count_data());
        chains += &chain(&format!("passed_{}", side.own), &side.select_data());
    }

    let learn = [
        hook("prerouting priority filter"),
        format!("iifname \"{interface}\" update @macs {{ ether saddr }}"),
    ];
    // Behind all filters. Broadcasts and flooded frames reach the port too, and are for others.
    let passed = [
        hook("forward priority 1000"),
        format!("iifname \"{interface}\" goto passed_out"),
        format!("oifname \"{interface}\" ether daddr @macs goto passed_in"),
    ];
    chains + &chain("learn", &learn) + &chain("passed", &passed)
}

/// The packets from the device, or those to it.
#[derive(Clone, Copy)]
struct Side {
    /// Of the connections that such packets open.
    own: Direction,
    /// Of those that they answer.
    other: Direction,
    /// The field with the peer's address.
    peer: &'static str,
    /// DHCP and neighbour discovery, with the multicast listener discovery that it needs.
    always: [&'static str; 3],
}

impl Side {
    fn filter(self, filter: &PortFilter) -> Vec<String> {
        let mut passed = vec![ARP_AND_EAPOL];
        passed.extend(self.always);
        if filter.mode != PortMode::Isolate {
            // Switches need IGMP to deliver multicast, and the device needs errors to find the MTU.
            passed.push("ip protocol igmp");
            if self.own == Direction::In {
                passed.extend(ICMP_ERRORS);
            }
        }
        let mut rules: Vec<_> = passed.iter().map(|it| format!("{it} accept")).collect();
        rules.push(format!("jump observe_{}", self.own));
        if filter.mode == PortMode::Enforce {
            for gateway in &filter.rules.gateways {
                let ip = FAMILIES[usize::from(gateway.is_ipv6())].ip;
                rules.push(format!("{ip} {} {gateway} accept", self.peer));
            }
            rules.extend(filter.rules.permits.iter().flat_map(|it| self.permit(it)));
        }
        if matches!(filter.mode, PortMode::Enforce | PortMode::Isolate) {
            rules.push("drop".to_owned());
        }
        rules
    }

    fn permit(self, permit: &Permit) -> Vec<String> {
        let family = FAMILIES[usize::from(permit.peer.addr().is_ipv6())];
        let transport = match (permit.transport, family.version) {
            (Transport::Icmp, 6) => "58".to_owned(),
            (transport, _) => transport.to_string(),
        };
        let ip = family.ip;
        let peer = self.peer;
        let network = permit.peer.trunc();
        let mut tests = format!("{ip} {peer} {network} meta l4proto {transport}");
        if permit.until_ms != 0 {
            tests += &format!(" meta time < {}", permit.until_ms / 1000);
        }
        // It has no ports, and is of no use without the first fragment.
        let mut rules = vec![format!("{tests} {} accept", family.later_fragment)];
        let mut port = "dport";
        if permit.direction != self.own {
            port = "sport";
            match permit.transport {
                Transport::Tcp => tests += " tcp flags & (syn | ack) != syn",
                Transport::Udp => {}
                Transport::Icmp => tests += &format!(" {} type echo-reply", family.icmp),
            }
        }
        let ranges = permit.port_names().into_iter();
        rules.extend(ranges.map(|range| format!("{tests} th {port} {range} accept")));
        rules.extend(permit.ports.is_empty().then(|| format!("{tests} accept")));
        rules
    }

    /// Counts each packet under an entry that would let it pass.
    fn observe(self) -> Vec<String> {
        let own = self.own;
        let peer = self.peer;
        let mut rules = Vec::from_iter((own == Direction::Out).then(|| COUNT_SENT.to_owned()));
        rules.push(format!(
            "meta protocol != {{ ip, ip6 }} update @{own}_frames {{ meta protocol counter }} return"
        ));
        for family in FAMILIES {
            let address = format!("{} {peer}", family.ip);
            let version = family.version;
            rules.extend([
                format!("{} return", family.later_fragment),
                format!("{} type echo-reply return", family.icmp),
                format!(
                    "meta l4proto != {{ tcp, udp }} update @{own}_others{version} \
                     {{ {address} . meta l4proto counter }} return"
                ),
            ]);
            rules.extend(self.count(family, "ports"));
        }
        rules
    }

    /// Leaves out what a port scan or a refused connection consists of.
    fn select_data(self) -> Vec<String> {
        let later_fragments = FAMILIES.map(|family| family.later_fragment);
        let ignored = later_fragments.into_iter().chain(self.always);

        // A device does not scan: a connection of its own counts as soon as it is accepted.
        let accepted =
            (self.own == Direction::In).then_some("tcp flags & (syn | ack) == syn | ack");
        let selected = HAS_PAYLOAD.into_iter().chain(accepted);

        let mut rules: Vec<_> = ignored.map(|test| format!("{test} return")).collect();
        rules.extend(selected.map(|test| format!("{test} goto data_{}", self.own)));
        rules
    }

    fn count_data(self) -> Vec<String> {
        FAMILIES.map(|family| self.count(family, "data")).concat()
    }

    /// Counts a packet of TCP or UDP in one of these sets, as a request or as an answer.
    fn count(self, family: Family, sets: &str) -> Vec<String> {
        let Self { own, other, .. } = self;
        let version = family.version;
        let address = format!("{} {}", family.ip, self.peer);
        let [to, from] = ["dport", "sport"].map(|it| format!("{address} . meta l4proto . th {it}"));
        let request = format!("update @{own}_{sets}{version} {{ {to} counter }} return");
        let answer = format!("update @{other}_{sets}{version} {{ {from} counter }} return");

        // A lookup that finds an element counts the packet too, so all are negated.
        let is_new = format!("{to} != @{own}_ports{version}");
        let is_no_answer = format!("{from} != @{other}_ports{version}");
        let is_guessed_answer = format!("{is_no_answer} {is_new} {TO_CLIENT_PORT}");

        // An update fails if its set is full. The packet must then not count for the other side.
        vec![
            format!("tcp flags & (syn | ack) == syn {request}"),
            format!("{is_guessed_answer} {answer}"),
            format!("{is_guessed_answer} return"),
            format!("{is_no_answer} {request}"),
            format!("{is_no_answer} return"),
            answer,
        ]
    }
}

fn set(name: &str, key: &str) -> String {
    let seconds = TIMEOUT_MS / 1000;
    format!("set {name} {{ type {key}; size 1024; flags dynamic, timeout; timeout {seconds}s; }}\n")
}

fn hook(position: &str) -> String {
    format!("type filter hook {position}; policy accept;")
}

fn chain(name: &str, rules: &[String]) -> String {
    format!("chain {name} {{\n    {}\n}}\n", rules.join("\n    "))
}

#[derive(Clone, Copy)]
struct Family {
    ip: &'static str,
    version: u8,
    icmp: &'static str,
    later_fragment: &'static str,
}

const FAMILIES: [Family; 2] = [
    Family {
        ip: "ip",
        version: 4,
        icmp: "icmp",
        later_fragment: "ip frag-off & 0x1fff != 0",
    },
    Family {
        ip: "ip6",
        version: 6,
        icmp: "icmpv6",
        later_fragment: "frag frag-off != 0",
    },
];

// A later fragment has no ports or type, but some kernels compare its first bytes with them. So the
// rules that pass IPv4 from any address test the fragment's offset.
const ICMP_ERRORS: [&str; 2] = [
    "ip frag-off & 0x1fff == 0 icmp type { 3, 11, 12 }",
    "icmpv6 type 1-4",
];

const SIDES: [Side; 2] = [
    Side {
        own: Direction::Out,
        other: Direction::In,
        peer: "daddr",
        always: [
            "ip frag-off & 0x1fff == 0 udp sport 68 udp dport 67",
            "meta protocol ip6 udp sport 546 udp dport 547",
            "icmpv6 type { 131, 132, 133, 135, 136, 143 }",
        ],
    },
    Side {
        own: Direction::In,
        other: Direction::Out,
        peer: "saddr",
        always: [
            "ip frag-off & 0x1fff == 0 udp sport 67 udp dport 68",
            "meta protocol ip6 udp dport 546",
            "icmpv6 type { 130-137, 143 }",
        ],
    },
];

/// Each holds more than an audit does, so that a full set shows as a full audit.
const SETS: [(&str, &str); 7] = [
    ("data4", "ipv4_addr . inet_proto . inet_service"),
    ("data6", "ipv6_addr . inet_proto . inet_service"),
    ("ports4", "ipv4_addr . inet_proto . inet_service"),
    ("ports6", "ipv6_addr . inet_proto . inet_service"),
    ("others4", "ipv4_addr . inet_proto"),
    ("others6", "ipv6_addr . inet_proto"),
    ("frames", "ether_type"),
];

const ARP_AND_EAPOL: &str = "meta protocol { arp, 0x888e }";
const COUNT_SENT: &str = "meta protocol { ip, ip6 } counter name sent";
/// The best guess for unicast whose beginning was not seen.
const TO_CLIENT_PORT: &str = "meta pkttype other th sport < 32768 th dport >= 32768";
