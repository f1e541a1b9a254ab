//! What commands and pages say of a device's containment orders, and of what they do not cut.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::net::IpAddr;

use collector_api::v1::Firewall;
use common::case_id::RETIRED;
use common::networks::parse_network;
use common::text::first_of;
use common::time::rounded;
use futures::{StreamExt, stream};
use ipnet::IpNet;
use kms_client::model::{
    BypassedRoute, ContainLevel, Containment, EntryStatus, GatewayCondition, Route,
};
use routes::{BRIDGE_BLOCKED, FIREWALL_UNCONFIRMED, NO_BACKSTOP};
use serde::Serialize;

use crate::limits::AT_ONCE_MAX;

/// An order or a release, for people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OrderLine {
    pub time_ms: u64,
    /// Such as `isolated` or `released`.
    pub action: String,
    pub by: String,
    /// Its case; for a release, that of the order that it ended.
    pub case: String,
}

/// The lines of a history that begins with its oldest order, the newest first.
#[must_use]
pub fn order_lines(history: &[Containment]) -> Vec<OrderLine> {
    let line = |(at, order): (usize, &Containment)| {
        let ended = history[..at]
            .last()
            .filter(|_| order.level == ContainLevel::None);
        let case = &ended.unwrap_or(order).case_id;
        let was_revoked = ended.is_some_and(|ended| ended.level == ContainLevel::Revoke);
        OrderLine {
            time_ms: order.ordered_ms,
            action: if was_revoked {
                "enrolled again".to_owned()
            } else {
                action(order)
            },
            // `spiffe://DOMAIN/ROLE/ID` as `ROLE:ID`.
            by: order
                .by
                .splitn(4, '/')
                .last()
                .unwrap_or_default()
                .replace('/', ":"),
            case: if case == RETIRED {
                String::new()
            } else {
                case.clone()
            },
        }
    };
    history.iter().enumerate().rev().map(line).collect()
}

/// Makes one call for each of many devices, and returns the results in the same order.
pub async fn at_once<F: Future>(calls: Vec<F>) -> Vec<F::Output> {
    stream::iter(calls).buffered(AT_ONCE_MAX).collect().await
}

/// What an order does to a device, to follow "it is".
#[must_use]
pub fn action(order: &Containment) -> String {
    match order.level {
        ContainLevel::None => "released".to_owned(),
        ContainLevel::Observe => "put under observation".to_owned(),
        ContainLevel::Restrict => format!("restricted to {}", order.services.join(", ")),
        ContainLevel::Isolate => "isolated".to_owned(),
        ContainLevel::Revoke if order.case_id == RETIRED => "retired".to_owned(),
        ContainLevel::Revoke => "revoked".to_owned(),
    }
}

/// `complete`, with the operators by whose statements it is; they are SPIFFE URIs.
#[must_use]
pub fn completion(stated_by: &[String]) -> String {
    match statement(stated_by) {
        Some(statement) => format!("complete {statement}"),
        None => "complete".to_owned(),
    }
}

/// Such as `by statement of alice`; `None` without operators.
#[must_use]
pub fn statement(stated_by: &[String]) -> Option<String> {
    let ids = stated_by.iter().filter_map(|uri| uri.rsplit('/').next());
    let operators = ids.collect::<Vec<_>>().join(", ");
    (!operators.is_empty()).then(|| format!("by statement of {operators}"))
}

/// For an edge whose last report lacks firewall rules. The cluster does not know whether the kernel
/// has them, and the report of a gateway that has stopped stays.
pub const BYPASS_REMEDY: &str = "check that the gateway and ward-gateway-rules-follow run there";

/// Names the routes on which a device may pass its edge, and what to do.
#[must_use]
pub fn bypass_notes(id: &str, routes: &[BypassedRoute]) -> Vec<String> {
    let note = |route: &BypassedRoute| {
        let edge = &route.gateway_id;
        let cause = match &route.service {
            Some(service) => format!(
                "route {id} → {service} is not in force at {edge}: its firewall rules are not \
                 loaded or not confirmed"
            ),
            None => format!("{edge} does not confirm the firewall rules of many routes"),
        };
        format!(
            "warning: {cause}, so {id} may pass unencrypted, whatever is ordered; \
             {BYPASS_REMEDY}, or block the device in the network"
        )
    };
    routes.iter().map(note).collect()
}

/// A warning if nothing checks the firewall rules of this gateway.
#[must_use]
pub fn firewall_note(gateway: &str, condition: &GatewayCondition) -> Option<String> {
    let mut faults = condition.faults.iter();
    let fault = faults.find(|fault| fault.reason == FIREWALL_UNCONFIRMED)?;
    Some(format!(
        "the firewall rules of {gateway} were loaded by hand, and are unconfirmed for at least {}: \
         if they were removed, its transparent routes are not in force and contain no device; \
         enable ward-gateway-rules-follow there",
        rounded(fault.lasts)
    ))
}

/// A warning if this box does not pass the traffic that has no route.
#[must_use]
pub fn bridge_note(gateway: &str, condition: &GatewayCondition) -> Option<String> {
    let is_blocked = condition
        .faults
        .iter()
        .any(|it| it.reason == BRIDGE_BLOCKED);

    is_blocked.then(|| {
        format!(
            "another firewall on {gateway} drops its device's traffic that has no route, which may \
             include alarms; there, let it forward within the bridge, or set \
             net.bridge.bridge-nf-call-iptables and -ip6tables to 0"
        )
    })
}

/// A warning if this box does not fail closed.
#[must_use]
pub fn backstop_note(gateway: &str, condition: &GatewayCondition) -> Option<String> {
    let lacks_it = condition.faults.iter().any(|it| it.reason == NO_BACKSTOP);
    lacks_it.then(|| {
        format!("{gateway} has no backstop, so it would pass plain text after a flush of nftables")
    })
}

