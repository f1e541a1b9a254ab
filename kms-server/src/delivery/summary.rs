//! Makes one verdict for each route from the reports of all its gateways, and finds the spares that
//! do not work.

use std::collections::BTreeMap;
use std::time::Duration;

use routes::delivery::{
    CORE_UNREACHABLE, ClusterDelivery, DeliveryReport, DeliveryState, FORMER_HOST, RouteDelivery,
    SpareFault,
};

/// `reports` has the gateways that run. `incarnation_of` returns the current one of a core.
pub(crate) fn summarize(
    reports: BTreeMap<String, DeliveryReport>,
    incarnation_of: impl Fn(&str) -> u32,
) -> ClusterDelivery {
    let has_routes = reports.values().any(|report| report.route_count > 0);
    let mut spares = SpareFaults::default();
    let mut service_checks = Vec::new();
    let mut by_route: BTreeMap<_, Vec<RouteDelivery>> = BTreeMap::new();

    for (gateway, report) in reports {
        for contact in &report.cores {
            let is_former = (1..incarnation_of(&contact.core)).contains(&contact.incarnation);
            if is_former {
                spares.entry(&gateway, &contact.core, FORMER_HOST);
            } else if contact.is_unreachable {
                spares.entry(&gateway, &contact.core, CORE_UNREACHABLE);
            }
        }

        for mut result in report.service_checks {
            result.core.clone_from(&gateway);
            service_checks.push(result);
        }

        for mut route in report.routes {
            route.gateway.clone_from(&gateway);
            let name = (route.device.clone(), route.service.clone());
            by_route.entry(name).or_default().push(route);
        }
    }

    let mut routes = Vec::with_capacity(by_route.len());
    for reported in by_route.values() {
        let Some(verdict) = verdict(reported) else {
            continue;
        };
        // Without the route itself, it does not matter which of its paths fail.
        if verdict.is_used && verdict.state != DeliveryState::Failing {
            reported.iter().for_each(|route| spares.add_route(route));
        }
        routes.push(verdict);
    }

    ClusterDelivery {
        routes,
        spare_faults: spares.0.into_values().collect(),
        unreported: Vec::new(),
        has_routes,
        classes_revision: 0,
        service_checks,
    }
}

/// The gateways that real traffic has come to decide. The others are spares.
fn verdict(reported: &[RouteDelivery]) -> Option<RouteDelivery> {
    let weight = |route: &&RouteDelivery| (!route.is_passive, route.is_used, route.state);
    let mut verdict = reported.iter().max_by_key(weight)?.clone();
    verdict.is_used = reported.iter().any(|route| route.is_used);
    verdict.is_absent = false;
    verdict.may_be_life_support = false;

    // After a move of the floating address, only the former holder knows the device's habits.
    verdict.quiet_for = reported.iter().filter_map(|it| it.quiet_for).min();
    let most_recent = reported.iter().filter(|it| it.usual_pause.is_some());
    let most_recent = most_recent.min_by_key(|it| it.quiet_for.unwrap_or(Duration::MAX));
    verdict.usual_pause = most_recent.and_then(|it| it.usual_pause);

    if reported.iter().any(|route| route.is_life_support) {
        verdict.set_life_support();
    }
    Some(verdict)
}

/// By the gateway that has found each, the spare and the reason.
#[derive(Default)]
struct SpareFaults(BTreeMap<[String; 3], SpareFault>);

impl SpareFaults {
    fn add_route(&mut self, route: &RouteDelivery) {
        if route.state == DeliveryState::Failing {
            return self.count(route, &route.gateway, &route.reason);
        }

        for path in &route.failing_paths {
            // A core that fails as a whole is named once.
            let whole = [&route.gateway, &path.core, &path.reason].map(String::clone);
            if self.0.get(&whole).is_none_or(|fault| fault.routes > 0) {
                self.count(route, &path.core, &path.reason);
            }
        }
    }

    fn count(&mut self, route: &RouteDelivery, spare: &str, reason: &str) {
        let fault = self.entry(&route.gateway, spare, reason);
        if fault.routes == 0 {
            fault.device.clone_from(&route.device);
            fault.service.clone_from(&route.service);
        }
        fault.routes += 1;
    }

    fn entry(&mut self, gateway: &str, spare: &str, reason: &str) -> &mut SpareFault {
        let key = [gateway, spare, reason].map(str::to_owned);
        self.0.entry(key).or_insert_with(|| SpareFault {
            gateway: gateway.to_owned(),
            spare: spare.to_owned(),
            reason: reason.to_owned(),
            ..SpareFault::default()
        })
    }
}
