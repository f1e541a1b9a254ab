//! The edge groups in `ward cluster status`: a count, and a table that stays short.

use common::text::{counted, grouped};
use kms_client::health::NAMES_SHOWN;
use kms_client::model::ClusterReport;
use serde::Serialize;

use super::health;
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
    let mut views = Vec::new();
    for name in report.groups.names() {
        let ids = report.groups.edges_named(name);
        let mut healthy = 0;
        let mut states = Vec::new();
        for id in &ids {
            let verdict = report.health.gateway(id);
            healthy += usize::from(verdict.is_healthy() == Some(true));
            states.push(format!("{id} ({})", health::cell(verdict)));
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

/// The groups without a healthy gateway come first, then those that lack some.
pub(super) fn text(groups: &[GroupView]) -> String {
    if groups.is_empty() {
        return String::new();
    }
    let mut sorted: Vec<_> = groups.iter().collect();
    sorted.sort_by_key(|group| (group.healthy > 0, group.healthy == group.gateways.len()));
    let mut table = Table::new(&["GROUP", "HEALTHY", "GATEWAYS"]);
    for group in sorted.into_iter().take(NAMES_SHOWN) {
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
    if groups.len() > NAMES_SHOWN {
        text += "; --output json lists all";
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_groups_those_without_a_healthy_gateway_are_shown_first() {
        let group = |number: usize| GroupView {
            name: format!("bed-{number}"),
            gateways: vec![format!("box-{number}")],
            healthy: usize::from(number != 500),
            states: Vec::new(),
        };
        let text = text(&Vec::from_iter((0..900).map(group)));
        assert_eq!(text.lines().count(), NAMES_SHOWN + 3, "{text}");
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
