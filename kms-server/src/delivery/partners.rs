//! Compares the members of a pair by their verdicts, so that the floating address moves only to one
//! that is shown to do better (ADR 0113).

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use routes::delivery::{
    CORE_UNREACHABLE, DeliveryQuery, DeliveryState, PORT_BLOCKED, QUERY_DEVICES_MAX, RouteDelivery,
    SERVICE_UNKNOWN,
};

use super::Received;

/// A problem at one member can be judged only with the other's verdict, which `query` may have left
/// out because it is good. So can an unusual pause. Returns the query that includes those verdicts,
/// if there are any.
pub(crate) fn query_for_pairs(
    query: &DeliveryQuery,
    received: &[Received],
) -> Option<DeliveryQuery> {
    let mut devices = BTreeSet::new();
    for Received { report, .. } in received {
        let needs_others = |route: &&RouteDelivery| {
            let is_in_pair = route.is_passive || !report.own_addresses.is_empty();
            let has_pause = !route.is_life_support && route.unusual_pause().is_some();
            (is_in_pair && route.has_problem()) || (query.with_pauses && has_pause)
        };
        let routes = report.routes.iter().filter(needs_others);
        devices.extend(routes.map(|route| &route.device));
    }
    if query.all_routes || devices.is_empty() {
        return None;
    }

    devices.extend(&query.devices);
    let mut wider = query.clone();
    if devices.len() > QUERY_DEVICES_MAX {
        wider.all_routes = true;
    } else {
        wider.devices = devices.into_iter().cloned().collect();
    }
    Some(wider)
}

/// Whether more routes work only at the `partner` than only at `own`. Life support counts first.
pub(crate) fn does_better(partner: &Received, own: &Received) -> bool {
    // A member that lacks routes reports no failure of them.
    let has_all_routes = partner.report.route_count >= own.report.route_count;
    has_all_routes && gains(own, partner) > gains(partner, own)
}

/// How many routes fail at `from` and work at `to`: those of life support, and all.
fn gains(from: &Received, to: &Received) -> (usize, usize) {
    let others = to.report.routes.iter();
    let others: HashMap<_, _> = others.map(|it| ((&it.device, &it.service), it)).collect();

    let is_gain = |route: &&RouteDelivery| {
        let other = others.get(&(&route.device, &route.service)).copied();
        if !route.has_failure() || other.is_some_and(RouteDelivery::has_failure) {
            return false;
        }

        // The gateway has compared the ports already.
        let failed_for = route.lasts + from.age;
        route.reason == PORT_BLOCKED
            || (MET_BY_PROBES.contains(&route.reason.as_str())
                && other.is_some_and(|other| has_worked_within(other, to.age, failed_for)))
    };

    let gained = from.report.routes.iter().filter(is_gain);
    let life_support = gained.clone().filter(|it| it.is_life_support);
    (life_support.count(), gained.count())
}

/// Older evidence is from before the failure, which both may have.
fn has_worked_within(route: &RouteDelivery, report_age: Duration, time: Duration) -> bool {
    let works = matches!(
        route.state,
        DeliveryState::Ready | DeliveryState::Delivering
    );
    works && route.lasts + report_age < time
}

/// A member without the address gets no flows, so it shows nothing about any other failure, such as
/// a server's or a device's. `OVERLOADED` is left out because load moves nothing.
const MET_BY_PROBES: [&str; 5] = [
    CORE_UNREACHABLE,
    SERVICE_UNKNOWN,
    "CERTIFICATE_EXPIRED",
    "DENIED",
    "NO_LEASE",
];

#[cfg(test)]
mod tests {
    use routes::delivery::{CONTAINED, DeliveryReport, PORT_UNREACHABLE};

    use super::*;

    /// Each route has its device, the reason of its failure if any, and the age of that verdict.
    fn member(routes: &[(&str, &str, u64)]) -> Received {
        let route = |&(device, reason, seconds): &(&str, &str, u64)| RouteDelivery {
            device: device.to_owned(),
            state: match reason {
                "" => DeliveryState::Ready,
                _ => DeliveryState::Failing,
            },
            reason: reason.to_owned(),
            lasts: Duration::from_secs(seconds),
            is_life_support: device.starts_with("vent"),
            ..RouteDelivery::default()
        };

        Received {
            gateway: String::new(),
            age: Duration::from_secs(1),
            report: DeliveryReport {
                routes: routes.iter().map(route).collect(),
                route_count: 3,
                ..DeliveryReport::default()
            },
        }
    }

    #[test]
    fn a_partner_does_better_only_with_newer_evidence_against_a_failure_of_the_member() {
        for (reason, partners_reason, partners_age, expected) in [
            ("DENIED", "", 5, true),
            ("DENIED", "", 25, false),
            ("DENIED", "DENIED", 5, false),
            (PORT_BLOCKED, "", 25, true),
            (PORT_BLOCKED, CORE_UNREACHABLE, 5, false),
            (PORT_UNREACHABLE, "", 5, false),
            ("UPSTREAM_REFUSED", "", 5, false),
            ("OVERLOADED", "", 5, false),
            (CONTAINED, "", 5, false),
            ("", "", 5, false),
        ] {
            let own = member(&[("pump", reason, 20)]);
            let partner = member(&[("pump", partners_reason, partners_age)]);
            assert_eq!(does_better(&partner, &own), expected, "{reason}");
            assert!(!does_better(&own, &partner), "{reason}");
        }
    }

    #[test]
    fn life_support_outweighs_other_routes() {
        let blocks_one = member(&[("vent", PORT_BLOCKED, 20)]);
        let blocks_two = member(&[("pump", PORT_BLOCKED, 20), ("ct", PORT_BLOCKED, 20)]);
        assert!(does_better(&blocks_two, &blocks_one));
        assert!(!does_better(&blocks_one, &blocks_two));
    }

    #[test]
    fn a_partner_that_lacks_routes_does_not_do_better() {
        let mut partner = member(&[]);
        partner.report.route_count = 2;
        assert!(!does_better(
            &partner,
            &member(&[("pump", PORT_BLOCKED, 20)])
        ));
    }
}
