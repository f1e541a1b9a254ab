//! A route of the cluster without traffic for 30 days in which its edge gateway has reported.

use std::collections::HashMap;

use collector_api::v1::Reporter;
use common::time::date;
use inventory::{Row, RowRoute, State};

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::limits::UNUSED_MS;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let gateways = input.snapshot.gateways.iter();
    let reporters = gateways.filter_map(|it| Some((&*it.gateway.id, it.reporter.as_ref()?)));
    let reporters: HashMap<_, _> = reporters.collect();
    let is_expected = |row: &&Row| ![State::Absent, State::Contained].contains(&row.state);
    let devices = input.devices().filter(is_expected);
    let routes = devices.flat_map(|row| row.routes.iter().map(move |route| (row, route)));
    let unused = routes.filter_map(|(row, route)| {
        // Any member of a group may have had the traffic.
        let mut since_ms = 0_u64;
        for edge in route.edges() {
            since_ms = since_ms.max(unused_since_ms(row, route, reporters.get(edge.as_str())?)?);
        }
        let why = format!("no traffic to {} since {}", route.service, date(since_ms));
        Some(Detection {
            subject: route.service.clone(),
            ..detection(row, Severity::Low, (TITLE, REMEDY), why)
        })
    });
    unused.collect()
}

/// Counted up to the gateway's last report: its outage says nothing about the device.
fn unused_since_ms(row: &Row, route: &RowRoute, edge: &Reporter) -> Option<u64> {
    let peers = row.peers.iter().filter(|it| it.name == route.service);
    let watched_ms = route.changed_ms.max(edge.first_report_ms);
    let since_ms = peers.map(|it| it.last_seen_ms).fold(watched_ms, u64::max);
    (edge.last_report_ms.saturating_sub(since_ms) >= UNUSED_MS).then_some(since_ms)
}

const TITLE: &str = "a route is unused";
const REMEDY: &str = "If the device no longer needs the service, close its port with `ward route \
    remove`. Remove a service without routes with `ward service remove`, and a device that is gone \
    with `ward device retire`.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    /// The days of the last traffic, the route's change, and the edge's first and last report.
    fn found([used, changed, first, last]: [u64; 4], state: State) -> Vec<String> {
        let mut row = talking(|it| it.last_seen_ms = day(used));
        row.state = state;
        row.routes.push(RowRoute {
            service: "pacs".to_owned(),
            changed_ms: day(changed),
            ..RowRoute::default()
        });
        let edge = inventory::GatewayRow {
            reporter: Some(Reporter {
                first_report_ms: day(first),
                last_report_ms: day(last),
                ..Reporter::default()
            }),
            ..inventory::GatewayRow::default()
        };
        let snapshot = Snapshot {
            rows: vec![row],
            gateways: vec![edge],
            ..Snapshot::default()
        };
        detect_in(Rule::UnusedRoute, &snapshot)
    }

    #[test]
    fn a_route_is_unused_only_after_thirty_days_of_observation() {
        let unused = ["ct-1 pacs low: a route is unused: no traffic to pacs since 1970-03-12"];
        assert_eq!(found([70, 1, 1, TODAY], State::Active), unused);
        assert_eq!(found([0, 1, 70, TODAY], State::NeverSeen), unused);
        assert!(found([70, 1, 1, TODAY], State::Absent).is_empty());
        for days in [
            [71, 1, 1, TODAY],
            [1, 71, 1, TODAY],
            [0, 1, 71, TODAY],
            [70, 1, 1, 80],
        ] {
            assert!(found(days, State::Active).is_empty(), "{days:?}");
        }
    }
}
