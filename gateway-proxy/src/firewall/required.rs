//! Which rules each route and service of a gateway needs, and which of them lack theirs.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::ids::DeviceId;
use common::released_text::route_errors::RouteFault;
use common::status::Status;
use common::version::ProgramReport;
use protocols::protocol::Protocol;
use routes::EntryName;

use super::bridge::{BridgeFault, DroppedTraffic, INTERFACES, is_port_closed};
use super::loaded::{LoadedRules, has_routing, read_json};
use super::rules::{Rule, RuleSet, Transport};
use crate::config::{AllowedSources, Config, Entries, Inline, RoleConfig, Service};

/// Of the settings file and of the cluster alike.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RequiredRules {
    state_dir: PathBuf,
    is_edge: bool,
    inline: Option<Inline>,
    by_entry: BTreeMap<EntryName, Vec<Rule>>,
}

/// The required rules, compared with `firewall.json`.
#[derive(Default)]
pub(crate) struct RulesCheck<'a> {
    faults: BTreeMap<&'a EntryName, RulesFault>,
    /// Whether `--follow` runs, and so may load missing rules in a moment.
    pub(crate) is_followed: bool,
    /// Of the file, if there is one of this boot.
    pub(crate) status: Option<Status>,
    /// Whether a box's host drops traffic that has no route.
    pub(crate) is_bridge_blocked: bool,
    /// Whether the host was just seen without its backstop.
    pub(crate) lacks_backstop: bool,
    /// Whether a box has loaded no rules in this boot, and so has not connected its device.
    is_port_closed: bool,
    /// The entries that the backstop had when it was last seen.
    backstopped: BTreeSet<&'a EntryName>,
}

/// Why an entry's rules are not known to work; the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RulesFault {
    /// They were loaded by hand, and nothing has checked them since.
    Unconfirmed,
    /// They may work, and count as not loaded: `--follow` has ended, or a script wrote no file.
    Unrecorded,
    /// They are loaded, and a router drops packets of their transport, perhaps of other entries.
    MaybeDropped,
    /// They are loaded, and a box's host drops what they take. That of other entries it does not.
    SomeDropped,
    /// The same for all entries.
    AllDropped,
    Missing,
    /// They are missing since a box's boot, so it passes none of its device's traffic.
    PortClosed,
    Bridge(BridgeFault),
}

impl RulesCheck<'_> {
    /// The entries that are not in force, in order.
    pub(crate) fn not_loaded(&self) -> Vec<&EntryName> {
        let in_force = [RulesFault::Unconfirmed, RulesFault::MaybeDropped];
        let failed = self
            .faults
            .iter()
            .filter(|(_, fault)| !in_force.contains(fault));
        failed.map(|(name, _)| *name).collect()
    }

    /// The error of an entry, with its remedy, if the cause is one that only a box has.
    pub(crate) fn box_error(&self, name: &EntryName) -> Option<String> {
        match self.faults.get(name)? {
            RulesFault::Bridge(fault) => Some(fault.route_error()),
            RulesFault::SomeDropped | RulesFault::AllDropped => {
                Some(RouteFault::HostFirewall.message(&format!("; {}", DroppedTraffic::REMEDY)))
            }
            RulesFault::Unconfirmed
            | RulesFault::Unrecorded
            | RulesFault::MaybeDropped
            | RulesFault::Missing
            | RulesFault::PortClosed => None,
        }
    }

    /// The fault of a box that has no entry which could show it.
    pub(crate) fn fault_without_entries(&self) -> Option<RulesFault> {
        (self.is_port_closed && self.faults.is_empty()).then_some(RulesFault::PortClosed)
    }

    /// Whether the kernel may have this entry's rules all the same.
    fn is_unrecorded(&self, name: &EntryName) -> bool {
        self.faults.get(name) == Some(&RulesFault::Unrecorded)
    }

    /// Whether all entries with this fault wait without their rules, and do not pass.
    pub(crate) fn fails_closed(&self, fault: RulesFault) -> bool {
        let faulty = self.faults.iter().filter(|(_, it)| **it == fault);
        let names: BTreeSet<_> = faulty.map(|(name, _)| *name).collect();
        !names.is_empty() && names.is_subset(&self.backstopped)
    }

    /// The worst fault among the routes of each device.
    pub(crate) fn by_device(&self) -> HashMap<DeviceId, RulesFault> {
        let mut devices = HashMap::new();
        for (name, &fault) in &self.faults {
            if let EntryName::Route { device, .. } = name
                && let Ok(device) = device.parse()
            {
                let worst = devices.entry(device).or_insert(fault);
                *worst = fault.max(*worst);
            }
        }
        devices
    }
}

