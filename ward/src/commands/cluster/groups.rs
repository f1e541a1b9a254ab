//! The edge groups in `ward cluster status`: a count, and a table that stays short.

use std::collections::HashMap;

use common::status::Status;
use common::text::{counted, first_of, grouped};
use kms_client::model::{ClusterReport, GatewayHealth};
use serde::Serialize;

use crate::gateway_health::{GATEWAYS_SHOWN, State};
use crate::text::Table;

#[derive(Serialize)]
pub(super) struct GroupView {
    name: String,
    /// The ids of the gateways that serve it.
    gateways: Vec<String>,
    /// How many of them are known to be healthy.
    healthy: usize,
    /// Each gateway with its health.
    #[serde(skip)]
    states: Vec<String>,
}

pub(super) fn views(report: &ClusterReport) -> Vec<GroupView> {
    let health = report.gateways.iter().map(|it| (&*it.gateway_id, it));
    let health: HashMap<&str, &GatewayHealth> = health.collect();
    let mut views = Vec::new();
    for name in report.groups.names() {
        let ids = report.groups.edges_named(name);
        let mut healthy = 0;
        let mut states = Vec::new();
        for id in &ids {
            let state = State::of(health.get(id).copied());
            healthy += usize::from(state.is_healthy() == Some(true));
            states.push(format!("{id} ({state})"));
        }
        views.push(GroupView {
            name: name.to_owned(),
            gateways: ids.into_iter().map(str::to_owned).collect(),
            healthy,
            states,
        });
    }
    views.extend(report.groups.unserved().iter().map(|name| GroupView {
        name: name.clone(),
        gateways: Vec::new(),
        healthy: 0,
        states: vec!["none: its devices have no gateway".to_owned()],
    }));
    views
}

/// The status of all gateways, which is bad while the devices of a group have none.
pub(super) fn with_unserved(gateways: Status, unserved: &[String]) -> Status {
    if unserved.is_empty() {
        return gateways;
    }
    let names = first_of(unserved, GATEWAYS_SHOWN);
    let cause = format!("the devices of {names} have no gateway");
    Status::bad(
        match gateways {
            Status::Bad { cause: other, .. } => format!("{cause}; {other}"),
            Status::Good(_) | Status::Unknown { .. } => cause,
        },
        "add one with `ward token add ID --role edge --group GROUP`, or move the devices",
    )
}

/// The groups without a healthy gateway come first, then those that lack some.
pub(super) fn text(groups: &[GroupView]) -> String {
    if groups.is_empty() {
        return String::new();
    }
    let mut sorted: Vec<_> = groups.iter().collect();
    sorted.sort_by_key(|group| (group.healthy > 0, group.healthy == group.gateways.len()));
    let mut table = Table::new(&["GROUP", "HEALTHY", "GATEWAYS"]);
    for group in sorted.into_iter().take(GATEWAYS_SHOWN) {
        let healthy = format!("{} of {}", group.healthy, group.gateways.len());
        table.row([group.name.clone(), healthy, group.states.join(", ")]);
    }
    let healthy: usize = groups.iter().map(|group| group.healthy).sum();
    let all: usize = groups.iter().map(|group| group.gateways.len()).sum();
    let mut text = format!(
        "\n{}{}: {} of {} healthy",
        table.text(),
        counted(groups.len() as u64, "group"),
        grouped(healthy as u64),
        counted(all as u64, "gateway")
    );
    if groups.len() > GATEWAYS_SHOWN {
        text += "; --output json lists all";
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_without_a_gateway_is_a_fault() {
        let good = || Status::observed_now("healthy");
        assert!(with_unserved(good(), &[]).is_good());
        let status = with_unserved(good(), &["bed-1".to_owned()]);
        assert!(status.is_bad());
        assert!(status.to_string().contains("bed-1 have no gateway"));
    }

    #[test]
    fn of_many_groups_those_without_a_healthy_gateway_are_shown_first() {
        let group = |number: usize| GroupView {
            name: format!("bed-{number}"),
            gateways: vec![format!("box-{number}")],
            healthy: usize::from(number != 500),
            states: Vec::new(),
        };
        let text = text(&Vec::from_iter((0..900).map(group)));
        assert_eq!(text.lines().count(), GATEWAYS_SHOWN + 3, "{text}");
        assert!(
            text.lines().nth(2).unwrap().starts_with("bed-500"),
            "{text}"
        );
        assert!(
            text.contains("900 groups: 899 of 900 gateways healthy"),
            "{text}"
        );
    }
}