/// For a group whose gateways are all revoked.
#[must_use]
pub fn enrolment_advice(group: &str) -> String {
    format!(
        "The group {group} has no gateway; enrol one with `ward token add ID --role edge --group \
         {group}`."
    )
}

/// How a contained device could connect under another id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressNote {
    /// Routes of other devices accept its address.
    Covered {
        device_id: String,
        address: IpAddr,
        /// The first of those routes, for people.
        routes: String,
    },
    /// No route names a single address of these devices.
    NoSingleAddress(Vec<String>),
}

impl fmt::Display for AddressNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Covered {
                device_id,
                address,
                routes,
            } => write!(
                f,
                "warning: the address {address} of {device_id} is also covered by {routes}, which \
                 gateways still accept; narrow that `from`, or block the address in the network"
            ),
            Self::NoSingleAddress(ids) => write!(
                f,
                "note: the cluster's routes have no single `from` address for {}, so a route of \
                 another id could accept the same host; block it in the network too",
                first_of(ids, 5)
            ),
        }
    }
}

/// Says where the orders for `ids` do not hold for the devices' addresses. `routes` are all routes.
#[must_use]
pub fn address_notes(routes: &[(Route, EntryStatus)], ids: &[String]) -> Vec<AddressNote> {
    let ids: BTreeSet<_> = ids.iter().collect();
    let mut own = HashMap::<_, BTreeSet<_>>::new();
    let mut others = Covering::default();
    for (route, _) in routes {
        if ids.contains(&route.device) {
            own.entry(&route.device)
                .or_default()
                .extend(route.single_sources());
        } else {
            others.add(route);
        }
    }
    let mut notes = Vec::new();
    let mut without = Vec::new();
    for id in ids {
        let addresses = own.remove(id).unwrap_or_default();
        if addresses.is_empty() {
            without.push(id.clone());
        }
        for address in addresses {
            let covering = others.of(address);
            if !covering.is_empty() {
                notes.push(AddressNote::Covered {
                    device_id: id.clone(),
                    address,
                    routes: covering.to_owned(),
                });
            }
        }
    }
    if !without.is_empty() {
        notes.push(AddressNote::NoSingleAddress(without));
    }
    notes
}

/// Routes by the networks that they accept; `None` stands for all addresses.
#[derive(Default)]
struct Covering {
    names: Vec<String>,
    by_network: HashMap<Option<IpNet>, Vec<usize>>,
    /// Many addresses are in the same networks.
    answers: HashMap<Vec<Option<IpNet>>, String>,
}

impl Covering {
    fn add(&mut self, route: &Route) {
        let sources = route.sources();
        let everywhere = sources.is_everywhere().then_some(None);
        for network in sources.iter().copied().map(Some).chain(everywhere) {
            self.by_network
                .entry(network)
                .or_default()
                .push(self.names.len());
        }
        self.names.push(route.name().to_string());
    }

    /// The first routes that accept this address, or empty.
    fn of(&mut self, address: IpAddr) -> &str {
        let networks = (0..=128).map_while(|prefix| IpNet::new(address, prefix).ok());
        let keys = networks.map(|network| Some(network.trunc())).chain([None]);
        let keys: Vec<_> = keys.filter(|it| self.by_network.contains_key(it)).collect();
        self.answers.entry(keys).or_insert_with_key(|keys| {
            let routes: BTreeSet<_> = keys.iter().flat_map(|key| &self.by_network[key]).collect();
            let names: Vec<_> = routes.into_iter().map(|at| &self.names[*at]).collect();
            first_of(&names, 3)
        })
    }
}

/// What a firewall does under an order.
#[must_use]
pub fn drops(level: ContainLevel) -> &'static str {
    if level == ContainLevel::Restrict {
        return "drops what its segment does not permit";
    }
    "drops all its traffic beyond its subnet"
}

/// Whether the address is in a network that this firewall may filter.
#[must_use]
pub fn covers(firewall: &Firewall, address: IpAddr) -> bool {
    let mut networks = firewall
        .networks
        .iter()
        .filter_map(|it| parse_network(it).ok());
    networks.any(|network| network.contains(&address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unconfirmed_firewall_rules_get_a_note() {
        let mut condition = GatewayCondition::default();
        assert_eq!(firewall_note("edge", &condition), None);

        condition.faults.push(kms_client::model::GatewayFault {
            reason: FIREWALL_UNCONFIRMED.to_owned(),
            effect: "at_risk".to_owned(),
            devices: 3,
            lasts: std::time::Duration::from_secs(12),
        });
        let note = firewall_note("edge", &condition).unwrap();
        assert!(note.contains("at least 12 s"), "{note}");
    }

    #[test]
    fn a_release_names_the_case_that_it_ends() {
        let history = [
            (ContainLevel::Isolate, "ann", "INC-1"),
            (ContainLevel::None, "bob", ""),
            (ContainLevel::Revoke, "ann", RETIRED),
            (ContainLevel::None, "bob", ""),
        ];
        let history = history.map(|(level, by, case)| Containment {
            level,
            by: format!("spiffe://ward.test/operator/{by}"),
            case_id: case.to_owned(),
            ..Containment::default()
        });
        let lines = order_lines(&history).into_iter();
        let lines = lines.map(|line| [line.action, line.by, line.case].join("|"));
        let expected = [
            "enrolled again|operator:bob|",
            "retired|operator:ann|",
            "released|operator:bob|INC-1",
            "isolated|operator:ann|INC-1",
        ];
        assert_eq!(Vec::from_iter(lines), expected);
    }
}
