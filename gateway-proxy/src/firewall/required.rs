//! Which rules each route and service of a gateway needs, and which of them lack theirs.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use common::ids::DeviceId;
use common::route::{EntryName, RULES_NOT_LOADED};

use super::loaded::{LoadedRules, read_json};
use super::rules::{Rule, RuleSet};
use crate::config::{AllowedSources, Config, Entries, RoleConfig, Service};

/// Of the settings file and of the cluster alike.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RequiredRules {
    state_dir: PathBuf,
    is_edge: bool,
    by_entry: BTreeMap<EntryName, Vec<Rule>>,
}

/// What `firewall.json` does not show as loaded.
#[derive(Default)]
pub(crate) struct MissingRules<'a> {
    pub(crate) entries: Vec<&'a EntryName>,
    /// Whether `--follow` runs, and so may load them in a moment.
    pub(crate) is_followed: bool,
}

/// All rules for a configuration. `closed`: nobody else gets past an edge to the same servers.
#[must_use]
pub fn rules_of(config: &Config, closed: bool) -> RuleSet {
    let rules = RequiredRules::of(config).by_entry.into_values().flatten();
    let close = |rule: Rule| rule.server.filter(|_| closed).map_or(rule, Rule::closed);
    rules.map(close).collect()
}

impl RequiredRules {
    pub(crate) fn of(config: &Config) -> Self {
        let mut required = Self {
            state_dir: config.state_dir.clone(),
            is_edge: matches!(config.role, RoleConfig::Edge(_)),
            by_entry: BTreeMap::new(),
        };
        match &config.role {
            RoleConfig::Edge(edge) => {
                for route in edge.routes.iter().filter(|route| route.transparent) {
                    let name = route_name(&route.device, route.service.as_str());
                    required.add(name, &route.from, Some(route.listen));
                }
            }
            RoleConfig::Core(core) => {
                for service in core
                    .services
                    .iter()
                    .filter(|service| service.preserve_source)
                {
                    required.add_service(service);
                }
            }
        }
        required
    }

    /// Also for the `requested` routes that an edge cannot apply: their devices pass it, too.
    pub(crate) fn with_requested(config: &Config, requested: &Entries) -> Self {
        let mut required = Self::of(config);
        let routes = requested.routes.iter().map(|entry| &entry.route);
        for route in routes.filter(|route| config.cluster.is_transparent(route)) {
            if !required.by_entry.contains_key(&route.name()) {
                required.add(route.name(), &route.sources(), Some(route.listen));
            }
        }
        required
    }

    /// Reads `firewall.json`, unless nothing needs rules.
    pub(crate) fn missing(&self) -> MissingRules<'_> {
        if self.by_entry.is_empty() {
            return MissingRules::default();
        }
        let loaded = read_json::<LoadedRules>(&LoadedRules::path(&self.state_dir)).ok();
        let (boot_id, now) = (sys::clock::boot_id(), sys::clock::boottime());
        let Some(loaded) = loaded.filter(|loaded| loaded.status(&boot_id, now).is_good()) else {
            return MissingRules {
                entries: self.by_entry.keys().collect(),
                is_followed: false,
            };
        };
        let is_loaded = |rule| loaded.intercepted.covers(rule);
        let missing = self
            .by_entry
            .iter()
            .filter(|(_, rules)| !rules.iter().all(is_loaded));
        MissingRules {
            entries: missing.map(|(name, _)| name).collect(),
            is_followed: loaded.checked_ms.is_some(),
        }
    }

    /// The devices with a route that lacks its rules.
    pub(crate) fn devices_without_rules(&self) -> HashSet<DeviceId> {
        let device = |name: &EntryName| match name {
            EntryName::Route { device, .. } => device.parse().ok(),
            EntryName::Service(_) => None,
        };
        self.missing()
            .entries
            .into_iter()
            .filter_map(device)
            .collect()
    }

    /// What is wrong with an entry that lacks its rules.
    pub(crate) fn cause(&self, name: &EntryName) -> String {
        match name {
            EntryName::Route { device, .. } if self.is_edge => {
                format!("{RULES_NOT_LOADED}, so {device} passes unencrypted")
            }
            EntryName::Route { .. } | EntryName::Service(_) => {
                format!("{RULES_NOT_LOADED}, so the server's answers do not arrive")
            }
        }
    }

    fn add_service(&mut self, service: &Service) {
        self.add(
            EntryName::Service(service.name.to_string()),
            &service.from,
            None,
        );
        for device in &service.devices {
            let from = service.from_by_device.get(device).unwrap_or(&service.from);
            self.add(route_name(device, service.name.as_str()), from, None);
        }
    }

    fn add(&mut self, name: EntryName, from: &AllowedSources, server: Option<SocketAddr>) {
        let networks = from.iter().filter(|network| {
            server.is_none_or(|server| server.is_ipv4() == network.addr().is_ipv4())
        });
        let rules = networks.map(|network| Rule {
            // Packets have no scope id.
            server: server.map(|server| SocketAddr::new(server.ip(), server.port())),
            devices: network.trunc(),
        });
        self.by_entry.entry(name).or_default().extend(rules);
    }
}

fn route_name(device: &DeviceId, service: &str) -> EntryName {
    EntryName::Route {
        device: device.to_string(),
        service: service.to_owned(),
    }
}

/// What to do about missing rules.
pub(crate) const REMEDY: &str = "enable ward-gateway-rules-follow";
