//! Writes terms, and defines the names that Aerleon needs for their networks and ports.

use std::collections::HashMap;

use ipnet::IpNet;
use serde_json::{Map, Value, json};

use super::term::Term;
use crate::entry::Transport;

#[derive(Default)]
pub(super) struct Definitions {
    /// Each list has one name, since a firewall's address book is limited.
    tokens: HashMap<Vec<IpNet>, String>,
    networks: Map<String, Value>,
    services: Map<String, Value>,
    /// How many terms have each name.
    uses: HashMap<String, u32>,
}

impl Definitions {
    /// A name that is in use gets a number.
    pub(super) fn term(&mut self, name: &str, term: &Term, action: &str) -> Value {
        let name = self.unique(name);
        let token = |suffix: &str| format!("{name}-{suffix}").to_uppercase();
        let mut written = json!({"name": name, "action": action});

        if !term.sources.is_empty() {
            written["source-address"] = self.network(token("from"), &term.sources).into();
        }
        if !term.destinations.is_empty() {
            written["destination-address"] = self.network(token("to"), &term.destinations).into();
        }

        let Some(protocol) = protocol(term) else {
            return written;
        };
        if !term.ports.is_empty() {
            let ports = term.ports.iter().map(|range| {
                json!({"port": format!("{}-{}", range.start(), range.end()), "protocol": protocol})
            });
            self.services.insert(token("ports"), ports.collect());
            written["destination-port"] = token("ports").into();
        }
        written["protocol"] = protocol.into();
        written
    }

    pub(super) fn into_json(self) -> Value {
        json!({"networks": self.networks, "services": self.services})
    }

    fn unique(&mut self, name: &str) -> String {
        let uses = self.uses.entry(name.to_owned()).or_default();
        *uses += 1;
        match *uses {
            1 => name.to_owned(),
            // No segment's name has an underscore.
            number => format!("{name}_{number}"),
        }
    }

    /// The name of these networks, which is `token` if they are new.
    fn network(&mut self, token: String, networks: &[IpNet]) -> String {
        let known = self.tokens.entry(networks.to_vec()).or_insert_with(|| {
            let values = networks.iter().map(|it| json!({"address": it.to_string()}));
            let definition = json!({"values": Vec::from_iter(values)});
            self.networks.insert(token.clone(), definition);
            token
        });
        known.clone()
    }
}

fn protocol(term: &Term) -> Option<String> {
    let is_ipv6 = |networks: &[IpNet]| networks.iter().all(|it| it.addr().is_ipv6());
    Some(match term.transport? {
        Transport::Icmp if is_ipv6(&term.sources) || is_ipv6(&term.destinations) => "icmpv6".into(),
        transport @ (Transport::Tcp | Transport::Udp | Transport::Icmp) => transport.to_string(),
    })
}

pub(super) const ACCEPT: &str = "accept";
pub(super) const DENY: &str = "deny";
