//! A plan as the input of Aerleon, which writes the rules of switches and firewalls from it. The
//! files are JSON, which is YAML too.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::{Map, Value, json};

use crate::entry::{Direction, Permit, Transport};
use crate::plan::Plan;
use crate::rules::Rules;

/// Each file with its path below the folder in which `aclgen` runs. Temporary entries are left out,
/// since Aerleon ends a term only by the day.
#[must_use]
pub fn files(plan: &Plan) -> [(&'static str, Value); 2] {
    let mut names = Definitions::default();
    let mut filters = Vec::new();
    for rules in &plan.segments {
        let isolated = plan.isolated.iter().filter(|it| rules.contains(**it));
        let mut writer = Writer {
            rules,
            isolated: isolated.copied().map(IpNet::from).collect(),
            names: &mut names,
        };
        for direction in [Direction::Out, Direction::In] {
            filters
                .extend([true, false].map(|is_stateless| writer.filter(direction, is_stateless)));
        }
    }
    let definitions = json!({"networks": names.networks, "services": names.services});
    [
        ("def/ward.yaml", definitions),
        ("policies/pol/ward.yaml", json!({"filters": filters})),
    ]
}

#[derive(Default)]
struct Definitions {
    networks: Map<String, Value>,
    services: Map<String, Value>,
}

struct Writer<'a> {
    rules: &'a Rules,
    isolated: Vec<IpNet>,
    names: &'a mut Definitions,
}

/// One term, whatever its direction. An empty list stands for all.
#[derive(Default)]
struct Term {
    name: String,
    members: Vec<IpNet>,
    peers: Vec<IpNet>,
    transport: Option<Transport>,
    ports: Vec<String>,
}

