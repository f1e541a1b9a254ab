//! What servers send to devices that a core's host must not forward (ADR 0089).
//!
//! A `from` may be a network that also has hosts without a route, and a device with a route may not
//! use it yet. So the rules distinguish what may be routed from what is known to be.

use std::collections::{BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr};

use common::ids::DeviceId;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::rules::{Rule, RuleSet, Transport};
use super::used_sources::{UsedSource, UsedSources};
use crate::config::{Config, Entries, RoleConfig, Service};

/// Each rule has a server. They are stored apart from a gateway's other rules, where releases would
/// take them for those of an edge.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct AnswerRules {
    /// For all addresses that routes permit.
    pub permitted: RuleSet,
    /// For the single addresses from which the gateway has connected.
    pub used: RuleSet,
    /// For the single addresses that UDP routes name: their servers may send first.
    pub declared: RuleSet,
    /// Of the UDP services, also of those whose servers' addresses are not known yet.
    pub udp_ports: BTreeSet<u16>,
    /// Servers with the UDP ports at which devices are known to receive from them.
    pub device_ports: BTreeSet<(SocketAddr, SocketAddr)>,
}

impl AnswerRules {
    /// For a configuration with these entries of the cluster. Reads `used-sources.json`.
    #[must_use]
    pub fn of(config: &Config, entries: &Entries) -> Self {
        let RoleConfig::Core(core) = &config.role else {
            return Self::default();
        };
        let sources = UsedSources::load(&config.state_dir);

        let mut all = Self::default();
        for service in core.services.iter().filter(|it| it.preserve_source) {
            all.add(&Self::of_service(service, &sources, entries));
        }
        all
    }

