//! The policies of SRX and Palo Alto. Each segment is a zone, and all else is the zone `outside`.
//!
//! Only the policy of its two zones decides on a connection, so that policy permits what both
//! segments permit. Unlike in nftables, a permit overrides the firewall's own rules. So no term
//! matches a connection unless one of its ends is in an enforced segment or under an order.

use serde_json::{Value, json};

use super::definitions::{ACCEPT, DENY, Definitions};
use super::term::{Term, exceptions, isolated, permitted};
use crate::entry::Direction;
use crate::plan::Plan;
use crate::rules::Rules;

/// What becomes of the traffic of segments in audit mode at a firewall with zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditTraffic {
    /// The firewall's own policies decide.
    Unchanged,
    /// For a firewall that has no policies of its own, and would drop it.
    Permitted,
}

pub(super) fn filters(
    definitions: &mut Definitions,
    plan: &Plan,
    audit: AuditTraffic,
) -> Vec<Value> {
    let [clients, servers] = [Direction::Out, Direction::In].map(|direction| {
        let zones = plan.segments.iter().map(|it| Zone::of(plan, it, direction));
        zones.chain([Zone::outside()]).collect::<Vec<_>>()
    });

    let mut filters = Vec::new();
    for from in &clients {
        for to in &servers {
            filters.extend(filter(definitions, from, to, audit));
        }
    }
    filters
}

/// `None` without terms.
fn filter(
    definitions: &mut Definitions,
    from: &Zone,
    to: &Zone,
    audit: AuditTraffic,
) -> Option<Value> {
    // Aerleon makes names of up to 63 characters from it.
    let name = format!("ward-{:.17}-to-{:.17}", from.name, to.name);
    let terms = policy(from, to, audit).into_iter().map(|(term, action)| {
        let mut written = definitions.term(&name, &term, action);
        written["comment"] = term.name.into();
        written
    });
    let terms: Vec<_> = terms.collect();

    let zones = format!("from-zone {} to-zone {} mixed", from.name, to.name);
    let header = json!({"targets": {"srx": zones, "paloalto": zones}});
    (!terms.is_empty()).then(|| json!({"header": header, "terms": terms}))
}

/// The terms with their actions. The first that matches applies.
fn policy(from: &Zone, to: &Zone, audit: AuditTraffic) -> Vec<(Term, &'static str)> {
    let is_enforced = from.is_enforced || to.is_enforced;
    let is_within = from.name == to.name;
    let Some(mut all) = from.all.intersection(&to.all) else {
        return Vec::new();
    };
    all.name = "other".to_owned();

    let denied = |ends: [&Option<Term>; 2]| {
        let terms = ends.into_iter().flatten();
        Vec::from_iter(terms.filter_map(|it| Some((it.intersection(&all)?, DENY))))
    };
    let mut terms = denied([&from.isolated, &to.isolated]);
    let permits_audit = audit == AuditTraffic::Permitted;

    if is_within {
        // SRX also needs a policy between two subnets of one zone.
        let is_permitted = from.name != OUTSIDE && (is_enforced || permits_audit);
        terms.extend(is_permitted.then_some((all, ACCEPT)));
        return terms;
    }

    terms.extend(
        permitted_by_both(from, to)
            .into_iter()
            .map(|it| (it, ACCEPT)),
    );
    if is_enforced {
        terms.push((all, DENY));
    } else {
        terms.extend(denied([&from.filtered, &to.filtered]));
        terms.extend(permits_audit.then_some((all, ACCEPT)));
    }
    terms
}

/// Without the connections that neither zone filters.
fn permitted_by_both(from: &Zone, to: &Zone) -> Vec<Term> {
    let both = |client: &Term, server: &Term| {
        let term = client.intersection(server)?;
        let name = format!(
            "{}: {}, {}: {}",
            from.name, client.name, to.name, server.name
        );
        Some(Term { name, ..term })
    };

    let mut terms = Vec::new();
    for client in &from.permitted {
        let servers = to.permitted.iter().chain(&to.other);
        terms.extend(servers.filter_map(|server| both(client, server)));
    }
    if let Some(client) = &from.other {
        terms.extend(
            to.permitted
                .iter()
                .filter_map(|server| both(client, server)),
        );
    }
    terms
}

/// The connections of a zone's hosts in one direction.
#[derive(Default)]
struct Zone {
    name: String,
    is_enforced: bool,
    all: Term,
    isolated: Option<Term>,
    /// Of all hosts, or in audit mode of the restricted ones.
    filtered: Option<Term>,
    /// Those of `filtered` that pass.
    permitted: Vec<Term>,
    /// Those that are not in `filtered`.
    other: Option<Term>,
}

impl Zone {
    fn of(plan: &Plan, rules: &Rules, direction: Direction) -> Self {
        let filtered = Term::of_members("restricted", direction, rules.filtered());
        let other = rules
            .unrestricted()
            .into_iter()
            .filter(|_| !rules.is_enforced());

        let passing = [exceptions(rules, direction), permitted(rules, direction)].concat();
        let passing = passing
            .iter()
            .filter_map(|it| it.intersection(filtered.as_ref()?));

        let is_reserved = RESERVED_NAMES.contains(&rules.name.as_str());
        let prefix = if is_reserved { "ward_" } else { "" };
        Self {
            name: format!("{prefix}{}", rules.name),
            is_enforced: rules.is_enforced(),
            all: Term::between("all", direction, rules.networks.clone(), Vec::new()),
            isolated: isolated(plan, rules, direction),
            permitted: passing.collect(),
            other: Term::of_members("audit mode", direction, other),
            filtered,
        }
    }

    fn outside() -> Self {
        let all = Term {
            name: "all".to_owned(),
            ..Term::default()
        };
        Self {
            name: OUTSIDE.to_owned(),
            other: Some(all),
            ..Self::default()
        }
    }
}

const OUTSIDE: &str = "outside";
/// Aerleon or a firewall takes these for every zone.
const RESERVED_NAMES: [&str; 2] = ["all", "any"];