impl Writer<'_> {
    fn filter(&mut self, direction: Direction, is_stateless: bool) -> Value {
        let rules = self.rules;
        let mut terms = Vec::new();
        if !self.isolated.is_empty() {
            let isolated = Term::of_members("isolated", self.isolated.clone());
            terms.push(self.term(&isolated, direction, "deny"));
        }
        if !rules.filtered().is_empty() {
            for term in self.exceptions(is_stateless) {
                terms.push(self.term(&term, direction, "accept"));
            }
            for (own, term) in self.permitted() {
                if own == direction {
                    terms.push(self.term(&term, direction, "accept"));
                } else if is_stateless {
                    terms.push(self.answers(&term, direction));
                }
            }
            if is_stateless && direction == Direction::In {
                terms.extend(self.errors());
            }
            if !rules.is_enforced() {
                let restricted = Term::of_members("restricted", rules.filtered());
                terms.push(self.term(&restricted, direction, "deny"));
            }
        }
        let action = if rules.is_enforced() {
            "deny"
        } else {
            "accept"
        };
        terms.push(self.term(&Term::of_members("other", Vec::new()), direction, action));
        json!({"header": {"targets": self.targets(direction, is_stateless)}, "terms": terms})
    }

    fn targets(&self, direction: Direction, is_stateless: bool) -> Value {
        let name = &self.rules.name;
        let family = self.family();
        if is_stateless {
            let list = format!("ward-{name}-{direction}");
            let kind = if family == "inet" { "extended" } else { family };
            let of_cisco = format!("{list} {kind}");
            let of_juniper = format!("{list} {family}");
            return json!({"cisco": of_cisco, "arista": of_cisco, "juniper": of_juniper});
        }
        let zones = match direction {
            Direction::Out => format!("from-zone {name} to-zone outside {family}"),
            Direction::In => format!("from-zone outside to-zone {name} {family}"),
        };
        json!({"srx": zones, "paloalto": zones})
    }

    fn family(&self) -> &'static str {
        let has = |is_ipv4| (self.rules.networks.iter()).any(|it| it.addr().is_ipv4() == is_ipv4);
        match (has(true), has(false)) {
            (true, true) => "mixed",
            (false, true) => "inet6",
            (_, false) => "inet",
        }
    }

    /// A switch's list also filters what is for the switch itself, such as DHCP.
    fn exceptions(&self, is_stateless: bool) -> Vec<Term> {
        let rules = self.rules;
        let of_peers = |name: &str, peers| Term {
            name: name.to_owned(),
            peers,
            ..Term::default()
        };
        let local = LINK_LOCAL.iter().filter_map(|it| it.parse().ok());
        let local = local.chain(rules.networks.clone()).filter(|_| is_stateless);
        let terms = [
            Term::of_members("unfiltered", rules.unfiltered().map(IpNet::from).collect()),
            of_peers(
                "gateways",
                rules.gateways.iter().copied().map(IpNet::from).collect(),
            ),
            of_peers("local", local.collect()),
        ];
        let terms = terms.into_iter();
        terms
            .filter(|it| !it.members.is_empty() || !it.peers.is_empty())
            .collect()
    }

    fn permitted(&self) -> Vec<(Direction, Term)> {
        let rules = self.rules;
        let mut listeners = BTreeMap::<IpAddr, Vec<String>>::new();
        for listener in &rules.listeners {
            listeners
                .entry(listener.ip())
                .or_default()
                .push(listener.port().to_string());
        }
        let routes = listeners
            .into_iter()
            .zip(1..)
            .map(|((address, ports), number)| {
                let term = Term {
                    name: format!("routes-{number}"),
                    members: rules.networks.clone(),
                    peers: vec![address.into()],
                    transport: Some(Transport::Tcp),
                    ports,
                };
                (Direction::Out, term)
            });
        let is_lasting = |permit: &&Permit| permit.until_ms == 0 && permit.is_exported(0);
        let entries = rules.permits.iter().filter(is_lasting).map(|permit| {
            let members = permit.members.as_ref();
            let members = members.map(|own| own.iter().copied().map(IpNet::from).collect());
            let term = Term {
                name: format!("entry-{}", permit.number),
                members: members.unwrap_or_else(|| rules.networks.clone()),
                peers: vec![permit.peer],
                transport: Some(permit.transport),
                ports: permit.port_names(),
            };
            (permit.direction, term)
        });
        routes.chain(entries).collect()
    }

    fn term(&mut self, term: &Term, direction: Direction, action: &str) -> Value {
        let prefix = format!("ward-{}-{}", self.rules.name, term.name);
        let mut written = json!({"name": format!("{prefix}-{direction}"), "action": action});
        let token = |suffix: &str| format!("{prefix}-{suffix}").to_uppercase();
        let fields = match direction {
            Direction::Out => ["source-address", "destination-address"],
            Direction::In => ["destination-address", "source-address"],
        };
        for (field, (networks, end)) in fields
            .into_iter()
            .zip([(&term.members, "members"), (&term.peers, "peers")])
        {
            if !networks.is_empty() {
                let values: Vec<_> = networks
                    .iter()
                    .map(|it| json!({"address": it.to_string()}))
                    .collect();
                self.names
                    .networks
                    .insert(token(end), json!({"values": values}));
                written[field] = token(end).into();
            }
        }
        let protocol = term.transport.map(|transport| match transport {
            Transport::Icmp if term.peers.iter().any(|it| it.addr().is_ipv6()) => "icmpv6".into(),
            Transport::Tcp | Transport::Udp | Transport::Icmp => transport.to_string(),
        });
        if !term.ports.is_empty() {
            let ports = term
                .ports
                .iter()
                .map(|port| json!({"port": port, "protocol": protocol}));
            self.names.services.insert(token("ports"), ports.collect());
            written["destination-port"] = token("ports").into();
        }
        if let Some(protocol) = protocol {
            written["protocol"] = protocol.into();
        }
        written
    }

    /// The answers to a term of the other direction, for a list that does not know connections.
    fn answers(&mut self, term: &Term, direction: Direction) -> Value {
        let mut written = self.term(term, direction, "accept");
        if let Some(ports) = written
            .as_object_mut()
            .and_then(|it| it.remove("destination-port"))
        {
            written["source-port"] = ports;
        }
        match term.transport {
            Some(Transport::Tcp) => written["option"] = "tcp-established".into(),
            Some(Transport::Icmp) => written["icmp-type"] = "echo-reply".into(),
            Some(Transport::Udp) | None => {}
        }
        written
    }

    /// Without these, a path that takes only smaller packets stalls.
    fn errors(&self) -> Vec<Value> {
        let kinds = [
            ("inet6", "icmp", "unreachable"),
            ("inet", "icmpv6", "packet-too-big"),
        ];
        let own = kinds
            .into_iter()
            .filter(|(other, ..)| self.family() != *other);
        let terms = own.map(|(_, protocol, kind)| {
            let name = format!("ward-{}-{kind}", self.rules.name);
            json!({"name": name, "protocol": protocol, "icmp-type": kind, "action": "accept"})
        });
        terms.collect()
    }
}

impl Term {
    fn of_members(name: &str, members: Vec<IpNet>) -> Self {
        Self {
            name: name.to_owned(),
            members,
            ..Self::default()
        }
    }
}

const LINK_LOCAL: [&str; 4] = [
    "224.0.0.0/24",
    "255.255.255.255/32",
    "fe80::/10",
    "ff02::/16",
];