/// All rules for a configuration. `closed`: nobody else gets past an edge to the same servers.
/// Those of a box always are, so that its device does not pass in clear with another address.
#[must_use]
pub fn rules_of(config: &Config, closed: bool) -> RuleSet {
    let rules = RequiredRules::of(config).by_entry.into_values().flatten();
    let close = |rule: Rule| match rule.server {
        Some(server) if closed || config.inline.is_some() => Rule::closed(rule.transport, server),
        Some(_) | None => rule,
    };
    rules.map(close).collect()
}

impl RequiredRules {
    pub(crate) fn of(config: &Config) -> Self {
        let mut required = Self {
            state_dir: config.state_dir.clone(),
            is_edge: matches!(config.role, RoleConfig::Edge(_)),
            inline: config.inline.clone(),
            by_entry: BTreeMap::new(),
        };
        match &config.role {
            RoleConfig::Edge(edge) => {
                for route in edge.routes.iter().filter(|route| route.transparent) {
                    let name = route_name(&route.device, route.service.as_str());
                    required.add(
                        name.clone(),
                        route.protocol,
                        &route.from,
                        Some(route.listen),
                    );

                    // A server's name may have an address of a family that `from` lacks.
                    let is_ipv4 = route.listen.is_ipv4();
                    if route.is_on_box && route.from.iter().all(|it| it.addr().is_ipv4() != is_ipv4)
                    {
                        let rule = Rule::closed(Transport::of(route.protocol), route.listen);
                        required.by_entry.entry(name).or_default().push(rule);
                    }
                }

                // They have no rules of their own, and need the box's tables and bridge.
                for route in edge.reverse.iter().filter(|route| route.bridge.is_some()) {
                    let name = route_name(&route.device, route.service.as_str());
                    required.by_entry.entry(name).or_default();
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
                let protocol = route.protocol.parse().unwrap_or(Protocol::Tcp);
                required.add(route.name(), protocol, &route.sources(), Some(route.listen));
            }
        }
        required
    }

    pub(crate) fn is_box(&self) -> bool {
        self.inline.is_some()
    }

    /// The program of `firewall-rules --follow`, while that runs.
    pub(crate) fn follower_program(&self) -> Option<ProgramReport> {
        let loaded = self.loaded_in_this_boot()?;
        loaded.follower_program(sys::clock::boottime())
    }

    fn loaded_in_this_boot(&self) -> Option<LoadedRules> {
        let loaded: LoadedRules = read_json(&LoadedRules::path(&self.state_dir)).ok()?;
        let boot_id = sys::clock::boot_id();

        (!boot_id.is_empty() && loaded.boot_id == boot_id).then_some(loaded)
    }

    /// Reads `firewall.json`, unless nothing needs rules.
    pub(crate) fn check(&self) -> RulesCheck<'_> {
        if self.by_entry.is_empty() && !self.is_box() {
            return RulesCheck::default();
        }
        if let Some(loaded) = self.loaded_in_this_boot() {
            return self.compare(&loaded, sys::clock::boottime());
        }
        self.check_without_file(Path::new(INTERFACES))
    }

    fn check_without_file(&self, interfaces: &Path) -> RulesCheck<'_> {
        let inline = self.inline.as_ref();
        let is_port_closed = inline.is_some_and(|inline| is_port_closed(interfaces, inline));
        let fault = if is_port_closed {
            RulesFault::PortClosed
        } else if has_routing() {
            RulesFault::Unrecorded
        } else {
            RulesFault::Missing
        };

