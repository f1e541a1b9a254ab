//! What the firewalls that follow the segments report: of a segment, and of a containment order.

use std::net::IpAddr;

use collector_api::v1::Firewall;
use common::status::Status;
use common::time::date_and_minute;
use inventory::containment::{covers, drops};
use ipnet::IpNet;
use kms_client::model::{ContainLevel, Containment};
use serde::Serialize;

use crate::rules::Rules;

/// What the firewalls do about one device's order, or its release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FirewallEffect {
    pub state: FirewallState,
    /// For people.
    pub message: String,
    /// Whether a box confirms that nothing of its device passes, not even within its subnet.
    #[serde(skip)]
    pub is_port_isolated: bool,
}

impl FirewallEffect {
    /// Makes an effect that is not the isolation of a port.
    #[must_use]
    pub fn new(state: FirewallState, message: String) -> Self {
        Self {
            state,
            message,
            is_port_isolated: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FirewallState {
    /// Every firewall for its addresses has confirmed the order, or the release.
    Applied,
    /// A firewall that reports has not confirmed it yet.
    Pending,
    /// No firewall filters it, or not at all its addresses.
    NotApplied,
    /// A firewall for its addresses does not report.
    Unknown,
}

/// `addresses` are the device's, as far as they are known. `None` if there is no firewall, or the
/// order is a release and concerns none.
#[must_use]
pub fn containment_effect(
    firewalls: &[Firewall],
    (device_id, addresses): (&str, &[IpAddr]),
    order: &Containment,
) -> Option<FirewallEffect> {
    let is_cut = order.level >= ContainLevel::Restrict;
    let effect = |state, message| Some(FirewallEffect::new(state, message));
    let own = firewalls
        .iter()
        .filter(|it| addresses.iter().any(|ip| covers(it, *ip)));
    let mut applied = Vec::new();
    let mut problem = "";
    let mut missed = None;
    for firewall in own {
        let id = &firewall.id;
        let listed = firewall.orders.iter().find(|it| it.device_id == device_id);
        if !firewall.reporting {
            let since = date_and_minute(firewall.reported_ms);
            let message = format!("not known: {id} has not reported since {since}");
            return effect(FirewallState::Unknown, message);
        }
        match listed {
            // One that cannot read or load its rules may still have those of a former order.
            None if !is_cut && firewall.error.is_empty() => applied.push(&**id),
            Some(listed) if is_cut && listed.epoch == order.epoch => {
                applied.push(&**id);
                let mut followed = addresses.iter().filter(|ip| covers(firewall, **ip));
                let unlisted = followed.find(|ip| !listed.addresses.contains(&ip.to_string()));
                missed =
                    missed.or(unlisted.map(|ip| format!("{id} has no rule for its address {ip}")));
                problem = problem.max(&listed.problem);
            }
            Some(_) | None => {
                let message = match &*firewall.error {
                    "" => format!("{id} has not confirmed it yet"),
                    error => format!("{id} has not confirmed it: {error}"),
                };
                return effect(FirewallState::Pending, message);
            }
        }
    }
    let ids = applied.join(", ");
    if firewalls.is_empty() || (!is_cut && applied.is_empty()) {
        return None;
    }
    let is_covered = |address: &&IpAddr| firewalls.iter().any(|it| covers(it, **address));
    let uncovered = addresses.iter().find(|address| !is_covered(address));
    let uncovered = uncovered.map(|address| format!("no firewall follows its address {address}"));
    let problem = match (problem, uncovered.or(missed)) {
        _ if !is_cut => {
            return effect(FirewallState::Applied, format!("{ids} has no order for it"));
        }
        ("", _) if addresses.is_empty() => NO_ADDRESS.to_owned(),
        ("", Some(gap)) => gap,
        ("", None) => {
            return effect(
                FirewallState::Applied,
                format!("{ids} {}", drops(order.level)),
            );
        }
        (problem, _) => problem.to_owned(),
    };
    let message = format!("its traffic past Ward may go on: {problem}");
    effect(FirewallState::NotApplied, message)
}

/// The firewalls for any part of a segment.
fn following<'a>(rules: &Rules, all: &'a [Firewall]) -> impl Iterator<Item = &'a Firewall> {
    all.iter().filter(|firewall| {
        let mut networks = rules.networks.iter();
        firewall.segments.contains_key(&rules.name)
            || networks.any(|network| covers(firewall, network.addr()))
    })
}

/// Whether one of them is not known to have it.
pub(super) fn is_lacking(rules: &Rules, firewalls: &[Firewall]) -> bool {
    following(rules, firewalls).any(|it| !it.reporting || !it.segments.contains_key(&rules.name))
}

/// Which firewalls have loaded a segment as it is now; sentences for people.
pub(super) fn firewalls_of(rules: &Rules, firewalls: &[Firewall]) -> Vec<String> {
    let sentences = following(rules, firewalls).map(|firewall| {
        let is_covered =
            |it: &IpNet| covers(firewall, it.network()) && covers(firewall, it.broadcast());
        let loaded = match firewall.segments.get(&rules.name) {
            Some(revision) if *revision == rules.document.revision => "has loaded it",
            Some(_) => "has not loaded its last change yet",
            None if rules.networks.iter().all(is_covered) => "has not loaded it yet",
            None => "has not loaded it; its --network must have all networks of the segment",
        };
        firewall_warning(firewall)
            .unwrap_or_else(|| format!("The firewall {} {loaded}.", firewall.id))
    });
    let mut sentences: Vec<_> = sentences.collect();
    if sentences.is_empty() {
        sentences
            .push("No firewall follows it: load `ward segment export` after each change.".into());
    }
    sentences
}

/// Whether every firewall of a segment has its present rules. Traffic is not considered.
pub fn loaded_status(rules: &Rules, firewalls: &[Firewall]) -> Status {
    let own = Vec::from_iter(following(rules, firewalls));
    let text = firewalls_of(rules, firewalls).join(" ");
    let is_stale = |firewall: &Firewall| {
        let loaded = firewall.segments.get(&rules.name);
        loaded != Some(&rules.document.revision) || !firewall.error.is_empty()
    };

    if own.iter().any(|it| it.reporting && is_stale(it)) {
        return Status::bad(text, "");
    }

    // After its restart, a collector does not list a firewall that is silent.
    if own.is_empty() || is_lacking(rules, firewalls) {
        return Status::unknown(text);
    }
    Status::observed_now(text)
}

#[must_use]
pub fn firewall_warning(firewall: &Firewall) -> Option<String> {
    let Firewall { id, error, .. } = firewall;
    if !firewall.reporting {
        let since = date_and_minute(firewall.reported_ms);
        return Some(format!("The firewall {id} has not reported since {since}."));
    }
    (!error.is_empty())
        .then(|| format!("The rules of the firewall {id} may be out of date: {error}."))
}

pub(super) const NO_ADDRESS: &str = "no route in the cluster names a single address of it";