    /// Whether [`Self::of`] has a server's address for each service that has devices.
    #[must_use]
    pub fn knows_all_servers(config: &Config) -> bool {
        let RoleConfig::Core(core) = &config.role else {
            return true;
        };
        let sources = UsedSources::load(&config.state_dir);

        let mut services = core.services.iter().filter(|it| it.preserve_source);
        services.all(|service| {
            let devices = service.devices.iter();
            let used: Vec<_> = devices.filter_map(|it| sources.get(it, service)).collect();
            service.devices.is_empty() || !servers(service, &used).is_empty()
        })
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn add(&mut self, other: &Self) {
        self.permitted = self
            .permitted
            .iter()
            .chain(other.permitted.iter())
            .collect();
        self.used = self.used.iter().chain(other.used.iter()).collect();
        self.declared = self.declared.iter().chain(other.declared.iter()).collect();
        self.udp_ports.extend(&other.udp_ports);

        // Ports that are not fixed would otherwise accumulate.
        let route = |(server, device): &(SocketAddr, SocketAddr)| (*server, device.ip());
        let replaced: HashSet<_> = other.device_ports.iter().map(route).collect();
        self.device_ports
            .retain(|it| !replaced.contains(&route(it)));
        self.device_ports.extend(&other.device_ports);
    }

    /// Takes over the `former` addresses of devices while a route permits them, except the `freed`
    /// ones: a server may send to such an address for ever.
    pub fn retain_addresses(&mut self, former: &Self, freed: &[IpAddr]) {
        let is_retained =
            |rule: &Rule| self.permitted.covers(rule) && !freed.contains(&rule.devices.addr());
        let retained = former.used.iter().filter(is_retained);
        self.used = self.used.iter().chain(retained).collect();

        for &(server, device) in &former.device_ports {
            let rule = Rule {
                transport: Transport::Udp,
                server: Some(server),
                devices: device.ip().into(),
            };
            if self.used.covers(&rule) {
                self.device_ports.insert((server, device));
            }
        }
    }

    /// The rules that `next` lacks.
    #[must_use]
    pub fn missing_in(&self, next: &Self) -> RuleSet {
        let permitted = self
            .permitted
            .iter()
            .filter(|it| !next.permitted.covers(it));
        let used = self
            .used
            .iter()
            .filter(|it| !next.used.covers(it) && !next.declared.covers(it));
        permitted.chain(used).collect()
    }

    fn of_service(service: &Service, sources: &UsedSources, entries: &Entries) -> Self {
        let port = service.upstream.port();
        let is_udp = service.protocol.is_udp();
        let used = service
            .devices
            .iter()
            .filter_map(|it| sources.get(it, service));
        let used: Vec<_> = used.collect();
        let servers = servers(service, &used);

        let rules_for = |devices: IpNet| {
            let same_family = servers
                .iter()
                .filter(move |it| it.is_ipv4() == devices.addr().is_ipv4());
            same_family.map(move |server| Rule {
                transport: Transport::of(service.protocol),
                server: Some(*server),
                devices: devices.trunc(),
            })
        };
        let rules_of = |device: &DeviceId| {
            let networks = service.sources_of(device).iter().copied();
            networks.flat_map(rules_for).collect::<Vec<_>>()
        };

        let redirected = redirected(service, &servers, entries);
        let declared = service
            .devices
            .iter()
            .filter(|device| is_udp && !redirected.contains(device.as_str()));
        let is_single = |rule: &Rule| rule.devices.prefix_len() == rule.devices.max_prefix_len();

        let mut device_ports = BTreeSet::new();
        for source in used.iter().filter(|_| is_udp) {
            for server in rules_for(source.address.into()).filter_map(|rule| rule.server) {
                let ports = source.ports.iter();
                device_ports
                    .extend(ports.map(|port| (server, SocketAddr::new(source.address, *port))));
            }
        }

        let permitted: RuleSet = service.devices.iter().flat_map(rules_of).collect();
        let current = used.iter().flat_map(|it| rules_for(it.address.into()));
        let former = used
            .iter()
            .flat_map(|source| &source.former_addresses)
            .flat_map(|address| rules_for((*address).into()))
            .filter(|rule| permitted.covers(rule));

        Self {
            used: current.chain(former).collect(),
            permitted,
            declared: declared.flat_map(rules_of).filter(is_single).collect(),
            udp_ports: BTreeSet::from_iter(is_udp.then_some(port)),
            device_ports,
        }
    }
}

/// The addresses of a service's server. Those of a host name are known once they were used.
fn servers(service: &Service, used: &[&UsedSource]) -> BTreeSet<SocketAddr> {
    let with_port = |ip: IpAddr| SocketAddr::new(ip, service.upstream.port());
    if let Ok(ip) = service.upstream.host().parse() {
        return [with_port(ip)].into();
    }
    used.iter()
        .flat_map(|source| &source.servers)
        .copied()
        .map(with_port)
        .collect()
}

/// The devices that use their routes only after somebody has given them the edge's address.
fn redirected<'a>(
    service: &Service,
    servers: &BTreeSet<SocketAddr>,
    entries: &'a Entries,
) -> HashSet<&'a str> {
    let routes = entries.routes.iter().map(|entry| &entry.route);
    routes
        .filter(|route| route.service == service.name.as_str() && !servers.contains(&route.listen))
        .map(|route| route.device.as_str())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::used_sources;
    use super::*;

    /// The permitted, used and declared rules, after mon-1 has used 10.1.0.2 for lab.test:4100.
    fn rules(upstream: &str, from: &str, listen: &str) -> [String; 3] {
        let dir = tempfile::tempdir().unwrap();
        let used = r#"{"lab/mon-1": {"upstream": "lab.test:4100", "address": "10.1.0.2",
            "former_addresses": ["10.1.1.8", "10.1.1.20"],
            "servers": ["10.3.0.7", "fd00::7"], "ports": [4100]}}"#;
        std::fs::write(used_sources::path(dir.path()), used).unwrap();
        used_sources::forget(dir.path(), &[[10, 1, 1, 20].into()]).unwrap();

        let settings = format!(
            "id = 'core'\nrole = 'core'\nidentity_dir = 'i'\nstate_dir = {:?}\n\
             ops.listen = '127.0.0.1:1'\ntunnel.listen = '127.0.0.1:2'\n[[service]]\n\
             name = 'lab'\nprotocol = 'udp'\nupstream = '{upstream}'\ndevices = ['mon-1']\n\
             keep_source = true\nfrom = ['{from}']\n",
            dir.path()
        );
        let config = Config::check(toml::from_str(&settings).unwrap()).unwrap();
        let route = serde_json::json!({"device": "mon-1", "service": "lab", "protocol": "udp",
            "edge": "edge-1", "listen": listen, "from": [from]});
        let entries = serde_json::json!({"routes": [{"route": route}], "services": []});

        let rules = AnswerRules::of(&config, &serde_json::from_value(entries).unwrap());
        let has_policies = rules.permitted.iter().next().is_some();
        assert_eq!(AnswerRules::knows_all_servers(&config), has_policies);

        [rules.permitted, rules.used, rules.declared]
            .map(|set| set.iter().map(String::from).collect())
    }

    #[test]
    fn a_former_address_stays_while_a_route_permits_it_unless_it_is_freed() {
        let set = |devices: &[&str]| -> RuleSet {
            let rule = |it| Rule::try_from(format!("{it} to 10.3.0.7:4100 over udp")).unwrap();
            devices.iter().map(rule).collect()
        };
        let former = AnswerRules {
            used: set(&["10.1.0.2/32", "10.1.0.3/32", "10.9.0.2/32"]),
            ..AnswerRules::default()
        };
        let mut pruned = AnswerRules {
            permitted: set(&["10.1.0.0/24"]),
            ..AnswerRules::default()
        };

        pruned.retain_addresses(&former, &[[10, 1, 0, 3].into()]);
        assert_eq!(pruned.used, set(&["10.1.0.2/32"]));
    }

    #[test]
    fn a_former_address_that_only_the_gateway_has_seen_counts_until_it_is_freed() {
        let [_, used, _] = rules("lab.test:4100", "10.1.0.0/23", "10.3.0.7:4100");
        assert!(used.contains("10.1.1.8/32"), "{used}");
        assert!(!used.contains("10.1.1.20/32"), "{used}");
    }

    #[test]
    fn an_address_counts_once_it_was_used_or_its_route_intercepts_it() {
        let server = "10.3.0.7:4100";
        let network = "10.1.0.0/24 to 10.3.0.7:4100 over udp";
        let single = "10.1.0.2/32 to 10.3.0.7:4100 over udp";

        assert_eq!(
            rules("lab.test:4100", "10.1.0.0/24", server),
            [network, single, ""]
        );
        assert_eq!(rules(server, "10.1.0.0/24", server), [network, "", ""]);
        assert_eq!(rules(server, "10.1.0.2", server), [single, "", single]);
        assert_eq!(rules(server, "10.1.0.2", "10.1.0.1:4100"), [single, "", ""]);
        assert_eq!(rules("lab.test:4100", "10.9.0.2", server), ["", "", ""]);
    }
}