        RulesCheck {
            faults: self.by_entry.keys().map(|name| (name, fault)).collect(),
            is_port_closed,
            ..RulesCheck::default()
        }
    }

    fn compare(&self, loaded: &LoadedRules, now: Duration) -> RulesCheck<'_> {
        let status = loaded.status(now);
        let if_listed = match loaded.checked_ms {
            _ if status.is_good() => None,
            Some(_) => Some(RulesFault::Unrecorded),
            None => Some(RulesFault::Unconfirmed),
        };
        // The rules of a router intercept nothing on a bridge, nor those of another port.
        let bridge = loaded.bridge.as_ref();
        let fits = bridge.map(|bridge| &bridge.interfaces) == self.inline.as_ref();
        let backstop = bridge.filter(|_| fits).and_then(|it| it.backstop.as_ref());
        let bridge = bridge.filter(|_| fits && status.is_good());
        let bridge_fault = bridge.and_then(|bridge| bridge.fault);

        let policies = loaded
            .policies
            .as_ref()
            .filter(|_| fits && status.is_good());
        let lacks_backstop = match policies {
            Some(policies) => policies.iter().next().is_none(),
            // An incomplete bridge has nothing to attach it to, and a fault of its own.
            None => bridge.is_some() && bridge_fault.is_none() && backstop.is_none(),
        };
        let backstop = backstop.or(policies.filter(|_| self.is_edge));

        let dropped = bridge.map(|bridge| &bridge.dropped);
        let is_dropped = |rules: &Vec<Rule>| {
            dropped.is_some_and(|dropped| rules.iter().any(|rule| dropped.routed.covers(rule)))
        };
        let if_dropped = if self.by_entry.values().all(is_dropped) {
            RulesFault::AllDropped
        } else {
            RulesFault::SomeDropped
        };

        let has_tables = fits && loaded.missing_since_ms.is_none();
        let faults = self.by_entry.iter().filter_map(|(name, rules)| {
            let is_listed = has_tables && rules.iter().all(|rule| loaded.covers(rule));
            let fault = match bridge_fault {
                Some(fault) => RulesFault::Bridge(fault),
                None if is_listed && is_dropped(rules) => if_dropped,
                None if is_listed && loaded.may_drop(rules) => {
                    if_listed.unwrap_or(RulesFault::MaybeDropped)
                }
                None if is_listed => if_listed?,
                None => RulesFault::Missing,
            };
            Some((name, fault))
        });
        RulesCheck {
            faults: faults.collect(),
            is_followed: status.is_good() && loaded.checked_ms.is_some(),
            status: Some(status),
            is_bridge_blocked: dropped.is_some_and(|dropped| dropped.bridged),
            lacks_backstop,
            is_port_closed: false,
            backstopped: backstop.map(|it| self.covered_by(it)).unwrap_or_default(),
        }
    }

    fn covered_by(&self, loaded: &RuleSet) -> BTreeSet<&EntryName> {
        let entries = self.by_entry.iter();
        let covered = entries.filter(|(_, rules)| rules.iter().all(|rule| loaded.covers(rule)));
        covered.map(|(name, _)| name).collect()
    }

    /// What is wrong with an entry that lacks its rules.
    pub(crate) fn cause(&self, name: &EntryName, check: &RulesCheck<'_>) -> String {
        let (caveat, passes, waits, lost) = if check.is_unrecorded(name) {
            (" or not confirmed", "may pass", "may wait", "may not")
        } else {
            ("", "passes", "waits", "do not")
        };
        let consequence = match name {
            EntryName::Route { device, .. } if check.is_port_closed => {
                format!(", so the box passes no traffic of {device} at all")
            }
            EntryName::Route { device, .. } if check.backstopped.contains(name) => {
                format!("{caveat}, so {device} {waits} on this route")
            }
            EntryName::Route { device, .. } if self.is_edge => {
                format!("{caveat}, so {device} {passes} unencrypted")
            }
            EntryName::Route { .. } | EntryName::Service(_) => {
                format!("{caveat}, so the server's answers {lost} arrive")
            }
        };

        RouteFault::NoFirewallRules.message(&consequence)
    }

    fn add_service(&mut self, service: &Service) {
        self.add(
            EntryName::Service(service.name.to_string()),
            service.protocol,
            &service.from,
            None,
        );
        for device in &service.devices {
            let from = service.from_by_device.get(device).unwrap_or(&service.from);
            let name = route_name(device, service.name.as_str());
            self.add(name, service.protocol, from, None);
        }
    }

    fn add(
        &mut self,
        name: EntryName,
        protocol: Protocol,
        from: &AllowedSources,
        server: Option<SocketAddr>,
    ) {
        let networks = from.iter().filter(|network| {
            server.is_none_or(|server| server.is_ipv4() == network.addr().is_ipv4())
        });
        let rules = networks.map(|network| Rule {
            transport: Transport::of(protocol),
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

#[cfg(test)]
mod tests {
    use super::RulesFault::{Missing, Unconfirmed, Unrecorded};
    use super::*;

    #[test]
    fn rules_are_confirmed_for_ten_seconds_and_only_in_their_boot() {
        let dir = tempfile::tempdir().unwrap();
        let device = "mon-1".parse().unwrap();
        let name = route_name(&device, "lab");
        let rule = Rule::closed(Transport::Tcp, ([192, 0, 2, 7], 2575).into());
        let required = RequiredRules {
            state_dir: dir.path().to_owned(),
            is_edge: true,
            inline: None,
            by_entry: [(name.clone(), vec![rule])].into(),
        };
        for (checked_ms, loaded_s, listed, fault, errors) in [
            (Some(90_000), None, Some(rule), None, 0),
            (Some(89_999), None, Some(rule), Some(Unrecorded), 1),
            (Some(100_001), None, Some(rule), Some(Unrecorded), 1),
            (Some(100_000), None, None, Some(Missing), 1),
            (None, Some(90), Some(rule), None, 0),
            (None, Some(89), Some(rule), Some(Unconfirmed), 0),
            (None, Some(89), None, Some(Missing), 1),
        ] {
            let loaded = LoadedRules {
                boot_id: "former".to_owned(),
                checked_ms,
                loaded_s,
                missing_since_ms: None,
                intercepted: listed.into_iter().collect(),
                intercepted_udp: RuleSet::default(),
                bridge: None,
                policies: None,
                dropped: BTreeSet::new(),
                program: None,
            };
            let check = required.compare(&loaded, Duration::from_secs(100));
            assert_eq!(check.by_device().remove(&device), fault, "{loaded:?}");
            assert_eq!(check.not_loaded().len(), errors, "{loaded:?}");
            let cause = required.cause(&name, &check);
            assert_eq!(
                RouteFault::from_message(&cause),
                Some(RouteFault::NoFirewallRules)
            );
            assert_eq!(cause.contains("may pass"), fault == Some(Unrecorded));
            let json = serde_json::to_vec(&loaded).unwrap();
            std::fs::write(LoadedRules::path(dir.path()), json).unwrap();
            assert_eq!(required.check().not_loaded(), [&name]);
        }
    }

    #[test]
    fn a_box_that_has_not_connected_its_device_says_so_also_without_a_route() {
        let interfaces = tempfile::tempdir().unwrap();
        let port = interfaces.path().join("eth1");
        let name = route_name(&"vent-1".parse().unwrap(), "lab");
        let mut required = RequiredRules {
            is_edge: true,
            inline: Some(Inline::new("br0", "eth1").unwrap()),
            ..RequiredRules::default()
        };
        let host_fault = |rules: &RequiredRules| {
            let check = rules.check_without_file(interfaces.path());
            check.fault_without_entries()
        };

        assert_eq!(host_fault(&required), None, "nothing is known of the port");
        std::fs::create_dir(&port).unwrap();
        assert_eq!(host_fault(&required), Some(RulesFault::PortClosed));

        required.by_entry.insert(name.clone(), Vec::new());
        let cause = || required.cause(&name, &required.check_without_file(interfaces.path()));
        assert_eq!(host_fault(&required), None, "the route has the fault");
        assert!(cause().contains("passes no traffic of vent-1"));

        std::fs::create_dir(port.join("master")).unwrap();
        assert!(cause().contains("unencrypted"));
    }

    #[test]
    fn a_loss_at_a_router_concerns_the_routes_of_its_transport_and_leaves_them_in_force() {
        let device = "mon-1".parse().unwrap();
        let rule = Rule::closed(Transport::Tcp, ([192, 0, 2, 7], 2575).into());
        let required = RequiredRules {
            by_entry: [(route_name(&device, "lab"), vec![rule])].into(),
            ..RequiredRules::default()
        };

        for (transport, fault) in [("udp", None), ("tcp", Some(RulesFault::MaybeDropped))] {
            let evidence = serde_json::json!({"boot_id": "", "checked_ms": 0,
                "intercepted": [rule], "dropped": [transport]});
            let loaded = serde_json::from_value(evidence).unwrap();
            let check = required.compare(&loaded, Duration::ZERO);

            assert_eq!(check.by_device().remove(&device), fault);
            assert!(check.not_loaded().is_empty());
        }
    }

    #[test]
    fn only_the_route_whose_packets_the_host_drops_is_not_in_force() {
        let device = "mon-1".parse().unwrap();
        let entries = [("lab", 2575), ("pacs", 104)].map(|(service, port)| {
            let rule = Rule::closed(Transport::Tcp, ([192, 0, 2, 7], port).into());
            (route_name(&device, service), vec![rule])
        });
        let required = RequiredRules {
            inline: Some(Inline::new("br0", "eth1").unwrap()),
            by_entry: entries.into(),
            ..RequiredRules::default()
        };
        let rules = ["0.0.0.0/0 to 192.0.2.7:2575", "0.0.0.0/0 to 192.0.2.7:104"];

        for (count, fault) in [(1, RulesFault::SomeDropped), (2, RulesFault::AllDropped)] {
            let evidence = serde_json::json!({"boot_id": "", "checked_ms": 0, "intercepted": rules,
                "bridge": {"interfaces": required.inline,
                    "dropped": {"routed": rules[..count], "bridged": false}}});
            let loaded = serde_json::from_value(evidence).unwrap();
            let check = required.compare(&loaded, Duration::ZERO);

            assert_eq!(check.by_device().remove(&device), Some(fault));
            assert_eq!(check.not_loaded().len(), count);
            let error = check.box_error(&route_name(&device, "lab")).unwrap();
            assert!(error.len() <= routes::MESSAGE_BYTES_MAX, "{error}");
        }
    }

    #[test]
    fn a_route_without_rules_waits_only_if_the_backstop_has_it() {
        let name = route_name(&"mon-1".parse().unwrap(), "lab");
        let rule = Rule::closed(Transport::Tcp, ([192, 0, 2, 7], 2575).into());
        let required = RequiredRules {
            is_edge: true,
            inline: Some(Inline::new("br0", "eth1").unwrap()),
            by_entry: [(name.clone(), vec![rule])].into(),
            ..RequiredRules::default()
        };

        for (backstop, waits) in [
            (Some(vec![rule]), true),
            (Some(vec![]), false),
            (None, false),
        ] {
            let check = |intercepted: &[Rule]| {
                let evidence = serde_json::json!({"boot_id": "", "checked_ms": 0,
                    "intercepted": intercepted,
                    "bridge": {"interfaces": required.inline, "backstop": backstop}});
                required.compare(&serde_json::from_value(evidence).unwrap(), Duration::ZERO)
            };

            let loaded = check(&[rule]);
            assert!(loaded.not_loaded().is_empty());
            assert_eq!(loaded.lacks_backstop, backstop.is_none());

            let flushed = check(&[]);
            assert_eq!(flushed.fails_closed(Missing), waits);
            assert_eq!(required.cause(&name, &flushed).contains("waits"), waits);
        }
    }

    #[test]
    fn the_policies_of_a_router_are_its_backstop() {
        let name = route_name(&"mon-1".parse().unwrap(), "lab");
        let rule = Rule::closed(Transport::Tcp, ([192, 0, 2, 7], 2575).into());
        let required = RequiredRules {
            is_edge: true,
            by_entry: [(name.clone(), vec![rule])].into(),
            ..RequiredRules::default()
        };

        for (policies, is_fault, consequence) in [
            (Some(vec![rule]), false, "waits"),
            (Some(vec![]), true, "passes"),
            (None, false, "passes"),
        ] {
            let evidence = serde_json::json!({"boot_id": "", "checked_ms": 0, "intercepted": [],
                "policies": policies});
            let check =
                required.compare(&serde_json::from_value(evidence).unwrap(), Duration::ZERO);

            assert_eq!(check.lacks_backstop, is_fault);
            assert!(required.cause(&name, &check).contains(consequence));
        }
    }

    #[test]
    fn a_box_needs_evidence_of_its_own_bridge_and_transport() {
        let device = "mon-1".parse().unwrap();
        let rule = Rule::closed(Transport::Udp, ([192, 0, 2, 7], 514).into());
        let required = RequiredRules {
            inline: Some(Inline::new("br0", "eth1").unwrap()),
            by_entry: [(route_name(&device, "log"), vec![rule])].into(),
            ..RequiredRules::default()
        };
        let evidence = r#"{"boot_id": "", "checked_ms": 0, "intercepted": [],
            "intercepted_udp": ["0.0.0.0/0 to 192.0.2.7:514 over udp"], "bridge": {
            "interfaces": {"bridge": "br0", "device_port": "eth1"}, "fault": null}}"#;
        let swapped = RulesFault::Bridge(BridgeFault::Swapped);
        for (right, changed, fault) in [
            ("null", "null", None),
            ("null", r#""swapped""#, Some(swapped)),
            ("eth1", "eth2", Some(Missing)),
            (r#""bridge": {"#, r#""unknown": {"#, Some(Missing)),
            (" over udp", "", Some(Missing)),
        ] {
            let loaded = serde_json::from_str(&evidence.replace(right, changed)).unwrap();
            let check = required.compare(&loaded, Duration::ZERO);
            assert_eq!(check.by_device().remove(&device), fault, "{changed}");
        }
    }
}
